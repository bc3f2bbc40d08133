/** Client latency while one of four disks is slow, hangs and fails, with a cold index. */
// @covers storage-node/health quorum
// @alone
// @needs root e2fsprogs libnbd-bin qemu-utils

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { BadDiskCloud } from './bad-disk.ts';

const phaseMs = 15_000;

test.each([1, 4])('with %i workers, no request fails', async (workers) => {
  const machine = await BadDiskCloud.start(workers);
  onTestFinished(() => machine.remove());
  await machine.fill();
  const { disk } = machine;
  await machine.underLoad(
    async () => {
      const stop = new AbortController();
      const stuttering = disk.stutter(stop.signal);
      await machine.untilDevice(({ state }) => state === 'failed').finally(() => stop.abort());
      await stuttering;
      await machine.untilDevice(({ state }) => state === 'ok');
    },
    async () => {
      await disk.evictIndex();
      disk.hang();
      await sleep(phaseMs);
    },
    async () => {
      disk.fail();
      await sleep(phaseMs);
    },
  );
  console.log(`${workers} workers, longest waits in ms:`, Object.fromEntries(machine.longestMs));
  expect(machine.failures).toEqual([]);
  await machine.expectNothingLost();
});
