import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { until } from '#common/testing/until';
import { files } from '../drivers/qemu/arguments.ts';
import { ProcessGuard } from './process-guard.ts';

const id = '00000000-0000-4000-8000-000000000001';

test('a guest is paused at the deadline, also by the watchdog alone, and resumed by a renewal', async () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-guard-'));
  const guest = spawn('sleep', ['600'], { argv0: `guest=${id},` });
  fs.mkdirSync(join(folder, id));
  fs.writeFileSync(join(folder, id, files.pid), String(guest.pid));
  const clock = new VirtualClock();
  const parts = { folder, clock, log: silentLogger, deadlineFile: join(folder, 'deadline') };
  const guard = new ProcessGuard({ ...parts, hypervisor: { remove: async () => {} } });
  onTestFinished(() => {
    guard.disarm();
    guest.kill('SIGKILL');
    fs.rmSync(folder, { recursive: true });
  });
  const state = () => fs.readFileSync(`/proc/${guest.pid}/stat`, 'utf8').split(' ')[2];
  const becomes = (spec: string) => until(async () => expect(await state()).toBe(spec));
  // The clock stands still, as in a process that hangs.
  guard.arm(-5_000);
  await becomes('T');
  expect(guard.isPaused).toBe(false);
  guard.extend(60_000);
  await becomes('S');
  await clock.advance(60_000);
  await becomes('T');
});
