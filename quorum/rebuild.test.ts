/** The cost and latency of requests while a lost replica is rebuilt. */

import { describe, expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { Placement } from './placement.ts';
import { TestReplicas } from './testing/world.ts';

const [lost, arriving] = [2, 3];
const rebuilding: Placement = {
  primariesOf: () => owners,
  handoffsOf: () => [],
  replicaSets: () => [owners, [0, 1, lost], [0, 1, arriving]],
  newcomersOf: () => 1,
  stayingOf: () => [0, 1],
};
const owners = [0, 1, lost, arriving];
const key = { table: 'objects', partition: 'photos' };
const refOf = (at: number) => ({ ...key, sort: `row-${at}` });
const value = { meta: Buffer.from('meta'), body: Buffer.from('body'), bytes: 4 };
const fence = { scope: 'volume', epoch: 1 };
const rows = 200;

/** Stores rows, kills one of their devices, and starts to move its replica. */
async function startRebuild() {
  const world = new TestReplicas({
    devices: 4,
    settings: { suspendMs: 600_000, suspendMsMax: 600_000 },
  });
  const cluster = world.cluster();
  world.device(lost).faults.down = true;
  const fill = async () => {
    for (let at = 0; at < rows; at++) await cluster.tables.put(refOf(at), value);
  };
  await world.run(fill());
  await cluster.follow(rebuilding, new Map(world.devices.map(({ service }, at) => [at, service])));
  world.device(arriving).calls.clear();
  return { world, cluster, newcomer: world.device(arriving) };
}

describe('while a dead device is being replaced in the ring', () => {
  it('reads, listings and totals copy nothing to the new device', async () => {
    const { world, cluster, newcomer } = await startRebuild();
    const { tables } = cluster;
    expect((await world.run(tables.get(refOf(1))))?.meta).toEqual(value.meta);
    expect((await world.run(tables.list({ ...key, limit: 1000 }))).entries).toHaveLength(rows);
    expect(await world.run(tables.totals(key.table, key.partition))).toMatchObject({ rows });
    expect(newcomer.calls).toEqual(new Map());
  });

  it.each(['hanging', 'down'] as const)(
    'no write waits for a new device that is %s',
    async (fault) => {
      const { world, cluster, newcomer } = await startRebuild();
      const { tables, blobs } = cluster;
      newcomer.faults[fault] = true;
      const beganMs = world.clock.monotonicMs();
      await world.run(tables.put(refOf(1), value));
      await world.run(tables.update(refOf(2), () => value));
      const { id } = await world.run(blobs.put([value.body], { fence }));
      await world.run(blobs.fenced.append(id, 0, value.body, fence));
      expect((await world.run(blobs.fenced.readJournal(id, fence))).records).toEqual([value.body]);
      expect(world.clock.monotonicMs()).toBe(beganMs);
    },
  );

  it('the new device receives every acknowledged write', async () => {
    const { world, cluster, newcomer } = await startRebuild();
    await world.run(cluster.tables.put(refOf(1), value));
    await world.run(cluster.tables.update(refOf(2), () => value));
    await world.run(cluster.blobs.put([value.body]));
    const writer = await world.run(cluster.blobs.open());
    await world.run(writer.append([value.body]).then(() => writer.commit()));
    await world.run(world.clock.sleep(1));
    expect(newcomer.calls.get('acceptRow')).toBe(2);
    expect(await newcomer.memory.listBlobs({ limit: 10 })).toHaveLength(2);
  });

  it('the new device receives no write that the others have not accepted', async () => {
    const { world, cluster, newcomer } = await startRebuild();
    world.device(1).faults.down = true;
    await expect(world.run(cluster.tables.update(refOf(1), () => value))).rejects.toThrow(
      withCode('no-quorum'),
    );
    expect(newcomer.calls).toEqual(new Map());
  });
});

it('reads avoid a device that is being refilled, and use it again afterwards', async () => {
  const world = new TestReplicas();
  const { tables } = world.cluster();
  const { memory, calls } = world.device(0);
  const readAll = async () => {
    calls.clear();
    for (let at = 0; at < rows; at++) await tables.get(refOf(at));
    return calls.get('readRow') ?? 0;
  };
  memory.beginRefill();
  expect(await world.run(readAll())).toBe(1);
  await memory.survey({ what: 'refilled' });
  await world.clock.advance(1000);
  expect(await world.run(readAll())).toBeGreaterThan(rows / 2);
});
