/** Object Lock holds for every caller of the object service. */

import { expect, test } from 'vitest';
import { defaultsOf, noObservers, seededRandom, silentLogger, unlimitedMemory } from '#common';
import { dayUs, JumpingClock } from '#common/testing/jumping-clock';
import { createObjectService } from '../create-service.ts';
import { isDynamic, manifestField } from '../large-objects.ts';
import type { ObjectFields, ObjectInfo } from '../object-service.ts';
import { receiptPrefix } from '../rows/s3-fields.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { updateNamed } from '../testing/update-named.ts';
import { findLockViolation, type LockOverride } from './check-locks.ts';
import { containerLockField, defaultLock, lockInForce } from './version-lock.ts';
import { withVersioning } from './versioning.ts';

const compliance = { 'lock-mode': 'COMPLIANCE', 'lock-until': '4000000000' };

/** A locked `null` version with encrypted metadata, which expires in a day. */
async function lockedVersion() {
  const clock = new JumpingClock();
  const random = seededRandom(1);
  const service = createObjectService({
    ...createMemoryCluster(random, clock),
    ...{
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings: defaultsOf(objectSettings),
    },
  });
  await service.containers.create({ account: 'a', name: 'c' });
  const name = 'ledger';
  await service.objects.put({
    ...{ container: await service.containers.open('a', 'c'), name },
    ...{ body: Buffer.from('balance'), metadata: { color: 'red' } },
    deleteAtS: Math.ceil((clock.latestUs() + dayUs) / 1_000_000),
    encryption: await service.encryption.forWrite({ kind: 'AES256', metadata: true }),
  });
  await updateNamed(service, 'a', 'c', ({ system }) => ({
    system: withVersioning(system, 'enabled'),
  }));
  const ref = { container: await service.containers.open('a', 'c'), name };
  const choice = { versionId: 'null' };
  const update = ({ system, ...fields }: ObjectFields) =>
    service.objects.update(
      ref,
      (info) => ({ ...info, ...fields, system: { ...info.system, ...system } }),
      { ...choice, keepModified: true, bypassGovernance: true },
    );
  const info = await update({ system: compliance });
  return { service, clock, ref, choice, update, info };
}

test.for(['current', 'noncurrent'])('only listed fields of a %s version change', async (state) => {
  const { service, ref, update } = await lockedVersion();
  if (state === 'noncurrent') await service.objects.delete(ref);
  const refused: ObjectFields[] = [
    ...[{ contentType: 'text/html' }, { metadata: { color: 'blue' } }],
    ...[{ headers: { 'content-encoding': 'gzip' } }, { checksums: { crc32: 'AAAAAA==' } }],
    ...[{ deleteAtS: 3_000_000_000 }, { system: { 'a-future-field': '1' } }],
    ...[{ system: { 'lock-until': '3999999999' } }, { system: { 'lock-mode': 'GOVERNANCE' } }],
  ];
  for (const fields of refused)
    await expect(update(fields)).rejects.toMatchObject({ code: 'version-locked' });
  const system = { tags: 'a=b', 'storage-class': 'GLACIER', 'lock-until': '4000000001' };
  expect(await update({ system })).toMatchObject({ system, metadata: { color: 'red' } });
  await service.close();
});

test('a locked null version that expires stays readable by its ID', async () => {
  const { service, clock, ref, choice, update } = await lockedVersion();
  await clock.advance((2 * dayUs) / 1000);
  await expect(service.objects.head(ref)).rejects.toMatchObject({ code: 'object-missing' });
  await update({ system: { 'lock-until': '4000000001' } });
  expect((await service.objects.head(ref, choice)).size).toBe(7);
  await service.objects.delete(ref, { conditions: { ifNoneMatch: ['*'] }, leaves: 'nothing' });
  expect((await service.objects.head(ref, choice)).size).toBe(7);
  await service.close();
});

test('another region cannot delete, replace or redirect a version under compliance', async () => {
  const { service, clock, info } = await lockedVersion();
  const isRefused = (before: ObjectInfo, after: ObjectInfo | undefined) =>
    findLockViolation(before, after, { clock, override: 'region' }) !== undefined;
  expect(isRefused(info, undefined)).toBe(true);
  expect(isRefused(info, { ...info, etag: 'other' })).toBe(true);
  expect(isRefused(info, { ...info, system: {} })).toBe(true);
  expect(isRefused({ ...info, system: { 'legal-hold': 'ON' } }, undefined)).toBe(false);
  const posted = { ...info, system: { ...info.system, 'x-object-manifest': 'c/other' } };
  expect([isRefused(info, posted), isDynamic(posted)]).toEqual([false, false]);
  await service.close();
});

const plain: ObjectInfo = {
  name: 'o',
  kind: 'plain',
  size: 1,
  etag: 'e',
  contentType: '',
  modifiedUs: 0,
  metadata: {},
  headers: {},
  system: {},
  checksums: {},
};
const governance = { ...compliance, 'lock-mode': 'GOVERNANCE' };
const held = { 'legal-hold': 'ON' };
const violationOf = (before?: ObjectInfo, after?: ObjectInfo, override?: LockOverride) =>
  findLockViolation(before, after, { clock: new JumpingClock(), override })?.code;

// Each column lists who is refused: a plain caller, one who bypasses governance, and a region.
test.each([
  // lock, deleting, replacing, removing the lock
  [{}, '', '', ''],
  [{ 'legal-hold': 'OFF' }, '', '', ''],
  [{ ...compliance, 'lock-until': '1' }, '', '', ''],
  [{ ...compliance, 'lock-mode': 'OTHER' }, '', '', ''],
  [held, 'pb', 'pb', ''],
  [governance, 'p', 'pb', 'p'],
  [{ ...governance, ...held }, 'pb', 'pb', 'p'],
  [compliance, 'pbr', 'pbr', 'pbr'],
])('who may delete, replace and unlock a version with %j', (system, ...refused) => {
  const before = { ...plain, system };
  const callers = Object.entries({ p: undefined, b: 'governance', r: 'region' } as const);
  const refusedFor = (after: ObjectInfo | undefined) =>
    callers
      .flatMap(([who, override]) => (violationOf(before, after, override) ? who : []))
      .join('');
  expect([undefined, { ...before, etag: 'other' }, plain].map(refusedFor)).toEqual(refused);
});

test('a locked version may lose its expiry time, and get a receipt', () => {
  const before = { ...plain, system: compliance };
  expect(violationOf({ ...before, deleteAtS: 5 }, before)).toBeUndefined();
  const system = { ...compliance, [`${receiptPrefix}1`]: 'sent' };
  expect(violationOf(before, { ...before, system })).toBeUndefined();
});

test.each<Partial<ObjectInfo>>([{ kind: 'slo' }, { system: { [manifestField]: 'c/p' } }])(
  'a manifest (%j) gets no new lock, but keeps that of an earlier release',
  (fields) => {
    const manifest = { ...plain, ...fields };
    expect(violationOf(undefined, manifest)).toBeUndefined();
    for (const lock of [held, compliance]) {
      const locked = { ...manifest, system: { ...manifest.system, ...lock } };
      expect(violationOf(undefined, locked)).toBe('manifest-not-lockable');
      expect(violationOf(manifest, locked)).toBe('manifest-not-lockable');
      expect(violationOf(locked, locked)).toBeUndefined();
      expect(violationOf(undefined, locked, 'region')).toBeUndefined();
    }
  },
);

test('a retention ends at its second, and not when the clock jumps there', async () => {
  const clock = new JumpingClock();
  const untilS = Math.ceil(clock.nowUs() / 1_000_000) + 1;
  const info = { ...plain, system: { ...compliance, 'lock-until': String(untilS) } };
  const unknownMode = { ...info, system: { ...info.system, 'lock-mode': 'OTHER' } };
  expect(lockInForce(unknownMode, clock)).toBeUndefined();
  clock.jumpUs = dayUs;
  expect(lockInForce(info, clock)).toBe('COMPLIANCE');
  clock.jumpUs = 0;
  await clock.advance(untilS * 1000 - clock.nowUs() / 1000 - 1);
  expect(lockInForce(info, clock)).toBe('COMPLIANCE');
  await clock.advance(1);
  expect(lockInForce(info, clock)).toBeUndefined();
});

test('a default retention counts days or years from now', () => {
  const clock = new JumpingClock();
  const lockOf = (rule: string) => defaultLock({ system: { [containerLockField]: rule } }, clock);
  const after = (days: number) => String(Math.ceil((clock.nowUs() + days * dayUs) / 1_000_000));
  expect(lockOf('')).toEqual({});
  expect(lockOf('<Mode>COMPLIANCE</Mode><Days>2</Days>')['lock-until']).toBe(after(2));
  expect(lockOf('<Mode>GOVERNANCE</Mode><Years>2</Years>')['lock-until']).toBe(after(730));
});
