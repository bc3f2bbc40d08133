/** The Container Storage Interface driver. */
export { startDriver } from './driver.ts';
export { sessionOptions } from './volume-api.ts';
