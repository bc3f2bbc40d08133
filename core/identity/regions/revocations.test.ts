/** Revocations across a cut link, a rollback and a move of the home. */
// @slow
import { createHmac } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import type { IdentityTables } from '../tables.ts';
import { adminToken, call, inProject, logIn, textAt } from '../testing/client.ts';
import type { Planes } from '../testing/planes.ts';
import { TestRegions } from '../testing/test-regions.ts';

const regions = new TestRegions();
let paris: Planes;
let oslo: Planes;

beforeAll(async () => {
  [paris, oslo] = await Promise.all([regions.start('paris'), regions.start('oslo')]);
  await regions.join('oslo');
  await until(async () => expect(await regions.control('oslo').isFollowing()).toBe(true));
});
afterAll(() => regions.close());

const addUser = (name: string, at = paris) =>
  at.cloud.identity.createUser({ project: 'shop', name, password: 'old', s3: true });
const tokenAt = ({ cloud }: Planes, name: string, password = 'old') =>
  logIn(cloud, { name, password, scope: inProject('shop') });
const validity = (token: string) =>
  Promise.all([paris, oslo].map(async ({ follower }) => !!(await follower.validateToken(token))));
const createKey = (at: Planes, token: string, user: { userId: string; projectId: string }) =>
  call(at.cloud, 'POST', `/v3/users/${user.userId}/credentials/OS-EC2`, {
    token,
    body: { tenant_id: user.projectId },
  });
const database = ({ cloud }: Planes) => cloud.state.db.$extendTables<IdentityTables>();

async function reconnect(): Promise<void> {
  regions.cut.clear();
  expect(await regions.compare('paris', 'oslo')).not.toHaveProperty('error');
}

test('a changed password ends what it obtained during a cut of any length', async () => {
  const ann = await addUser('ann');
  regions.cut.add('oslo');
  await paris.cloud.identity.setPassword('ann', 'new');
  // As when the cut has lasted longer than a token lives.
  await database(paris).deleteFrom('identity_revocation').execute();
  const token = await tokenAt(oslo, 'ann');
  const body = { auth: { identity: { methods: ['token'], token: { id: token } } } };
  const rescoped = await call(oslo.cloud, 'POST', '/v3/auth/tokens', { body });
  const delegation = await oslo.cloud.identity.delegate(token);
  expect(await validity(token)).toEqual([false, true]);

  // Oslo reaches the home before the home has updated it.
  regions.cut.clear();
  expect((await createKey(oslo, token, ann)).status).toBe(401);
  await reconnect();
  for (const one of [token, String(rescoped.headers['x-subject-token'])])
    expect(await validity(one)).toEqual([false, false]);
  expect(await oslo.cloud.identity.tokenOf(delegation)).toBeUndefined();
  expect(await validity(await tokenAt(oslo, 'ann', 'new'))).toEqual([true, true]);
});

test.each(['deleted', 'suspended'])('a %s S3 key ends the token of its signature', async (how) => {
  const { userId, s3 } = await addUser(how === 'deleted' ? 'bob' : 'bea');
  const admin = await adminToken(paris.cloud);
  regions.cut.add('oslo');
  const path = `/v3/users/${userId}/credentials/OS-EC2/${s3?.accessKey}`;
  if (how === 'deleted') await call(paris.cloud, 'DELETE', path, { token: admin });
  else await paris.cloud.identity.operator.setKeySuspended(s3?.accessKey ?? '', true);
  const signer = createHmac('sha256', s3?.secretKey ?? '').update(
    'GET\nhost\n/\nSignatureVersion=2',
  );
  const request = { verb: 'GET', host: 'host', path: '/', params: { SignatureVersion: '2' } };
  const credentials = { ...request, access: s3?.accessKey, signature: signer.digest('base64') };
  const body = { credentials };
  const issued = await call(oslo.cloud, 'POST', '/v3/ec2tokens', { token: admin, body });
  const token = String(issued.headers['x-subject-token']);
  expect(await validity(token)).toEqual([false, true]);
  await reconnect();
  expect(await validity(token)).toEqual([false, false]);
});

test('a comparison repairs rows that differ, and sends only their partitions', async () => {
  await reconnect();
  await database(oslo)
    .deleteFrom('identity_assignment')
    .where('target_type', '=', 'system')
    .execute();
  regions.sentRows = 0;
  expect(await regions.compare('oslo', 'paris')).toEqual({ differences: 2 });
  expect(regions.sentRows).toBeLessThan(6);
  expect(await regions.rows('oslo')).toEqual(await regions.rows('paris'));
  regions.sentRows = 0;
  expect([await regions.compare('paris', 'oslo'), regions.sentRows]).toEqual([
    { differences: 0 },
    0,
  ]);
});

test('a restore at the home sets all regions back, and lists what they lose', async () => {
  const backup = await regions.backUp('paris');
  const { s3 } = await addUser('late');
  await regions.restart('paris', { backup, isRestored: true });
  await reconnect();
  expect(await oslo.follower.s3Secret(s3?.accessKey ?? '')).toBeUndefined();
  const report = (await regions.control('oslo').discarded()).at(-1);
  const lost = { kind: 'user', name: 'late', change: 'created', reason: 'restore' };
  expect(report?.changes).toContainEqual(lost);
});

test('a home that was rolled back is refilled, and renames what it created again', async () => {
  const backup = await regions.backUp('paris');
  const first = await addUser('cleo');
  await paris.cloud.identity.removeUser('bob');
  regions.cut.add('oslo');
  await regions.restart('paris', { backup });
  const second = await addUser('cleo');
  await reconnect();
  const users = await paris.cloud.identity.operator.listUsers({ limit: 100 });
  const nameOf = (id: string) => users.find((user) => user.id === id)?.name;
  expect([first, second].map(({ userId }) => nameOf(userId))).toEqual([
    'cleo',
    `cleo@${second.userId.slice(0, 8)}`,
  ]);
  expect(users.map(({ name }) => name)).not.toContain('bob');
});

test("a former home's revocations survive, and undo what the revoked credentials did", async () => {
  const [fired, leaked] = [await addUser('fired'), await addUser('leaked')];
  const admin = { project: 'shop', name: 'boss', password: 'old', role: 'admin' };
  await paris.cloud.identity.createUser(admin);
  regions.cut.add('oslo');
  await paris.cloud.identity.removeUser('fired');
  for (const name of ['leaked', 'boss']) await paris.cloud.identity.setPassword(name, 'new');
  await addUser('unsent');
  regions.home = 'oslo';
  const key = await createKey(oslo, await tokenAt(oslo, 'leaked'), leaked);
  const change = { user: { original_password: 'old', password: 'taken' } };
  await call(oslo.cloud, 'POST', `/v3/users/${leaked.userId}/password`, { body: change });
  const body = { user: { name: 'backdoor', password: 'old', domain_id: 'default' } };
  await call(oslo.cloud, 'POST', '/v3/users', { token: await tokenAt(oslo, 'boss'), body });
  const hired = await addUser('hired', oslo);
  await reconnect();

  for (const { cloud, follower } of [paris, oslo]) {
    const keys = [fired.s3?.accessKey, textAt(key, 'credential.access'), hired.s3?.accessKey];
    const found = await Promise.all(keys.map((one) => follower.s3Secret(one ?? '')));
    expect(found.map(Boolean)).toEqual([false, false, true]);
    const works = (password: string) => cloud.identity.hasPassword('leaked', password);
    expect([await works('old'), await works('taken'), await works('new')]).toEqual([
      false,
      false,
      true,
    ]);
    const users = await cloud.identity.operator.listUsers({ limit: 100 });
    expect(users.find(({ name }) => name === 'backdoor')?.enabled).toBe(false);
  }
  expect((await regions.control('paris').discarded()).at(-1)?.changes).toEqual(
    expect.arrayContaining([
      { kind: 'user', name: 'unsent', change: 'created', reason: 'former-home' },
      { kind: 'user', name: 'backdoor', change: 'created', reason: 'revoked-credential' },
      { kind: 'password', name: 'user leaked', change: 'changed', reason: 'revoked-credential' },
    ]),
  );
});
