/** The machine's loop devices. Other programs attach and detach theirs at any time. */
import * as fs from 'node:fs';
import { systemCodeOf } from '../failure.ts';

/** The device is unused, or was detached after its attribute had been looked up. */
const detachedCodes = ['ENOENT', 'ENXIO', 'ENODEV'];

/** The paths of the devices whose backing file `isWanted` accepts. It touches neither. */
export function loopDevicesOn(isWanted: (backingFile: string) => boolean): string[] {
  return fs.readdirSync('/sys/block').flatMap((name) => {
    try {
      const file = fs.readFileSync(`/sys/block/${name}/loop/backing_file`, 'utf8').trimEnd();
      return isWanted(file) ? [`/dev/${name}`] : [];
    } catch (error) {
      if (detachedCodes.includes(systemCodeOf(error) ?? '')) return [];
      throw error;
    }
  });
}
