/** The adoption of what `pileus volume` has left in the real gateway, and the commands on it. */
// @slow
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { OperatorVolumes } from '#core/volume';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import type { VolumesOfGateway } from '../../block-gateway/volumes/volumes.ts';
import type { VolumeTables } from '../../core/volume/tables.ts';
import { projects, startVolumeCloud, type VolumeCloud } from '../../core/volume/testing/cloud.ts';
import { gatewayOver } from './gateway-cloud.ts';

const mib = 2 ** 20;
const serverDisks = new Set<string>();
let cloud: VolumeCloud;
let engine: VolumesOfGateway;
let operator: OperatorVolumes;

beforeAll(async () => {
  const { volumes, gateway } = await gatewayOver(new MemoryStore(), {
    wrap: async (_keyId, key) => key.toString('hex'),
    unwrap: async (_keyId, wrapped) => Buffer.from(wrapped, 'hex'),
  });
  engine = volumes;
  cloud = await startVolumeCloud({ snapshotsPerProject: 0 }, 'sqlite', { gateway });
  operator = cloud.forOperator({
    store: volumes,
    adminProject: async () => projects.one,
    isServerDisk: async (id) => serverDisks.has(id),
  });
});
afterAll(async () => {
  await cloud.close();
  await engine.close();
});

const adoptAll = () => operator.adoptAll(new AbortController().signal);
const db = () => cloud.state.db.$extendTables<VolumeTables>();

async function ask(method: string, path: string, body?: object, token = 'admin') {
  const answer = await cloud.call(token, method, path, body, '3.70');
  await cloud.settled();
  return { code: answer.status, ...answer.body };
}

/** As every earlier release created it. */
async function standalone(name: string, more: object = {}): Promise<string> {
  const { id } = await engine.create({ name, project: projects.one, sizeBytes: mib, ...more });
  await engine.attach({ volume: id, id: 'operator' });
  return id;
}

test('standalone volumes are adopted with their snapshots and exports, above the quota', async () => {
  const id = await standalone('disk');
  const twin = await standalone('disk', { encryption: { keyId: 'mine', cipher: 'aes-256-xts' } });
  await engine.detach(twin, 'operator');
  const snapshot = await engine.snapshot(id, { name: 'before' });
  await engine.snapshot(id, { id: 'backup-2026' });
  await engine.attach({ volume: id, id: 'iscsi-ro', mode: 'ro' });
  const { exportName } = await engine.credentials(id, 'operator');
  await Promise.all([adoptAll(), adoptAll()]);

  const show = async (one: string) => (await ask('GET', `/volumes/${one}`)).volume;
  expect(await show(id)).toMatchObject({ name: 'disk', size: 1, status: 'in-use' });
  expect(await show(twin)).toMatchObject({ name: 'disk', status: 'available', encrypted: true });
  expect((await ask('GET', '/snapshots')).snapshots).toMatchObject([
    { id: snapshot.id, name: 'before', status: 'available' },
  ]);
  expect((await ask('GET', `/volumes/${id}/exports`)).exports).toMatchObject([
    { name: 'operator', connection: { export_name: exportName } },
    { name: 'iscsi-ro', protocol: 'iscsi', read_only: true },
  ]);
  expect((await ask('GET', `/os-quota-sets/${projects.one}?usage=true`)).quota_set).toMatchObject({
    volumes: { in_use: 2 },
    snapshots: { in_use: 1, limit: 0 },
    gigabytes: { in_use: 3 },
  });
  expect(await operator.find('disk')).toHaveLength(2);

  expect((await ask('DELETE', `/volumes/${id}?cascade=true`)).code).toBe(400);
  for (const one of await operator.attachments(id))
    await operator.detach(id, { name: one.id, force: false });
  await expect(operator.delete(id, { cascade: false, now: true })).rejects.toMatchObject({
    code: 'snapshot-in-use',
  });
  await operator.deleteSnapshot(id, snapshot.id);
  await operator.delete(id, { cascade: false, now: true });
  expect(await operator.find(id)).toEqual([]);

  // The key file stays the operator's through a backup and its restore.
  const { backup } = await ask('POST', '/backups', { backup: { volume_id: twin } });
  const { volume } = await ask('POST', '/volumes', { volume: { backup_id: backup.id } });
  expect(await show(volume.id)).toMatchObject({ status: 'available', encrypted: true });
  expect(cloud.keys).toEqual(new Set());
});

test('volumes of the command line leave the API its whole quota', async () => {
  const quotas = `/os-quota-sets/${projects.two}`;
  await ask('PUT', quotas, { quota_set: { volumes: 1, gigabytes: 2 } });
  const other = cloud.forOperator({
    store: engine,
    adminProject: async () => projects.two,
    isServerDisk: async () => false,
  });
  const { id } = await engine.create({ name: 'large', project: projects.two, sizeBytes: 2 ** 32 });
  await other.record(id, false);
  await other.createSnapshots([id]);
  const create = (size: number) => ask('POST', '/volumes', { volume: { size } }, 'other');
  expect((await create(3)).code).toBe(413);
  const { code, volume } = await create(2);
  expect([code, (await create(1)).code]).toEqual([202, 413]);
  const extend = { 'os-extend': { new_size: 5 } };
  expect((await ask('POST', `/volumes/${id}/action`, extend, 'other')).code).toBe(413);
  await other.delete(id, { cascade: true, now: true });
  await other.delete(volume.id, { cascade: false, now: true });
  await ask('DELETE', quotas);
});

test('what an earlier release did to an API volume is adopted once', async () => {
  const { id } = (await ask('POST', '/volumes', { volume: { size: 1 } })).volume;
  await ask('POST', '/backups', { backup: { volume_id: id } });
  await engine.extend(id, 1025 * mib);
  await engine.snapshot(id, { name: 'by hand' });
  for (const name of ['operator', 'nbd']) await engine.attach({ volume: id, id: name });
  await db().updateTable('volume').set({ needs_adoption: 1 }).execute();
  await adoptAll();
  expect((await ask('GET', `/volumes/${id}`)).volume).toMatchObject({
    size: 2,
    attachments: [{ device: 'nbd' }],
  });
  const { snapshots } = await ask('GET', `/snapshots?volume_id=${id}`);
  expect(snapshots).toMatchObject([{ name: 'by hand' }]);
  await ask('POST', `/snapshots/${snapshots[0].id}/action`, { 'os-unmanage': null });
  await adoptAll();
  expect(await operator.snapshots(id, false)).toEqual([]);
});

test('root disks, images and unmanaged volumes are not adopted', async () => {
  const [disk, image] = [await standalone('web vda'), await standalone('image', { sealed: true })];
  serverDisks.add(disk);
  const { id: unmanaged } = (await ask('POST', '/volumes', { volume: { size: 1 } })).volume;
  await ask('POST', `/volumes/${unmanaged}/action`, { 'os-unmanage': null });
  await adoptAll();
  const statesWith = async (withDisks: string[]) => {
    const all = await operator.list({ withDisks });
    return [disk, image, unmanaged].map((id) => all.find((one) => one.id === id)?.state);
  };
  expect(await statesWith([])).toEqual([undefined, 'unmanaged', 'unmanaged']);
  expect(await statesWith([projects.one])).toEqual(['root-disk', 'unmanaged', 'unmanaged']);
  for (const id of [disk, image, unmanaged])
    expect((await ask('GET', `/volumes/${id}`)).code).toBe(404);
});

test('after a restore, only volumes of the command line are adopted without being asked', async () => {
  await cloud.operations.restore.begin('command', 0);
  const own = await standalone('own');
  const { id: lost } = await engine.create({ name: 'lost', project: projects.one, sizeBytes: mib });
  await adoptAll();
  await cloud.operations.restore.finish();
  await adoptAll();
  expect((await ask('GET', `/volumes/${own}`)).code).toBe(200);
  expect((await ask('GET', `/volumes/${lost}`)).code).toBe(404);
});

test('a script can still manage a volume of the command line, once', async () => {
  const id = await standalone('scripted');
  await adoptAll();
  const volume = { host: 'here', ref: { 'source-name': 'scripted' }, name: 'managed' };
  expect((await ask('POST', '/manageable_volumes', { volume })).code).toBe(202);
  expect(await operator.find('managed')).toMatchObject([{ id }]);
  expect((await ask('POST', '/manageable_volumes', { volume })).code).toBe(400);
});

test("a volume's own address puts it in no use, and ends with a transfer", async () => {
  const { id } = await engine.create({ name: 'given', project: projects.one, sizeBytes: mib });
  await operator.record(id, false);
  const address = new URL((await operator.addressOf(id)).nbd ?? '').pathname.slice(1);
  expect(await operator.find(id)).toMatchObject([{ state: 'available' }]);
  const { transfer } = await ask('POST', '/volume-transfers', { transfer: { volume_id: id } });
  const accept = { auth_key: transfer.auth_key };
  await ask('POST', `/volume-transfers/${transfer.id}/accept`, { accept }, 'other');
  expect(await engine.attachments.authenticate(address)).toBeUndefined();
  expect(await operator.find('given')).toEqual([]);
});

test('the next start finishes the exports that a crash interrupted', async () => {
  const id = await standalone('interrupted');
  await adoptAll();
  await operator.export(id, { name: 'new', protocol: 'nbd', mode: 'rw' });
  await engine.detach(id, 'new');
  for (const [name, stage] of Object.entries({ new: 'attaching', operator: 'detaching' }))
    await db()
      .updateTable('volume_attachment')
      .set({ stage })
      .where('volume_id', '=', id)
      .where('export_name', '=', name)
      .execute();
  await adoptAll();
  expect(await engine.listAttachments(id)).toMatchObject([{ id: 'new' }]);
  expect((await ask('GET', `/volumes/${id}/exports`)).exports).toMatchObject([
    { name: 'new', status: 'attached' },
  ]);
});

test('the command deletes no volume with an export or another attachment, whoever created it', async () => {
  const [own, attached] = [await standalone('exported'), await standalone('attached')];
  await engine.detach(attached, 'operator');
  await adoptAll();
  await ask('POST', '/attachments', { attachment: { volume_uuid: attached } });
  const { id: ofApi } = (await ask('POST', '/volumes', { volume: { size: 1 } })).volume;
  for (const id of [own, ofApi]) await operator.export(id, { protocol: 'nbd', mode: 'rw' });
  for (const id of [own, attached, ofApi])
    await expect(operator.delete(id, { cascade: false, now: true })).rejects.toMatchObject({
      code: 'volume-in-use',
    });
  expect((await ask('DELETE', `/volumes/${own}`)).code).toBe(400);
  expect(await operator.find(own)).toHaveLength(1);
});

test('an unmanaged volume is deleted only for good, and not while it is exported', async () => {
  const { id } = (await ask('POST', '/volumes', { volume: { size: 1 } })).volume;
  await ask('POST', `/volumes/${id}/action`, { 'os-unmanage': null });
  await operator.export(id, { name: 'kvm1', mode: 'rw' });
  await expect(operator.delete(id, { cascade: false, now: true })).rejects.toMatchObject({
    code: 'volume-in-use',
  });
  await operator.detach(id, { name: 'kvm1', force: false });
  await expect(operator.delete(id, { cascade: false, now: false })).rejects.toMatchObject({
    code: 'deletion-is-final',
  });
  await operator.delete(id, { cascade: false, now: true });
  expect(await operator.find(id)).toEqual([]);
});

test('a failed command reports the cause, and leaves the volume as it was', async () => {
  const id = await standalone('busy');
  await adoptAll();
  const [snapshot = ''] = (await operator.createSnapshots([id])).values();
  const { release } = await engine.open(id);
  await expect(operator.revert(id, { snapshot })).rejects.toMatchObject({ code: 'volume-in-use' });
  release();
  await expect(operator.extend(id, 512)).rejects.toMatchObject({ code: 'shrink' });
  await operator.revert(id, { snapshot });
});

test('usage is measured without opening a closed volume', async () => {
  const usedBytes = async (ids: readonly string[]) =>
    new Map((await engine.report(ids)).volumes.map(({ id, space }) => [id, space?.liveBytes]));
  const id = await standalone('measured');
  for (const count of [1, 2]) {
    const { volume, release } = await engine.open(id);
    await volume.write(count * 4096, Buffer.alloc(4096, 1), 0, 4096);
    expect(await usedBytes([id])).toEqual(new Map([[id, count * 4096]]));
    release();
    await engine.routerParts.local.handOver(await engine.routerParts.heads.get(id));
    const { epoch } = await engine.get(id);
    expect(await usedBytes([id, projects.two])).toEqual(new Map([[id, count * 4096]]));
    expect(await engine.get(id)).toMatchObject({ epoch, gateway: '' });
  }
});

test('a name that several snapshots have is refused with their IDs, which still work', async () => {
  const id = await standalone('twice');
  const older = await engine.snapshot(id, { name: 'good' });
  expect((await operator.getSnapshot(id, 'good')).id).toBe(older.id);
  const newer = await engine.snapshot(id, { name: 'good' });
  for (const snapshot of [older, newer]) {
    await expect(operator.getSnapshot(id, 'good')).rejects.toThrow(
      withCode('snapshot-name-ambiguous', `${snapshot.id} (of `),
    );
    expect((await operator.getSnapshot(id, snapshot.id)).id).toBe(snapshot.id);
  }
});
