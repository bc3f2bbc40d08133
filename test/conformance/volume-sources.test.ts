/** Volumes created from objects and from earlier points in time, with real commands. */
// @needs images python3-openstackclient

import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { runOk, type TestCloud } from '../support/cloud.ts';
import { cloudStatus, startStorage } from '../support/light-clouds.ts';
import { OpenStackClient } from '../support/openstack-client.ts';
import { S3Client } from '../support/s3-client.ts';
import { VolumeApi } from '../support/volume-api.ts';

const mib = 2 ** 20;
/** The log of each worker grows by a MiB at a time. */
const logGrowthMax = 4 * mib;
// With one replica, the stored bytes are final when a write is acknowledged.
const settings = { cloud: { replicas: 1, devices: 1 }, proxy: { blobBytesMax: 8 * mib } };
// More than one blob, the last of which ends inside a sector.
const disk = randomBytes(19 * mib + 100);

let cloud: TestCloud;
let api: VolumeApi;
let client: OpenStackClient;
beforeAll(async () => {
  cloud = await startStorage('volume-sources', settings);
  api = await VolumeApi.open(cloud);
  // With newer microversions the client refuses to create snapshots without --force.
  client = new OpenStackClient(cloud, { version: '3.65' });
});
afterAll(async () => {
  client.close();
  await cloud.remove();
});

const openstack = (...args: string[]) => client.ok(args.join(' '));

const uriOf = (volume: string) => `nbd+unix:///${volume}?socket=${cloud.data}/run/nbd.sock`;

async function available(kind: 'volumes' | 'snapshots', id: string): Promise<void> {
  const show = async () => (await api.ok('GET', `/${kind}/${id}`))[kind.slice(0, -1)].status;
  await until(async () => expect(await show()).toBe('available'));
}

async function created(...args: string[]): Promise<string> {
  const id = await openstack('volume', 'create', ...args, 'one', '-f', 'value', '-c', 'id');
  await available('volumes', id);
  return id;
}

/** The bytes that a guest would read from the beginning of its disk. */
const read = (volume: string, bytes: number): Promise<Buffer> =>
  withNbd(uriOf(volume), (client) => client.read(0, bytes));

async function put(path: string, body: Buffer | string, headers = {}): Promise<void> {
  const { url, token } = await cloud.session();
  const answer = await fetch(`${url}/${path}`, {
    method: 'PUT',
    headers: { 'x-auth-token': token, ...headers },
    body: typeof body === 'string' ? body : new Uint8Array(body),
  });
  expect(answer.status, await answer.text()).toBe(201);
}

async function uploadInParts(parts: readonly Buffer[]): Promise<void> {
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  await s3.send({ method: 'PUT', path: '/parts' });
  const created = await s3.send({ method: 'POST', path: '/parts/disk?uploads' });
  const upload = `/parts/disk?uploadId=${/<UploadId>(.*?)</.exec(`${created.body}`)?.[1]}`;
  let list = '';
  for (const [at, body] of parts.entries()) {
    const { headers } = await s3.send({
      method: 'PUT',
      path: `${upload}&partNumber=${at + 1}`,
      body,
    });
    list += `<Part><PartNumber>${at + 1}</PartNumber><ETag>${headers.etag}</ETag></Part>`;
  }
  const body = `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`;
  expect((await s3.send({ method: 'POST', path: upload, body })).status).toBe(200);
}

/** All bytes on the devices, whether referenced or not. */
async function storedBytes(): Promise<number> {
  const { devices } = await cloudStatus(cloud);
  return devices.reduce((sum, device) => sum + device.usedBytes, 0);
}

/** The names of the holds that retain blobs for volumes. */
async function holds(): Promise<string> {
  const { url, token } = await cloud.session();
  const service = await openstack('project', 'show', 'service', '-f', 'value', '-c', 'id');
  const place = `${new URL(url).origin}/v1/AUTH_${service}/volumes`;
  return (await (await fetch(place, { headers: { 'x-auth-token': token } })).text()).trim();
}

const io = (volume: string, ...commands: string[]) =>
  runOk('qemu-io', ['-f', 'raw', ...commands.flatMap((one) => ['-c', one]), uriOf(volume)]);

it("a volume created from an object shares its bytes, and survives the object's deletion", async () => {
  await put('disks', '');
  await put('disks/disk.raw', disk);
  const before = await storedBytes();
  const volume = await created(
    '--size',
    '1',
    '--hint',
    'pileus:from-object=swift://disks/disk.raw',
  );
  expect(await storedBytes()).toBeLessThan(before + logGrowthMax);
  expect((await read(volume, disk.length)).equals(disk)).toBe(true);
  await io(volume, `write -P 7 ${12 * mib} 1M`);
  const clone = await created('--size', '1', '--source', volume);
  await openstack('object', 'delete', 'disks', 'disk.raw');
  await openstack('volume', 'delete', volume);
  const expected = Buffer.from(disk);
  expected.fill(7, 12 * mib, 13 * mib);
  expect((await read(clone, disk.length)).equals(expected)).toBe(true);
  expect(await holds()).toMatch(/^[0-9a-f-]+$/);
  // Deleting the last volume releases the retained blobs.
  await openstack('volume', 'delete', clone);
  await until(async () => expect(await holds()).toBe(''));
});

it('a volume can also be created from a segmented or multipart object', async () => {
  const pieces = [disk.subarray(0, 9 * mib), disk.subarray(9 * mib, 11 * mib)];
  await put('pieces', '');
  for (const [at, piece] of pieces.entries()) await put(`pieces/${at}`, piece);
  const manifest = pieces.map((piece, at) => ({
    path: `/pieces/${at}`,
    size_bytes: piece.length,
    etag: createHash('md5').update(piece).digest('hex'),
  }));
  await put('disks/large?multipart-manifest=put', JSON.stringify(manifest));
  await uploadInParts([disk.subarray(0, 5 * mib), disk.subarray(5 * mib, 12 * mib)]);
  const before = await storedBytes();
  const large = await created('--size', '1', '--hint', 'pileus:from-object=swift://disks/large');
  const parts = await created('--size', '1', '--hint', 'pileus:from-object=s3://parts/disk');
  expect(await storedBytes()).toBeLessThan(before + logGrowthMax);
  expect((await read(large, 11 * mib)).equals(disk.subarray(0, 11 * mib))).toBe(true);
  expect((await read(parts, 12 * mib)).equals(disk.subarray(0, 12 * mib))).toBe(true);
});

it('a source that is not a disk, is missing or belongs to another project is refused', async () => {
  await put('disks/qcow', Buffer.concat([Buffer.from('QFI\xfb', 'latin1'), disk.subarray(0, mib)]));
  const hint = (uri: string) => ({
    volume: { size: 1 },
    'OS-SCH-HNT:scheduler_hints': { 'pileus:from-object': uri },
  });
  const refused = async (uri: string) => {
    const { status, body } = await api.call('POST', '/volumes', hint(uri));
    return [status, Object.values(body)[0]];
  };
  expect(await refused('swift://disks/qcow')).toMatchObject([
    400,
    { message: expect.stringContaining('is in the format qcow2') },
  ]);
  for (const uri of ['swift://disks/none', 'swift://none/none', 's3://none/none'])
    expect(await refused(uri)).toMatchObject([
      400,
      { message: expect.stringContaining('does not exist or is not readable') },
    ]);
  for (const uri of ['http://example.org/x', 'file:///etc/passwd', 'swift://disks'])
    expect(await refused(uri)).toMatchObject([400, {}]);
});

it('a volume with retention can be read and branched at any earlier time', async () => {
  await openstack('volume', 'type', 'create', 'kept', '--property', 'pileus:retention=1h');
  const volume = await created('--size', '1', '--type', 'kept');
  await io(volume, 'write -P 1 0 1M', 'flush');
  // Points in time are recorded a second apart.
  await sleep(1_500);
  const then = new Date().toISOString();
  await sleep(1_500);
  await io(volume, 'write -P 2 0 1M', 'flush');

  const branch = await created('--size', '1', '--source', volume, '--hint', `pileus:as-of=${then}`);
  const args = ['--volume', volume, '--property', `pileus:as-of=${then}`, 'then'];
  const snapshot = ['volume', 'snapshot', 'create', ...args, '-f', 'value', '-c', 'id'];
  const point = await openstack(...snapshot);
  await available('snapshots', point);
  const copy = await created('--size', '1', '--snapshot', point);
  for (const one of [branch, copy]) await io(one, 'read -P 1 0 1M');
  await io(volume, 'read -P 2 0 1M');
  await api.ok('POST', `/volumes/${volume}/action`, { revert: { snapshot_id: point } });
  await available('volumes', volume);
  await io(volume, 'read -P 1 0 1M');

  const args2020 = snapshot.map((arg) => arg.replace(then, '2020-01-01T00:00:00Z'));
  const early = await client.refused(args2020.join(' '));
  expect(early).toMatch(/no history for 2020-01-01.* between 20\d\d-.* and now/);
});
