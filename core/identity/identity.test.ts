import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sql } from 'kysely';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { isFailure, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { Passwords, pendingHash } from './passwords.ts';
import { adminToken, call, logIn } from './testing/client.ts';
import { startTestCloud, type TestCloud } from './testing/cloud.ts';
import { Keyring } from './tokens/keyring.ts';

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await startTestCloud();
});
afterAll(() => cloud.close());

describe('accounts', () => {
  it('log in as project:user and get a token for that project', async () => {
    const account = await cloud.identity.createUser({
      project: 'site',
      name: 'ann',
      password: 'sesame',
      s3: true,
    });
    const issued = await cloud.identity.authenticatePassword('site:ann', 'sesame');
    expect(issued?.info.scope).toMatchObject({ kind: 'project', name: 'site' });
    expect(issued?.info.roles.map((role) => role.name)).toEqual(['member', 'reader']);
    const info = await cloud.identity.validateToken(issued?.token ?? '');
    expect(info).toEqual(issued?.info);
    expect(account.s3?.accessKey).toMatch(/^[A-Z0-9]{20}$/);
    expect(account.s3?.secretKey).toMatch(/^[A-Za-z0-9]{40}$/);
  });

  it('get the same error for any wrong credential', async () => {
    for (const [user, password] of [
      ['site:ann', 'wrong'],
      ['site:nobody', 'sesame'],
      ['nowhere:ann', 'sesame'],
      ['demo:ann', 'sesame'],
      ['ann', 'sesame'],
      ['', ''],
      ['site:ann', ''],
    ] as const)
      expect(await cloud.identity.authenticatePassword(user, password)).toBeUndefined();
  });

  it('resolve an S3 key only while its user and project have access', async () => {
    const account = await cloud.identity.createUser({
      project: 'keys',
      name: 'bob',
      password: 'p',
      s3: true,
    });
    const access = account.s3?.accessKey ?? '';
    const found = await cloud.identity.s3Secret(access);
    expect(found?.secretKey).toBe(account.s3?.secretKey);
    expect(found?.user.name).toBe('bob');
    expect(found?.scope).toMatchObject({ kind: 'project', id: account.projectId });
    expect(await cloud.identity.s3Secret('NOSUCHKEY00000000000')).toBeUndefined();
    const token = await adminToken(cloud);
    const patch = { body: { user: { enabled: false } }, token };
    expect((await call(cloud, 'PATCH', `/v3/users/${account.userId}`, patch)).status).toBe(200);
    expect(await cloud.identity.s3Secret(access)).toBeUndefined();
  });

  it('can join an existing project, and have unique names', async () => {
    const first = await cloud.identity.createUser({ project: 'team', name: 'c1', password: 'p' });
    const second = await cloud.identity.createUser({
      project: 'team',
      name: 'c2',
      password: 'p',
      role: 'reader',
    });
    expect(second.projectId).toBe(first.projectId);
    const again = cloud.identity.createUser({ project: 'team', name: 'c1', password: 'p' });
    await expect(again).rejects.toThrow(withCode('duplicate'));
    const unknown = cloud.identity.createUser({
      project: 'fresh',
      name: 'c3',
      password: 'p',
      role: 'emperor',
    });
    await expect(unknown).rejects.toThrow(withCode('schema-invalid', 'no role emperor'));
    const names = (await cloud.identity.operator.listUsers({ limit: 100 })).map(
      (user) => user.name,
    );
    expect(names).toContain('c2');
    expect(names).not.toContain('c3');
  });

  it('lose their tokens on a password change, and all credentials on removal', async () => {
    await cloud.identity.createUser({ project: 'gone', name: 'dora', password: 'old', s3: true });
    const before = await cloud.identity.authenticatePassword('gone:dora', 'old');
    let told = 0;
    const stop = cloud.identity.onRevoked(() => told++);
    expect(await cloud.identity.hasPassword('dora', 'old')).toBe(true);
    await cloud.identity.setPassword('dora', 'new');
    expect(await cloud.identity.hasPassword('dora', 'old')).toBe(false);
    expect(await cloud.identity.hasPassword('dora', 'new')).toBe(true);
    expect(await cloud.identity.hasPassword('nobody', 'new')).toBe(false);
    stop();
    // The poll of the epoch may see the same change, and report it too.
    expect(told).toBeGreaterThan(0);
    expect(await cloud.identity.validateToken(before?.token ?? '')).toBeUndefined();
    expect(await cloud.identity.authenticatePassword('gone:dora', 'old')).toBeUndefined();
    const after = await cloud.identity.authenticatePassword('gone:dora', 'new');
    expect(await cloud.identity.validateToken(after?.token ?? '')).toBeDefined();
    await cloud.identity.removeUser('dora');
    expect(await cloud.identity.validateToken(after?.token ?? '')).toBeUndefined();
    await expect(cloud.identity.removeUser('dora')).rejects.toThrow(withCode('user-missing'));
  });
});

describe('tokens', () => {
  it('outlive a key rotation and a restart, and expire', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'pileus-identity-'));
    const clock = new VirtualClock();
    const first = await startTestCloud({ folder, clock });
    const issued = await first.identity.authenticatePassword('admin:admin', first.admin.password);
    const token = issued?.token ?? '';
    await first.identity.rotateTokenKey();
    expect(await first.identity.validateToken(token)).toBeDefined();
    await first.close();

    const again = await startTestCloud({ folder, clock });
    expect(again.admin).toEqual(first.admin);
    expect(await again.identity.validateToken(token)).toBeDefined();
    await clock.advance(14_399_000);
    expect(await again.identity.validateToken(token)).toBeDefined();
    await clock.advance(1_000);
    expect(await again.identity.validateToken(token)).toBeUndefined();
    await again.close();
    await rm(folder, { recursive: true });
  });

  it('are verified once, even amid many forged tokens', async () => {
    const narrow = await startTestCloud({ settings: { verifiedTokensMax: 1 } });
    const { token = '' } =
      (await narrow.identity.authenticatePassword('admin:admin', narrow.admin.password)) ?? {};
    const verify = vi.spyOn(Keyring.prototype, 'verify');
    const isValid = async (text: string) =>
      (await narrow.identity.validateToken(text)) !== undefined;
    const forged = ['A', 'B', 'C'].map((end) => `${token.slice(0, -20)}${end.repeat(20)}`);
    const answers = [];
    for (const text of [token, ...forged, ...forged, token]) answers.push(await isValid(text));
    expect(answers).toEqual([true, ...Array(6).fill(false), true]);
    expect(verify.mock.calls.flat()).toEqual([token, ...forged, ...forged]);
    verify.mockRestore();
    await narrow.close();
  });

  it('are revoked in every process that shares the database', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'pileus-identity-'));
    const one = await startTestCloud({ folder, settings: { followMs: 50 } });
    const other = await startTestCloud({ folder, settings: { followMs: 50 } });
    const token = await adminToken(one);
    expect(await other.identity.validateToken(token)).toBeDefined();
    const told = new Promise<void>((resolve) => other.identity.onRevoked(resolve));
    const gone = await call(one, 'DELETE', '/v3/auth/tokens', {
      token,
      headers: { 'x-subject-token': token },
    });
    expect(gone.status).toBe(204);
    expect(await one.identity.validateToken(token)).toBeUndefined();
    await told;
    expect(await other.identity.validateToken(token)).toBeUndefined();
    // The other process loads the new key when it sees the key's first token.
    await one.identity.rotateTokenKey();
    const fresh = await adminToken(one);
    expect(await other.identity.validateToken(fresh)).toBeDefined();
    await other.close();
    await one.close();
    await rm(folder, { recursive: true });
  });

  it('lose the roles that their user loses, at once', async () => {
    const admin = await adminToken(cloud);
    const { userId, projectId } = await cloud.identity.createUser({
      project: 'shrink',
      name: 'eve',
      password: 'p',
    });
    const token = await logIn(cloud, { name: 'eve', password: 'p' });
    const roles = await call(cloud, 'GET', '/v3/roles?name=member', { token: admin });
    const [role] = roles.body.roles as { id: string }[];
    const grant = `/v3/projects/${projectId}/users/${userId}/roles/${role?.id}`;
    expect((await cloud.identity.validateToken(token))?.roles).toHaveLength(2);
    expect((await call(cloud, 'DELETE', grant, { token: admin })).status).toBe(204);
    expect(await cloud.identity.validateToken(token)).toBeUndefined();
    expect((await call(cloud, 'PUT', grant, { token: admin })).status).toBe(204);
    expect((await cloud.identity.validateToken(token))?.roles).toHaveLength(2);
  });
});

describe('the first start', () => {
  it('writes the credentials to an owner-only file, and no plain secret to the database', async () => {
    const path = join(cloud.folder, 'admin.json');
    expect((await stat(path)).mode & 0o777).toBe(0o600);
    expect((await stat(join(cloud.folder, 'sealing.key'))).mode & 0o777).toBe(0o600);
    for (const name of ['state.sqlite', 'state.sqlite-wal']) {
      const bytes = await readFile(join(cloud.folder, name));
      expect(bytes.includes(cloud.admin.secretKey)).toBe(false);
      expect(bytes.includes(cloud.admin.password)).toBe(false);
    }
  });

  it('gives the administrator a default project', async () => {
    const token = await adminToken(cloud);
    const users = await call(cloud, 'GET', '/v3/users?name=admin', { token });
    const projects = await call(cloud, 'GET', '/v3/projects?name=admin', { token });
    const [project] = projects.body.projects as { id: string }[];
    expect(users.body.users).toMatchObject([{ default_project_id: project?.id }]);
  });

  it('hashes the password that an interrupted first start left, and no later one', async () => {
    const { identity, admin, state } = cloud;
    const works = (password: string) => identity.authenticatePassword('admin:admin', password);
    await sql`update identity_password set hash = ${pendingHash}`.execute(state.db);
    expect(await identity.hasPassword('admin', admin.password)).toBe(false);
    await identity.hashFirstPassword(admin.password);
    await identity.hashFirstPassword('another password');
    expect(await works(admin.password)).toBeDefined();
    expect(await identity.hasPassword('admin', 'another password')).toBe(false);
  });

  it('happens once', async () => {
    const endpoints = [{ type: 'identity', name: 'keystone', url: `${cloud.server.url}/v3` }];
    expect(await cloud.identity.bootstrap(cloud.admin, endpoints)).toBe(false);
  });

  it("publishes the services' current endpoints", async () => {
    const moved = [{ type: 'image', name: 'glance', url: 'http://127.0.0.1:9292' }];
    await cloud.identity.bootstrap(cloud.admin, moved);
    const again = [{ type: 'image', name: 'glance', url: 'http://127.0.0.1:9393' }];
    await cloud.identity.bootstrap(cloud.admin, again);
    const token = await adminToken(cloud);
    const { text } = await call(cloud, 'GET', '/v3/auth/catalog', { token });
    expect(text).toContain('http://127.0.0.1:9393');
    expect(text).not.toContain('http://127.0.0.1:9292');
  });
});

describe('lockout', () => {
  it('rejects even the right password for a while after repeated failures', async () => {
    const clock = new VirtualClock();
    const strict = await startTestCloud({
      clock,
      settings: { lockoutFailuresMax: 3, lockoutDurationS: 60 },
    });
    await strict.identity.createUser({ project: 'p', name: 'fay', password: 'right' });
    const guess = (password: string) => strict.identity.authenticatePassword('p:fay', password);
    expect(await guess('right')).toBeDefined();
    for (let at = 0; at < 3; at++) expect(await guess('wrong')).toBeUndefined();
    expect(await guess('right')).toBeUndefined();
    await clock.advance(61_000);
    expect(await guess('right')).toBeDefined();
    for (let at = 0; at < 3; at++) expect(await guess('wrong')).toBeUndefined();
    await strict.identity.setPassword('fay', 'new');
    expect(await guess('new')).toBeDefined();
    await strict.close();
  });
});

describe('a full password hashing queue', () => {
  it('fails as busy, not as a wrong password', async () => {
    const narrow = await startTestCloud({
      settings: { passwordsInFlightMax: 1, passwordsWaitingMax: 0 },
    });
    onTestFinished(() => narrow.close());
    // The logins must reach the queue together, or one hash can end before the next is requested.
    const { verify } = Passwords.prototype;
    const allArrived = Promise.withResolvers<void>();
    const held = vi.spyOn(Passwords.prototype, 'verify');
    onTestFinished(() => held.mockRestore());
    held.mockImplementation(async function (this: Passwords, ...args) {
      if (held.mock.calls.length === 4) allArrived.resolve();
      await allArrived.promise;
      return verify.apply(this, args);
    });
    const outcomes = await Promise.allSettled(
      Array.from({ length: 4 }, () => narrow.identity.authenticatePassword('admin:admin', 'x')),
    );
    const busy = outcomes.filter(
      (outcome) => outcome.status === 'rejected' && isFailure(outcome.reason, 'busy'),
    );
    expect(busy).toHaveLength(3);
  });
});
