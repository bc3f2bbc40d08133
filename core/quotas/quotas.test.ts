/** Quota limits and their accounting. */
// @also postgresql
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isFailure } from '#common';
import type { State } from '#core/state';
import { casesOf } from '../../common/testing/cases.ts';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import { createQuotas, quotaMigrations, unlimited } from './index.ts';

let database: TestDatabase;
let state: State;
afterEach(() => database.remove());

const declared = [
  { resource: 'volume.volumes', defaultLimit: 10 },
  { resource: 'volume.gigabytes', defaultLimit: 100 },
  { resource: 'image.size_total', defaultLimit: unlimited },
];
const rooms = () => {
  const quotas = createQuotas(state);
  quotas.add(declared);
  return quotas;
};
const said = (promise: Promise<unknown>) =>
  promise.then(
    () => 'done',
    (error: unknown) => (isFailure(error) ? error.message : String(error)),
  );
const reserve = (scope: string, holder: string, amounts: Record<string, number>) => {
  const quotas = rooms();
  return state.transaction((tx) => quotas.reserve(tx, { scope, holder }, amounts), {
    lock: quotas.lockOf(scope),
  });
};

describe.each(engines)('quotas on %s', (engine) => {
  beforeEach(async () => {
    database = new TestDatabase(engine);
    state = await database.open([quotaMigrations]);
  });

  it('exclude a bounded amount from usage, and reinstate it only within the limit', async () => {
    const quotas = rooms();
    const used = async () => (await quotas.usage('p'))['volume.gigabytes']?.used;
    const reinstate = (holder: string) => state.transaction((tx) => quotas.reinstate(tx, holder));
    for (const holder of ['v1', 'v2', 'v3']) {
      await reserve('p', holder, { 'volume.gigabytes': 80 });
      await state.transaction((tx) => quotas.setAside(tx, holder, 2));
    }
    // Two fit into twice the limit; the third stays counted.
    expect(await used()).toBe(80);
    expect(await said(reinstate('v1'))).toContain('limit=100 used=80 requested=80 scope=p');
    await state.transaction((tx) => quotas.release(tx, 'v3'));
    await reinstate('v1');
    await reinstate('v1');
    expect(await used()).toBe(80);
    await state.transaction((tx) => quotas.release(tx, 'v1'));
    await reserve('p', 'v2', { 'volume.gigabytes': 90 });
    expect(await used()).toBe(90);
  });

  it('count existing resources, and reject an excessive reservation as a whole', async () => {
    const quotas = rooms();
    await reserve('p', 'v1', { 'volume.volumes': 1, 'volume.gigabytes': 60 });
    expect(await said(reserve('p', 'v2', { 'volume.volumes': 1, 'volume.gigabytes': 50 }))).toBe(
      'Quota exceeded. Delete unused resources, or ask an administrator to raise the quota resource=volume.gigabytes limit=100 used=60 requested=50 scope=p',
    );
    expect(await quotas.usage('p', 'volume')).toEqual({
      'volume.volumes': { limit: 10, used: 1 },
      'volume.gigabytes': { limit: 100, used: 60 },
    });
    await reserve('q', 'v3', { 'volume.gigabytes': 100, 'image.size_total': 10 ** 15 });
    // Resizing a reservation is idempotent.
    await reserve('p', 'v1', { 'volume.gigabytes': 100 });
    await reserve('p', 'v1', { 'volume.gigabytes': 100 });
    await reserve('p', 'v1', { 'volume.gigabytes': 20 });
    expect((await quotas.usage('p'))['volume.gigabytes']?.used).toBe(20);
    for (let twice = 0; twice < 2; twice++)
      await state.transaction((tx) => quotas.release(tx, 'v1'));
    expect((await quotas.usage('p'))['volume.gigabytes']?.used).toBe(0);
    expect((await quotas.usage('q'))['volume.gigabytes']?.used).toBe(100);
  });

  it("prefer a project's limits to the cloud-wide defaults", async () => {
    const quotas = rooms();
    await quotas.setLimits('', { 'volume.volumes': 3 });
    await quotas.setLimits('p', { 'volume.volumes': unlimited });
    expect((await quotas.limits('q'))['volume.volumes']).toBe(3);
    expect((await quotas.limits('p'))['volume.volumes']).toBe(unlimited);
    await reserve('p', 'v', { 'volume.volumes': 1_000 });
    await quotas.clearLimits('p');
    expect((await quotas.limits('p'))['volume.volumes']).toBe(3);
    // Shrinking succeeds even above the limit.
    await reserve('p', 'v', { 'volume.volumes': 999 });
    expect(await said(reserve('p', 'w', { 'volume.volumes': 1 }))).toContain('Quota exceeded');
    expect(await said(reserve('p', 'w', { 'volume.snapshots': 1 }))).toContain('amount is invalid');
  });

  // Each costs eight round trips on PostgreSQL.
  const creates =
    engine === 'sqlite'
      ? casesOf({ usual: 2_000, all: 10_000 })
      : casesOf({ usual: 300, all: 1_000 });

  it(`are exact for ${creates} concurrent creations`, async () => {
    const quotas = rooms();
    const limit = creates * 0.7;
    await quotas.setLimits('p', { 'volume.volumes': limit });
    const outcomes = await Promise.all(
      Array.from({ length: creates }, (_, at) =>
        said(reserve('p', `v${at}`, { 'volume.volumes': 1 })),
      ),
    );
    expect(outcomes.filter((outcome) => outcome === 'done')).toHaveLength(limit);
    expect((await quotas.usage('p'))['volume.volumes']?.used).toBe(limit);
    const rows = await state.db
      .$extendTables<{ quota_reservation: { holder: string } }>()
      .selectFrom('quota_reservation')
      .select('holder')
      .execute();
    expect(rows).toHaveLength(limit);
  });
});
