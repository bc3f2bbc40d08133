/** A device's folder in `devices/` has its name. */

export { deviceName } from '#common/device-name';
