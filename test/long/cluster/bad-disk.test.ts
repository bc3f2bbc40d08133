/** One of four disks hangs and fails below its file system, while its index is not cached. */
// @covers storage-node/health storage-node/index quorum
// @needs root e2fsprogs libnbd-bin qemu-utils

import { afterAll, beforeAll, expect, test } from 'vitest';
import { testWorkers } from '../../support/cloud.ts';
import { BadDiskCloud } from './bad-disk.ts';

let machine: BadDiskCloud;

beforeAll(async () => {
  machine = await BadDiskCloud.start(testWorkers);
  await machine.fill();
});
afterAll(() => machine?.remove());

const untilNotice = (pattern: RegExp) =>
  machine.untilDevice(({ state, notice = '' }) => state === 'failed' && pattern.test(notice));

test('no request fails while the disk hangs, is reported and recovers', async () => {
  const { disk } = machine;
  await machine.underLoad(
    async () => {
      await disk.evictIndex();
      disk.hang();
      await untilNotice(/^its disk \/dev\/loop\d+ at \S+\/d2 has been hung since .*Remedy/);
    },
    async () => {
      disk.resume();
      await machine.untilDevice(({ state }) => state === 'ok');
    },
  );
  expect(machine.failures).toEqual([]);
});

test('the cloud stops and restarts while the disk hangs', async () => {
  const { cloud, disk } = machine;
  await machine.underLoad(async () => {
    disk.hang();
    await untilNotice(/has been hung/);
  });
  expect(await cloud.pileus(['down'])).toMatch(/^Stopped.*waits for a hung disk/s);
  disk.resume();
  await cloud.restart();
  await machine.expectNothingLost();
});

test('no request fails while the disk hangs and then fails', async () => {
  const { disk } = machine;
  await machine.underLoad(
    async () => {
      await disk.evictIndex();
      disk.hang();
      await untilNotice(/has been hung/);
    },
    async () => {
      disk.fail();
      await untilNotice(/has been failing/);
    },
  );
  expect(machine.failures).toEqual([]);
  await machine.expectNothingLost();
});
