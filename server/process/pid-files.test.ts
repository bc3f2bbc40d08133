import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { waitsForDisk } from './pid-files.ts';

test('a process that is reaped while its threads are listed does not wait for a disk', async () => {
  const child = spawn('sleep', ['60']);
  const folder = fs.openSync(`/proc/${child.pid}`, 'r');
  onTestFinished(() => fs.closeSync(folder));
  child.kill();
  await once(child, 'exit');

  // The open folder holds the moment after the kernel has resolved /proc/PID.
  const resolved = `self/fd/${folder}`;
  expect(() => fs.readdirSync(`/proc/${resolved}/task`)).toThrow(
    expect.objectContaining({ code: 'ESRCH' }),
  );
  // The PID only goes into the path. A real one meets this moment only in a race.
  expect(await waitsForDisk(resolved as unknown as number)).toBe(false);
});
