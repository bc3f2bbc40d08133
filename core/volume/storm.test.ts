/** Random concurrent calls on both databases leave no stuck resource, wrong quota or leak. */
// @also postgresql
// @slow
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { casesOf } from '../../common/testing/cases.ts';
import { engines } from '../state/testing/engines.ts';
import { projects, startVolumeCloud, type VolumeCloud } from './testing/cloud.ts';
import { settledRows, storm } from './testing/storm.ts';

const limit = 30;
const seed = Number(process.env.PILEUS_TEST_SEED ?? 1);

describe.each(engines)('random concurrent calls on %s', (engine) => {
  let cloud: VolumeCloud;
  beforeAll(async () => {
    cloud = await startVolumeCloud(
      { volumesPerProject: limit, snapshotsPerProject: limit },
      engine,
    );
  });
  afterAll(() => cloud.close());

  it(`end with stable statuses and exact quotas (seed ${seed})`, async () => {
    await storm(cloud, { seed, calls: casesOf({ usual: 200, all: 2_000 }), atOnce: 25 });
    const { volumes, snapshots, attachments } = await settledRows(cloud);
    const idsOf = (rows: readonly { id: string }[]) => rows.map(({ id }) => id).sort();
    const kept = [...cloud.engine.volumes.values()];
    expect(kept.map(({ id }) => id).sort()).toEqual(idsOf(volumes));
    expect(kept.flatMap((volume) => [...volume.snapshots.keys()]).sort()).toEqual(idsOf(snapshots));
    expect(kept.flatMap((volume) => [...volume.attachments.keys()]).sort()).toEqual(
      idsOf(attachments),
    );
    const quotas = `/os-quota-sets/${projects.one}?usage=true`;
    const { quota_set: used } = (await cloud.call('member', 'GET', quotas)).body;
    expect(used.volumes.in_use).toBe(volumes.length);
    expect(used.snapshots.in_use).toBe(snapshots.length);
    const gib = (rows: readonly { size: number }[]) =>
      rows.reduce((sum, { size }) => sum + size, 0);
    expect(used.gigabytes.in_use).toBe(gib(volumes) + gib(snapshots));
    expect(used.volumes.in_use).toBeLessThanOrEqual(limit);
  });
});
