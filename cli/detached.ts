/** Starts a process that outlives this process. */
import { type ChildProcess, spawn } from 'node:child_process';

/** Output goes to the open file. This process can exit without waiting for the child. */
export function runDetached(
  [program, ...args]: readonly [string, ...string[]],
  output: number,
): ChildProcess {
  const child = spawn(program, args, {
    detached: true,
    stdio: ['ignore', output, output],
  });
  child.unref();
  return child;
}
