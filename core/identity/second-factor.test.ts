/** Enrolment, recovery codes, the limit on guesses, and the rule for administrators. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { decodeBase32, passcodesNow } from './authenticate/totp.ts';
import type { RevocationStore } from './revocation-log.ts';
import { authBody, call, textAt } from './testing/client.ts';
import { startTestCloud, type TestCloud } from './testing/cloud.ts';
import { shiftedClock } from './testing/shifted-clock.ts';

const clock = shiftedClock();
let cloud: TestCloud;
beforeAll(async () => {
  cloud = await startTestCloud({
    clock,
    settings: { passwordCostLog2: 10, administratorsNeedSecondFactor: true },
  });
});
afterAll(() => cloud.close());

const password = 'a passphrase';
const ownerOf = (name: string) => ({ name, domain: { id: 'default' }, password });
const act = (action: string, body: object) =>
  call(cloud, 'POST', `/v3/auth/second-factor/${action}`, { body });
const passcodeOf = (secret: string) =>
  passcodesNow(decodeBase32(secret) ?? Buffer.alloc(0), clock.nowUs(), 0)[0] ?? '';
const post = (identity: object) =>
  call(cloud, 'POST', '/v3/auth/tokens', { body: { auth: { identity } } });
const logIn = (name: string, passcode: string, given = password) =>
  post({
    methods: ['totp', 'password'],
    password: { user: { ...ownerOf(name), password: given } },
    totp: { user: { name, domain: { id: 'default' }, passcode } },
  });
const byPassword = (name: string) =>
  call(cloud, 'POST', '/v3/auth/tokens', { body: authBody({ name, password }) });
const create = (name: string, role = 'member') =>
  cloud.identity.createUser({ name, password, project: 'team', role, s3: false });

async function enrol(name: string) {
  const user = ownerOf(name);
  const secret = textAt(await act('offer', { user }), 'secret');
  const { body } = await act('enrol', { user, secret, passcode: passcodeOf(secret) });
  return { secret, codes: [body.recovery_codes].flat().map(String) };
}

test('a factor counts only once a passcode has confirmed it, and the password cannot replace it', async () => {
  await create('ann');
  const user = ownerOf('ann');
  expect((await act('offer', { user: { ...user, password: 'wrong' } })).status).toBe(401);
  const offered = textAt(await act('offer', { user }), 'secret');
  expect((await act('enrol', { user, secret: offered, passcode: 'abcdef' })).status).toBe(400);
  expect((await byPassword('ann')).status).toBe(201);
  const { secret } = await enrol('ann');
  expect((await byPassword('ann')).status).toBe(401);
  expect((await logIn('ann', passcodeOf(secret))).status).toBe(201);
  const again = { user, secret: offered, passcode: passcodeOf(offered) };
  expect((await act('enrol', again)).status).toBe(409);
  expect((await act('remove', { user, passcode: 'abcdef' })).status).toBe(401);
  clock.skip(30);
  expect((await act('remove', { user, passcode: passcodeOf(secret) })).status).toBe(204);
  expect((await byPassword('ann')).status).toBe(201);
});

test('a passcode works once', async () => {
  await create('amy');
  const { secret } = await enrol('amy');
  const passcode = passcodeOf(secret);
  const both = await Promise.all([logIn('amy', passcode), logIn('amy', passcode)]);
  expect(both.map(({ status }) => status).sort()).toEqual([201, 401]);
  clock.skip(30);
  expect((await logIn('amy', passcodeOf(secret))).status).toBe(201);
  expect((await logIn('amy', passcode)).status).toBe(401);
});

test('a used passcode is named to its user, and does not lead to lockout', async () => {
  const settings = { passwordCostLog2: 10, lockoutFailuresMax: 2 };
  const shared = cloud;
  cloud = await startTestCloud({ clock, settings });
  onTestFinished(async () => {
    await cloud.close();
    cloud = shared;
  });
  await create('abe');
  const { secret } = await enrol('abe');
  const passcode = passcodeOf(secret);
  await logIn('abe', passcode);
  for (let at = 0; at < 3; at++)
    expect(textAt(await logIn('abe', passcode), 'error.message')).toContain('already used');
  const user = { name: 'abe', domain: { id: 'default' }, passcode };
  const stranger = await post({ methods: ['totp'], totp: { user } });
  expect(textAt(stranger, 'error.message')).toContain('requires authentication');
  clock.skip(30);
  expect((await logIn('abe', passcodeOf(secret))).status).toBe(201);
});

test('a recovery code works once, and only beside the password', async () => {
  await create('bob');
  const [code = ''] = (await enrol('bob')).codes;
  expect((await logIn('bob', code, 'wrong')).status).toBe(401);
  const both = await Promise.all([logIn('bob', code), logIn('bob', code.toUpperCase())]);
  expect(both.map(({ status }) => status).sort()).toEqual([201, 401]);
});

test('an application credential works after the enrolment', async () => {
  const { userId } = await create('cat');
  const token = String((await byPassword('cat')).headers['x-subject-token']);
  const made = await call(cloud, 'POST', `/v3/users/${userId}/application_credentials`, {
    token,
    body: { application_credential: { name: 'robot' } },
  });
  await enrol('cat');
  const [id, secret] = ['id', 'secret'].map((one) => textAt(made, `application_credential.${one}`));
  const identity = { methods: ['application_credential'], application_credential: { id, secret } };
  expect((await post(identity)).status).toBe(201);
});

test('wrong passcodes cause a pause, but not those of somebody without the password', async () => {
  await create('dan');
  const { secret, codes } = await enrol('dan');
  const user = { name: 'dan', domain: { id: 'default' }, passcode: 'abcdef' };
  for (let at = 0; at < 6; at++) await post({ methods: ['totp'], totp: { user } });
  expect((await logIn('dan', passcodeOf(secret))).status).toBe(201);
  clock.skip(30);
  using _ = vi.spyOn(clock, 'monotonicMs').mockReturnValue(clock.monotonicMs());
  for (let at = 0; at < 5; at++) await logIn('dan', 'abcdef');
  expect((await logIn('dan', passcodeOf(secret))).status).toBe(401);
  expect((await logIn('dan', codes[0] ?? '')).status).toBe(201);
  expect((await logIn('dan', passcodeOf(secret))).status).toBe(201);
});

test('an administrator gets no token without a factor, also after a reset', async () => {
  const { userId } = await create('eve', 'admin');
  const refused = await byPassword('eve');
  expect([refused.status, refused.body]).toMatchObject([
    403,
    { error: { message: expect.stringContaining('pileus user totp enrol') } },
  ]);
  expect(await cloud.identity.authenticatePassword('team:eve', password)).toBeUndefined();
  const id = await cloud.identity.tokenPastSecondFactor(userId);
  expect((await post({ methods: ['token'], token: { id } })).status).toBe(201);
  const { secret } = await enrol('eve');
  expect((await logIn('eve', passcodeOf(secret))).status).toBe(201);
  await cloud.identity.secondFactors.remove(userId);
  expect((await logIn('eve', passcodeOf(secret))).status).toBe(401);
  expect((await byPassword('eve')).status).toBe(403);
});

test('the password alone cannot change itself, which would lock the user out', async () => {
  const { userId } = await create('gus');
  await create('hal');
  const { secret } = await enrol('gus');
  const change = async (login?: Awaited<ReturnType<typeof post>>) => {
    const body = { user: { original_password: password, password: 'another passphrase' } };
    const token = login && { token: String(login.headers['x-subject-token']) };
    return (await call(cloud, 'POST', `/v3/users/${userId}/password`, { body, ...token })).status;
  };
  expect([await change(), await change(await byPassword('hal'))]).toEqual([403, 403]);
  expect(await change(await logIn('gus', passcodeOf(secret)))).toBe(204);
});

test('an enrolment ends earlier tokens but no delegation, and no program gains the factor', async () => {
  const { userId, projectId } = await create('joe');
  const tokenOf = (login: Awaited<ReturnType<typeof post>>) =>
    String(login.headers['x-subject-token']);
  const earlier = tokenOf(await byPassword('joe'));
  const made = await call(cloud, 'POST', `/v3/users/${userId}/application_credentials`, {
    token: earlier,
    body: { application_credential: { name: 'robot', unrestricted: true } },
  });
  const delegation = await cloud.identity.delegate(earlier);
  const { secret } = await enrol('joe');
  expect(await cloud.identity.validateToken(earlier)).toBeUndefined();
  expect(await cloud.identity.tokenOf(delegation)).toBeDefined();
  const [id, key] = ['id', 'secret'].map((one) => textAt(made, `application_credential.${one}`));
  const application_credential = { id, secret: key };
  const token = tokenOf(
    await post({ methods: ['application_credential'], application_credential }),
  );
  const list = (token: string) => call(cloud, 'GET', '/v3/credentials?type=totp', { token });
  const own = await list(tokenOf(await logIn('joe', passcodeOf(secret))));
  expect(textAt(own, 'credentials.0.blob')).toBe(secret);
  const path = `/v3/credentials/${textAt(own, 'credentials.0.id')}`;
  const credential = { type: 'totp', blob: 'GEZDGNBV', project_id: projectId };
  const user = { original_password: password, password: 'another passphrase' };
  expect((await list(token)).body.credentials).toEqual([]);
  const replies = [
    await call(cloud, 'GET', path, { token }),
    await call(cloud, 'PATCH', path, { token, body: { credential } }),
    await call(cloud, 'DELETE', path, { token }),
    await call(cloud, 'POST', '/v3/credentials', { token, body: { credential } }),
    await call(cloud, 'POST', `/v3/users/${userId}/password`, { token, body: { user } }),
  ];
  expect(replies.map(({ status }) => status)).toEqual([403, 403, 403, 403, 403]);
});

test('a restore neither removes a newer factor, nor brings back a used recovery code', async () => {
  const records = new Map<string, Parameters<RevocationStore['put']>[1]>();
  const store: RevocationStore = {
    find: async (id) => records.get(id),
    put: async (id, value) => void records.set(id, value),
    async *ids() {
      yield* records.keys();
    },
  };
  const log = cloud.identity.revocationLog(store);
  const { userId } = await create('ida');
  await log.store();
  const { secret, codes } = await enrol('ida');
  await log.store();
  const [used = '', unused = ''] = codes;
  expect((await logIn('ida', used)).status).toBe(201);
  await log.store();
  // The database is now as it was before the enrolment.
  await cloud.identity.secondFactors.remove(userId);
  const earlier = String((await byPassword('ida')).headers['x-subject-token']);
  await log.replay();
  expect(await cloud.identity.validateToken(earlier)).toBeUndefined();
  expect((await byPassword('ida')).status).toBe(401);
  expect((await logIn('ida', used)).status).toBe(401);
  for (const passcode of [unused, passcodeOf(secret)])
    expect((await logIn('ida', passcode)).status).toBe(201);
  expect(log.replayed).toMatchObject([{ id: userId, result: expect.stringContaining('factor') }]);
});
