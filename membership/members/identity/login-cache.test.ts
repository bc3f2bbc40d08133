import { expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import type { ObjectIdentity } from '#core/identity/follower';
import { LoginCache } from './login-cache.ts';

async function afterControllerDied() {
  const info = {} as NonNullable<Awaited<ReturnType<ObjectIdentity['validateToken']>>>;
  const state = { isUp: true, isRevoked: false };
  const controller = async () => {
    if (!state.isUp) throw new Failure('busy', 'services-starting', 'no controller');
    return { logIn: async () => ({ token: 'token', info }) };
  };
  const logins = new LoginCache({
    key: Buffer.from('key'),
    identity: { validateToken: async () => (state.isRevoked ? undefined : info) },
    now: controller,
    soon: controller,
    broadcast: () => undefined,
  });
  await logins.logIn('p:u', 'right');
  state.isUp = false;
  return { logins, state };
}

test('the same user and password get the same token until it is revoked', async () => {
  const { logins, state } = await afterControllerDied();
  expect((await logins.logIn('p:u', 'right'))?.token).toBe('token');
  await expect(logins.logIn('q:u', 'right')).rejects.toThrow(withCode('services-starting'));
  state.isRevoked = true;
  await expect(logins.logIn('p:u', 'right')).rejects.toThrow(withCode('services-starting'));
});

test('three wrong passwords remove the cached login', async () => {
  const { logins } = await afterControllerDied();
  for (const password of ['one', 'two', 'three', 'right'])
    await expect(logins.logIn('p:u', password)).rejects.toThrow(withCode('services-starting'));
});
