/**
 * The guards of a volume whose client is idle, through the command, Cinder and the dashboard: while
 * it is connected, after a restart, and after the failure of its member or of the controller. The
 * tests run in order.
 */
// @covers core/volume block-gateway/volumes
// @slow
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withMessage } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { portOf } from '#membership/ports';
import { NbdClient, withNbd } from '../../bench/nbd-client.ts';
import { TestCloud } from '../support/cloud.ts';
import { Keystone } from '../support/keystone.ts';
import { LoopbackMember } from '../support/loopback-member.ts';

type Entrance = (method: string, path: string, body?: object) => Promise<Response>;

let cloud: TestCloud;
let a: LoopbackMember;
let others: LoopbackMember[];
let cinder: Entrance;
let dashboard: Entrance;
/** The member whose entrances are used. */
let controller: LoopbackMember;
const block = Buffer.alloc(4096, 7);
const clients = new AbortController();

function entrance(url: string, headers: Record<string, string>): Entrance {
  const common = { 'content-type': 'application/json', 'openstack-api-version': 'volume 3.70' };
  return (method, path, body) =>
    fetch(url + path, {
      method,
      headers: { ...headers, ...common },
      ...(body && { body: JSON.stringify(body) }),
    });
}

async function dashboardOf(username: string, password: string): Promise<Entrance> {
  const own = { 'x-pileus-dashboard': 'active', 'x-pileus-session-key': 'key' };
  const login = await entrance(controller.url('dashboard'), own)('POST', '/session', {
    username,
    password,
  });
  const [cookie = ''] = String(login.headers.get('set-cookie')).split(';');
  return entrance(controller.url('dashboard', '/api/volume/v3'), { ...own, cookie });
}

async function enterAt(member: LoopbackMember, token: string) {
  controller = member;
  cinder = entrance(member.url('identity', '/volume/v3'), { 'x-auth-token': token });
  dashboard = await dashboardOf(cloud.info.admin.username, cloud.info.admin.password);
}

const answerOf = async (...request: Parameters<Entrance>) =>
  JSON.parse(await (await cinder(...request)).text());

let token: string;
let backup: string;
let groupType: string;

beforeAll(async () => {
  cloud = await TestCloud.start('writers', 'cloud: {partPower: 4}', ['--only', 'storage']);
  a = new LoopbackMember(cloud);
  others = [await a.sibling('b'), await a.sibling('c')];
  ({ token } = await Keystone.open(cloud.info));
  await enterAt(a, token);
  const specs = { multiattach: '<is> True' };
  await cinder('POST', '/types', { volume_type: { name: 'shared', extra_specs: specs } });
  groupType = (await answerOf('POST', '/group_types', { group_type: { name: 'any' } })).group_type
    .id;
  const { id } = await a.call('volume-create', { name: 'mounted', size: 2 ** 20 });
  backup = (await answerOf('POST', '/backups', { backup: { volume_id: id } })).backup.id;
  await untilAvailable('backup', backup);
  await a.call('volume-export', { volume: 'mounted', id: 'a', take: { host: 'web1' } });
});

const untilAvailable = (kind: string, id: string) =>
  until(async () =>
    expect((await answerOf('GET', `/${kind}s/${id}`))[kind].status).toBe('available'),
  );

afterAll(async () => {
  clients.abort();
  await Promise.all([a, ...others].map((member) => member.kill()));
  await cloud.remove();
});

const through = (member: LoopbackMember, uri: string) =>
  Object.assign(new URL(uri), { port: portOf(member.portBase, 'nbd') }).href;

async function writer(uri: string) {
  const client = await NbdClient.connect(uri, clients.signal);
  await client.write(0, block);
  await client.flush();
  return client;
}

/** Its client uses the volume's own address, so the database has no attachment that shows it. */
async function writtenVolume(name: string, member = a) {
  const { id, nbd = '' } = await a.call('volume-create', { name, size: 2 ** 30 });
  const { id: snapshot } = await a.call('volume-snapshot', { volume: id });
  return { id, nbd, snapshot, client: await writer(through(member, nbd)) };
}

/** With two more, for the changes that a snapshot or a group would prevent by itself. */
async function guardedVolumes(name: string, member = a) {
  const written = async (suffix: string) => {
    const { id, nbd = '' } = await a.call('volume-create', { name: name + suffix, size: 2 ** 20 });
    await writer(through(member, nbd));
    return id;
  };
  const [bare, grouped] = [await written('-bare'), await written('-grouped')];
  const spec = { group_type: groupType, volume_types: ['__DEFAULT__'] };
  const group: string = (await answerOf('POST', '/groups', { group: spec })).group.id;
  await untilAvailable('group', group);
  await cinder('PUT', `/groups/${group}`, { group: { add_volumes: grouped } });
  return { ...(await writtenVolume(name, member)), bare, group };
}

type Written = Awaited<ReturnType<typeof writtenVolume>>;
type Guarded = Awaited<ReturnType<typeof guardedVolumes>>;
let idle: Guarded;

async function expectGuarded({ id: volume, snapshot, bare, group }: Guarded, words: string) {
  const commands = [
    ['volume-revert', { snapshot }],
    ['volume-delete', { cascade: true }],
  ] as const;
  for (const [name, args] of commands)
    await expect(controller.call(name, { volume, ...args }), name).rejects.toThrow(
      withMessage(words),
    );
  const path = `/volumes/${volume}`;
  const actions = [
    { revert: { snapshot_id: snapshot } },
    { 'pileus-revert': { snapshot_id: snapshot } },
    { 'os-reserve': {} },
    { 'os-retype': { new_type: 'shared' } },
    { 'os-initialize_connection': { connector: { host: 'kvm' } } },
    { 'os-attach': { host_name: 'kvm', mountpoint: '/dev/vdb' } },
  ];
  const requests: Parameters<Entrance>[] = [
    ...actions.map((body): Parameters<Entrance> => ['POST', `${path}/action`, body]),
    ['DELETE', `${path}?cascade=true`],
    ['DELETE', `${path}?cascade=true&restorable=true`],
    ['POST', '/attachments', { attachment: { volume_uuid: volume } }],
    ['POST', '/volume-transfers', { transfer: { volume_id: volume } }],
    ['POST', `/backups/${backup}/restore`, { restore: { volume_id: volume } }],
    ['POST', `/volumes/${bare}/action`, { 'os-unmanage': {} }],
    ['POST', `/groups/${group}/action`, { delete: { 'delete-volumes': true } }],
  ];
  for (const send of [cinder, dashboard])
    for (const request of requests)
      expect(await (await send(...request)).text(), JSON.stringify(request)).toContain(words);
  expect(await controller.call('volume-attachments', { volume })).toEqual([]);
  await expectReserved();
}

/** The export `a` has taken the volume, and has never had a client. */
async function expectReserved() {
  const { id } = await controller.call('volume-show', { volume: 'mounted' });
  await expect(controller.call('volume-export', { volume: id, id: 'b', take: {} })).rejects.toThrow(
    withMessage('held by a on web1'),
  );
  for (const send of [cinder, dashboard]) {
    const refusal = await send('POST', `/volumes/${id}/exports/b/take`, { take: {} });
    expect([refusal.status, await refusal.text()]).toEqual([
      409,
      expect.stringContaining('held by a on web1'),
    ]);
  }
}

const revert = ({ id: volume, snapshot }: Written) =>
  controller.call('volume-revert', { volume, snapshot });
const firstByte = async ({ nbd }: Written) =>
  (await withNbd(through(controller, nbd), (disk) => disk.read(0, 512)))[0];

test('a connected writer guards its volume, until it closes it', async () => {
  idle = await guardedVolumes('idle');
  await expectGuarded(idle, 'Stop or unmount it there');
  const closed = await writtenVolume('closed');
  await closed.client.close();
  await revert(closed);
  expect(await firstByte(closed)).toBe(0);
});

test('a host takes a volume through the API, is shown, and gives it back', async () => {
  const { id } = await a.call('volume-create', { name: 'taken', size: 2 ** 20 });
  const take = async (name: string, how: object) => {
    await cinder('POST', `/volumes/${id}/exports`, { export: { name } });
    return await answerOf('POST', `/volumes/${id}/exports/${name}/take`, { take: how });
  };
  const first = await take('one', { host: 'kvm1' });
  const client = await writer(first.export.connection.uri);
  expect(await a.pileus('volume', 'show', id)).toMatch(/held +by one on kvm1, connected, since 2/);
  const { generation, export: second } = await take('two', { force: true });
  const former = [client.write(0, block), NbdClient.connect(first.export.connection.uri)];
  const outcomes = await Promise.allSettled(former);
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  await (await writer(second.connection.uri)).close();
  const holders = async () => (await answerOf('GET', `/volumes/${id}/holders`)).holders;
  expect(await holders()).toMatchObject([{ attachment: 'two', kind: 'taken', generation }]);
  await cinder('POST', `/volumes/${id}/exports/two/release`, { release: { generation } });
  expect(await holders()).toEqual([]);
});

test('after a restart it still does, and the printed remedy frees the volume', async () => {
  await cloud.down();
  await cloud.restart();
  expect(await firstByte(idle)).toBe(7);
  await expectGuarded(idle, 'may only be idle');
  const message = await revert(idle).then(String, String);
  const [, remedy = ''] = message.split('with: pileus ');
  expect(await a.pileus(...remedy.split(' '))).toContain('Released operator');
  await revert(idle);
  expect(await firstByte(idle)).toBe(0);
});

test.each([
  ['deleted', 'user-delete', {}],
  ['disabled', 'user-disable', {}],
  ['demoted', 'user-role', { project: 'team', role: 'reader' }],
] as const)("a %s user's export ends, and survives a new password", async (name, change, more) => {
  const user = { project: 'team', name, password: 'a long password', role: 'member' };
  await a.call('user-create', user);
  const send = await dashboardOf(name, user.password);
  const { volume } = JSON.parse(
    await (await send('POST', '/volumes', { volume: { size: 1 } })).text(),
  );
  const { uri } = await until(async () => {
    const created = await send('POST', `/volumes/${volume.id}/exports`, { export: {} });
    return JSON.parse(await created.text()).export.connection;
  });
  const client = await NbdClient.connect(uri, clients.signal);
  await a.call('user-password', { name, password: 'another long password' });
  await client.write(0, block);
  expect(await a.call('volume-attachments', { volume: volume.id })).toHaveLength(1);
  await a.call(change, { name, ...more });
  await until(() => expect(client.write(0, block)).rejects.toThrow(/closed|EPIPE|ECONNRESET/));
  await expect(NbdClient.connect(uri)).rejects.toThrow('was refused');
});

test("after the failure of the writer's member, the guards hold at the others", async () => {
  const invitation = await a.call('member-invite');
  await Promise.all(others.map((member) => member.join(invitation.token)));
  const [b, c] = others as [LoopbackMember, LoopbackMember];
  const relayed = await writtenVolume('relayed', b);
  await withNbd(through(c, relayed.nbd), (disk) => disk.write(0, block));
  await relayed.client.close();
  await until(() => revert(relayed));
  const moved = await guardedVolumes('moved', c);
  await c.kill();
  expect(await firstByte(moved)).toBe(7);
  await expectGuarded(moved, 'may only be idle');
  await withNbd(through(b, moved.nbd), (disk) => disk.write(0, block));
  await until(() => revert(moved));
  expect(await firstByte(moved)).toBe(0);
});

test('after a failover of the controller they hold at its successor, until a release', async () => {
  const [b, c] = others as [LoopbackMember, LoopbackMember];
  await c.pileus('up');
  const left = await guardedVolumes('left');
  await a.kill();
  await b.pileus('recover');
  await until(() => b.call('volume-show', { volume: left.id }));
  await enterAt(b, token);
  expect(await firstByte(left)).toBe(7);
  await expectGuarded(left, 'may only be idle');
  const release = await dashboard('POST', `/volumes/${left.id}/action`, { 'pileus-release': {} });
  expect(release.status).toBe(202);
  await revert(left);
  expect(await firstByte(left)).toBe(0);
});
