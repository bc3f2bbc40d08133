/** Replication of identity between regions. */
// @slow

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { withProviderAliases } from '../federation/provider-aliases.ts';
import type { IdentityTables } from '../tables.ts';
import { adminToken, call, inProject, logIn, textAt } from '../testing/client.ts';
import type { Planes } from '../testing/planes.ts';
import { TestRegions } from '../testing/test-regions.ts';

let regions: TestRegions;
let paris: Planes;
let oslo: Planes;

beforeEach(async () => {
  regions = new TestRegions();
  [paris, oslo] = await Promise.all([regions.start('paris'), regions.start('oslo')]);
});
afterEach(() => regions.close());

const addUser = (at: Planes, name: string, password = 'secret') =>
  at.cloud.identity.createUser({ project: 'shop', name, password, s3: true });

test('token keys that a joined region replaces stop verifying in all regions', async () => {
  await addUser(paris, 'bea');
  await regions.join('oslo');
  const issue = () => logIn(paris.cloud, { name: 'bea', password: 'secret' });
  const validity = (token: string) =>
    Promise.all([paris, oslo].map(async (at) => !!(await at.follower.validateToken(token))));
  const old = await issue();
  expect(await validity(old)).toEqual([true, true]);
  await oslo.cloud.identity.replaceTokenKeys();
  expect(await validity(old)).toEqual([false, false]);
  expect(await validity(await issue())).toEqual([true, true]);
});

describe('joining', () => {
  test("keeps users of one name apart, and all of the joining region's credentials valid", async () => {
    const [ours, theirs] = [await addUser(paris, 'ann', 'one'), await addUser(oslo, 'ann', 'two')];
    const token = await logIn(oslo.cloud, {
      name: 'ann',
      password: 'two',
      scope: inProject('shop'),
    });
    const delegation = await oslo.cloud.identity.delegate(token);
    const service = await oslo.cloud.identity.projectId('service');
    const names = await regions.join('oslo');

    const who = async (at: Planes, name: string, password: string) => {
      const info = (await at.cloud.identity.authenticatePassword(name, password))?.info;
      return info && [info.user.id, info.scope.kind === 'project' && info.scope.id];
    };
    expect(await who(oslo, 'shop:ann', 'two')).toEqual([theirs.userId, theirs.projectId]);
    expect(await who(oslo, 'shop:ann', 'one')).toEqual([ours.userId, ours.projectId]);
    expect(await who(paris, 'shop@oslo:ann@oslo', 'two')).toEqual([
      theirs.userId,
      theirs.projectId,
    ]);
    expect(await who(paris, 'shop:ann@oslo', 'two')).toBeUndefined();
    expect(await who(oslo, 'shop:ann', 'three')).toBeUndefined();
    for (const { follower } of [paris, oslo]) {
      expect((await follower.validateToken(token))?.user.name).toBe('ann@oslo');
      for (const { s3 } of [ours, theirs])
        expect((await follower.s3Secret(s3?.accessKey ?? ''))?.secretKey).toBe(s3?.secretKey);
    }
    const ambiguous = async ({ follower }: Planes, { s3 }: typeof ours) =>
      (await follower.s3Secret(s3?.accessKey ?? ''))?.ambiguousNames;
    expect(await ambiguous(oslo, ours)).toEqual(['user', 'project']);
    expect(await ambiguous(oslo, theirs)).toBeUndefined();
    expect(await ambiguous(paris, ours)).toBeUndefined();
    const former = async ({ s3 }: typeof ours) =>
      (await oslo.follower.s3Secret(s3?.accessKey ?? ''))?.formerUserName;
    expect([await former(ours), await former(theirs)]).toEqual([undefined, 'ann']);
    expect(await oslo.cloud.identity.tokenOf(delegation)).toBeDefined();
    expect(await oslo.cloud.identity.projectId('service')).toBe(service);
    expect(
      names
        .filter(({ kind }) => kind === 'user')
        .map(({ new_name }) => new_name)
        .sort(),
    ).toEqual(['admin@oslo', 'ann@oslo']);

    const { body } = await call(oslo.cloud, 'GET', '/v3/auth/catalog', { token });
    const at = ({ cloud }: Planes, region: string) =>
      Array(3).fill({ region, url: `${cloud.server.url}/v3` });
    expect(body.catalog).toMatchObject([
      { endpoints: [...at(oslo, 'oslo'), ...at(paris, 'paris'), ...at(oslo, 'RegionOne')] },
      {},
    ]);
  });

  test("applies its renames to the mappings of the joining region's providers", async () => {
    for (const [id, { cloud }] of Object.entries({ paris, oslo })) {
      const token = await adminToken(cloud);
      await call(cloud, 'POST', '/v3/groups', { token, body: { group: { name: 'ops' } } });
      await call(cloud, 'POST', '/v3/domains', { token, body: { domain: { name: 'acme' } } });
      const body = { identity_provider: { domain_id: 'default' } };
      await call(cloud, 'PUT', `/v3/OS-FEDERATION/identity_providers/${id}`, { token, body });
    }
    await regions.join('oslo');
    const mapped = (suffix: string) => ({
      user: { type: 'local' as const, name: `admin${suffix}`, domain: { name: 'Default' } },
      groupIds: [],
      groups: [
        { name: `ops${suffix}`, domain: { id: 'default' } },
        { name: 'ops', domain: { name: `acme${suffix}` } },
      ],
      projects: [{ name: `admin${suffix}`, roles: [] }],
    });
    for (const { cloud } of [paris, oslo]) {
      const db = cloud.state.db.$extendTables<IdentityTables>();
      const through = (id: string) =>
        withProviderAliases(db, { id, domain_id: 'default' }, mapped(''));
      expect(await through('oslo')).toEqual(mapped('@oslo'));
      expect(await through('paris')).toEqual(mapped(''));
    }
  });

  test("recognizes the joining region's admin project by its ID", async () => {
    await regions.join('oslo');
    const { cloud, follower } = oslo;
    const user = { project: 'admin@shop', name: 'eve', password: 'secret', s3: true };
    const { s3 } = await cloud.identity.createUser(user);
    const other = await follower.s3Secret(s3?.accessKey ?? '');
    expect([other?.user.name, other?.wasAdminProject]).toEqual(['eve', undefined]);
    expect((await follower.s3Secret(cloud.admin.accessKey))?.wasAdminProject).toBe(true);
    expect((await follower.validateToken(await adminToken(cloud)))?.wasAdminProject).toBe(true);
  });

  test('is refused for a shared access key, and can be repeated after an interruption', async () => {
    const { userId, projectId } = await addUser(oslo, 'bob');
    const token = await adminToken(oslo.cloud);
    const blob = JSON.stringify({ access: paris.cloud.admin.accessKey, secret: 'other' });
    const body = { credential: { type: 'ec2', user_id: userId, project_id: projectId, blob } };
    const made = await call(oslo.cloud, 'POST', '/v3/credentials', { token, body });
    const before = await regions.rows('paris');
    await expect(regions.join('oslo')).rejects.toThrow(withCode('identity-conflict'));
    expect(await regions.rows('paris')).toEqual(before);

    await call(oslo.cloud, 'DELETE', `/v3/credentials/${textAt(made, 'credential.id')}`, { token });
    const tables = await regions.control('oslo').beginJoin();
    await expect(addUser(oslo, 'late')).rejects.toThrow(withCode('home-unavailable'));
    const first = await regions
      .control('paris')
      .admit({ region: 'oslo', id: 'first', tables, leftAtUs: undefined });
    expect(await regions.join('oslo')).toEqual(first);
  });

  test('again after a removal restores no deleted user', async () => {
    await regions.join('oslo');
    await addUser(paris, 'fired');
    regions.joined.delete('oslo');
    const leftAtUs = paris.clock.nowUs();
    await paris.cloud.identity.removeUser('fired');
    await addUser(oslo, 'hired');
    await regions.join('oslo', { leftAtUs });
    for (const { cloud } of [paris, oslo]) {
      expect(await cloud.identity.authenticatePassword('shop:fired', 'secret')).toBeUndefined();
      expect(await cloud.identity.authenticatePassword('shop:hired', 'secret')).toBeDefined();
    }
  });
});

describe('a removed region', () => {
  test('leaves its name to a replacement, which cannot be the home before it has the users', async () => {
    await regions.join('oslo');
    const { s3 } = await addUser(paris, 'ann');
    await regions.remove('paris', 'oslo');
    const replacement = await regions.start('paris');
    const catalog = async () =>
      Object.keys(await regions.rows('oslo')).includes('region ["paris"]');
    expect(await catalog()).toBe(false);
    regions.cut.add('paris');
    await regions.join('paris', { meanwhile: () => regions.control('oslo').applyRemovals() });
    expect([await catalog(), await regions.control('paris').hasUsers()]).toEqual([true, false]);
    regions.cut.clear();
    await regions.settle();
    expect(await regions.control('paris').hasUsers()).toBe(true);
    expect(await replacement.follower.s3Secret(s3?.accessKey ?? '')).toBeDefined();
  });

  test('can sign nothing that the others accept, and their users stay logged in', async () => {
    await addUser(paris, 'ann');
    const issue = ({ cloud }: Planes) => logIn(cloud, { name: 'ann', password: 'secret' });
    const beforeJoin = await issue(paris);
    await regions.join('oslo');
    const withSharedKey = await issue(oslo);
    await until(async () => expect(await regions.control('oslo').isFollowing()).toBe(true));
    const [ours, theirs] = [await issue(paris), await issue(oslo)];
    const keys = Object.entries(await regions.rows('oslo')).filter(([at]) => /^token_key/.test(at));
    const usable = keys.filter(([, row]) => String(row?.sealed_private_key).startsWith('{'));
    expect(usable.every(([, row]) => !String(row?.public_key).includes('"region"'))).toBe(true);
    expect(await paris.follower.validateToken(theirs)).toBeDefined();

    await regions.remove('oslo', 'paris');
    const tokens = [beforeJoin, ours, withSharedKey, theirs, await issue(oslo)];
    const valid = await Promise.all(tokens.map((token) => paris.follower.validateToken(token)));
    expect(valid.map(Boolean)).toEqual([true, true, false, false, false]);
  });
});

test('concurrent changes in two regions are not lost, and only one gets a contested name', async () => {
  await regions.join('oslo');
  const outcomes = await Promise.allSettled([paris, oslo, oslo].map((at) => addUser(at, 'eve')));
  expect(
    outcomes.map((one) => (one.status === 'rejected' ? one.reason.code : 'created')).sort(),
  ).toEqual(['created', 'duplicate', 'duplicate']);

  const token = await adminToken(paris.cloud);
  const path = `/v3/projects/${await paris.cloud.identity.projectId('shop')}/tags`;
  await Promise.all(
    [oslo, paris, oslo, paris].map(({ cloud }, at) =>
      call(cloud, 'PUT', `${path}/t${at}`, { token }),
    ),
  );
  expect((await call(oslo.cloud, 'GET', path, { token })).body.tags).toHaveLength(4);
});

test('a region that is cut off restarts, logs users in and out, and refuses other changes', async () => {
  await regions.join('oslo');
  await addUser(paris, 'ann');
  regions.cut.add('oslo');
  const token = await logIn(oslo.cloud, { name: 'ann', password: 'secret' });
  await oslo.cloud.identity.endLogIn(token);
  await regions.restart('oslo');
  expect(await oslo.cloud.identity.validateToken(token)).toBeUndefined();
  expect(await paris.cloud.identity.validateToken(token)).toBeDefined();
  // It listens on another port now.
  const catalog = await call(oslo.cloud, 'GET', '/v3/auth/catalog', {
    token: await adminToken(oslo.cloud),
  });
  expect(catalog.text).toContain(`"region":"RegionOne","url":"${oslo.cloud.server.url}/v3"`);
  const refused = await call(oslo.cloud, 'POST', '/v3/projects', {
    token: await adminToken(oslo.cloud),
    body: { project: { name: 'p' } },
  });
  expect([refused.status, refused.text]).toEqual([503, expect.stringContaining('region paris')]);

  regions.cut.clear();
  await regions.settle();
  for (const { follower } of [paris, oslo])
    await until(async () => expect(await follower.validateToken(token)).toBeUndefined());
});
