/** flock(2). The kernel drops the lock when the last process with the open file has ended. */
import { constants } from 'node:os';
import { findKoffi } from './koffi.ts';

const exclusive = 2;
const withoutWaiting = 4;

let isRefused: ((file: number) => boolean) | undefined;

/** False only if another open file has the lock. True on a system without such locks. */
export function tryLock(file: number): boolean {
  isRefused ??= load();
  return !isRefused(file);
}

function load(): (file: number) => boolean {
  const koffi = findKoffi();
  if (koffi === undefined) return () => false;
  const flock = koffi.load(null).func('int flock(int fd, int operation)');
  return (file) =>
    flock(file, exclusive | withoutWaiting) !== 0 && koffi.errno() === constants.errno.EWOULDBLOCK;
}
