import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { readMachineLoad } from '#core/dashboard/history/machine-load';
import { watchIdleCores } from './event-loop.ts';

/** One of eight CPUs is busy. The others wait for disks, which Node.js does not report. */
async function idleCoresWithin(cores: number): Promise<number> {
  const clock = new VirtualClock();
  const timesOf = (user: number) => ({ user, nice: 0, sys: 0, irq: 0, idle: 0 });
  const readLoad = () => {
    const nowMs = clock.monotonicMs();
    return readMachineLoad([nowMs, 0, 0, 0, 0, 0, 0, 0].map(timesOf), nowMs + 1);
  };
  const idleCores = watchIdleCores({ clock, cores, readLoad });
  idleCores(1);
  await clock.advance(1000);
  return idleCores(1);
}

test('a core that waits for a disk is idle', async () => {
  expect(await idleCoresWithin(8)).toBe(7);
});

test('a quota limits the idle cores', async () => {
  expect(await idleCoresWithin(3)).toBe(2);
});
