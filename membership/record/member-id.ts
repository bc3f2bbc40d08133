/** Re-exports `folder/member-id.ts`. */
export * from '../folder/member-id.ts';
