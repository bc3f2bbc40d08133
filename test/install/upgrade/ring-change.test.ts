/** The previous release is killed in a wave that moves fragments, and the working tree ends it. */
// @covers membership/ring ring/tables.ts ring/growth.ts
// @needs git

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import type { RingProgress } from '#membership/call-types';
import { loadMap } from '#membership/cluster-map';
import { FilledBucket } from '../../cluster/full-disk/filled-bucket.ts';
import { freePortBase, pileus } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { previousRelease, releasedProgram } from './released.ts';

/** The limit on copies keeps the first wave from ending. */
const settingsOf = (copyBytesPerSecond: number) =>
  JSON.stringify({
    cloud: { partPower: 6, waveMovesMax: 8 },
    proxy: { erasurePolicies: 'coded=4+2' },
    replicator: { copyBytesPerSecond },
  });

test('the change ends, the next one balances the fragments, and nothing is damaged', async () => {
  const program = await releasedProgram(previousRelease);
  const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-ring-upgrade-'));
  const [data, portBase] = [join(scratch, 'data'), await freePortBase()];
  const cloud = new LoopbackMember({ data, portBase });
  onTestFinished(async () => {
    await pileus(['down', '--data', data]);
    fs.rmSync(scratch, { recursive: true });
  });
  const released = (...args: string[]) => program.json([...args, '--data', data]);
  const disks = Array.from({ length: 8 }, () => fs.mkdtempSync(join(scratch, 'disk-')));
  fs.mkdirSync(data);
  fs.writeFileSync(cloud.folder.path('settings.yaml'), settingsOf(100_000));
  const options = ['--only', 'storage', '--port-base', `${portBase}`];
  const info = await program.up(data, ...options, ...disks.flatMap((one) => ['--device', one]));
  const buckets = ['coded', 'replicas'].map(
    (name) => new FilledBucket(info, seededRandom(1), name),
  );
  await buckets[0]?.create('coded');
  await buckets[1]?.create();
  const write = (count: number) =>
    Promise.all(buckets.map((bucket) => bucket.expectWritable(count, 400_000)));
  await write(100);
  await released('ring', 'apply', '--drain', 'd2');
  await until(async () => ((await released('ring', 'status')) as RingProgress).moved_bytes > 0);
  // These fragments are on the next primaries only.
  await write(10);
  await cloud.kill();
  expect(loadMap(cloud.folder)?.next).toBeDefined();

  fs.writeFileSync(cloud.folder.path('settings.yaml'), settingsOf(2 ** 30));
  await cloud.pileus('up');
  const expectWhole = async () => {
    for (const bucket of buckets) await bucket.expectReadable();
    expect(await cloud.pileus('verify', '--deep')).toContain('no damage');
  };
  await until(
    () => cloud.call('ring-status'),
    ({ state }) => state === 'done',
  );
  await expectWhole();
  await cloud.pileus('ring', 'apply', '--remove', 'd2', '--wait');
  expect(loadMap(cloud.folder)?.ring.tables).toHaveLength(1);
  await expectWhole();
});
