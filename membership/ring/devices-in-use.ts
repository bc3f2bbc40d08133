/** Re-exports `folder/devices-in-use.ts`. */
export * from '../folder/devices-in-use.ts';
