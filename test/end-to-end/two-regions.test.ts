/** Two joined regions on the loopback, one of them with a single worker. The tests run in order. */
// @covers regions mirrors
// @slow
import type { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { pileus, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { VolumeApi } from '../support/volume-api.ts';
import { amazonS3, readObject } from './amazon-sdk.ts';
import { CredentialMaker, type Made, password } from './credential-kinds.ts';
import { callIam, type Keys } from './iam-client.ts';
import { bytesOf, md5, mib } from './test-data.ts';

interface Region {
  readonly cloud: TestCloud;
  readonly machine: LoopbackMember;
}

const Bucket = 'shared';
const role = 'member';
const clouds: TestCloud[] = [];
let paris: Region;
let oslo: Region;
let parisS3: S3;
let osloS3: S3;
let maker: CredentialMaker | undefined;

async function startRegion(name: string, settings: object): Promise<Region> {
  const text = JSON.stringify({
    cloud: { partPower: 4, ...settings },
    volume: { mirrorIntervalMs: 1000 },
  });
  const cloud = await TestCloud.start(name, text, ['--only', 'storage']);
  clouds.push(cloud);
  return { cloud, machine: new LoopbackMember(cloud) };
}

const replicate = ({ machine }: Region) => machine.call('region-wait', { timeoutS: 240 });

beforeAll(async () => {
  [paris, oslo] = await Promise.all([
    startRegion('paris', {}),
    startRegion('oslo', { workers: 1 }),
  ]);
  const { token } = await paris.machine.call('region-invite', { name: 'paris' });
  await oslo.cloud.pileus(['region', 'join', token, '--name', 'oslo']);
  await paris.machine.call('policy-add', { name: 'both', regions: ['paris', 'oslo'] });
});
afterAll(() => Promise.all(clouds.map((cloud) => cloud.remove())));

test('a key that is created in one region works in both', async () => {
  const user = {
    project: 'shop',
    name: 'ann',
    password: 'a long password',
    role: 'member',
    s3: true,
  };
  const { s3: keys = { access_key: '', secret_key: '' } } = await oslo.machine.call(
    'user-create',
    user,
  );
  await replicate(paris);
  parisS3 = amazonS3(paris.cloud.info.endpoints.s3, keys);
  osloS3 = amazonS3(oslo.cloud.info.endpoints.s3, keys);
  for (const s3 of [parisS3, osloS3]) expect((await s3.listBuckets({})).Buckets ?? []).toEqual([]);
});

test('an IAM key and its session work in both regions, until one deletes the key', async () => {
  const iam = ({ cloud }: Region, keys: Keys, form: Record<string, string>) =>
    callIam(cloud.info.endpoints.s3, keys, form);
  const owner = paris.cloud.info.s3;
  await iam(paris, owner, { Action: 'CreateUser', UserName: 'app' });
  const { keys } = await iam(paris, owner, { Action: 'CreateAccessKey', UserName: 'app' });
  await replicate(paris);
  const { keys: session } = await iam(paris, keys, { Action: 'GetSessionToken' });
  const statuses = (region: Region) =>
    Promise.all(
      [keys, session].map(
        async (one) => (await iam(region, one, { Action: 'GetCallerIdentity' })).status,
      ),
    );
  expect(await statuses(oslo)).toEqual([200, 200]);
  const deletion = { Action: 'DeleteAccessKey', UserName: 'app', AccessKeyId: keys.access_key };
  await iam(paris, owner, deletion);
  await replicate(paris);
  expect(await statuses(oslo)).toEqual([403, 403]);
});

test('writes and deletions in a replicated bucket reach the other region', async () => {
  // The SDK's type lists only Amazon's regions.
  await parisS3.createBucket({
    Bucket,
    CreateBucketConfiguration: { LocationConstraint: 'both' as never },
  });
  const large = bytesOf(2 * mib);
  await parisS3.putObject({ Bucket, Key: 'large', Body: large });
  await parisS3.putObject({ Bucket, Key: 'small', Body: 'from paris' });
  await replicate(paris);
  expect(md5(await readObject(osloS3, { Bucket, Key: 'large' }))).toBe(md5(large));
  await osloS3.putObject({ Bucket, Key: 'small', Body: 'from oslo' });
  await osloS3.deleteObject({ Bucket, Key: 'large' });
  await replicate(oslo);
  expect((await parisS3.listObjectsV2({ Bucket })).Contents).toMatchObject([{ Key: 'small' }]);
  expect(String(await readObject(parisS3, { Bucket, Key: 'small' }))).toBe('from oslo');
});

test('the other region compresses its copies, whether they arrive whole or in pieces', async () => {
  const logs = [mib, 5 * mib].map((size) => ({
    Key: `${size}`,
    Body: Buffer.alloc(size, 'line '),
  }));
  for (const log of logs) await parisS3.putObject({ Bucket, ...log });
  await replicate(paris);
  const { compression } = await oslo.machine.call('bucket-show', { container: Bucket });
  expect(compression?.saved_bytes).toBeGreaterThan(5.9 * mib);
  for (const { Key, Body } of logs) {
    expect(md5(await readObject(osloS3, { Bucket, Key }))).toBe(md5(Body));
    await parisS3.deleteObject({ Bucket, Key });
  }
  await replicate(paris);
});

test('a volume is mirrored in the other region', async () => {
  const api = await VolumeApi.open(paris.cloud);
  const extra_specs = { replication_enabled: '<is> True' };
  await api.ok('POST', '/types', { volume_type: { name: 'mirrored', extra_specs } });
  const { id } = (
    await api.ok('POST', '/volumes', { volume: { size: 1, volume_type: 'mirrored' } })
  ).volume;
  await until(
    () => api.ok('GET', `/volumes/${id}`),
    ({ volume }) => volume.status === 'available' && volume.replication_status === 'enabled',
  );
  const data = bytesOf(mib);
  const uriAt = ({ machine }: Region) =>
    `nbd+unix:///${id}?socket=${machine.folder.path('run', 'nbd.sock')}`;
  await withNbd(uriAt(paris), async (disk) => {
    await disk.write(mib, data);
    await disk.flush();
  });
  await replicate(paris);
  expect(md5(await withNbd(uriAt(oslo), (disk) => disk.read(mib, mib)))).toBe(md5(data));
});

/** A new user of the project `lab`, with an export and a link in oslo. */
async function holderInOslo(name: string): Promise<readonly [Made, Made]> {
  const user = await paris.machine.call('user-create', { name, project: 'lab', password, role });
  await replicate(paris);
  const ids = { userId: user.id, projectId: user.project_id };
  maker ??= new CredentialMaker(oslo.cloud.info, ids);
  const login = await maker.logIn(ids);
  return [await maker.kinds.export(login), await maker.kinds['share-link'](login)];
}
const working = (all: readonly Made[]) => Promise.all(all.map((one) => one.works()));

test('a hand-over covers what the user holds in the other region', async () => {
  const [disk, link] = await holderInOslo('cat');
  expect(
    JSON.parse(await paris.cloud.pileus(['access', 'list', '--user', 'cat', '--json'])),
  ).toMatchObject([disk, link].map(({ id }) => ({ id, region: 'oslo' })));
  await paris.cloud.pileus(['access', 'hand-over', 'cat', link.id, '--to-project']);
  await paris.machine.call('user-create', { name: 'bob', project: 'lab', password, role });
  await paris.cloud.pileus(['user', 'delete', 'cat', '--hand-over', 'bob']);
  expect(await working([disk, link])).toEqual([true, true]);
  await paris.cloud.pileus(['user', 'disable', 'bob']);
  expect(await working([disk, link])).toEqual([false, true]);
});

test('a region serves while the other is down, which catches up when it returns', async () => {
  const held = await holderInOslo('dan');
  const deletion = ['user', 'delete', 'dan', '--hand-over-to-project'];
  // Only oslo, as the home of this bucket, can change the holder of its key.
  const eve = await paris.machine.call('user-create', {
    name: 'eve',
    project: 'lab',
    password,
    role,
  });
  await replicate(paris);
  const login = await maker?.logIn({ userId: eve.id, projectId: eve.project_id });
  const signing = { 'x-storage-policy': 'both', 'x-container-meta-temp-url-key': 'a key' };
  if (login) await maker?.object(login, signing);
  await replicate(oslo);
  oslo.cloud.killNine();
  await parisS3.putObject({ Bucket, Key: 'meanwhile', Body: 'accepted' });
  await until(async () =>
    expect(await paris.machine.call('region-status')).toMatchObject([
      { name: 'paris' },
      { name: 'oslo', state: 'unreachable' },
    ]),
  );
  const refused = await pileus([...deletion, '--data', paris.cloud.data]);
  expect(refused.stderr).toMatch(/Region oslo did not answer.*was not deleted/s);
  const inParis = (input: string, ...words: string[]) =>
    pileus([...words, '--data', paris.cloud.data], { input });
  const disabling = ['user', 'disable', 'eve', '--hand-over-to-project'];
  expect(await inParis('', ...disabling)).toMatchObject({
    stdout: expect.stringContaining('eve is disabled'),
    stderr: expect.stringMatching(/^pileus: Region oslo is unreachable.*hand-over is incomplete/m),
  });
  for (const { stderr } of [
    await inParis('another password\n', 'user', 'password', 'bob'),
    await inParis('', 'user', 'role', 'bob', 'reader', '--project', 'lab'),
    await inParis('users: {bob: {roles: {lab: none}}}', 'apply', '-'),
  ])
    expect(stderr).toContain('has not reached region oslo');
  await paris.cloud.pileus(['user', 'role', 'bob', 'member', '--project', 'lab']);
  await oslo.cloud.restart();
  await replicate(paris);
  await paris.cloud.pileus(deletion);
  expect(await paris.cloud.pileus(disabling)).toMatch(/Handed over.*temporary-url-key/s);
  expect(await working(held)).toEqual([true, true]);
  expect(String(await readObject(osloS3, { Bucket, Key: 'meanwhile' }))).toBe('accepted');
});

test('after a region is lost, its copies are listed as missing', async () => {
  oslo.cloud.killNine();
  const printed = await paris.cloud.pileus(['region', 'remove', 'oslo', '--lost']);
  expect(printed).toContain('Fewer copies than asked for: 2 buckets and 1 volume');
  expect((await paris.machine.call('status')).problems).toContainEqual(
    expect.stringMatching(
      /\/shared \(none in oslo\)(; \S+ \(none in oslo\))?\. Remedy: .*pileus region protect/,
    ),
  );
});
