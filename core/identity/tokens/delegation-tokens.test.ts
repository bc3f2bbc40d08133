/** Delegations, with which a service acts for a user after the request has ended. */
// @also postgresql

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { withCode } from '#common/testing/failures';
import { engines } from '../../state/testing/engines.ts';
import type { Account } from '../index.ts';
import { createUserCutoffs } from '../migrations/0006-user-cutoffs.ts';
import { adminToken, call, inProject, logIn, textAt } from '../testing/client.ts';
import { startTestCloud, type TestCloud } from '../testing/cloud.ts';
import { shiftedClock } from '../testing/shifted-clock.ts';

describe('a delegation', () => {
  let cloud: TestCloud;
  let admin: string;
  let count = 0;
  beforeAll(async () => {
    cloud = await startTestCloud();
    admin = await adminToken(cloud);
  });
  afterAll(() => cloud.close());

  /** Creates and logs in a user with a new project. */
  async function somebody(): Promise<Account & { token: string; name: string }> {
    const name = `user-${count++}`;
    const account = await cloud.identity.createUser({ project: name, name, password: name });
    const token = await logIn(cloud, { name, password: name, scope: inProject(name) });
    return { ...account, token, name };
  }
  const asAdmin = (method: string, path: string, body?: unknown) =>
    call(cloud, method, path, { token: admin, ...(body === undefined ? {} : { body }) });
  const rolesOf = async (delegation: string) => {
    const token = await cloud.identity.tokenOf(delegation);
    const info = token === undefined ? undefined : await cloud.identity.validateToken(token);
    return info?.roles.map(({ name }) => name).sort();
  };

  it('acts as its user, also when the token it came from is revoked', async () => {
    const user = await somebody();
    const delegation = await cloud.identity.delegate(user.token);
    const path = '/v3/auth/tokens';
    const gone = await call(cloud, 'DELETE', path, {
      token: user.token,
      headers: { 'x-subject-token': user.token },
    });
    expect(gone.status).toBe(204);
    const token = String(await cloud.identity.tokenOf(delegation));
    expect(await cloud.identity.tokenOf(delegation)).toBe(token);
    expect(await cloud.identity.validateToken(token)).toMatchObject({
      user: { id: user.userId },
      scope: { id: user.projectId },
    });
    expect((await call(cloud, 'GET', `/v3/users/${user.userId}`, { token })).status).toBe(200);
  });

  it('never gains roles, and loses those that its user loses', async () => {
    const user = await somebody();
    const delegation = await cloud.identity.delegate(user.token);
    const before = await rolesOf(delegation);
    const roles = await asAdmin('GET', '/v3/roles?name=admin');
    const grant = `/v3/projects/${user.projectId}/users/${user.userId}/roles/`;
    expect((await asAdmin('PUT', grant + textAt(roles, 'roles.0.id'))).status).toBe(204);
    expect(await rolesOf(delegation)).toEqual(before);
    expect(before).not.toContain('admin');
    const held = await asAdmin('GET', grant.slice(0, -1));
    for (const { id } of held.body.roles as { id: string }[])
      expect((await asAdmin('DELETE', grant + id)).status).toBe(204);
    expect(await cloud.identity.tokenOf(delegation)).toBeUndefined();
  });

  it("can be limited to another delegation's roles, or to a member's", async () => {
    const { delegate, limitDelegation, memberDelegation, userOfDelegation } = cloud.identity;
    const user = await somebody();
    const [strong, weak] = [await delegate(admin), await delegate(user.token)];
    const limited = limitDelegation(strong, weak);
    expect(await rolesOf(strong)).toContain('admin');
    for (const one of [
      limited,
      memberDelegation(strong),
      limitDelegation(strong, memberDelegation(strong)),
    ])
      expect(await rolesOf(one)).toEqual(['member', 'reader']);
    expect(userOfDelegation(limited)).toBe(userOfDelegation(strong));
    expect(limitDelegation(weak, strong)).toBe(weak);
  });

  it('cannot create tokens, credentials or trusts', async () => {
    const user = await somebody();
    const token = String(await cloud.identity.tokenOf(await cloud.identity.delegate(user.token)));
    const identity = { methods: ['token'], token: { id: token } };
    const own = `/v3/users/${user.userId}`;
    const trust = { trustor_user_id: user.userId, trustee_user_id: user.userId };
    const refused: readonly [string, unknown][] = [
      ['/v3/auth/tokens', { auth: { identity, scope: inProject(user.name) } }],
      [`${own}/application_credentials`, { application_credential: { name: 'x' } }],
      [`${own}/credentials/OS-EC2`, { tenant_id: user.projectId }],
      ['/v3/OS-TRUST/trusts', { trust: { ...trust, impersonation: true } }],
    ];
    for (const [path, body] of refused)
      expect((await call(cloud, 'POST', path, { token, body })).status, path).toBe(403);
  });

  it('ends with a password change, and can be renewed with the new password', async () => {
    const user = await somebody();
    const delegation = await cloud.identity.delegate(user.token);
    const token = String(await cloud.identity.tokenOf(delegation));
    await cloud.identity.setPassword(user.name, 'another');
    expect(await cloud.identity.validateToken(token)).toBeUndefined();
    expect(await cloud.identity.tokenOf(delegation)).toBeUndefined();
    await expect(cloud.identity.delegate(user.token)).rejects.toThrow(withCode('unauthorized'));
    const scope = inProject(user.name);
    const next = await logIn(cloud, { name: user.name, password: 'another', scope });
    expect(await rolesOf(await cloud.identity.delegate(next))).toBeDefined();
  });

  it('ends with the application credential that it came from, not with the password', async () => {
    const user = await somebody();
    const own = `/v3/users/${user.userId}/application_credentials`;
    const made = await call(cloud, 'POST', own, {
      token: user.token,
      body: { application_credential: { name: 'terraform' } },
    });
    const id = textAt(made, 'application_credential.id');
    const secret = textAt(made, 'application_credential.secret');
    const identity = {
      methods: ['application_credential'],
      application_credential: { id, secret },
    };
    const issued = await call(cloud, 'POST', '/v3/auth/tokens', { body: { auth: { identity } } });
    const delegation = await cloud.identity.delegate(String(issued.headers['x-subject-token']));
    await cloud.identity.setPassword(user.name, 'another');
    expect(await rolesOf(delegation)).toBeDefined();
    const scope = inProject(user.name);
    const token = await logIn(cloud, { name: user.name, password: 'another', scope });
    expect((await call(cloud, 'DELETE', `${own}/${id}`, { token })).status).toBe(204);
    expect(await cloud.identity.tokenOf(delegation)).toBeUndefined();
  });

  it('ends while its user or project is disabled', async () => {
    const user = await somebody();
    const delegation = await cloud.identity.delegate(user.token);
    const path = `/v3/projects/${user.projectId}`;
    await asAdmin('PATCH', path, { project: { enabled: false } });
    expect(await cloud.identity.tokenOf(delegation)).toBeUndefined();
    await asAdmin('PATCH', path, { project: { enabled: true } });
    expect(await rolesOf(delegation)).toBeDefined();
    await asAdmin('DELETE', `/v3/users/${user.userId}`);
    expect(await cloud.identity.tokenOf(delegation)).toBeUndefined();
  });
});

describe.each(engines)('a delegation that a revocation ended, on %s', (engine) => {
  const weekS = 7 * 86_400;

  async function delegationOf({ identity }: TestCloud, name: string, password: string) {
    const issued = await identity.authenticatePassword(`${name}:${name}`, password);
    return identity.delegate(String(issued?.token));
  }

  it('stays ended after the revocation record is pruned', async () => {
    const clock = shiftedClock();
    const cloud = await startTestCloud({ clock, engine });
    onTestFinished(() => cloud.close());
    const { identity } = cloud;
    await identity.createUser({ project: 'ann', name: 'ann', password: 'first' });
    const ended = await delegationOf(cloud, 'ann', 'first');
    await identity.setPassword('ann', 'second');
    clock.skip(1);
    const later = await delegationOf(cloud, 'ann', 'second');
    clock.skip(weekS);
    await identity.endLogIn(await adminToken(cloud));
    expect(await identity.tokenOf(ended)).toBeUndefined();
    expect(await identity.tokenOf(later)).toBeDefined();
  });

  it('is ended by the upgrade if an earlier release pruned the revocation', async () => {
    const clock = shiftedClock();
    const cloud = await startTestCloud({ clock, engine });
    onTestFinished(() => cloud.close());
    const { identity, state } = cloud;
    for (const name of ['ann', 'bob'])
      await identity.createUser({ project: name, name, password: 'first' });
    // Those releases stored no cutoff in a delegation.
    const stored = async (name: string) =>
      (await delegationOf(cloud, name, 'first')).replace('"cutoffUs":0,', '');
    const [ended, kept] = [await stored('ann'), await stored('bob')];
    clock.skip(1);
    await identity.setPassword('ann', 'second');
    clock.skip(weekS);
    await identity.endLogIn(await adminToken(cloud));
    await state.db.schema.dropTable('identity_user_cutoff').execute();
    await state.transaction(createUserCutoffs);
    expect(await identity.tokenOf(ended)).toBeUndefined();
    expect(await identity.tokenOf(kept)).toBeDefined();
  });
});
