/**
 * Hundreds of concurrent random calls of the volume API, over the real gateway. Afterwards no
 * resource is in a transitional state, and no blob is leaked. `PILEUS_TEST_SEED` and
 * `PILEUS_TEST_CALLS` vary the run.
 */
// @slow
import { expect, it } from 'vitest';
import { isFailure, type Random } from '#common';
import { casesOf } from '#common/testing/cases';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { orphansOf } from '../../block-gateway/testing/reclaim.ts';
import type { VolumesOfGateway } from '../../block-gateway/volumes/volumes.ts';
import { newVolumeTestStorage, projects } from '../../core/volume/testing/cloud.ts';
import { settledRows, storm } from '../../core/volume/testing/storm.ts';
import { gatewayOver } from './gateway-cloud.ts';
import { Scheduler } from './volume-service/scheduler.ts';
import { startSimulatedCloud } from './volume-service/simulated-cloud.ts';

const seed = Number(process.env.PILEUS_TEST_SEED ?? 1);
const calls = Number(process.env.PILEUS_TEST_CALLS ?? casesOf({ usual: 250, all: 1000 }));
const statusOf = { missing: 404, conflict: 409, denied: 409, closed: 409 } as const;

/** Writes like a guest, whose disk may disappear at any time. */
async function write(volumes: VolumesOfGateway, id: string, random: Random): Promise<number> {
  try {
    const { volume, release } = await volumes.open(id);
    try {
      const data = random.bytes(4096 * (1 + random.below(16)));
      await volume.write(random.below(1000) * 4096, data, 0, data.length);
      await volume.flush();
    } finally {
      release();
    }
    return 200;
  } catch (error) {
    if (isFailure(error) && error.kind in statusOf)
      return statusOf[error.kind as keyof typeof statusOf];
    throw error;
  }
}

/** Returns a summary of the final state. */
async function runStorm(scheduler: Scheduler, how: { seed: number; calls: number }) {
  const store = new MemoryStore();
  const { volumes, gateway } = await gatewayOver(store, undefined, scheduler);
  const remains = newVolumeTestStorage();
  const settings = { volumesPerProject: 1000, snapshotsPerProject: 1000 };
  const cloud = await startSimulatedCloud(scheduler, { settings, remains, gateway });
  const statuses = await storm(cloud, {
    ...how,
    atOnce: 50,
    also: (id) => write(volumes, id, scheduler.random),
  });
  const rows = await settledRows(cloud);
  const listed = (await volumes.list(projects.one)).entries.map(({ id }) => id);
  expect(listed.sort()).toEqual(rows.volumes.map(({ id }) => id).sort());
  const blobs = [...store.contents.keys()];
  expect(await orphansOf(store)).toEqual(new Set());

  const drop = (path: string) => cloud.call('member', 'DELETE', path, undefined, '3.70');
  for (const { id } of rows.attachments) await drop(`/attachments/${id}`);
  await Promise.all(rows.volumes.map(({ id }) => drop(`/volumes/${id}?cascade=true`)));
  await cloud.settled();
  expect((await settledRows(cloud)).volumes).toEqual([]);
  expect([...store.contents.keys()]).toEqual([]);
  await cloud.close();
  await volumes.close();
  await scheduler.paused(() => remains.database.remove());
  return { statuses, rows, blobs, endMs: scheduler.clock.monotonicMs() };
}

it(`${calls} concurrent calls leave no transitional state and leak no blob (seed ${seed})`, () =>
  Scheduler.run(seed, (scheduler) => runStorm(scheduler, { seed, calls })));

it('a seed replays exactly', async () => {
  const run = () => Scheduler.run(1, (scheduler) => runStorm(scheduler, { seed: 1, calls: 100 }));
  expect(await run()).toEqual(await run());
});
