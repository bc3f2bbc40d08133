/** Every operation that fails after its request was accepted leaves a user message. */
// @slow

import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import type { VolumeEngine } from '../engine.ts';
import { startVolumeCloud } from '../testing/cloud.ts';

const cloud = await startVolumeCloud({ volumesPerProject: -1, snapshotsPerProject: -1 });
afterAll(() => cloud.close());
afterEach(() => vi.restoreAllMocks());

const cause = 'The disks refused';
const fail = (call: keyof VolumeEngine) =>
  vi.spyOn(cloud.engine, call).mockRejectedValue(new Failure('invalid', 'refused', cause));

async function ask(path: string, body?: object, token = 'member') {
  const answer = await cloud.call(token, body ? 'POST' : 'DELETE', path, body, '3.70');
  expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
  return answer;
}

async function create(kind: string, values: object, token = 'member'): Promise<string> {
  const { body } = await ask(`/${kind}s`, { [kind]: values }, token);
  await cloud.settled();
  return body[kind].id;
}

async function messagesOf({ headers }: { headers: Headers }, token = 'member') {
  const path = `/messages?request_id=${headers.get('x-openstack-request-id')}`;
  return (await cloud.call(token, 'GET', path, undefined, '3.70')).body.messages;
}

await ask('/types', { volume_type: { name: 'other' } }, 'admin');
const group_type = await create('group_type', { name: 'pair' }, 'admin');

const volume = (more = {}) => create('volume', { size: 1, ...more });
const snapshot = (volume_id: string) => create('snapshot', { volume_id });
const backup = (volume_id: string) => create('backup', { volume_id });
const act = (id: string, action: object) => [`/volumes/${id}/action`, action] as const;

async function group(): Promise<string> {
  const group_id = await create('group', { group_type, volume_types: ['__DEFAULT__'] });
  await volume({ group_id });
  return group_id;
}

type Prepare = (volume_id: string) => Promise<readonly [path: string, body?: object]>;

const requests: readonly (readonly [string, keyof VolumeEngine, Prepare])[] = [
  ['VOLUME_CREATE', 'create', async () => ['/volumes', { volume: { size: 1 } }]],
  ['VOLUME_EXTEND', 'extend', async (id) => act(id, { 'os-extend': { new_size: 2 } })],
  [
    'VOLUME_REVERT',
    'revert',
    async (id) => act(id, { revert: { snapshot_id: await snapshot(id) } }),
  ],
  ['VOLUME_RETYPE', 'change', async (id) => act(id, { 'os-retype': { new_type: 'other' } })],
  [
    'VOLUME_UPLOAD',
    'snapshot',
    async (id) => act(id, { 'os-volume_upload_image': { image_name: 'copy' } }),
  ],
  ['VOLUME_DELETE', 'delete', async (id) => [`/volumes/${id}`]],
  ['SNAPSHOT_CREATE', 'snapshot', async (volume_id) => ['/snapshots', { snapshot: { volume_id } }]],
  ['SNAPSHOT_DELETE', 'deleteSnapshot', async (id) => [`/snapshots/${await snapshot(id)}`]],
  ['BACKUP_CREATE', 'backup', async (volume_id) => ['/backups', { backup: { volume_id } }]],
  ['BACKUP_DELETE', 'deleteBackup', async (id) => [`/backups/${await backup(id)}`]],
  [
    'BACKUP_RESTORE',
    'restore',
    async (volume_id) => [
      `/backups/${await backup(volume_id)}/restore`,
      { restore: { volume_id } },
    ],
  ],
  [
    'GROUP_DELETE',
    'delete',
    async () => [`/groups/${await group()}/action`, { delete: { 'delete-volumes': true } }],
  ],
  [
    'GROUP_SNAPSHOT_CREATE',
    'snapshotTogether',
    async () => ['/group_snapshots', { group_snapshot: { group_id: await group() } }],
  ],
  [
    'GROUP_SNAPSHOT_DELETE',
    'deleteSnapshot',
    async () => [`/group_snapshots/${await create('group_snapshot', { group_id: await group() })}`],
  ],
];

test.each(requests)(
  '%s: the message has the cause and request ID',
  async (event, call, prepare) => {
    const [path, body] = await prepare(await volume());
    const failing = fail(call);
    const answer = await ask(path, body);
    await until(async () => expect(await messagesOf(answer)).not.toEqual([]));
    expect((await messagesOf(answer))[0]).toMatchObject({
      event_id: expect.stringContaining(event),
      user_message: expect.stringContaining(cause),
    });
    failing.mockRestore();
    await cloud.settled();
  },
);

test('a deletion that keeps failing has one message, and ends when the cause is gone', async () => {
  const id = await volume();
  const failing = fail('delete');
  const answer = await ask(`/volumes/${id}`);
  await until(() => failing.mock.calls.length >= 3);
  failing.mockRestore();
  await cloud.settled();
  expect(await messagesOf(answer)).toMatchObject([{ resource_uuid: id }]);
  expect((await cloud.call('member', 'GET', `/volumes/${id}`)).status).toBe(404);
});

test("an administrator finds the failure of a request on another project's volume", async () => {
  const id = await create('volume', { size: 1 }, 'other');
  const [path, body] = act(id, { 'os-extend': { new_size: 2 } });
  fail('extend');
  const answer = await ask(path, body, 'admin');
  await cloud.settled();
  for (const token of ['admin', 'other'])
    expect(await messagesOf(answer, token)).toMatchObject([{ user_message: cause }]);
  expect(await messagesOf(answer, 'member')).toEqual([]);
});

const unused = () =>
  Promise.reject(new Error('The change of a recorded volume does not need this'));

test.each([
  ['extend', 'extend'],
  ['revert', 'revert'],
  ['snapshot', 'createSnapshot'],
  ['delete', 'delete'],
] as const)('a command fails with the cause if the engine cannot %s', async (call, command) => {
  const id = await volume();
  const operator = cloud.forOperator({
    store: { get: unused, listSnapshots: unused, listAttachments: unused, delete: unused },
    adminProject: unused,
    isServerDisk: unused,
  });
  const commands = {
    extend: () => operator.extend(id, 2 ** 31),
    revert: () => operator.revert(id, { atMs: 0 }),
    createSnapshot: () => operator.createSnapshots([id]),
    delete: () => operator.delete(id, { cascade: false, now: true }),
  };
  const failing = fail(call);
  await expect(commands[command]()).rejects.toThrow(
    withCode(['operation-running', 'refused'], cause),
  );
  failing.mockRestore();
  await cloud.settled();
});
