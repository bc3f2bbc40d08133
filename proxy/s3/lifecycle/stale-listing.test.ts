/** Races between the job's listing and its deletion: objects that no longer match are kept. */

import { Buffer } from 'node:buffer';
import { expect, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { settingsWith } from '#common/testing/settings';
import { createObjectService, type ObjectService, objectSettings, tagsField } from '#objects';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { silentNotifier } from '../notify/notifier.ts';
import { s3Settings } from '../settings.ts';
import { lifecycleWork } from './lifecycle-job.ts';

const dayMs = 1_000;
const place = { account: 'a', name: 'box' };
const expiration = '<Expiration><Days>1</Days></Expiration>';
const markers =
  '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>';
const noncurrent = (more = '') =>
  `<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>${more}</NoncurrentVersionExpiration>`;

async function bucket(versioning: string | undefined, action: string, filter = '') {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const cluster = createMemoryCluster(random, clock);
  const service = createObjectService({
    tables: cluster.tables,
    blobs: cluster.blobs,
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    soleCoordinator: true,
    deviceCount: () => 3,
    settings: settingsWith(objectSettings, {
      erasurePolicies: 'cold=2+1',
      classPolicies: 'GLACIER_IR=cold',
    }),
  });
  const { objects, containers, workIndex } = service;
  const rules = `<Rule><ID>r</ID><Status>Enabled</Status><Filter>${filter}</Filter>${action}</Rule>`;
  const system = { 's3-lifecycle': rules, ...(versioning && { versioning }) };
  const { container } = await containers.create({ ...place, system });
  await workIndex.ensure('lifecycle', place);
  const ref = { container, name: 'k' };
  const later = async <T>(run: () => Promise<T>) => {
    await clock.advance(1);
    return await run();
  };
  return {
    service,
    ref,
    cluster,
    clock,
    put: (text: string, more = {}) =>
      later(
        async () =>
          (await objects.put({ ...ref, body: Buffer.from(text), ...more })).info.versionId ?? '',
      ),
    remove: (options = {}) =>
      later(async () => (await objects.delete(ref, options)).versionId ?? ''),
    /** One round, two days later. `meanwhile` runs just before the job's first deletion. */
    round: async (meanwhile?: () => Promise<unknown>) => {
      await clock.advance(2 * dayMs);
      let waiting = meanwhile;
      const remove: ObjectService['objects']['delete'] = async (...args) => {
        await waiting?.();
        waiting = undefined;
        return await objects.delete(...args);
      };
      const work = lifecycleWork({
        clock,
        log: silentLogger,
        observers: noObservers,
        notifier: silentNotifier,
        objects: { ...service, objects: { ...objects, delete: remove } },
        settings: { ...defaultsOf(s3Settings), lifecycleDayS: dayMs / 1000 },
      });
      while ((await work.step(new AbortController().signal)) === 'busy');
      expect(waiting, 'the rule was due').toBeUndefined();
      return work;
    },
    listed: async () => {
      const texts: string[] = [];
      for (const entry of (await containers.listVersions(container, { limit: 99 })).entries) {
        if (entry.prefix !== undefined) continue;
        const { name, versionId, isDeleteMarker } = entry;
        texts.push(
          isDeleteMarker
            ? 'marker'
            : String((await objects.get({ container, name }, { versionId })).inline),
        );
      }
      return texts;
    },
  };
}

test('without concurrent writes, the rules delete what is due', async () => {
  const { put, round, listed } = await bucket('enabled', expiration + noncurrent());
  await put('first');
  await put('second');
  await round();
  expect(await listed()).toEqual(['marker', 'second']);
  await round();
  expect(await listed()).toEqual(['marker']);
  await round();
  expect(await listed()).toEqual([]);
});

test.each([markers, expiration])(
  'an object that took the id of an expired marker stays: %s',
  async (action) => {
    const { put, remove, round, listed } = await bucket('suspended', action);
    await remove();
    await round(() => put('new'));
    expect(await listed()).toEqual(['new']);
  },
);

test('a version that is current again stays', async () => {
  const { put, remove, round, listed } = await bucket('enabled', noncurrent());
  await put('back');
  const versionId = await remove();
  await round(() => remove({ versionId }));
  expect(await listed()).toEqual(['back']);
});

test('a version that was briefly current again counts as noncurrent from then', async () => {
  const { put, remove, round, listed } = await bucket('enabled', noncurrent());
  await put('back');
  const versionId = await remove();
  await round(() => remove({ versionId }).then(() => put('new')));
  expect(await listed()).toEqual(['new', 'back']);
});

test('a version stays if the newer versions to be retained were deleted', async () => {
  const keepOne = noncurrent('<NewerNoncurrentVersions>1</NewerNoncurrentVersions>');
  const { put, remove, round, listed } = await bucket('enabled', keepOne);
  await put('1');
  const versionId = await put('2');
  await put('3');
  await round(() => remove({ versionId }));
  expect(await listed()).toEqual(['3', '1']);
  await put('4');
  await round();
  expect(await listed()).toEqual(['4', '3']);
});

test.each([undefined, 'enabled'])(
  'an object that was written again stays, with versioning %s',
  async (versioning) => {
    const { put, round, listed } = await bucket(
      versioning,
      '<Expiration><Days>1</Days></Expiration>',
    );
    await put('old');
    await round(() => put('new'));
    expect((await listed())[0]).toBe('new');
  },
);

test.each([undefined, 'enabled'])(
  'an object that lost its tag stays, with versioning %s',
  async (versioning) => {
    const tag = '<Tag><Key>temp</Key><Value>yes</Value></Tag>';
    const { put, round, listed, service, ref } = await bucket(versioning, expiration, tag);
    await put('kept', { system: { [tagsField]: 'temp=yes' } });
    await round(() => service.objects.update(ref, () => ({}), { keepModified: true }));
    expect(await listed()).toEqual(['kept']);
  },
);

test.each([undefined, 'enabled'])(
  'an object stays when its rule was removed, with versioning %s',
  async (versioning) => {
    const { put, round, listed, service } = await bucket(versioning, expiration);
    await put('kept');
    await round(() =>
      updateNamed(service, 'a', 'box', ({ system: { 's3-lifecycle': _, ...system } }) => ({
        system,
      })),
    );
    expect(await listed()).toEqual(['kept']);
  },
);

test('a failed transition is reported, and blocks no deletion', async () => {
  const moves = '<Transition><Days>1</Days><StorageClass>GLACIER_IR</StorageClass></Transition>';
  const { put, round, service, cluster, ref } = await bucket('enabled', moves + noncurrent());
  await put('old');
  await put('x'.repeat(100_000));
  cluster.fault = (operation) => {
    if (operation === 'open-blob') throw new Failure('busy', 'device-full', 'The devices are full');
  };
  const work = await round();
  expect(String(work.lastError)).toContain('box/k: The devices are full');
  expect(await service.containers.usage(ref.container)).toMatchObject({
    bytes: 100_000,
    versions: 0,
  });
});
