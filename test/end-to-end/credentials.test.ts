/** Random chains of all kinds of credential, compared with a model. The tests run in order. */
// @covers core/identity core/volume proxy/swift/access proxy/admin server/control-plane
// @needs root qemu-utils qemu-block-extra
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { type CredentialKind, credentialKinds } from '#common/credentials';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { NbdClient } from '../../bench/nbd-client.ts';
import { TestCloud } from '../support/cloud.ts';
import { canRead } from '../support/initiator.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import {
  CredentialMaker,
  type Login,
  type Made,
  password,
  signedLink,
} from './credential-kinds.ts';

interface User {
  readonly userId: string;
  readonly projectId: string;
  state: 'enabled' | 'disabled' | 'roleless' | 'deleted';
}

interface Modelled extends Made {
  readonly kind: CredentialKind;
  /** Undefined if the project holds it. */
  user: User | undefined;
  parent: Modelled | undefined;
  isStopped?: boolean;
}

let cloud: TestCloud;
let operator: LoopbackMember;
let maker: CredentialMaker;
const users: User[] = [];
let all: Modelled[] = [];
const random = seededRandom(Number(process.env.PILEUS_TEST_SEEDS ?? 1));
const pick = <T>(among: readonly T[]): T | undefined => among[random.below(among.length || 1)];
const usersIn = (...states: User['state'][]) => users.filter(({ state }) => states.includes(state));
const lasting: readonly CredentialKind[] = ['export', 'temporary-url-key', 'share-link'];

async function newUser(name: string, project = 'shop'): Promise<User> {
  const user = await operator.call('user-create', { name, project, password, role: 'member' });
  return { userId: user.id, projectId: user.project_id, state: 'enabled' };
}

beforeAll(async () => {
  const settings = 'cloud: {partPower: 4}\nvolume: {volumesPerProject: 100}';
  cloud = await TestCloud.start('credentials', settings, ['--only', 'storage']);
  operator = new LoopbackMember(cloud);
  maker = new CredentialMaker(cloud.info, await newUser('outsider', 'elsewhere'));
});
afterAll(() => cloud?.remove());

test("a secret is shown only to its holder, and an administrator's suspension holds", async () => {
  const ann = await maker.logIn(await newUser('ann', 'lab'));
  const bob = await maker.logIn(await newUser('bob', 'lab'));
  const account = `${cloud.info.endpoints.swift}/AUTH_${ann.projectId}`;
  const header = 'x-account-meta-temp-url-key';
  await fetch(account, { method: 'POST', headers: { 'x-auth-token': ann.token, [header]: 'k' } });
  const path = `/volume/v3/volumes/${await maker.volume(ann)}/exports`;
  const seen = async (login: typeof ann) => [
    (await fetch(account, { headers: { 'x-auth-token': login.token } })).headers.has(header),
    (await maker.must(login, 'POST', path, { export: { name: 'kvm' } })).export.connection !== null,
  ];
  expect([await seen(ann), await seen(bob)].flat()).toEqual([true, true, false, false]);

  await maker.must(bob, 'POST', `${path}/kvm/take`, { take: {} });
  expect([await seen(ann), await seen(bob)].flat()).toEqual([true, false, false, true]);
  await maker.must(ann, 'POST', `${path}/kvm/take`, { take: {} });

  const key = await maker.kinds['s3-key'](ann);
  const [{ id }] = (await maker.must(ann, 'GET', '/v3/credentials')).credentials;
  const setType = async (type: string) =>
    (await maker.send(ann, 'PATCH', `/v3/credentials/${id}`, { credential: { type } })).status;
  expect([await setType('ec2-suspended'), await setType('ec2')]).toEqual([200, 200]);
  await setType('ec2-suspended');
  await operator.call('user-key-suspend', { key: key.id });
  expect([await setType('ec2-suspended'), await setType('ec2')]).toEqual([403, 403]);

  const ofIam = await maker.kinds['iam-key'](ann);
  await operator.call('user-key-suspend', { key: ofIam.id });
  const held = await operator.call('credential-list', { project: 'lab' });
  const UserName = held.find((one) => one.id === ofIam.id)?.holder.id ?? '';
  const form = { Action: 'UpdateAccessKey', UserName, AccessKeyId: ofIam.id, Status: 'Active' };
  expect(await maker.iam(ann, form)).toContain('An administrator of the cloud has suspended');

  const { uri } = (await maker.must(ann, 'GET', `${path}/kvm`)).export.connection;
  const disk = await NbdClient.connect(uri);
  const said = await cloud.pileus(['user', 'disable', 'ann']);
  expect(said).toMatch(/These stop with ann:.*export +kvm/s);
  await until(
    () => disk.read(0, 512).catch(() => 'closed'),
    (read) => read === 'closed',
  );
});

test("ending a bucket's links also ends those that reach it from another bucket", async () => {
  const eve = await maker.logIn(await newUser('eve', 'press'));
  const account = `${cloud.info.endpoints.swift}/AUTH_${eve.projectId}`;
  const [data, names] = [await maker.object(eve), await maker.object(eve)];
  const send = (method: string, url: string, headers: object, body = '') =>
    fetch(url, { method, headers: { 'x-auth-token': eve.token, ...headers }, body });
  await send('POST', account, { 'x-account-meta-temp-url-key': 'key' });
  const target = `${data.bucket}/a`;
  await send('PUT', `${names.url}1`, { 'x-symlink-target': target });
  await send('PUT', `${names.url}2`, { 'x-object-manifest': target });
  await send('PUT', `${names.url}3?multipart-manifest=put`, {}, JSON.stringify([{ path: target }]));
  const urls = [names.url, data.url, ...[1, 2, 3].map((at) => `${names.url}${at}`)];
  const served = () => Promise.all(urls.map((url) => signedLink('', url, 'key').works()));
  expect(await served()).toEqual([true, true, true, true, true]);
  await operator.call('bucket-links-end', { project: 'press', container: data.bucket });
  expect(await served()).toEqual([true, false, false, false, false]);
});

test('no key outlives a user whom the account ACL let read or set it', async () => {
  const owner = await maker.logIn(await newUser('ida', 'mill'));
  const guest = await maker.logIn(await newUser('jon', 'yard'));
  const account = `${cloud.info.endpoints.swift}/AUTH_${owner.projectId}`;
  const header = 'x-account-meta-temp-url-key';
  const post = ({ token }: typeof owner, headers: object, url = account) =>
    fetch(url, { method: 'POST', headers: { 'x-auth-token': token, ...headers } });
  const admit = (...admin: string[]) =>
    post(owner, { 'x-account-access-control': JSON.stringify({ admin }) });
  const { url, bucket } = await maker.object(owner, { 'x-container-meta-temp-url-key': 'unread' });
  const keys = ['unread', 'read', 'set'];
  const served = () => Promise.all(keys.map((key) => signedLink('', url, key).works()));
  const headersAt = async (at: string) =>
    (await fetch(at, { headers: { 'x-auth-token': guest.token } })).headers;
  await post(owner, { [header]: 'read' });
  await admit(`${guest.projectId}:${guest.userId}`);
  await post(guest, { [`${header}-2`]: 'set' });
  expect((await headersAt(account)).get(header)).toBe('read');
  expect((await headersAt(`${account}/${bucket}`)).has('x-container-meta-temp-url-key')).toBe(
    false,
  );
  await post(owner, { [header]: 'read' });
  expect(await served()).toEqual([true, true, true]);
  await admit();
  expect(await served()).toEqual([true, true, false]);
  const said = await cloud.pileus(['user', 'delete', 'jon']);
  expect(said).toMatch(/These stop with jon:.*temporary-url-key +- +ida/s);
  expect(await served()).toEqual([true, false, false]);
  await post(owner, { [header]: 'set' });
  expect(await served()).toEqual([true, false, true]);
});

const shouldWork = ({ isStopped, user, parent }: Modelled): boolean =>
  isStopped !== true && (user?.state ?? 'enabled') === 'enabled' && (!parent || shouldWork(parent));

async function iscsiExport(login: Login): Promise<Made> {
  const { id, uri } = await maker.export(login, { protocol: 'iscsi' });
  return { id, works: () => canRead(uri) };
}

async function create(kind: CredentialKind, make = maker.kinds[kind]): Promise<string> {
  if (usersIn('enabled').length < 2) users.push(await newUser(`user-${users.length}`));
  const user = pick(usersIn('enabled')) as User;
  // Only a user's own login creates these.
  const isDirect = ['iam-key', 'trust', 'application-credential'].includes(kind);
  const logins = all.filter((one) => one.identity && one.user === user && shouldWork(one));
  const parent = isDirect ? undefined : pick([undefined, ...logins, ...logins]);
  const made = await make(await maker.logIn(user, parent?.identity));
  all.push({ ...made, kind, user: kind === 'iam-key' ? undefined : user, parent });
  return `create ${kind}`;
}

async function setState(from: User['state'][], to: User['state']): Promise<string> {
  const user = pick(usersIn(...from));
  if (user === undefined) return 'nothing';
  const name = user.userId;
  const role = to === 'roleless' ? 'none' : 'member';
  if (to === 'roleless' || user.state === 'roleless')
    await operator.call('user-role', { name, project: 'shop', role });
  else if (to === 'deleted') await operator.call('user-delete', { name });
  else await operator.call(to === 'enabled' ? 'user-enable' : 'user-disable', { name });
  user.state = to;
  return `${name} is ${to}`;
}

async function setSuspended(isSuspended: boolean): Promise<string> {
  const keys = all.filter(
    ({ kind, user }) => /^(s3|iam)-key/.test(kind) && user?.state !== 'deleted',
  );
  const key = pick(keys.filter(({ isStopped = false }) => isStopped !== isSuspended));
  if (key === undefined) return 'nothing';
  await operator.call(isSuspended ? 'user-key-suspend' : 'user-key-resume', { key: key.id });
  key.isStopped = isSuspended;
  return `${key.id} is suspended: ${isSuspended}`;
}

async function end(): Promise<string> {
  const one = pick(
    all.filter((each) => (each.identity || each.kind === 'share-link') && shouldWork(each)),
  );
  if (one === undefined) return 'nothing';
  if (one.identity && one.user) {
    const path = `/v3/users/${one.user.userId}/application_credentials/${one.id}`;
    await maker.must(await maker.logIn(one.user), 'DELETE', path);
  } else await operator.call('credential-link-end', { id: one.id });
  one.isStopped = true;
  return `end ${one.kind}`;
}

async function handOver(): Promise<string> {
  const from = pick(usersIn('enabled', 'disabled'));
  const to = pick([undefined, ...usersIn('enabled')]);
  if (from === undefined) return 'nothing';
  await operator.call('credential-hand-over', { name: from.userId, to: to?.userId });
  for (const one of all)
    if (one.user === from && lasting.includes(one.kind))
      Object.assign(one, { user: to, parent: undefined });
  return `hand over from ${from.userId}`;
}

const revocations = [
  () => setState(['enabled'], 'disabled'),
  () => setState(['enabled'], 'roleless'),
  () => setState(['enabled', 'disabled'], 'deleted'),
  () => setSuspended(true),
  end,
];
const others = [
  () => setState(['disabled', 'roleless'], 'enabled'),
  () => setState(['disabled', 'roleless'], 'enabled'),
  () => setSuspended(false),
  handOver,
];

async function compare(after: string): Promise<void> {
  const listed = await operator.call('credential-list', { project: 'shop' });
  const wrong: string[] = [];
  for (const one of all) {
    const expected = shouldWork(one);
    const isActive = listed.some(({ id, state }) => id === one.id && state === 'active');
    if (isActive !== expected) wrong.push(`${one.kind} is listed as active: ${isActive}`);
    if (one.isSingleUse && expected) continue;
    if ((await one.works()) !== expected) wrong.push(`${one.kind} works: ${!expected}`);
  }
  expect(wrong, `after "${after}"`).toEqual([]);
}

const createAll = async () => {
  for (const kind of ['application-credential', ...credentialKinds] as const) await create(kind);
  await create('export', iscsiExport);
};

test('a credential works exactly while its whole chain does, also after a restart', async () => {
  for (let round = 0; round < 2; round++) {
    await createAll();
    await compare('creation');
    await until(
      () => operator.call('credential-list', { project: 'shop' }),
      (listed) => new Set(listed.flatMap((one) => (one.last_used_at ? one.kind : []))).size === 7,
    );
    const steps = [...revocations, ...others];
    while (steps.length > 0)
      for (const step of steps.splice(random.below(steps.length), 1)) await compare(await step());
  }
  await cloud.down();
  await cloud.restart();
  await compare('a restart');
  for (const offer of all.filter((one) => one.isSingleUse && shouldWork(one)))
    expect(await offer.works()).toBe(true);
  all = all.filter((one) => !one.isSingleUse);
});

test('links can be handed over after their user has lost the role in their project', async () => {
  const { projectId } = await newUser('host', 'hotel');
  const guest = await newUser('guest', 'home');
  await operator.call('user-role', { name: 'guest', project: 'hotel', role: 'member' });
  const login = await maker.logIn({ ...guest, projectId });
  const made = [
    await maker.kinds['share-link'](login),
    await maker.kinds['temporary-url-key'](login),
  ];
  await operator.call('user-role', { name: 'guest', project: 'hotel', role: 'none' });
  await operator.call('credential-hand-over', { name: 'guest', to: 'host' });
  for (const one of made) expect(await one.works()).toBe(true);
});

test('a key is not handed over, since it would gain the rights of its new user', async () => {
  const { id } = await maker.kinds['s3-key'](await maker.logIn(await newUser('viewer', 'museum')));
  await newUser('keeper', 'museum');
  const moving = operator.call('credential-hand-over', { name: 'viewer', to: 'keeper', ids: [id] });
  await expect(moving).rejects.toThrow('cannot be handed over');
});

test('a restore of the database undoes no revocation', async () => {
  for (const name of ['x', 'y', 'z']) users.push(await newUser(name));
  await createAll();
  const giver = await maker.logIn(await newUser('giver', 'charity'));
  const withdrawn = await maker.kinds['transfer-offer'](giver);
  const [backup, passphrase] = [join(cloud.data, '..', 'backup'), { input: 'a long passphrase\n' }];
  await cloud.pileus(['backup', 'create', backup], passphrase);
  await maker.must(giver, 'DELETE', `/volume/v3/os-volume-transfer/${withdrawn.id}`);
  for (const step of [handOver, handOver, ...revocations.toReversed()]) await step();
  await cloud.down();
  await cloud.pileus(['backup', 'restore', backup], passphrase);
  await cloud.restart();
  expect(await withdrawn.works()).toBe(false);
  await operator.call('recovery-repair');
  for (const one of all) if (one.kind === 'transfer-offer') one.isStopped = true;
  await compare('a restore');
  expect(await cloud.pileus(['backup', 'review', 'list'])).toContain(
    'was deleted after the backup',
  );
});
