/** What a restore of the database does with keys that have changed since the backup. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { RevocationStore } from './revocation-log.ts';
import { startTestCloud, type TestCloud } from './testing/cloud.ts';

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await startTestCloud();
});
afterAll(() => cloud.close());

async function create(name: string, role = 'member') {
  const account = { name, role, password: 'a passphrase', project: 'shop', s3: true };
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

const handingOver = (accessKey: string, to: { readonly userId: string }) => () =>
  cloud.identity.credentials.handOverKey(accessKey, to.userId);

test('a key stays with its new user, and stops with that user', async () => {
  const [ann, bob] = [await create('ann'), await create('bob')];
  const lines = await restore(handingOver(ann.accessKey, bob), handingOver(ann.accessKey, ann));
  expect(lines).toEqual(['stays handed over to bob']);
  expect((await cloud.identity.s3Secret(ann.accessKey))?.user.name).toBe('bob');
  await cloud.identity.operator.setEnabled('bob', false);
  expect(await cloud.identity.s3Secret(ann.accessKey)).toBeUndefined();
});

test('a key that went to a user with more rights is suspended', async () => {
  const [cat, dan] = [await create('cat'), await create('dan', 'admin')];
  const lines = await restore(handingOver(cat.accessKey, dan), handingOver(cat.accessKey, cat));
  expect(lines).toEqual([expect.stringContaining('was handed over after the backup')]);
  expect(await cloud.identity.s3Secret(cat.accessKey)).toBeUndefined();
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
