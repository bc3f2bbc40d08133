/** The control plane is backed up, the cloud is used, and the backup is restored. */
// @needs images

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { CallName } from '#core/control/calls/call-table';
import type { ActionResult, RecoveryReport } from '#core/recovery/report';
import { dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import { withNbd } from '../../bench/nbd-client.ts';
import { pileus, type TestCloud } from '../support/cloud.ts';
import { startSimulated } from '../support/light-clouds.ts';
import { VolumeApi } from '../support/volume-api.ts';

let cloud: TestCloud;
let api: VolumeApi;
const passphrase = { input: 'the way back' };
const created = {
  binned: '',
  doomed: '',
  rotated: '',
  retyped: '',
  grown: '',
  deleted: '',
  backedUp: '',
  newer: '',
  unwanted: '',
  orphaned: '',
  attached: '',
};
const later = {
  snapshot: '',
  full: '',
  incremental: '',
  attachment: '',
  lostImage: '',
  server: '',
};

const control = async <T>(name: CallName, args = {}) =>
  (await call(dataFolder(cloud.data), name, args)) as T;
const report = () => control<RecoveryReport>('recovery-list');
const show = async (kind: string, id: string) =>
  (await api.call('GET', `/${kind}s/${id}`)).body[kind];
const reaches = (kind: string, id: string, status: string | undefined) =>
  until(async () => expect((await show(kind, id))?.status).toBe(status));
const uriOf = (id: string) => `nbd+unix:///${id}?socket=${join(cloud.data, 'run', 'nbd.sock')}`;
const pattern = Buffer.alloc(65_536, 7);
const write = (id: string) =>
  withNbd(uriOf(id), async (disk) => {
    await disk.write(0, pattern);
    await disk.flush();
  });
const expectData = (id: string) =>
  withNbd(uriOf(id), async (disk) =>
    expect((await disk.read(0, pattern.length)).equals(pattern)).toBe(true),
  );

async function make(kind: string, fields: object): Promise<string> {
  const { id } = (await api.ok('POST', `/${kind}s`, { [kind]: fields }))[kind];
  await reaches(kind, id, 'available');
  return id;
}

async function act(id: string, action: object): Promise<void> {
  await api.ok('POST', `/volumes/${id}/action`, action);
  await reaches('volume', id, 'available');
}

async function image(method: string, path: string, body?: object | Buffer): Promise<Response> {
  const type = Buffer.isBuffer(body) ? 'application/octet-stream' : 'application/json';
  const headers = {
    'x-auth-token': api.token,
    ...(body === undefined ? {} : { 'content-type': type }),
  };
  const sent =
    body === undefined ? null : Buffer.isBuffer(body) ? new Uint8Array(body) : JSON.stringify(body);
  return await fetch(`${new URL(cloud.info.endpoints.image).origin}/image/v2/images${path}`, {
    method,
    headers,
    body: sent,
  });
}

const newImage = async () =>
  (
    (await (await image('POST', '', { disk_format: 'raw', container_format: 'bare' })).json()) as {
      id: string;
    }
  ).id;

/** A volume in a project that is created for it and then deleted. */
async function orphanedVolume(): Promise<string> {
  const admin = api;
  const identity = async (method: string, path: string, body?: object) => {
    const type = body === undefined ? {} : { 'content-type': 'application/json' };
    const request = {
      method,
      headers: { 'x-auth-token': admin.token, ...type },
      body: body === undefined ? null : JSON.stringify(body),
    };
    const response = await fetch(`${cloud.info.endpoints.identity}${path}`, request);
    expect(response.ok).toBe(true);
    return JSON.parse((await response.text()) || '{}');
  };
  const { project } = await identity('POST', '/projects', { project: { name: 'short-lived' } });
  const [user] = (await identity('GET', `/users?name=${cloud.info.admin.username}`)).users;
  const [role] = (await identity('GET', '/roles?name=member')).roles;
  await identity('PUT', `/projects/${project.id}/users/${user.id}/roles/${role.id}`);
  api = await VolumeApi.open(cloud, project.name);
  const id = await make('volume', { size: 1 });
  await write(id);
  await identity('DELETE', `/projects/${project.id}`);
  api = await VolumeApi.open(cloud);
  return id;
}

async function compute(method: string, path: string, body?: object) {
  const headers = {
    'x-auth-token': api.token,
    'openstack-api-version': 'compute 2.60',
    'content-type': 'application/json',
  };
  const request = { method, headers, body: body === undefined ? null : JSON.stringify(body) };
  const response = await fetch(
    `${new URL(cloud.info.endpoints.volume).origin}/compute/v2.1${path}`,
    request,
  );
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return JSON.parse(text);
}

async function restart(): Promise<void> {
  await cloud.restart();
  api = await VolumeApi.open(cloud);
}

beforeAll(async () => {
  cloud = await startSimulated('restored', {
    image: { volumes: false, sweepMs: 100 },
    cloud: { partPower: 6 },
    compute: { hosts: 1 },
  });
  api = await VolumeApi.open(cloud);
  const sealed = (await api.ok('POST', '/types', { volume_type: { name: 'sealed' } })).volume_type
    .id;
  await api.ok('POST', `/types/${sealed}/encryption`, {
    encryption: { provider: 'luks', control_location: 'front-end' },
  });
  for (const name of ['binned', 'doomed', 'retyped', 'grown', 'deleted', 'attached'] as const)
    created[name] = await make('volume', { size: 1, name });
  for (const name of ['rotated', 'backedUp'] as const)
    created[name] = await make('volume', { size: 1, name, volume_type: sealed });
  for (const id of [created.binned, created.rotated, created.retyped, created.backedUp])
    await write(id);
  for (const id of [created.binned, created.doomed])
    await api.ok('DELETE', `/volumes/${id}?restorable=true`);
  const bootable = await make('volume', { size: 1 });
  await act(bootable, { 'os-set_bootable': { bootable: true } });
  const disk = { uuid: bootable, source_type: 'volume', destination_type: 'volume', boot_index: 0 };
  const server = { name: 'web', flavorRef: '1', networks: 'none', block_device_mapping_v2: [disk] };
  later.server = (await compute('POST', '/servers', { server })).server.id;
  await until(async () =>
    expect((await compute('GET', `/servers/${later.server}`)).server.status).toBe('ACTIVE'),
  );
  const quota = (gigabytes: number) =>
    api.ok('PUT', `/os-quota-sets/${api.project}`, { quota_set: { gigabytes } });
  await quota(9);
  later.lostImage = await newImage();
  await image('PUT', `/${later.lostImage}/file`, Buffer.alloc(4096, 1));
  const backup = join(cloud.data, '..', 'backup');
  await cloud.pileus(['backup', 'create', backup], passphrase);

  await quota(100);
  const volumeAttachment = { volumeId: created.attached };
  await compute('POST', `/servers/${later.server}/os-volume_attachments`, { volumeAttachment });
  await act(created.binned, { restore: null });
  await act(created.rotated, { 'pileus:rotate-key': {} });
  await act(created.retyped, { 'os-retype': { new_type: sealed, migration_policy: 'on-demand' } });
  await act(created.grown, { 'os-extend': { new_size: 3 } });
  await api.ok('DELETE', `/volumes/${created.deleted}`);
  await reaches('volume', created.deleted, undefined);
  later.snapshot = await make('snapshot', { volume_id: created.grown });
  later.full = await make('backup', { volume_id: created.backedUp });
  later.incremental = await make('backup', { volume_id: created.backedUp, incremental: true });
  await act(created.backedUp, { 'pileus:rotate-key': {} });
  const attachment = { volume_uuid: created.grown, connector: { host: 'client' } };
  later.attachment = (await api.ok('POST', '/attachments', { attachment })).attachment.id;
  for (const name of ['newer', 'unwanted'] as const)
    created[name] = await make('volume', { size: 1, name, volume_type: sealed });
  await write(created.newer);
  created.orphaned = await orphanedVolume();
  await control('volume-create', { name: 'operator', size: 1 << 20, encrypt: 'mine' });
  await image('DELETE', `/${later.lostImage}`);
  await image('PUT', `/${await newImage()}/file`, Buffer.alloc(8192, 2));
  // Until the sweeper has deleted the image's data.
  await until(async () => expect((await report()).differences).toEqual([]));

  await cloud.down();
  await cloud.pileus(['backup', 'restore', backup], passphrase);
  await restart();
});

afterAll(() => cloud.remove());

test('operations are held, and status and doctor show the remedy', async () => {
  const { cause, held } = await report();
  expect([cause, held.map(({ resource_id }) => resource_id).sort()]).toEqual([
    'command',
    [created.binned, created.doomed].sort(),
  ]);
  expect((await control<CloudStatus>('status')).healthy).toBe(true);
  const { stdout } = await pileus(['doctor', '--data', cloud.data]);
  expect(stdout).toContain(`backup review cancel ${held[0]?.id}`);
  expect(stdout).toContain(`backup review adopt ${created.newer}`);
  await expect(control('recovery-finish', { force: true })).rejects.toMatchObject({
    code: 'operations-held',
  });
});

test('every key that stored data needs is available', async () => {
  await api.ok('PUT', `/os-quota-sets/${api.project}`, {
    quota_set: { gigabytes: 100, volumes: 20 },
  });
  for (const id of [created.rotated, created.retyped, created.newer]) await expectData(id);
  expect((await show('volume', created.retyped)).volume_type).toBe('sealed');
  expect(fs.existsSync(join(cloud.data, 'secrets', 'volume-key-mine'))).toBe(true);
  await expectData(
    await make('volume', { size: 1, volume_type: 'sealed', backup_id: later.incremental }),
  );
});

test('safe differences are repaired automatically', async () => {
  expect(await show('volume', created.grown)).toMatchObject({
    size: 3,
    status: 'in-use',
    attachments: [{ attachment_id: later.attachment }],
  });
  const { volumeAttachments } = await compute(
    'GET',
    `/servers/${later.server}/os-volume_attachments`,
  );
  expect(volumeAttachments).toContainEqual(
    expect.objectContaining({ volumeId: created.attached, device: '/dev/vdb' }),
  );
  expect((await show('snapshot', later.snapshot)).status).toBe('available');
  expect((await show('backup', later.full)).has_dependent_backups).toBe(true);
  expect((await show('volume', created.deleted)).status).toBe('error');
  expect(await (await image('GET', `/${later.lostImage}`)).json()).toMatchObject({
    status: 'killed',
  });
  expect((await report()).repaired.map(({ id }) => id)).toContain(created.grown);
  await api.ok('DELETE', `/volumes/${created.backedUp}`);
  await reaches('volume', created.backedUp, undefined);
});

test('a volume is found although its project is missing from the restored database', async () => {
  const ids = [created.orphaned];
  expect(await control('recovery-adopt', { ids })).toMatchObject([
    { ok: false, result: expect.stringContaining('--project') },
  ]);
  expect(await control('recovery-adopt', { ids, project: 'admin' })).toMatchObject([{ ok: true }]);
  expect((await show('volume', created.orphaned))['os-vol-tenant-attr:tenant_id']).toBe(
    api.project,
  );
  await expectData(created.orphaned);
});

test('the operator resolves the remaining differences', async () => {
  const { held, differences } = await report();
  const operationOf = (volume: string) =>
    held.find(({ resource_id }) => resource_id === volume)?.id ?? '';
  await control('recovery-cancel', { ids: [operationOf(created.binned)] });
  expect((await show('volume', created.binned)).status).toBe('available');
  await expectData(created.binned);
  await control('recovery-release', { ids: [operationOf(created.doomed)] });

  // One wrong id changes nothing.
  await expect(
    control('recovery-delete', { ids: [created.newer, created.grown] }),
  ).rejects.toMatchObject({ code: 'no-such-difference' });
  const content = differences.find(({ resource }) => resource === 'image')?.id ?? '';
  const adopted: ActionResult[] = JSON.parse(
    await cloud.pileus(['backup', 'review', 'adopt', created.newer, content, '--json']),
  );
  expect(adopted.map(({ ok }) => ok)).toEqual([true, true]);
  expect(await show('volume', created.newer)).toMatchObject({
    name: 'newer',
    status: 'available',
    encrypted: true,
  });
  expect(Buffer.from(await (await image('GET', `/${content}/file`)).arrayBuffer())).toEqual(
    Buffer.alloc(8192, 2),
  );
  await control('recovery-delete', { ids: [created.unwanted] });
  await control('recovery-delete', { ids: null });
  await reaches('volume', created.deleted, undefined);
  await expectData(created.newer);
  // The deleted volume's key was deleted with it, or it would be listed.
  expect(await control('recovery-finish', { force: false })).toEqual([]);
  expect((await api.ok('GET', '/volumes/detail?name=operator')).volumes).toMatchObject([
    { status: 'available', encrypted: true },
  ]);
  expect(
    (await control<CloudStatus>('status')).problems.filter((one) => one.startsWith('recovery')),
  ).toEqual([]);
});

test('an older copy of the database is detected, without a false alarm at a normal start', async () => {
  const [state, copy] = [join(cloud.data, 'state'), join(cloud.data, '..', 'state')];
  cloud.killNine();
  fs.cpSync(state, copy, { recursive: true });
  await restart();
  expect((await report()).cause).toBeNull();
  await cloud.down();
  fs.rmSync(state, { recursive: true });
  fs.renameSync(copy, state);
  await cloud.restart();
  expect(await report()).toMatchObject({
    cause: 'generation',
    held: [{ resource_id: created.doomed }],
  });
});
