/** The copies of volume keys in the storage. */
// @also postgresql
import { afterAll, describe, expect, it } from 'vitest';
import { Failure } from '#common';
import { tablesOf } from '#core/state';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import type { KeyCopy } from './core.ts';
import { secretMigrations } from './migrations/index.ts';
import type { SecretTables } from './tables.ts';
import { memoryCopies, projects, startSecretCloud } from './testing/cloud.ts';

const kept = new Map<string, KeyCopy>();
const store = memoryCopies(kept);
let isStoreDown = false;
const cloud = await startSecretCloud('sqlite', {
  ...store,
  delete: (id) =>
    isStoreDown
      ? Promise.reject(new Failure('unreachable', 'no-quorum', 'No quorum'))
      : store.delete(id),
});
afterAll(() => cloud.close());

const keys = cloud.forVolumes;
const [project = '', other = ''] = Object.values(projects);
const holder = { kind: 'volumes', id: 'v' } as const;
const wanted = (id: string, projectId = project) => ({ id, name: 'key', projectId, userId: 'u' });

async function heldKey(): Promise<string> {
  const id = crypto.randomUUID();
  await keys.ensure(wanted(id));
  await keys.hold(id, holder);
  expect(kept.get(id)).toEqual({ key: await keys.find(id), projectId: project });
  return id;
}

it('is destroyed with the last consumer, or with the secret', async () => {
  const [released, deleted] = [await heldKey(), await heldKey()];
  await keys.hold(released, { kind: 'backups', id: 'b' });
  await keys.release(released, holder);
  expect(kept.has(released)).toBe(true);
  await keys.release(released, { kind: 'backups', id: 'b' });
  await keys.hold(deleted, { kind: 'images', id: 'gone' });
  await keys.release(deleted, holder);
  expect((await cloud.call('admin', 'DELETE', `/secrets/${deleted}`)).status).toBe(204);
  for (const id of [released, deleted])
    expect([kept.has(id), await keys.find(id)]).toEqual([false, undefined]);
});

it.each(['volumes', 'backups', 'operator-backups'] as const)(
  'a key of %s cannot be deleted, and only an administrator can remove its holder',
  async (kind) => {
    const id = await heldKey();
    await keys.hold(id, { kind, id: 'needy' });
    await keys.release(id, holder);
    const consumer = { service: 'volume', resource_type: kind, resource_id: 'needy' };
    const removeHolder = (user: string) =>
      cloud.call(user, 'DELETE', `/secrets/${id}/consumers`, consumer);
    expect((await removeHolder('member')).status).toBe(403);
    for (const user of ['member', 'admin'])
      expect(await cloud.call(user, 'DELETE', `/secrets/${id}?force=true`)).toMatchObject({
        status: 409,
        text: expect.stringContaining('needy'),
      });
    expect(await keys.heldByOthers(id, holder)).toBe(kind !== 'operator-backups');
    expect((await removeHolder('admin')).status).toBe(200);
    expect((await cloud.call('member', 'DELETE', `/secrets/${id}`)).status).toBe(204);
  },
);

it("a user's secret stops expiring when data needs it, and can be deleted until then", async () => {
  const store = async () => {
    const { body } = await cloud.call('member', 'POST', '/secrets', {
      payload: Buffer.alloc(32, 1).toString('base64'),
      payload_content_type: 'application/octet-stream',
      payload_content_encoding: 'base64',
      expiration: '2999-01-01T00:00:00Z',
    });
    return String(body.secret_ref).slice(-36);
  };
  const [held, free] = [await store(), await store()];
  await keys.hold(held, holder);
  expect((await cloud.rows()).find(({ id }) => id === held)?.expires_at_us).toBeNull();
  const consumer = { service: 'volume', resource_type: 'volumes', resource_id: 'elsewhere' };
  const added = await cloud.call('member', 'POST', `/secrets/${free}/consumers`, consumer);
  const deletionOf = async (id: string) =>
    (await cloud.call('member', 'DELETE', `/secrets/${id}`)).status;
  expect([added.status, await deletionOf(free), await deletionOf(held)]).toEqual([200, 204, 409]);
});

it('cannot be used after a deletion that did not reach the storage, and is destroyed later', async () => {
  const id = await heldKey();
  isStoreDown = true;
  await keys.release(id, holder);
  isStoreDown = false;
  expect([kept.has(id), await keys.find(id), await keys.recover(wanted(id))]).toEqual([
    true,
    undefined,
    false,
  ]);
  await cloud.copying.step(new AbortController().signal);
  expect(kept.has(id)).toBe(false);
});

it('replaces a key that the database lacks, but never for another project', async () => {
  const [id, key] = [crypto.randomUUID(), Buffer.alloc(32, 7)];
  kept.set(id, { key, projectId: project });
  expect(await keys.find(id)).toEqual(key);
  await expect(keys.ensure(wanted(id, other))).rejects.toMatchObject({ code: 'key-of-others' });
  await keys.ensure(wanted(id));
  kept.delete(id);
  expect(await keys.find(id)).toEqual(key);
});

it('changes its owner when the volume is transferred', async () => {
  const id = await heldKey();
  await cloud.change((transaction) =>
    keys.move(transaction, id, { projectId: other, userId: 'u' }),
  );
  await cloud.copying.step(new AbortController().signal);
  expect(kept.get(id)?.projectId).toBe(other);
});

it('an expired secret is hidden, and its row stays', async () => {
  const id = await heldKey();
  await cloud.change(async (transaction) => {
    await tablesOf<SecretTables>(transaction)
      .updateTable('secret')
      .set({ expires_at_us: 1 })
      .where('id', '=', id)
      .execute();
  });
  expect([
    (await cloud.call('admin', 'GET', `/secrets/${id}`)).status,
    await keys.find(id),
  ]).toEqual([404, undefined]);
  expect((await cloud.rows()).find((row) => row.id === id)?.payload).toEqual(expect.any(String));
});

describe.each(engines)('the migration on %s', (engine) => {
  it('queues existing volume keys for copying', async () => {
    const database = new TestDatabase(engine);
    const before = await database.open([
      { ...secretMigrations, steps: secretMigrations.steps.slice(0, 1) },
    ]);
    const consumer = {
      project_id: 'p',
      kind: 'volumes',
      target: 'v',
      created_at_us: 1,
      updated_at_us: 1,
    };
    await before.db
      .$extendTables<SecretTables>()
      .insertInto('secret_consumer')
      .values([
        { ...consumer, id: '1', owner_id: 'key', name: 'volume' },
        { ...consumer, id: '2', owner_id: 'certificate', name: 'image' },
      ])
      .execute();
    const { db } = await database.open([secretMigrations]);
    const marks = await db
      .$extendTables<SecretTables>()
      .selectFrom('secret_stale_copy')
      .select('secret_id')
      .execute();
    await database.remove();
    expect(marks).toEqual([{ secret_id: 'key' }]);
  });
});
