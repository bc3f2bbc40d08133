/** Re-exports `folder/change-file.ts`. */
export * from '../folder/change-file.ts';
