/** Ties a process to its parent, so that it releases ports and locks if the parent is killed. */
import { findKoffi } from './koffi.ts';

const setParentDeathSignal = 1;
const sigkill = 9;
const pollMs = 100;

/** The processes that this one starts are not affected. */
export function dieWithParent(parent: number): void {
  const check = () => {
    if (process.ppid !== parent) process.kill(process.pid, 'SIGKILL');
  };
  const prctl = findKoffi()?.load(null).func('int prctl(int, long, long, long, long)');
  if (prctl?.(setParentDeathSignal, sigkill, 0, 0, 0) !== 0) setInterval(check, pollMs).unref();
  // The parent may have exited already.
  check();
}
