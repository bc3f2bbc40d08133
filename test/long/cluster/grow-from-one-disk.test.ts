/**
 * A cloud grows from one disk to two, to three and to three machines, under a checked load. It is
 * killed in each phase of each ring change, and loses a disk after each. The tests run in order.
 */
// @covers membership/ring membership/disks server/start
// @needs root e2fsprogs

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import { loadMap } from '#membership/cluster-map';
import { ringChangeStore } from '#membership/folder/change-file';
import { withNbd } from '../../../bench/nbd-client.ts';
import { FilledBucket } from '../../cluster/full-disk/filled-bucket.ts';
import { SmallDisk } from '../../cluster/full-disk/small-disk.ts';
import { MixedLoad } from '../../cluster/mixed-load.ts';
import { bytesOf, md5, mib, seed } from '../../end-to-end/test-data.ts';
import { TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';

const settings = JSON.stringify({
  cloud: { partPower: 6, waveMovesMax: 16, workers: 1, memberTimeoutMs: 60_000 },
  proxy: { httpWorkersMin: 0 },
  replicator: { settleMs: 50 },
});
const folders = ['d1', 'd2', 'd3', 'd4'];
const disks: SmallDisk[] = [];
const others: LoopbackMember[] = [];
let cloud: TestCloud;
let first: LoopbackMember;
let load: MixedLoad;
let flushed: Buffer = Buffer.alloc(0);

async function newDisk(bytes = 4096 * mib): Promise<SmallDisk> {
  const disk = await SmallDisk.mount(bytes);
  disks.push(disk);
  return disk;
}

beforeAll(async () => {
  cloud = await TestCloud.start('grow', settings, ['--only', 'storage'], (await newDisk()).path);
  first = new LoopbackMember(cloud);
  const session = { ...(await cloud.session()), s3: cloud.info.endpoints.s3, keys: cloud.info.s3 };
  const logIn = async () => (await cloud.session()).token;
  load = new MixedLoad({ ...session, logIn }, { restMs: 50, storedBytesMax: 50 * mib });
  await load.prepare();
  await first.pileus('volume', 'create', 'db', '--size', '16MiB');
});

afterAll(async () => {
  load.close();
  await Promise.all(others.map((member) => member.kill()));
  await cloud.remove();
  for (const disk of disks) await disk.remove();
});

const change = () => ringChangeStore(first.folder).load();
const hasWave = () => loadMap(first.folder)?.next !== undefined;

async function underLoad(work: () => Promise<unknown>): Promise<void> {
  const stop = new AbortController();
  const [before, running] = [load.acknowledged, load.run(2, stop.signal)];
  try {
    await until(() => load.acknowledged > before + 20);
    await work();
  } finally {
    stop.abort();
    await running;
  }
}

/** Kills the first machine as the change begins, in a wave, between waves, and after the last. */
async function growWithKills(begin: () => Promise<unknown>): Promise<void> {
  const earlier = change()?.startedAt;
  const phases = [
    () => true,
    hasWave,
    () => !hasWave() && (change()?.wavesDone ?? 0) > 0,
    () => change()?.wavesDone === change()?.waves,
  ];
  await underLoad(async () => {
    await begin();
    await until(() => change()?.startedAt !== earlier);
    for (const isReached of phases) {
      await until(() => isReached() || change()?.state === 'done');
      cloud.killNine();
      await cloud.restart();
    }
    await until(() => change()?.state === 'done');
  });
}

async function withVolume(use: Parameters<typeof withNbd>[1]): Promise<void> {
  await withNbd((await until(() => first.call('volume-export', { volume: 'db' }))).uri, use);
}

async function writeVolume(): Promise<void> {
  flushed = Buffer.concat([flushed, bytesOf(mib)]);
  await withVolume(async (volume) => {
    await volume.write(0, flushed);
    await volume.flush();
  });
}

async function expectAllData(): Promise<void> {
  expect(await load.check()).toEqual([]);
  await withVolume(async (volume) =>
    expect(md5(await volume.read(0, flushed.length))).toBe(md5(flushed)),
  );
}

const untilHealthy = () =>
  until(async () => expect((await first.call('status')).problems).toEqual([]));

test('one disk keeps one replica', async () => {
  await writeVolume();
  expect(await first.call('status')).toMatchObject({ replicas: 1, diskLoss: { keepsData: false } });
});

test('a second disk gets a replica, and either disk can be lost', async () => {
  const second = await newDisk();
  await growWithKills(async () =>
    expect(await first.pileus('disk', 'add', second.path)).toContain('rises from 1 to 2'),
  );
  expect(await first.pileus('status')).toContain('would lose no data with any one disk');
  const key = join(dirname(second.path), 'master-key');
  fs.writeFileSync(key, await first.pileus('master-key', 'export'));

  await writeVolume();
  await first.pileus('disk', 'stop', 'd5', '--force');
  const spare = await newDisk();
  await first.pileus('disk', 'replace', 'd5', spare.path, '--wait');
  await expectAllData();

  await until(async () => (await first.call('status')).diskLoss?.dataFolderCopy !== undefined);
  await writeVolume();
  cloud.killNine();
  fs.rmSync(cloud.data, { recursive: true });
  await cloud.restart(['--master-key', key, '--device', spare.path]);
  await expectAllData();
  await untilHealthy();
});

test('with a third disk, any one may fail while requests continue', async () => {
  const { path } = await newDisk();
  await growWithKills(() => first.pileus('disk', 'add', path));
  expect(await first.call('status')).toMatchObject({ replicas: 3, diskLoss: { survives: true } });
  for (const devices of [folders, ['d5'], ['d6']]) {
    for (const device of devices) await first.pileus('disk', 'stop', device, '--force');
    await writeVolume();
    await expectAllData();
    for (const device of devices) await first.pileus('disk', 'start', device);
    await untilHealthy();
  }
});

test('of three machines, any one may fail', async () => {
  const { token } = await first.call('member-invite');
  others.push(await first.sibling('m2'), await first.sibling('m3'));
  await underLoad(async () => await others[0]?.join(token));
  await growWithKills(async () => await others[1]?.join(token, '--no-wait'));
  await until(async () => (await first.call('status')).resilience?.survives === 'machine');
  await others[0]?.kill();
  await expectAllData();
});

test('a full disk accepts writes again once it has a second', async () => {
  const [small, large] = [await newDisk(620 * mib), await newDisk()];
  const full = await TestCloud.start('full', settings, ['--only', 'storage'], small.path);
  onTestFinished(() => full.remove());
  const bucket = new FilledBucket(full.info, seededRandom(seed), 'filled');
  await bucket.create();
  await bucket.fill(() => mib);
  expect(await full.pileus(['disk', 'add', large.path, '--wait'])).toContain('keeps 1 replica');
  await bucket.untilWritable(mib);
  await bucket.expectReadable();
});
