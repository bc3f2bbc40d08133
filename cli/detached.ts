/** A process that outlives this one. */
import { type ChildProcess, spawn } from 'node:child_process';

/** Runs a program; what it says goes to the open file. Nobody's end waits for it, however this process ends. */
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
