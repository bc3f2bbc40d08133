/** Identity's home is restored from a copy of its data folder. The tests build on each other. */
// @covers replicator/regions/rollback core/identity/regions
import * as fs from 'node:fs';
import type { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { amazonS3 } from '../end-to-end/amazon-sdk.ts';
import { pileus, runOk, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { VolumeApi } from '../support/volume-api.ts';

const Bucket = 'orders';
const clouds: TestCloud[] = [];
let paris: TestCloud;
let oslo: TestCloud;

const at = (cloud: TestCloud) => new LoopbackMember(cloud);
const s3At = (cloud: TestCloud): S3 => amazonS3(cloud.info.endpoints.s3, paris.info.s3);
const keysAt = async (cloud: TestCloud) =>
  (await s3At(cloud).listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key);

async function start(name: string): Promise<TestCloud> {
  const settings = JSON.stringify({ cloud: { partPower: 4, workers: 1 } });
  const cloud = await TestCloud.start(name, settings, ['--only', 'storage']);
  clouds.push(cloud);
  return cloud;
}

async function waitInBoth(): Promise<void> {
  for (const cloud of clouds) await at(cloud).call('region-wait', { timeoutS: 120 });
}

beforeAll(async () => {
  [paris, oslo] = await Promise.all([start('paris'), start('oslo')]);
  const { token } = await at(paris).call('region-invite', { name: 'paris' });
  await at(oslo).call('region-join', { token, name: 'oslo' });
  await waitInBoth();
  await at(paris).call('policy-add', { name: 'eu', regions: ['paris', 'oslo'] });
  // The SDK's type lists only Amazon's regions.
  const CreateBucketConfiguration = { LocationConstraint: 'eu' as never };
  await s3At(paris).createBucket({ Bucket, CreateBucketConfiguration });
  await s3At(paris).putObject({ Bucket, Key: 'deleted', Body: 'x' });
  await waitInBoth();
});
afterAll(() => Promise.all(clouds.map((cloud) => cloud.remove())));

test('a region that is restored while its peer is down claims nothing', async () => {
  const copy = `${paris.data}.copy`;
  paris.killNine();
  await runOk('cp', ['-a', '--sparse=always', paris.data, copy]);
  await paris.restart();
  await s3At(paris).putObject({ Bucket, Key: 'from-paris', Body: 'x' });
  await s3At(oslo).putObject({ Bucket, Key: 'from-oslo', Body: 'x' });
  await s3At(paris).deleteObject({ Bucket, Key: 'deleted' });
  await waitInBoth();

  for (const cloud of clouds) cloud.killNine();
  fs.rmSync(paris.data, { recursive: true });
  fs.renameSync(copy, paris.data);
  await paris.restart();
  expect(await paris.pileus(['region', 'status'])).toContain('lag: unknown, because');
  await expect(at(paris).call('region-wait', { timeoutS: 1 })).rejects.toThrow(/lag is unknown/);
  expect(await pileus(['region', 'verify', '--data', paris.data])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('region oslo: not verified'),
  });
});

test('its peer returns and refills it', async () => {
  await oslo.restart();
  await waitInBoth();
  for (const cloud of clouds) expect(await keysAt(cloud)).toEqual(['from-oslo', 'from-paris']);
  expect(await oslo.pileus(['region', 'status'])).toMatch(/paris.*rolled back at .*refilled since/);
});

test('verify finds the regions equal, by command and through the API', async () => {
  expect(await oslo.pileus(['region', 'verify', 'paris', '--bucket', Bucket])).toContain(
    'verified; resources: 1 equal, 0 repaired, 0 failed',
  );
  const { token } = await VolumeApi.open(paris);
  const { origin } = new URL(paris.info.endpoints.identity);
  const response = await fetch(`${origin}/control/v1/cloud/regions/verify`, {
    method: 'POST',
    headers: { 'X-Auth-Token': token, 'Content-Type': 'application/json' },
    body: '{}',
  });
  expect(await response.json()).toMatchObject({ verified: true, regions: [{ region: 'oslo' }] });
  const [, line] = await at(paris).call('region-status');
  const time = expect.any(String);
  expect(line?.replication?.verified_at).toMatchObject({
    bucket: time,
    identity: time,
    volume: time,
  });
});

test('a region is removed only while it can be verified', async () => {
  oslo.killNine();
  await expect(at(paris).call('region-remove', { name: 'oslo' })).rejects.toThrow(/add --lost/);
  await oslo.restart();
  await waitInBoth();
  expect(await at(paris).call('region-remove', { name: 'oslo' })).toMatchObject({ region: 'oslo' });
});
