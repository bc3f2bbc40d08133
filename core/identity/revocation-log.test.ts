/** What a restore of the database does with keys that have changed since the backup. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { RevocationStore } from './revocation-log.ts';
import { credentialIdOf } from './rules/s3-keys.ts';
import { adminToken, call } from './testing/client.ts';
import { startTestCloud, type TestCloud } from './testing/cloud.ts';

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await startTestCloud();
});
afterAll(() => cloud.close());

async function create(name: string) {
  const account = { name, role: 'member', password: 'a passphrase', project: 'shop', s3: true };
  const { userId, s3 } = await cloud.identity.createUser(account);
  return { userId, accessKey: s3?.accessKey ?? '' };
}

/** `undo` takes the database back to its state before `change`. */
async function restore(change: () => Promise<unknown>, undo: () => Promise<unknown>) {
  const records = new Map<string, Parameters<RevocationStore['put']>[1]>();
  const log = cloud.identity.revocationLog({
    find: async (id) => records.get(id),
    put: async (id, value) => void records.set(id, value),
    async *ids() {
      yield* records.keys();
    },
  });
  await change();
  await log.store();
  await undo();
  await log.replay();
  await log.replay();
  return log.replayed.map(({ result }) => result);
}

test('a key that has moved to another user is suspended', async () => {
  const [ann, bob] = [await create('ann'), await create('bob')];
  const token = await adminToken(cloud);
  const movingTo = (user_id: string) => () =>
    call(cloud, 'PATCH', `/v3/credentials/${credentialIdOf(ann.accessKey)}`, {
      token,
      body: { credential: { user_id } },
    });
  const lines = await restore(movingTo(bob.userId), movingTo(ann.userId));
  expect(lines).toEqual([expect.stringContaining('was moved to another user after the backup')]);
  expect(await cloud.identity.s3Secret(ann.accessKey)).toBeUndefined();
});

test('a key keeps an earlier expiry, and is suspended if it has left its project', async () => {
  const { accessKey } = await create('eve');
  const setting = (change: object) => () =>
    cloud.identity.operator.setKey('eve', { accessKey, ...change });
  await restore(setting({ expiresAtMs: 4e12 }), setting({ expiresAtMs: null }));
  expect((await cloud.identity.s3Secret(accessKey))?.expiresAtUs).toBe(4e15);
  await cloud.identity.operator.ensureProject('lab');
  await restore(setting({ project: 'lab' }), setting({ project: 'shop' }));
  expect(await cloud.identity.s3Secret(accessKey)).toBeUndefined();
});
