/** This host's mount points. */
import * as fs from 'node:fs';

/** Device, place, and what follows them in `/proc/mounts`. */
export const mountsOf = (): string[][] =>
  fs
    .readFileSync('/proc/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' '));

export function isMounted(place: string): boolean {
  return mountsOf().some(([, at]) => at === place);
}
