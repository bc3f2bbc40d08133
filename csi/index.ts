/** The Container Storage Interface driver. */
export { startDriver } from './driver.ts';
