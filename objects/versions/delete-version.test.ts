/** Deletions of versions, and Swift's deletions that leave no delete marker. */

import { expect, onTestFinished, test, vi } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService } from '../create-service.ts';
import { importField } from '../import/import-rows.ts';
import type { DeleteOptions, ObjectFields } from '../object-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { updateNamed } from '../testing/update-named.ts';
import { deleteVersion } from './delete-version.ts';

const hide = { leaves: 'nothing' } as const;

async function start(versioning: 'enabled' | 'suspended') {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const cluster = createMemoryCluster(random, clock);
  const settings = defaultsOf(objectSettings);
  const service = createObjectService({
    ...cluster,
    clock,
    random,
    settings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  });
  onTestFinished(service.close);
  const { container } = await service.containers.create({
    account: 'a',
    name: 'c',
    system: { versioning },
  });
  const ref = { container, name: 'k' };
  return {
    clock,
    cluster,
    service,
    put: async (fields: ObjectFields = {}) =>
      (await service.objects.put({ ...ref, ...fields, body: Buffer.from('x') })).info.versionId ??
      '',
    remove: (options: DeleteOptions = {}) => service.objects.delete(ref, options),
    isCurrent: () =>
      service.objects.head(ref).then(
        () => true,
        () => false,
      ),
    versionIds: async () =>
      (await service.containers.listVersions(container, { limit: 100 })).entries.map(
        (entry) => 'versionId' in entry && entry.versionId,
      ),
    /** Of objects and versions. */
    rowCount: () =>
      [...cluster.rows]
        .filter(([key]) => /^object(-version)?\//.test(key))
        .flatMap(([, rows]) => [...rows]).length,
  };
}

test('a deletion whose condition fails changes nothing', async () => {
  const { put, remove, isCurrent } = await start('enabled');
  for (const options of [{ versionId: await put() }, hide])
    await expect(remove({ ...options, conditions: { ifMatch: ['other'] } })).rejects.toThrow(
      withCode('condition-failed'),
    );
  expect(await isCurrent()).toBe(true);
});

test('concurrent deletions of versions share one commit, and each has its own answer', async () => {
  const { put, remove, cluster, versionIds } = await start('enabled');
  const [kept, first, second] = [await put(), await put(), await put()];
  const [{ versionId: marker = '' }, unknown] = [await remove(), 'f'.repeat(32)];
  const update = vi.spyOn(cluster.tables, 'update');
  const ids = [marker, unknown, first, second, first];
  expect(await Promise.all(ids.map((versionId) => remove({ versionId })))).toEqual([
    { versionId: marker, existed: true, deleteMarker: true },
    { versionId: unknown, existed: false },
    { versionId: first, existed: true },
    { versionId: second, existed: true },
    { versionId: first, existed: false },
  ]);
  expect(update.mock.calls.filter(([{ table }]) => table === 'object')).toHaveLength(1);
  expect(await versionIds()).toEqual([kept]);
});

test("a deletion gains nothing from a concurrent one's bypass, and fails no other", async () => {
  const { put, remove, versionIds } = await start('enabled');
  const locked = { system: { 'lock-mode': 'GOVERNANCE', 'lock-until': '9999999999' } };
  const [bypassed, kept, plain, unmatched] = [
    await put(locked),
    await put(locked),
    await put(),
    await put(),
  ];
  const results = await Promise.allSettled([
    remove({ versionId: bypassed, bypassGovernance: true }),
    remove({ versionId: unmatched, bypassGovernance: true, conditions: { ifMatch: ['other'] } }),
    remove({ versionId: kept }),
    remove({ versionId: plain }),
  ]);
  expect(results.map(({ status }) => status === 'fulfilled')).toEqual([true, false, false, true]);
  expect(await versionIds()).toEqual([unmatched, kept]);
});

test('a hidden name stays hidden while it has versions, and then leaves no row', async () => {
  const { put, remove, isCurrent, rowCount } = await start('enabled');
  const [first, second] = [await put(), await put()];
  expect(await remove(hide)).toStrictEqual({ existed: true });
  await remove({ versionId: second });
  expect(await isCurrent()).toBe(false);
  await remove({ versionId: first });
  expect(rowCount()).toBe(0);
});

test.each([false, true])(
  'Swift deletes a null marker by its ID (still the head: %s)',
  async (isHead) => {
    const { cluster, remove, rowCount } = await start('suspended');
    cluster.fault = (operation, what) => {
      if (isHead && what.startsWith('object-version') && !['get', 'list'].includes(operation))
        throw new Failure('unreachable', 'no-quorum', 'Down');
    };
    await remove();
    cluster.fault = () => undefined;
    await remove({ ...hide, versionId: 'null' });
    expect(rowCount()).toBe(0);
  },
);

test.each([true, false])(
  'an expired null version is kept only if it is locked (%s)',
  async (isLocked) => {
    const { clock, put, remove, rowCount } = await start('suspended');
    const system = isLocked ? { 'legal-hold': 'ON' } : {};
    await put({ system, deleteAtS: Math.ceil(clock.nowUs() / 1_000_000) + 1 });
    if (isLocked) await expect(remove(hide)).rejects.toThrow(withCode('version-locked'));
    await clock.advance(5000);
    await remove({ ...hide, versionId: 'null' });
    expect(rowCount() > 0).toBe(isLocked);
  },
);

test('a deletion without an ID removes no delete marker of a bucket that is imported', async () => {
  const { service, remove, rowCount } = await start('enabled');
  await remove();
  const container = await updateNamed(service, 'a', 'c', ({ system }) => ({
    system: { ...system, [importField]: 'done' },
  }));
  await deleteVersion(service.internals.context, { container, name: 'k' }, hide);
  expect(rowCount()).toBe(1);
});
