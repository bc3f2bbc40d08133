/** Expiry, lifecycle and object lock on a machine whose clock is days ahead or behind. */

import { expect, test } from 'vitest';
import { defaultsOf, noObservers, seededRandom, silentLogger, unlimitedMemory } from '#common';
import { dayUs, JumpingClock } from '#common/testing/jumping-clock';
import { containerLockField, createObjectService, type Fields, objectSettings } from '#objects';
import { createMemoryCluster } from '../objects/testing/memory-cluster.ts';
import { lifecycleWork } from './s3/lifecycle/lifecycle-job.ts';
import { silentNotifier } from './s3/notify/notifier.ts';
import { s3Settings } from './s3/settings.ts';
import {
  deletedField,
  queueAccountForReaping,
  reaperWork,
} from './swift/accounts/account-reaper.ts';
import { readNote } from './swift/notes.ts';
import { Expirer, queueExpiry } from './swift/objects/expirer.ts';

const { signal } = new AbortController();
const dayMs = dayUs / 1000;
const body = Buffer.alloc(1);
const entry = { account: 'a', name: 'c' };

async function open(system: Fields = {}) {
  const [clock, random] = [new JumpingClock(), seededRandom(1)];
  const base = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const settings = defaultsOf(objectSettings);
  const cluster = createMemoryCluster(random, clock);
  const objects = createObjectService({ ...cluster, ...base, settings, soleCoordinator: true });
  const parts = { ...base, objects };
  const { container } = await objects.containers.create({ ...entry, system });
  await objects.workIndex.ensure('lifecycle', entry);
  const works = [
    new Expirer(parts),
    lifecycleWork({ ...parts, notifier: silentNotifier, settings: defaultsOf(s3Settings) }),
  ];
  return {
    clock,
    objects,
    ref: { container, name: 'o' },
    putExpiring: async (deleteAtS: number) => {
      const address = { account: 'a', container: 'c', object: 'o' };
      await queueExpiry(parts, address, deleteAtS, { frees: false });
      await objects.objects.put({ container, name: 'o', body, deleteAtS });
    },
    /** Runs a round of each job, and counts the stored objects, versions and uploads. */
    countAfterRound: async () => {
      for (const work of works) while ((await work.step(signal)) === 'busy');
      const usage = await objects.containers.usage(container);
      const uploads = await objects.uploads.list(container, { limit: 10 });
      return usage.objects + (usage.versions ?? 0) + uploads.entries.length;
    },
  };
}

test('a clock that is ahead neither hides, frees nor replaces an expiring object', async () => {
  const { clock, objects, ref, putExpiring, countAfterRound } = await open();
  await countAfterRound();
  await putExpiring(clock.nowUs() / 1e6 + 86_400);
  clock.jumpUs = 8 * dayUs;
  expect(await countAfterRound()).toBe(1);
  expect((await objects.objects.head(ref)).size).toBe(1);
  const create = objects.objects.put({ ...ref, body, conditions: { ifNoneMatch: ['*'] } });
  await expect(create).rejects.toMatchObject({ code: 'condition-failed' });
  clock.jumpUs = 0;
  await clock.advance(dayMs + 2_000);
  expect(await countAfterRound()).toBe(0);
});

test('the expirer rewinds a cursor that an earlier release left in the future', async () => {
  const { clock, objects, putExpiring, countAfterRound } = await open();
  await countAfterRound();
  Object.assign(clock, { noticesJumps: false, jumpUs: 8 * dayUs });
  await countAfterRound();
  clock.jumpUs = 0;
  await putExpiring(clock.nowUs() / 1e6 + 60);
  await clock.advance(2 * dayMs);
  expect(await countAfterRound()).toBe(0);
  const hour = Math.floor(clock.nowUs() / 3_600e6);
  expect(await readNote(objects, 'expirer', 'hour')).toBe(String(hour));
});

test('an expiry in an hour that the expirer has left is still carried out', async () => {
  const { clock, putExpiring, countAfterRound } = await open();
  await countAfterRound();
  clock.jumpUs = -8 * dayUs;
  await putExpiring(clock.nowUs() / 1e6 + 60);
  clock.jumpUs = 0;
  expect(await countAfterRound()).toBe(0);
});

test('the reaper keeps what was written after a deletion that is dated in the future', async () => {
  const { clock, objects, ref } = await open();
  const system = { [deletedField]: String(clock.nowUs() + 8 * dayUs) };
  await queueAccountForReaping({ objects }, await objects.accounts.update('a', () => ({ system })));
  await objects.objects.put({ ...ref, body });
  await reaperWork({ objects, clock, log: silentLogger, observers: noObservers }).step(signal);
  expect((await objects.objects.head(ref)).size).toBe(1);
  expect((await objects.accounts.get('a')).system).toEqual({});
});

const actions = [
  '<Expiration><Days>1</Days></Expiration>',
  '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>',
  '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>',
];

test.each([
  ['is applied while the clock is ahead', 0, 8],
  ['meets data that was written while the clock was behind', -8, 0],
])('a lifecycle rule that %s deletes nothing early', async (_, written, applied) => {
  const rule = `<Rule><ID>r</ID><Status>Enabled</Status><Filter></Filter>${actions.join('')}</Rule>`;
  const system = { 's3-lifecycle': rule, versioning: 'enabled' };
  const { clock, objects, ref, countAfterRound } = await open(system);
  clock.jumpUs = written * dayUs;
  await objects.objects.put({ ...ref, body });
  await objects.objects.put({ ...ref, body });
  await objects.uploads.create(ref, {});
  clock.jumpUs = applied * dayUs;
  expect(await countAfterRound()).toBe(3);
  expect((await objects.objects.head(ref)).size).toBe(1);
  clock.jumpUs = 0;
  for (let round = 0; round < 3; round++) {
    await clock.advance(2 * dayMs);
    await countAfterRound();
  }
  expect(await countAfterRound()).toBe(0);
});

test('a default retention lasts its days, whatever the clock shows', async () => {
  const lock =
    '<ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>';
  const { clock, objects, ref } = await open({ [containerLockField]: lock, versioning: 'enabled' });
  clock.jumpUs = -8 * dayUs;
  await objects.objects.put({ ...ref, body });
  const { versionId = '' } = await objects.objects.head(ref);
  const remove = () => objects.objects.delete(ref, { versionId });
  for (clock.jumpUs of [8 * dayUs, 0])
    await expect(remove()).rejects.toMatchObject({ code: 'version-locked' });
  await clock.advance(dayMs);
  await expect(remove()).resolves.toMatchObject({ versionId });
});
