/** Re-exports `folder/mount-table.ts`. */
export * from '../folder/mount-table.ts';
