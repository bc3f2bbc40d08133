/** Which deletions share a commit, and which are repeated after it fails. */
import { expect, test, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { ruleNoLongerApplies } from '../conditions.ts';
import { objectTable } from '../rows/tables.ts';
import { failWithoutQuorum, hookedService } from '../testing/hooked-service.ts';
import { DeletionGroups } from './deletion-groups.ts';

async function start(count: number) {
  const { service, context, cluster, before } = hookedService();
  const request = { account: 'a', name: 'c', system: { versioning: 'enabled' } };
  const ref = { container: (await service.containers.create(request)).container, name: 'k' };
  const ids: string[] = [];
  while (ids.length < count)
    ids.push((await service.objects.put({ ...ref, body: Buffer.alloc(0) })).info.versionId ?? '');
  const groups = new DeletionGroups();
  const update = vi.spyOn(cluster.tables, 'update');
  return {
    ids,
    before,
    remove: (versionId = '') => groups.delete(context, ref, { versionId }),
    commits: () => update.mock.calls.filter(([{ table }]) => table === objectTable).length,
  };
}

test.each([
  [32, 1],
  [33, 2],
])('%i deletions take %i commits', async (count, wanted) => {
  const { ids, remove, commits } = await start(count + 1);
  await Promise.all(ids.slice(0, count).map(remove));
  expect(commits()).toBe(wanted);
});

test('a group that begins to decide leaves the next one open', async () => {
  const { ids, remove, before, commits } = await start(35);
  const deletions = ids.slice(0, 33).map(remove);
  before(objectTable, () => deletions.push(remove(ids[33])));
  await deletions[0];
  await Promise.all(deletions);
  expect(commits()).toBe(2);
});

test('an outage fails the whole group, and the null version is no part of it', async () => {
  const { ids, remove, before } = await start(2);
  before(objectTable, failWithoutQuorum);
  const results = await Promise.allSettled([...ids, 'null'].map(remove));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled']);
});

test('a single deletion is not repeated after a refusal', async () => {
  const { ids, remove, before } = await start(1);
  before(objectTable, () => Promise.reject(ruleNoLongerApplies()));
  await expect(remove(ids[0])).rejects.toThrow(withCode('condition-failed'));
});
