/** Tokens, revocations and lockouts when the clock is days ahead or behind. */

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { type Clock, systemClock } from '#common';
import { withMessage } from '#common/testing/failures';
import { dayUs } from '#common/testing/jumping-clock';
import { adminToken, call, inProject, logIn } from '../testing/client.ts';
import { startTestCloud, type TestCloud } from '../testing/cloud.ts';

let jumpUs = 0;
const clock: Clock = {
  ...systemClock,
  nowUs: () => systemClock.nowUs() + jumpUs,
  earliestUs: () => systemClock.nowUs() + Math.min(0, jumpUs),
  latestUs: () => systemClock.nowUs() + Math.max(0, jumpUs),
  isConfirmed: () => jumpUs === 0,
};
let cloud: TestCloud;
beforeAll(async () => {
  cloud = await startTestCloud({ clock, settings: { lockoutFailuresMax: 1 } });
});
afterEach(() => {
  jumpUs = 0;
});
afterAll(() => cloud.close());

const isValid = async (token: string) => (await cloud.identity.validateToken(token)) !== undefined;

async function createUser(name: string) {
  const { userId } = await cloud.identity.createUser({ project: name, name, password: name });
  return {
    logIn: (password = name) => logIn(cloud, { name, password, scope: inProject(name) }),
    /** Revokes all of the user's tokens. */
    setPassword: async (password: string) => {
      const options = { token: await adminToken(cloud), body: { user: { password } } };
      expect((await call(cloud, 'PATCH', `/v3/users/${userId}`, options)).status).toBe(200);
    },
  };
}

test.each([8, -8])('a revocation outlasts a clock that is off by %i days', async (days) => {
  const [user, other] = [await createUser(`one${days}`), await createUser(`other${days}`)];
  const [before, otherBefore] = [await user.logIn(), await other.logIn()];
  await user.setPassword('second');
  jumpUs = days * dayUs;
  await other.setPassword('second');
  jumpUs = 0;
  await (await createUser(`third${days}`)).setPassword('second');
  expect([await isValid(before), await isValid(otherBefore)]).toEqual([false, false]);
});

test('a cutoff in the future refuses no new token, and a later one still revokes', async () => {
  const user = await createUser('cut');
  jumpUs = 8 * dayUs;
  await user.setPassword('second');
  jumpUs = 0;
  const token = await user.logIn('second');
  expect(await isValid(token)).toBe(true);
  await user.setPassword('third');
  expect(await isValid(token)).toBe(false);
  expect(await isValid(await user.logIn('third'))).toBe(true);
});

test('a token from just after a cutoff in the future does not escape the next one', async () => {
  const user = await createUser('late');
  jumpUs = 8 * dayUs;
  await user.setPassword('second');
  jumpUs += 60_000_000;
  const token = await user.logIn('second');
  jumpUs = 0;
  await user.setPassword('third');
  expect(await isValid(token)).toBe(false);
});

test('a token and a lockout from a clock that was ahead end with its correction', async () => {
  const user = await createUser('locked');
  jumpUs = 8 * dayUs;
  const token = await user.logIn();
  await expect(user.logIn('wrong')).rejects.toThrow(withMessage('401'));
  await expect(user.logIn()).rejects.toThrow(withMessage('401'));
  jumpUs = 0;
  expect(await isValid(token)).toBe(false);
  expect(await isValid(await user.logIn())).toBe(true);
});
