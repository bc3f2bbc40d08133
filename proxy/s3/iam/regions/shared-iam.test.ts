// @slow
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { evaluatePolicy } from '../../access/evaluate-policy.ts';
import { parsePolicy } from '../../access/policy-document.ts';
import { principalOf } from '../../access/request-context.ts';
import { blueKey } from '../../testing/s3-test-server.ts';
import {
  account,
  allow,
  type Credentials,
  credentialsIn,
  type IamRegions,
  policyOf,
  type TestRegion,
  withRegions,
} from './testing/iam-regions.ts';

interface Pair {
  readonly world: IamRegions;
  readonly paris: TestRegion;
  readonly oslo: TestRegion;
}

const scenario = (title: string, run: (pair: Pair) => Promise<void>) =>
  test(title, () =>
    withRegions(1, async (world) => {
      const [paris, oslo] = [world.join('paris'), world.join('oslo')];
      await world.heal();
      await run({ world, paris, oslo });
    }),
  );

/** For each region, whether the credentials work. */
const works = async ({ regions }: IamRegions, credentials: Credentials) =>
  (await Promise.all(regions.map((region) => region.authenticate(credentials)))).map(Boolean);

/** Which of a few actions the credentials' policies allow, or with `bucketPolicy` that one too. */
async function allowed(region: TestRegion, credentials: Credentials, bucketPolicy?: string) {
  const { identity } = (await region.authenticate(credentials)) ?? expect.unreachable();
  const statements = (identity.policies ?? []).flatMap((text) => parsePolicy(text, {}));
  if (bucketPolicy !== undefined) statements.push(...parsePolicy(bucketPolicy, { bucket: 'b' }));
  const principal = principalOf({ identity });
  const question = { principal, resource: 'arn:aws:s3:::b/k', context: () => undefined };
  return ['Get', 'Put', 'Delete'].filter(
    (verb) => evaluatePolicy(statements, { ...question, action: `s3:${verb}Object` }) === 'allow',
  );
}

const trusting = (AWS: string) =>
  policyOf({ Effect: 'Allow', Principal: { AWS }, Action: 'sts:AssumeRole' });

async function createRole(region: TestRegion, principal: string): Promise<void> {
  await region.run('CreateRole', { RoleName: 'r', AssumeRolePolicyDocument: trusting(principal) });
  const PolicyDocument = policyOf(allow('*'));
  await region.run('PutRolePolicy', { RoleName: 'r', PolicyName: 'all', PolicyDocument });
}

async function assume(region: TestRegion, by: Credentials, role = 'r'): Promise<Credentials> {
  const form = { RoleArn: `arn:aws:iam::blue:role/${role}`, RoleSessionName: 'job' };
  return credentialsIn(await region.run('AssumeRole', form, by));
}

scenario('a trust policy means the same user in every region', async ({ world, paris, oslo }) => {
  const first = await paris.createUser('app');
  await createRole(paris, 'arn:aws:iam::blue:user/app');
  await world.wait(paris);
  await assume(oslo, first);
  await paris.run('UpdateUser', { UserName: 'app', NewUserName: 'former' });
  const second = await paris.createUser('app');
  await world.wait(paris);
  for (const region of [paris, oslo])
    await expect(assume(region, second)).rejects.toThrow(withCode('iam-access-denied'));
});

scenario('keys and sessions work in every region and on a replacement', async (pair) => {
  const { world, paris, oslo } = pair;
  const key = await paris.createUser('app', allow('s3:GetObject', 'sts:*'));
  await createRole(paris, 'blue');
  const sessions = [
    await assume(paris, key),
    credentialsIn(await paris.run('GetSessionToken', {})),
  ];
  await world.wait(paris);
  oslo.isCut = true;
  expect(await allowed(oslo, key)).toEqual(['Get']);
  for (const session of sessions) expect(await works(world, session)).toEqual([true, true]);
  expect(await oslo.accounts.store.sharing.accounts()).toHaveProperty('size', 1);

  world.remove(paris);
  const replacement = world.join('paris');
  oslo.isCut = false;
  await world.wait(replacement);
  expect(await allowed(replacement, key)).toEqual(['Get']);
  expect(await works(world, await assume(replacement, key))).toEqual([true, true]);
});

scenario('no region accepts the sessions of a removed one', async ({ world, paris, oslo }) => {
  const key = await paris.createUser('app');
  const start = async () => credentialsIn(await paris.run('GetSessionToken', {}, key));
  const earlier = await start();
  await world.heal();
  expect(await works(world, earlier)).toEqual([true, true]);
  const [issuer, , signature] = String(earlier.token).split('.');
  const later = await start();
  const altered = { ...later, token: [issuer, later.token?.split('.')[1], signature].join('.') };
  expect(await works(world, altered)).toEqual([false, false]);
  world.remove(paris);
  await oslo.iam.follow();
  for (const session of [earlier, await start()])
    expect(await works(world, session)).toEqual([false]);
});

const admin = { UserName: 'admin' };
const revocations: Record<string, (region: TestRegion, key: Credentials) => Promise<unknown>> = {
  'a deleted key': (region, { accessKey }) =>
    region.run('DeleteAccessKey', { ...admin, AccessKeyId: accessKey }),
  'a deactivated key': (region, { accessKey }) =>
    region.run('UpdateAccessKey', { ...admin, AccessKeyId: accessKey, Status: 'Inactive' }),
  'a removal from a group': (region) =>
    region.run('RemoveUserFromGroup', { ...admin, GroupName: 'admins' }),
  'a detached policy': (region) =>
    region.run('DetachGroupPolicy', { GroupName: 'admins', PolicyArn }),
  'a deleted user': async (region, { accessKey }) => {
    await region.run('DeleteAccessKey', { ...admin, AccessKeyId: accessKey });
    await region.run('RemoveUserFromGroup', { ...admin, GroupName: 'admins' });
    await region.run('DeleteUser', admin);
  },
};
const PolicyArn = 'arn:aws:iam::aws:policy/AdministratorAccess';

async function createAdmin(region: TestRegion): Promise<Credentials> {
  const key = await region.createUser('admin');
  await region.run('CreateGroup', { GroupName: 'admins' });
  await region.run('AttachGroupPolicy', { GroupName: 'admins', PolicyArn });
  await region.run('AddUserToGroup', { ...admin, GroupName: 'admins' });
  await region.run('CreateUser', { UserName: 'other' });
  await region.run('CreateUser', { UserName: 'third' });
  await createRole(region, 'blue');
  return key;
}

for (const [what, revoke] of Object.entries(revocations))
  scenario(`${what} ends what was obtained with it during a cut`, async (pair) => {
    const { world, paris, oslo } = pair;
    const key = await createAdmin(paris);
    await world.heal();
    const before = await oslo.createKey('third', key);
    await world.heal();
    oslo.isCut = true;
    await revoke(paris, key);
    const session = await assume(oslo, key);
    const ofSession = await oslo.createKey('third', session);
    await oslo.run('PutUserPolicy', {
      UserName: 'other',
      PolicyName: 'all',
      PolicyDocument: policyOf(allow('*')),
    });
    const direct = await oslo.createKey('other', key);
    await world.clock.sleep(3_000);
    const indirect = await oslo.createKey('other', direct);
    await world.heal();
    for (const ended of [session, ofSession, direct, indirect])
      expect(await works(world, ended)).toEqual([false, false]);
    expect(await works(world, before)).toEqual([true, true]);

    const form = { UserName: 'other', AccessKeyId: direct.accessKey, Status: 'Active' };
    await paris.run('UpdateAccessKey', form);
    await world.heal();
    expect(await works(world, direct)).toEqual([true, true]);
  });

scenario('a key that is rotated during a cut keeps working', async ({ world, paris, oslo }) => {
  let key = await createAdmin(paris);
  await world.heal();
  oslo.isCut = true;
  const PolicyDocument = policyOf(allow('s3:GetObject'));
  await paris.run('PutUserPolicy', { ...admin, PolicyName: 'unrelated', PolicyDocument });
  for (const pauseMs of [0, 2_000, 0]) {
    const next = await oslo.createKey('admin', key);
    await oslo.run('DeleteAccessKey', { ...admin, AccessKeyId: key.accessKey }, next);
    await world.clock.sleep(pauseMs);
    key = next;
  }
  await world.heal();
  expect(await works(world, key)).toEqual([true, true]);
});

scenario('a deleted Keystone key ends the keys that it created during a cut', async (pair) => {
  const { world, paris, oslo } = pair;
  const before = await oslo.createUser('before');
  await world.heal();
  oslo.isCut = true;
  paris.revoked.add(blueKey.accessKey);
  const during = await oslo.createUser('during');
  await world.clock.sleep(1_000);
  await world.heal();
  expect(await works(world, before)).toEqual([true, true]);
  expect(await works(world, during)).toEqual([false, false]);
});

for (const isOwnRevocation of [false, true])
  scenario(
    `a key from a forced home ${isOwnRevocation ? 'outlives a later revocation there' : 'ends by a revocation at the former home'}`,
    async (pair) => {
      const { world, paris, oslo } = pair;
      const before = await oslo.createUser('before');
      await world.heal();
      paris.isCut = true;
      const beforeForce = await oslo.createUser('replica');
      await world.clock.sleep(1_000);
      world.regions.reverse();
      const afterForce = await oslo.createUser('home');
      await world.clock.sleep(1_000);
      (isOwnRevocation ? oslo : paris).revoked.add(blueKey.accessKey);
      await world.clock.sleep(3_000);
      await world.heal();
      // Identity's rows merge after those of IAM.
      for (const region of [paris, oslo]) region.revoked.add(blueKey.accessKey);
      await world.clock.sleep(3_000);
      await world.heal();
      expect(await works(world, before)).toEqual([true, true]);
      for (const key of [beforeForce, afterForce])
        expect(await works(world, key)).toEqual([isOwnRevocation, isOwnRevocation]);
    },
  );

scenario('a removed region brings back no key that a revoked one created', async (pair) => {
  const { world, paris, oslo } = pair;
  const key = await createAdmin(paris);
  await world.heal();
  world.remove(oslo);
  await world.clock.sleep(3_000);
  await paris.run('DeleteAccessKey', { ...admin, AccessKeyId: key.accessKey });
  paris.revoked.add(blueKey.accessKey);
  const created = [await oslo.createKey('other', key), await oslo.createUser('new')];
  world.rejoin(oslo).revoked.add(blueKey.accessKey);
  await world.heal();
  await world.clock.sleep(3_000);
  await world.heal();
  for (const ended of created) expect(await works(world, ended)).toEqual([false, false]);
});

scenario('a new role does not continue the sessions of a deleted one', async (pair) => {
  const { world, paris, oslo } = pair;
  const key = await createAdmin(paris);
  await world.heal();
  oslo.isCut = true;
  await paris.run('DeleteRolePolicy', { RoleName: 'r', PolicyName: 'all' });
  await paris.run('DeleteRole', { RoleName: 'r' });
  await createRole(paris, 'blue');
  const session = await assume(oslo, key);
  await world.heal();
  expect(await works(world, session)).toEqual([false, false]);
  expect(await works(world, await assume(oslo, key))).toEqual([true, true]);
});

scenario('of concurrent changes to one policy, the stricter wins', async (pair) => {
  const { world, paris, oslo } = pair;
  const inline = await paris.createUser('inline', allow('s3:*'));
  const managed = await paris.createUser('managed');
  const own = { PolicyArn: 'arn:aws:iam::blue:policy/p' };
  await paris.run('CreatePolicy', { PolicyName: 'p', PolicyDocument: policyOf(allow('s3:*')) });
  await paris.run('AttachUserPolicy', { UserName: 'managed', ...own });
  await world.heal();
  const put = async (region: TestRegion, ...statements: object[]) => {
    const PolicyDocument = policyOf(...statements);
    await region.run('PutUserPolicy', { UserName: 'inline', PolicyName: 'main', PolicyDocument });
    await region.run('CreatePolicyVersion', { ...own, PolicyDocument, SetAsDefault: 'true' });
  };
  const all = () =>
    Promise.all([paris, oslo].flatMap((at) => [inline, managed].map((key) => allowed(at, key))));
  oslo.isCut = true;
  await put(paris, allow('s3:GetObject', 's3:PutObject'));
  await put(oslo, allow('s3:*'), { ...allow('s3:PutObject'), Effect: 'Deny' });
  await world.heal();
  expect(await all()).toEqual(Array(4).fill(['Get']));
  const { versions, used } = await oslo.accounts.store.policies.get(account, 'p');
  expect([versions.map(({ number }) => number), used]).toEqual([[1, 2, 3, 4], 4]);

  await put(oslo, allow('s3:DeleteObject'));
  await world.heal();
  expect(await all()).toEqual(Array(4).fill(['Delete']));
});

test('equal names of release 0.3 stay apart, and nobody loses a key or gains a right', () =>
  withRegions(1, async (world) => {
    const [paris, oslo] = [world.join('paris'), world.join('oslo')];
    paris.isOld = oslo.isOld = true;
    const keys: Credentials[] = [];
    for (const [region, action] of [
      [paris, 's3:GetObject'],
      [oslo, 's3:PutObject'],
    ] as const) {
      keys.push(await region.createUser('app'));
      await region.run('CreateGroup', { GroupName: 'apps' });
      await region.run('CreatePolicy', {
        PolicyName: 'p',
        PolicyDocument: policyOf(allow(action)),
      });
      const PolicyArn = 'arn:aws:iam::blue:policy/p';
      await region.run('AttachGroupPolicy', { GroupName: 'apps', PolicyArn });
      await region.run('AddUserToGroup', { GroupName: 'apps', UserName: 'app' });
      await createRole(region, 'arn:aws:iam::blue:user/app');
      for (const noted of ['iam-account ', 'iam-change ']) region.rows.delete(noted);
    }
    const [ofParis = expect.unreachable(), ofOslo = expect.unreachable()] = keys;
    paris.isOld = oslo.isOld = false;
    await world.heal();
    for (const region of [paris, oslo]) {
      expect(await allowed(region, ofParis)).toEqual(['Get']);
      expect(await allowed(region, ofOslo)).toEqual(['Put']);
    }
    const nameOf = async (key: Credentials) => (await oslo.authenticate(key))?.identity.userName;
    expect([await nameOf(ofParis), await nameOf(ofOslo)]).toEqual(['app@paris', 'app']);
    const byName = {
      Principal: { AWS: 'arn:aws:iam::blue:user/app' },
      Resource: 'arn:aws:s3:::b/*',
    };
    const bucketPolicy = policyOf(
      { ...byName, Effect: 'Allow', Action: 's3:DeleteObject' },
      { ...byName, Effect: 'Deny', Action: 's3:GetObject' },
    );
    expect(await allowed(oslo, ofParis, bucketPolicy)).toEqual([]);
    await expect(assume(oslo, ofParis)).rejects.toThrow(withCode('iam-access-denied'));
    await expect(assume(oslo, ofOslo, 'r@paris')).rejects.toThrow(withCode('iam-access-denied'));
    expect(await oslo.authenticate(await assume(oslo, ofParis, 'r@paris'))).toBeDefined();

    await oslo.run('UpdateUser', { UserName: 'app', NewUserName: 'backup' });
    await world.heal();
    expect([await nameOf(ofParis), await nameOf(ofOslo)]).toEqual(['app', 'backup']);
    expect((await paris.authenticate(ofOslo))?.identity.userName).toBe('backup');
  }));

scenario('a rollback to before a key was collected does not revive it', async (pair) => {
  const { world, paris } = pair;
  paris.isOld = true;
  await paris.iam.follow();
  const key = await paris.createUser('app');
  const rollBack = paris.snapshot();
  paris.isOld = false;
  await world.heal();
  await paris.run('DeleteAccessKey', { UserName: 'app', AccessKeyId: key.accessKey });
  const newer = await paris.createKey('app');
  await world.heal();
  rollBack();
  // The rollback has not been noticed yet.
  paris.epoch = '';
  await world.wait(paris);
  expect(await works(world, key)).toEqual([false, false]);
  expect(await works(world, newer)).toEqual([true, true]);
});

scenario('a comparison costs what differs, and idle regions send nothing', async (pair) => {
  const { world, paris, oslo } = pair;
  for (let user = 0; user < 10; user++) await paris.createUser(`user-${user}`);
  await world.heal();
  await world.heal();
  world.sentLength = 0;
  await world.clock.sleep(30_000);
  expect(world.sentLength).toBe(0);
  const run = { signal: new AbortController().signal, progress: () => {} };
  expect(await paris.iam.compare('oslo', run)).toEqual({ differences: 0 });
  expect(world.sentLength).toBeLessThan(200);

  const registers = oslo.rows.get(`iam-register ${account}`);
  const count = registers?.size;
  registers?.clear();
  expect(await paris.iam.compare('oslo', run)).toEqual({ differences: count });
});

scenario('a refused CreateAccessKey leaves no record', async ({ paris }) => {
  await paris.createUser('app');
  await paris.createKey('app');
  await expect(paris.createKey('app')).rejects.toThrow(withCode('iam-limit-exceeded'));
  const keys = [...paris.rows].filter(([name, rows]) => name.startsWith('iam-key ') && rows.size);
  expect(keys).toHaveLength(2);
});
