/** Long tests run side by side, and several may find the same cached file missing. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { dirname } from 'node:path';

/** Waits until no other test builds `path`. The lock ends with this process at the latest. */
export async function lockBuildOf(path: string): Promise<Disposable> {
  fs.mkdirSync(dirname(path), { recursive: true });
  const lock = fs.openSync(`${path}.lock`, 'a');
  // The lock belongs to the open file, and so outlasts the program that takes it.
  const [status] = await once(spawn('flock', ['3'], { stdio: ['ignore', 1, 2, lock] }), 'exit');
  if (status !== 0) throw new Error(`flock could not lock ${path}.lock`);
  return { [Symbol.dispose]: () => fs.closeSync(lock) };
}
