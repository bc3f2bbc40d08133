/** Soft-deleted servers, and their restoration. */

import { afterAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { imageId, startComputeCloud } from './testing/cloud.ts';

// Retention expires at once, but nothing is reclaimed until a test triggers it.
const cloud = await startComputeCloud({ settings: { restorableMs: 1 } });
afterAll(() => cloud.close());

async function make(): Promise<string> {
  const server = { name: 'web', imageRef: imageId, flavorRef: '1' };
  const { body } = await cloud.call('member', 'POST', '/servers', { server });
  await cloud.settled();
  return body.server.id;
}
const status = async (id: string) =>
  (await cloud.call('member', 'GET', `/servers/${id}`)).body.server?.status;
const listed = async (query = '') =>
  (await cloud.call('member', 'GET', `/servers${query}`)).body.servers.map(
    ({ id }: { id: string }) => id,
  );
const remove = async (id: string, query = '') => {
  expect((await cloud.call('member', 'DELETE', `/servers/${id}${query}`)).status).toBe(204);
  await cloud.settled();
};

test('a deletion can request that the server stay restorable', async () => {
  const id = await make();
  await remove(id, '?restorable=true');
  expect([await status(id), await listed()]).toEqual(['SOFT_DELETED', []]);
  expect(await listed('?status=SOFT_DELETED')).toEqual([id]);

  await cloud.call('member', 'POST', `/servers/${id}/action`, { restore: null });
  await cloud.settled();
  expect([await status(id), await listed()]).toEqual(['ACTIVE', [id]]);

  // The retention time has passed.
  await remove(id, '?restorable=true');
  await cloud.reconcile();
  await cloud.settled();
  expect(await status(id)).toBeUndefined();
});

test('a restored server has the power state that it had', async () => {
  const id = await make();
  for (const [action, expected] of [
    ['os-stop', 'SHUTOFF'],
    ['os-start', 'ACTIVE'],
  ] as const) {
    await cloud.call('member', 'POST', `/servers/${id}/action`, { [action]: null });
    await cloud.settled();
    await remove(id, '?restorable=true');
    await cloud.call('member', 'POST', `/servers/${id}/action`, { restore: null });
    await cloud.settled();
    expect(await status(id)).toBe(expected);
  }
  await remove(id);
});

test.each([{ shelve: null }, { rescue: null }])(
  'a server can be restored after %j, also when its deletion is repeated',
  async (action) => {
    const id = await make();
    await cloud.call('member', 'POST', `/servers/${id}/action`, action);
    await cloud.settled();
    await remove(id, '?restorable=true');
    await remove(id, '?restorable=true');
    await cloud.call('member', 'POST', `/servers/${id}/action`, { restore: null });
    await cloud.settled();
    expect(await status(id)).toBe('ACTIVE');
    await remove(id);
  },
);

test('a plain deletion is immediate, even for a soft-deleted server', async () => {
  const id = await make();
  await remove(id);
  expect(await status(id)).toBeUndefined();
  const other = await make();
  await remove(other, '?restorable=true');
  await remove(other);
  expect(await status(other)).toBeUndefined();
});

test('a retired server keeps its disk for its own time, and no host or quota', async () => {
  const used = async () =>
    (await cloud.call('member', 'GET', '/limits')).body.limits.absolute.totalInstancesUsed;
  const act = async (id: string, action: string) => {
    const answer = await cloud.call('member', 'POST', `/servers/${id}/action`, { [action]: null });
    expect(answer.status).toBe(202);
    await cloud.settled();
  };
  const id = await make();
  expect((await cloud.call('member', 'DELETE', `/servers/${id}?retire_for=0`)).status).toBe(400);
  for (const action of ['os-stop', 'shelve']) {
    await act(id, action);
    await remove(id, '?retire_for=3600');
    await cloud.reconcile();
    await cloud.settled();
    expect([await status(id), await used()]).toEqual(['SOFT_DELETED', 0]);
    await act(id, 'restore');
    expect([await status(id), await used()]).toEqual(['ACTIVE', 1]);
  }
  await remove(id, '?retire_for=1');
  await until(async () => expect(await cloud.reconcile().then(() => status(id))).toBeUndefined());
  expect(await used()).toBe(0);
});
