/** The name of a device, and of its folder in `devices/`. */

export const deviceName = (id: number): string => `d${id + 1}`;
