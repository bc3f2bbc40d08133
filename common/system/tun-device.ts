/** Access to the TUN/TAP device for daemons and guests that run as users of their own. */
import * as fs from 'node:fs';

export const tunDevice = '/dev/net/tun';

const forEverybody = 0o666;

/**
 * Sets the mode that udev would set; on a machine without udev, only root can open the device. The
 * kernel itself checks who may create or attach to an interface.
 */
export function ensureTunAccess(): void {
  if (process.getuid?.() === 0 && (fs.statSync(tunDevice).mode & forEverybody) !== forEverybody)
    fs.chmodSync(tunDevice, forEverybody);
}
