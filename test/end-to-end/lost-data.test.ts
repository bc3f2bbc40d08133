/**
 * A cloud with one replica on one disk, of which blocks are zeroed. A second cloud is its other
 * region, its replication target and the target of its backups. The tests run in order.
 */
// @covers regions mirrors
// @slow
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { pileus, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { VolumeApi } from '../support/volume-api.ts';
import { amazonS3, readObject } from './amazon-sdk.ts';
import { bytesOf, md5, mib, seed } from './test-data.ts';

let paris: TestCloud;
let oslo: TestCloud;
let s3: S3;
const random = seededRandom(seed + 1);
const pageBytes = 4096;
const objects = new Map<string, Buffer>();
const volumes = new Map<string, Buffer>();

const at = (cloud: TestCloud) => new LoopbackMember(cloud);
const replicate = () => at(paris).call('region-wait', { timeoutS: 240 });
const uriOf = (id: string) => `nbd+unix:///${id}?socket=${join(paris.data, 'run', 'nbd.sock')}`;
const refOf = (path: string) => ({ Bucket: path.split('/')[0], Key: path.split('/')[1] });
const verification = async () => (await at(paris).call('status')).verification;

async function put(path: string, bytes: number, more: object = {}) {
  objects.set(path, bytesOf(bytes));
  await s3.putObject({ ...refOf(path), Body: objects.get(path) ?? '', ...more });
}

/** Fails if it returns wrong bytes. */
async function isReadable(path: string): Promise<boolean> {
  const [read] = await Promise.allSettled([readObject(s3, refOf(path))]);
  if (read.status === 'fulfilled')
    expect(md5(read.value)).toBe(md5(objects.get(path) ?? bytesOf(0)));
  return read.status === 'fulfilled';
}

/** Zeroes, on the disk, a block in which the content has a random position. */
function zeroBlockOf(cloud: TestCloud, content: Buffer): void {
  const files = fs.globSync(join(cloud.data, 'devices/**/*.{blob,log}'));
  for (;;) {
    const from = random.below(content.length - 16);
    const places = files
      .map((path) => ({
        path,
        offset: fs.readFileSync(path).indexOf(content.subarray(from, from + 16)),
      }))
      .filter(({ offset }) => offset >= 0);
    for (const { path, offset } of places) {
      const file = fs.openSync(path, 'r+');
      fs.writeSync(file, Buffer.alloc(pageBytes), 0, pageBytes, offset - (offset % pageBytes));
      fs.closeSync(file);
    }
    if (places.length > 0) return;
  }
}

async function writeVolume(name: string, type?: string) {
  const api = await VolumeApi.open(paris);
  const { id } = (
    await api.ok('POST', '/volumes', { volume: { name, size: 1, volume_type: type } })
  ).volume;
  await until(
    () => api.ok('GET', `/volumes/${id}`),
    ({ volume }) =>
      volume.status === 'available' && (!type || volume.replication_status === 'enabled'),
  );
  const data = bytesOf(3 * mib);
  await withNbd(uriOf(id), async (disk) => {
    await disk.write(0, data);
    await disk.flush();
  });
  volumes.set(id, data);
}

beforeAll(async () => {
  const settings = JSON.stringify({
    cloud: { replicas: 1, partPower: 4, workers: 1 },
    volume: { mirrorIntervalMs: 1000 },
  });
  const start = (name: string) => TestCloud.start(name, settings, ['--only', 'storage']);
  [paris, oslo] = await Promise.all([start('lost-paris'), start('lost-oslo')]);
  const { token } = await at(paris).call('region-invite', { name: 'paris' });
  await oslo.pileus(['region', 'join', token, '--name', 'oslo']);
  await at(paris).call('policy-add', { name: 'both', regions: ['paris', 'oslo'] });
  s3 = amazonS3(paris.info.endpoints.s3, paris.info.s3);
});
afterAll(() => Promise.all([paris?.remove(), oslo?.remove()]));

test('what a region or the backup holds returns with no command, and the rest is named', async () => {
  const CreateBucketConfiguration = { LocationConstraint: 'both' as never };
  await s3.createBucket({
    Bucket: 'shared',
    CreateBucketConfiguration,
    ObjectLockEnabledForBucket: true,
  });
  await s3.createBucket({ Bucket: 'local' });
  const sizes = { row: 20_000, log: 300_000, file: 5 * mib };
  for (const [name, bytes] of Object.entries(sizes)) await put(`local/${name}`, bytes);
  await writeVolume('saved');
  await amazonS3(oslo.info.endpoints.s3, paris.info.s3).createBucket({ Bucket: 'offsite' });
  await paris.pileus(['backup', 'protect', 's3://offsite/paris', '--wait'], {
    env: { ...paris.s3Env(), AWS_ENDPOINT_URL: oslo.info.endpoints.s3 },
    input: 'a long passphrase\n',
  });
  const lock = {
    ObjectLockMode: 'COMPLIANCE',
    ObjectLockRetainUntilDate: new Date(Date.now() + 86_400_000),
  };
  for (const [name, bytes] of Object.entries(sizes)) await put(`shared/${name}`, bytes, lock);
  await put('local/newer', 2 * mib);
  const extra_specs = { replication_enabled: '<is> True' };
  await (await VolumeApi.open(paris)).ok('POST', '/types', {
    volume_type: { name: 'mirrored', extra_specs },
  });
  await writeVolume('mirrored', 'mirrored');
  await replicate();

  await paris.down();
  for (const content of [...objects.values(), ...volumes.values()]) zeroBlockOf(paris, content);
  await paris.restart();
  const isWhole = async ([id, data]: [string, Buffer]) => {
    const [read] = await Promise.allSettled([
      withNbd(uriOf(id), (disk) => disk.read(0, data.length)),
    ]);
    if (read.status === 'fulfilled') expect(md5(read.value)).toBe(md5(data));
    return read.status === 'fulfilled';
  };
  const unreadable = async () => {
    const names: string[] = [];
    for (const path of objects.keys()) if (!(await isReadable(path))) names.push(path);
    for (const volume of volumes) if (!(await isWhole(volume))) names.push(volume[0]);
    return names;
  };
  // The first failed read starts the repairs, so only their list shows that all were damaged.
  await until(async () => expect(await unreadable()).toEqual(['local/newer']));
  await until(async () =>
    expect((await verification())?.findings).toMatchObject([
      { key: 'newer', noCopyIn: ['the off-site backup'] },
    ]),
  );
  const { stdout } = await pileus(['status', '--data', paris.data]);
  const repaired = (what: string, from: string) =>
    expect(stdout).toMatch(new RegExp(`^repaired: ${what}, from ${from}`, 'm'));
  for (const name of Object.keys(sizes)) {
    repaired(`object local/${name} of project admin`, 'the off-site backup');
    repaired(`current version \\w+ of shared/${name} .*`, 'region oslo');
  }
  repaired('volume saved .*', 'the off-site backup');
  repaired('volume mirrored .*', 'region oslo');
  expect(stdout).toContain('Lost for good: no intact copy is in the off-site backup');
});

test('region verify reads and repairs the copy in the other region', async () => {
  await put('shared/far', 2 * mib);
  await replicate();
  zeroBlockOf(oslo, objects.get('shared/far') ?? bytesOf(0));
  expect(await at(paris).call('region-verify', { bucket: 'shared' })).toMatchObject({
    verified: true,
  });
  expect((await at(oslo).call('status')).verification?.repairs).toMatchObject([
    { key: 'far', from: 'region paris' },
  ]);
});

test('a region is neither verified nor removed while a copy that stays has lost data', async () => {
  await put('shared/gone', 2 * mib);
  await replicate();
  for (const cloud of [paris, oslo]) zeroBlockOf(cloud, objects.get('shared/gone') ?? bytesOf(0));
  const lost = /in region paris, where current version \w+ of shared\/gone .* is lost/;
  await expect(at(paris).call('region-remove', { name: 'oslo' })).rejects.toThrow(lost);
  expect(await at(paris).call('region-verify', { bucket: 'shared' })).toMatchObject({
    verified: false,
  });
});
