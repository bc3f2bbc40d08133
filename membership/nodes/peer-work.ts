/** Re-exports `status/peer-work.ts`. */
export * from '../status/peer-work.ts';
