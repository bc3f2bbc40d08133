/** Release 0.4 fills its disk to the last byte when objects are deleted, and cannot start again. */
// @covers storage-node/space
// @needs root e2fsprogs

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import { FilledBucket } from '../../cluster/full-disk/filled-bucket.ts';
import { SmallDisk } from '../../cluster/full-disk/small-disk.ts';
import { freePortBase, launcher, pileus, runOk } from '../../support/cloud.ts';
import { releasedProgram } from './released.ts';

test('such a folder starts, serves reads and deletions, and becomes writable', async () => {
  const program = await releasedProgram('8df1d06c');
  const disk = await SmallDisk.mount(2 * 2 ** 30);
  const data = join(disk.path, 'data');
  onTestFinished(async () => {
    await pileus(['down', '--data', data]);
    await disk.remove();
  });
  const portBase = `${await freePortBase()}`;
  const info = await program.up(data, '--only', 'storage', '--port-base', portBase);
  const bucket = new FilledBucket(info, seededRandom(1));
  await bucket.create();
  // That release answers `SlowDown` when it is full.
  await bucket.fill(
    () => 900 * 1024,
    () => disk.freeBytes > 520 * 2 ** 20,
  );
  await bucket.deleteShare(1 / 7);
  await until(() => disk.freeBytes < 2 ** 20);
  await program.run(['down', '--data', data]);
  expect((await program.run(['up', '--data', data])).stderr).toContain('The disk is full');
  // Each failed start releases a part of this file, so it may be gone.
  fs.rmSync(join(data, 'kept', 'reserve'));
  await disk.fill();
  expect(disk.freeBytes).toBe(0);

  await runOk(launcher, ['up', '--data', data]);
  await bucket.deleteShare(1 / 20);
  await bucket.expectReadable();
  await bucket.untilWritable();
  await bucket.expectReadable();
});
