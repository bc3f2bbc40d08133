/** The exports API. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { Failure } from '#common';
import { projects, startVolumeCloud, type VolumeCloud } from '../testing/cloud.ts';

let cloud: VolumeCloud;
beforeAll(async () => {
  cloud = await startVolumeCloud({ volumesPerProject: 50, iscsiExportsPerProject: 1 });
});
afterAll(() => cloud.close());

async function ask(status: number, token: string, method: string, path: string, body?: object) {
  const answer = await cloud.call(token, method, path, body, '3.70');
  expect(answer.status, answer.text).toBe(status);
  await cloud.settled();
  return answer.body;
}

async function newVolume() {
  const { id } = (await ask(202, 'member', 'POST', '/volumes', { volume: { size: 1 } })).volume;
  const path = `/volumes/${id}`;
  return {
    id,
    path,
    add: async (spec: object = {}, status = 201, token = 'member') =>
      (await ask(status, token, 'POST', `${path}/exports`, { export: spec })).export,
    show: async () => (await ask(200, 'member', 'GET', path)).volume,
    credentials: () => [...(cloud.engine.volumes.get(id)?.attachments.keys() ?? [])],
  };
}

test('an export is an attachment, which keeps its volume in use', async () => {
  const { id, path, add, show, credentials } = await newVolume();
  const created = await add({ name: 'kvm1' });
  expect(created).toMatchObject({ name: 'kvm1', protocol: 'nbd', tls: false, read_only: false });
  expect(created.connection.uri).toBe(`nbd://127.0.0.1:10809/${id}/kvm1`);
  expect(created.connection.snippets.libvirt).toContain(`name='${id}/kvm1'`);
  expect(created.connection.warning).toContain('pileus up --host ADDRESS');
  expect(await add({ name: 'kvm1' })).toEqual(created);
  expect(await ask(200, 'member', 'GET', `${path}/exports`)).toEqual({ exports: [created] });
  expect(await show()).toMatchObject({
    status: 'in-use',
    attachments: [{ attachment_id: created.id, device: 'kvm1' }],
  });
  for (const query of ['', '?restorable=true&cascade=true'])
    await ask(400, 'member', 'DELETE', path + query);
  await ask(400, 'member', 'POST', '/attachments', { attachment: { volume_uuid: id } });
  await ask(400, 'member', 'POST', '/volume-transfers', { transfer: { volume_id: id } });
  await ask(204, 'member', 'DELETE', `${path}/exports/kvm1`);
  expect([(await show()).status, credentials()]).toEqual(['available', []]);
});

test('the attachments API deletes an export, and the older actions leave it alone', async () => {
  const { path, add, credentials } = await newVolume();
  const { id } = await add({ name: 'kvm1' });
  const connector = { host: 'export' };
  await ask(400, 'member', 'PUT', `/attachments/${id}`, { attachment: { connector } });
  const act = (status: number, body: object) =>
    ask(status, 'member', 'POST', `${path}/action`, body);
  await act(400, { 'os-initialize_connection': { connector } });
  await act(202, { 'os-terminate_connection': { connector: null } });
  await act(202, { 'os-detach': {} });
  expect(credentials()).toEqual(['kvm1']);
  await ask(200, 'member', 'DELETE', `/attachments/${id}`);
  expect(credentials()).toEqual([]);
});

test('readers get no secrets, and other projects nothing', async () => {
  const { path, add } = await newVolume();
  const created = await add();
  const one = `${path}/exports/${created.id}`;
  expect((await ask(200, 'reader', 'GET', one)).export).toEqual({ ...created, connection: null });
  await add({}, 403, 'reader');
  await ask(403, 'reader', 'DELETE', one);
  await add({}, 404, 'other');
  await ask(404, 'other', 'GET', `${path}/exports`);
  for (const method of ['GET', 'DELETE']) await ask(404, 'other', method, one);
});

test('no response has the name that would open a TLS export without its key', async () => {
  const { id, add } = await newVolume();
  const created = await add({ name: 'safe', tls: true });
  expect(created.connection).toMatchObject({
    export_name: id,
    uri: `nbds://safe@127.0.0.1:10809/${id}`,
  });
  const { attachment } = await ask(200, 'member', 'GET', `/attachments/${created.id}`);
  expect(attachment.connection_info.export).toBe(id);
});

function listenWith(changed: Partial<VolumeCloud['listeners']>): void {
  const before = { ...cloud.listeners };
  Object.assign(cloud.listeners, changed);
  onTestFinished(() => void Object.assign(cloud.listeners, before));
}

test('in a cloud with TLS, every new NBD address has it, and earlier exports stay', async () => {
  const { id, add } = await newVolume();
  const unused = () => Promise.reject(new Error('Unused'));
  const store = { get: unused, listSnapshots: unused, listAttachments: unused, delete: unused };
  const operator = cloud.forOperator({ store, adminProject: unused, isServerDisk: unused });
  const spec = { name: 'early', read_only: true };
  const early = await add(spec);
  listenWith({ apiTls: true });
  expect((await add(spec)).connection).toMatchObject({
    uri: early.connection.uri,
    warning: expect.stringContaining('unencrypted'),
  });
  const secured = { export_name: id, uri: expect.stringMatching(/^nbds:/) };
  expect(await add({ read_only: true })).toMatchObject({ tls: true, connection: secured });
  expect((await operator.export(id, { mode: 'ro' })).connection).toMatchObject(secured);
  expect(await operator.addressOf(id)).toEqual({});
  expect(await add({ name: 'plain', tls: false, read_only: true })).toMatchObject({ tls: false });
  const clear = (await operator.clearExports()).filter(({ volume }) => volume === id);
  expect(clear.map(({ name }) => name).sort()).toEqual(['early', 'plain']);

  const other = await newVolume();
  const { attachment } = await ask(200, 'member', 'POST', '/attachments', {
    attachment: { volume_uuid: other.id, connector: { host: 'kvm' } },
  });
  expect(attachment.connection_info).toMatchObject({ export: other.id, uri: secured.uri });
});

test('where TLS is required, no address lacks it', async () => {
  const { id, add } = await newVolume();
  await add({ name: 'early' });
  listenWith({ nbdTls: 'required' });
  expect((await add({ name: 'early' })).connection.uri).toBe(`nbds://early@127.0.0.1:10809/${id}`);
  await add({ tls: false, read_only: true }, 400);
});

test('a volume that a server has is exported only read-only', async () => {
  const { id, add } = await newVolume();
  const { attachment } = await ask(200, 'member', 'POST', '/attachments', {
    attachment: { volume_uuid: id, connector: { host: 'kvm' } },
  });
  await add({}, 400);
  await add({ name: attachment.id, read_only: true }, 400);
  expect(await add({ read_only: true })).toMatchObject({ read_only: true });
});

test('bad requests and requests above the limits leave no export', async () => {
  const { add, credentials } = await newVolume();
  for (const spec of [{ name: 'operator' }, { name: 'a.b' }, { protocol: 'iscsi', tls: true }])
    await add(spec, 400);
  const target = await add({ name: 'esx', protocol: 'iscsi' });
  expect(target.connection.uri).toBe('iscsi://user%secret@127.0.0.1:3260/iqn.esx/1');
  await add({ protocol: 'iscsi' }, 413);
  for (const spec of [{}, { protocol: 'iscsi', read_only: true }])
    await add({ name: 'esx', ...spec }, 409);
  for (let count = 1; count < 16; count++) await add();
  await add({}, 413);
  expect(credentials()).toHaveLength(16);
});

test('an export whose target cannot be created is removed', async () => {
  const { path, add, show, credentials } = await newVolume();
  const { attachments } = await ask(200, 'member', 'GET', '/attachments');
  for (const { id } of attachments) await ask(200, 'member', 'DELETE', `/attachments/${id}`);
  await add({ name: 'broken', protocol: 'iscsi' }, 409);
  expect([(await show()).status, credentials()]).toEqual(['available', []]);
  await ask(202, 'member', 'DELETE', path);
});

test("a connector's iSCSI target counts against the project's limit while it exists", async () => {
  const [first, second] = [await newVolume(), await newVolume()];
  const attach = async (status: number, volume_uuid: string, connector: object) =>
    (
      await ask(status, 'member', 'POST', '/attachments', {
        attachment: { volume_uuid, connector },
      })
    ).attachment;
  const { id } = await attach(200, first.id, { protocol: 'iscsi' });
  const reconnect = (protocol: string) =>
    ask(200, 'member', 'PUT', `/attachments/${id}`, { attachment: { connector: { protocol } } });
  await reconnect('iscsi');
  expect((await reconnect('nbd')).attachment.connection_info.driver_volume_type).toBe('nbd');
  await attach(413, second.id, { protocol: 'iscsi' });
  await second.add({ protocol: 'iscsi' }, 413);
  expect([(await second.show()).status, second.credentials()]).toEqual(['available', []]);
  const implied = await attach(200, second.id, { initiator: 'iqn.2020-01.org.example:host' });
  expect(implied.connection_info.driver_volume_type).toBe('nbd');
  await ask(200, 'member', 'DELETE', `/attachments/${id}`);
  await second.add({ protocol: 'iscsi', read_only: true });
});

test('an export whose deletion has failed is refused with the remedy', async () => {
  const { path, add } = await newVolume();
  await add({ name: 'mount-web1' });
  const detach = vi.spyOn(cloud.engine, 'detach');
  onTestFinished(() => detach.mockRestore());
  detach.mockRejectedValueOnce(new Failure('busy', 'cluster-full', 'The cluster is full'));
  const remove = () => cloud.call('member', 'DELETE', `${path}/exports/mount-web1`);
  expect((await remove()).status).not.toBe(204);
  const body = { export: { name: 'mount-web1' } };
  const refusal = await ask(409, 'member', 'POST', `${path}/exports`, body);
  expect(JSON.stringify(refusal)).toContain('Delete it again');
  expect((await remove()).status).toBe(204);
  await add({ name: 'mount-web1' });
});

test("a connector does not get the secret of a server's disk", async () => {
  const { id, path } = await newVolume();
  const [attachmentId, serverId] = [crypto.randomUUID(), crypto.randomUUID()];
  const { forServers } = cloud;
  await forServers.reserve({ attachmentId, volumeId: id, projectId: projects.one, serverId });
  await forServers.connect(attachmentId, { host: 'kvm', mountpoint: '/dev/vdb' });
  await forServers.complete(attachmentId);
  const connector = { host: 'kvm' };
  await ask(409, 'member', 'POST', `${path}/action`, { 'os-initialize_connection': { connector } });
  await ask(409, 'member', 'PUT', `/attachments/${attachmentId}`, { attachment: { connector } });
  const { attachment } = await ask(200, 'member', 'GET', `/attachments/${attachmentId}`);
  expect(attachment.connection_info).toEqual({});
});
