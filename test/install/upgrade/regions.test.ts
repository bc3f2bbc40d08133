/** Upgrades two joined regions of the previous release in turn. The tests run in order. */
// @covers replicator/regions/link
// @needs git

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { scratchFolder } from '../../support/cloud.ts';
import { VolumeApi } from '../../support/volume-api.ts';
import { RecordedBucket } from './recorded-bucket.ts';
import { RecordedVolume } from './recorded-volume.ts';
import { previousRelease, releasedProgram } from './released.ts';
import { ReleasedMember } from './released-member.ts';

const scratch = scratchFolder('upgrade-regions');
const regions: ReleasedMember[] = [];
const buckets: RecordedBucket[] = [];
let paris: ReleasedMember;
let oslo: ReleasedMember;
let volume: RecordedVolume;

beforeAll(async () => {
  const program = await releasedProgram(previousRelease);
  const create = (name: string) => ReleasedMember.create(program, join(scratch, name));
  [paris, oslo] = [await create('paris'), await create('oslo')];
  regions.push(paris, oslo);
  const [info] = await Promise.all([paris.startRelease(), oslo.startRelease()]);
  const { token } = await paris.json<{ token: string }>('region', 'invite', '--name', 'paris');
  await oslo.release('region', 'join', token, '--name', 'oslo');
  await paris.release('policy', 'add', 'pair', '--regions', 'paris,oslo');

  const keys = await paris.createUser('ada');
  for (const versioned of [false, true]) {
    const bucket = new RecordedBucket(versioned ? 'versioned' : 'plain', keys);
    await bucket.create(paris, { versioned, policy: 'pair' });
    buckets.push(bucket);
  }
  volume = new RecordedVolume(await createMirroredVolume(await VolumeApi.open({ info })));
  await writeInBoth('released');
});

afterAll(async () => {
  await Promise.all(regions.map((region) => region.kill()));
  fs.rmSync(scratch, { recursive: true, force: true });
});

async function createMirroredVolume(api: VolumeApi): Promise<string> {
  const type = { name: 'mirrored', extra_specs: { replication_enabled: '<is> True' } };
  await api.ok('POST', '/types', { volume_type: type });
  const wanted = { name: 'disk', size: 1, volume_type: type.name };
  const { id } = (await api.ok('POST', '/volumes', { volume: wanted })).volume;
  await until(
    async () => (await api.ok('GET', `/volumes/${id}`)).volume,
    (shown) => shown.status === 'available' && shown.replication_status === 'enabled',
  );
  return id;
}

/** Only Paris, the primary, can write to the volume. */
async function write(region: ReleasedMember, round: string): Promise<void> {
  for (const bucket of buckets) await bucket.writeRound(region, round);
  if (region === paris) await volume.write(paris);
}

async function untilReplicated(): Promise<void> {
  for (const region of regions) await region.json('region', 'wait', '--timeout', '240');
}

async function writeInBoth(round: string): Promise<void> {
  await write(paris, `${round}-paris`);
  await untilReplicated();
  await write(oslo, `${round}-oslo`);
  await untilReplicated();
}

async function expectBothServeAll(): Promise<void> {
  for (const region of regions) {
    for (const bucket of buckets) expect(await bucket.findWrong(region)).toEqual([]);
    expect(await volume.isIntact(region)).toBe(true);
  }
}

async function expectReplication(round: string): Promise<void> {
  await writeInBoth(round);
  await expectBothServeAll();
  const keys = await paris.createUser(round);
  await until(
    () => oslo.s3(keys, { method: 'HEAD', path: '/plain' }),
    ({ status }) => status === 200,
  );
}

test('the first upgraded region sends the backlog that the release left', async () => {
  await oslo.release('down');
  await write(paris, 'backlog');
  await paris.release('down');
  await Promise.all([paris.pileus('up'), oslo.startRelease()]);
  expect(regions.map((region) => region.runsRelease)).toEqual([false, true]);
  await untilReplicated();
  await expectBothServeAll();
});

test('objects, volume writes and users replicate between the two versions', async () => {
  await expectReplication('mixed');
});

test('the second region receives what was written during its upgrade', async () => {
  await oslo.release('down');
  await write(paris, 'meanwhile');
  await oslo.pileus('up');
  expect(regions.map((region) => region.runsRelease)).toEqual([false, false]);
  await untilReplicated();
  await expectBothServeAll();
});

test('replication continues between the upgraded regions', async () => {
  await expectReplication('upgraded');
  await until(async () => {
    for (const region of regions) expect((await region.call('status')).problems).toEqual([]);
  });
});
