/** Members lose their data folders, and come back from their disks. The tests run in order. */
// @covers membership/disks membership/record membership/members/joining server/start

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { withNbd } from '../../../bench/nbd-client.ts';
import { amazonS3 } from '../../end-to-end/amazon-sdk.ts';
import { bytesOf, md5, mib } from '../../end-to-end/test-data.ts';
import { TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import type { S3Keys } from '../../support/s3-client.ts';

const body = bytesOf(mib);
const buckets = ['coded', 'versioned', 'encrypted'];
const everyone: LoopbackMember[] = [];
let cloud: TestCloud;
let a: LoopbackMember;
let b: LoopbackMember;
let c: LoopbackMember;
let keys: S3Keys;
let firstVersion: string | undefined;

const near = (name: string) => join(cloud.data, '..', name);
const disk = (at: number) => near(`disk${at}`);
const optionsOf = (numbers: readonly number[]) => numbers.flatMap((at) => ['--device', disk(at)]);

async function machine(name: string): Promise<LoopbackMember> {
  const made = await new LoopbackMember(cloud).sibling(name);
  everyone.push(made);
  return made;
}

beforeAll(async () => {
  const settings = 'cloud: {replicas: 3, partPower: 4, devices: 3}\nreplicator: {settleMs: 50}';
  cloud = await TestCloud.start('system-disks', settings, ['--only', 'storage']);
  for (let at = 0; at < 7; at++) fs.mkdirSync(disk(at));
  [a, b, c] = [new LoopbackMember(cloud), await machine('b'), await machine('c')];
  everyone.push(a);
});

afterAll(async () => {
  await Promise.all(everyone.map((member) => member.kill()));
  await cloud.remove();
});

test('one command moves a trial to disks', async () => {
  await a.s3(cloud.info.s3, { method: 'PUT', path: '/coded' });
  await a.s3(cloud.info.s3, { method: 'PUT', path: '/coded/o', body });
  expect(await a.pileus('disk', 'add', disk(0), disk(1), disk(6), '--wait')).toContain(
    'emptied and deleted',
  );
  await until(() => expect(fs.readdirSync(a.folder.path('devices'))).toEqual(['d4', 'd5', 'd6']));
  await expect(a.pileus('disk', 'remove', disk(6))).rejects.toThrow('The cloud needs d6');
});

test('three members take coded, versioned and encrypted buckets, a key and a volume', async () => {
  const { token } = await a.call('member-invite');
  await Promise.all([b.join(token, ...optionsOf([2, 3])), c.join(token, ...optionsOf([4, 5]))]);
  await a.pileus('disk', 'remove', disk(6), '--wait');
  const { machines, resilience } = await b.call('status');
  expect(resilience).toEqual({ survives: 'machine', losesMajority: false });
  const removal = `node remove ${machines.find(({ controller }) => !controller)?.name}`;
  for (const lowering of [removal, 'ring apply --replicas 2', 'bucket create weak --erasure 5+1'])
    await expect(b.pileus(...lowering.split(' '))).rejects.toThrow('the loss of a machine. Add');
  expect(await b.pileus('bucket', 'create', 'coded', '--erasure')).toMatch(/4\+2.* one machine/);
  await until(async () => {
    expect((await a.call('bucket-show', { container: 'coded' })).converted_objects).toBeNull();
  });
  const s3 = amazonS3(a.url('s3'), cloud.info.s3);
  for (const Bucket of buckets.slice(1)) await s3.createBucket({ Bucket });
  const VersioningConfiguration = { Status: 'Enabled' } as const;
  await s3.putBucketVersioning({ Bucket: 'versioned', VersioningConfiguration });
  firstVersion = (await s3.putObject({ Bucket: 'versioned', Key: 'o', Body: 'first' })).VersionId;
  await s3.putObject({ Bucket: 'versioned', Key: 'o', Body: body });
  await s3.putObject({ Bucket: 'encrypted', Key: 'o', Body: body, ServerSideEncryption: 'AES256' });
  keys = await createApplicationKey(a);
  await a.pileus('volume', 'create', 'disk', '--size', '16MiB');
  await withNbd((await a.call('volume-export', { volume: 'disk' })).uri, async (volume) => {
    await volume.write(0, body);
    await volume.flush();
  });
  fs.writeFileSync(near('master-key'), await a.pileus('master-key', 'export'));
});

test.each([
  ['all disks', [5, 0], [1, 2], [3, 4]],
  ['one disk missing', [2, 4], [0, 3], [1]],
])('new machines bring back every byte, with %s', async (name, first, second, third) => {
  await Promise.all([a, b, c].map((member) => member.kill()));
  for (const { folder } of [a, b, c]) fs.rmSync(folder.root, { recursive: true });
  [a, b, c] = [
    await machine(`${name[0]}1`),
    await machine(`${name[0]}2`),
    await machine(`${name[0]}3`),
  ];
  const options = ['--master-key', near('master-key'), '--port-base', `${a.portBase}`];
  const printed = await a.pileus('up', ...options, ...optionsOf(first));
  const token = /join (pileus\S+)/.exec(printed)?.[1] ?? '';
  await b.join(token, ...optionsOf(second));
  await c.join(token, ...optionsOf(third));
  const read = async (path: string) => {
    const response = await b.s3(keys, { method: 'GET', path });
    return [response.status, md5(response.body)];
  };
  await until(async () => expect(await read('/coded/o')).toEqual([200, md5(body)]));
  for (const bucket of buckets) expect(await read(`/${bucket}/o`)).toEqual([200, md5(body)]);
  const older = await read(`/versioned/o?versionId=${firstVersion}`);
  expect(older).toEqual([200, md5(Buffer.from('first'))]);
  const { uri } = await until(() => a.call('volume-export', { volume: 'disk' }));
  await withNbd(uri, async (volume) => expect(md5(await volume.read(0, mib))).toBe(md5(body)));
});

async function createApplicationKey(member: LoopbackMember): Promise<S3Keys> {
  const iam = async (parameters: Record<string, string>) => {
    const form = new URLSearchParams({ Version: '2010-05-08', UserName: 'app', ...parameters });
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const request = { method: 'POST', path: '/', headers, body: `${form}` };
    return (await member.s3(cloud.info.s3, request)).body.toString();
  };
  await iam({ Action: 'CreateUser' });
  const Statement = [{ Effect: 'Allow', Action: 's3:*', Resource: '*' }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await iam({ Action: 'PutUserPolicy', PolicyName: 'all', PolicyDocument });
  const created = await iam({ Action: 'CreateAccessKey' });
  const field = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(created)?.[1] ?? '';
  return { access_key: field('AccessKeyId'), secret_key: field('SecretAccessKey') };
}
