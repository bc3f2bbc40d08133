/** Re-exports `record/planned-work.ts`. */
export * from '../record/planned-work.ts';
