/** Ring changes lose no acknowledged write, under client load and device outages. */
import { describe, expect, test } from 'vitest';
import { Failure, isFailure, type Random } from '#common';
import { withCode } from '#common/testing/failures';
import type { Cluster } from '#quorum';
import { buildRing, JointRing, nextWave, parseRingSpec, Ring, removedMark } from '#ring';
import type { Replicator } from '../index.ts';
import { ReplicatorFixture } from './testing/world.ts';

function ringOf(weights: readonly number[], replicas = 3, old?: Ring): Ring {
  const devices = weights.map((weight, id) => ({
    id,
    region: 1,
    zone: id + 1,
    ip: `10.0.0.${id}`,
    port: 6200,
    device: `d${id}`,
    weight,
  }));
  return buildRing(parseRingSpec({ part_power: 4, replicas, overload: 0, devices }), old).ring;
}

/** The acknowledged writes. */
class Written {
  readonly rows = new Map<string, string>();
  readonly blobs: { readonly id: string; readonly length: number }[] = [];
  private readonly cluster: Cluster;
  private readonly random: Random;
  private count = 0;

  constructor(cluster: Cluster, random: Random) {
    this.cluster = cluster;
    this.random = random;
  }

  async more(count: number): Promise<void> {
    for (let at = 0; at < count; at++) {
      const sort = `s${this.random.below(100)}`;
      const text = `v${this.count++}`;
      try {
        if (this.random.below(5) === 0)
          this.blobs.push(await this.cluster.blobs.put([this.random.bytes(100)]));
        await this.cluster.tables.put(refOf(sort), {
          meta: Buffer.from(text),
          bytes: 1,
          body: Buffer.alloc(0),
        });
        this.rows.set(sort, text);
      } catch (error) {
        if (!isFailure(error)) throw error;
        this.rows.delete(sort);
      }
    }
  }

  async check(): Promise<void> {
    for (const [sort, text] of this.rows) {
      const row = await this.cluster.tables.get(refOf(sort));
      expect(row?.meta.toString(), sort).toBe(text);
    }
    for (const { id, length } of this.blobs)
      expect((await this.cluster.blobs.read(id, 0, length)).length).toBe(length);
  }
}

const refOf = (sort: string) => ({
  table: 't',
  partition: `p${Number(sort.slice(1)) % 20}`,
  sort,
});

async function move(
  ring: Ring,
  next: Ring,
  parts: {
    cluster: Cluster;
    replicator: Replicator;
    world: ReplicatorFixture;
    during(): Promise<void>;
  },
): Promise<void> {
  const { cluster, replicator, world, during } = parts;
  const joint = new JointRing(ring, next);
  await cluster.follow(joint, world.devices);
  await replicator.follow(joint, world.devices);
  await during();
  for (let pass = 0; pass < 20; pass++) {
    await replicator.repairOnce();
    const { settled, partitions } = replicator.status().moves;
    if (settled === partitions) break;
    if (pass === 19) throw new Failure('bug', 'never-settled', `${settled} of ${partitions}`);
  }
  await replicator.bringFences();
  await cluster.follow(next, world.devices);
  await replicator.follow(next, world.devices);
}

describe('a ring change', () => {
  for (const [name, weights, replicas] of [
    ['a device is drained', [100, 100, 0, 100, 100], 3],
    ['a device is added and the weights change', [50, 100, 100, 100, 200], 3],
    ['one copy more', [100, 100, 100, 100, 0], 4],
    ['one copy less', [100, 100, 100, 100, 0], 2],
  ] as const)
    test(`${name}: no acknowledged write is lost if any one device fails afterwards`, async () => {
      const first = ringOf([100, 100, 100, 100, 0]);
      const target = ringOf(weights, replicas, first);
      const world = new ReplicatorFixture({ devices: 5, ring: first });
      const cluster = world.cluster();
      const replicator = world.replicator();
      const written = new Written(cluster, world.random);
      const awayFor = async (device: number, run: () => Promise<void>) => {
        world.away.add(device);
        await run();
        world.away.delete(device);
      };
      await written.more(100);
      let ring = first;
      for (let wave = 0; ; wave++) {
        const next = nextWave(ring, target, { partitionsMax: 5 });
        if (next === undefined) break;
        await awayFor(wave % 4, () => written.more(30));
        await move(ring, next, {
          cluster,
          replicator,
          world,
          during: () => awayFor((wave + 1) % 5, () => written.more(30)),
        });
        ring = next;
        // The data must be readable with any one of the new primaries down.
        if (replicas !== 2) await awayFor((wave + 2) % 5, () => written.check());
        else await written.check();
      }
      await replicator.repairOnce();
      await written.check();
      world.ring = ring;
      expect(await world.differing()).toEqual([]);
      expect(await world.strangers()).toEqual([]);
    });

  test('the bytes to move are predicted exactly', async () => {
    const first = ringOf([100, 100, 100, 0]);
    const target = ringOf([100, 100, 100, 100], 3, first);
    const world = new ReplicatorFixture({ devices: 4, ring: first });
    const cluster = world.cluster();
    const replicator = world.replicator();
    const written = new Written(cluster, world.random);
    await written.more(200);
    const next = nextWave(first, target, { partitionsMax: 16 }) ?? target;
    const joint = new JointRing(first, next);
    const moved = Array.from({ length: 16 }, (_, at) => at).filter(
      (at) => joint.primaries(at).length > 3,
    );
    expect(moved.length).toBeGreaterThan(0);
    await replicator.repairOnce();
    const measured = await replicator.measure({ partitions: moved, partPower: 4 });
    await move(first, next, { cluster, replicator, world, during: async () => undefined });
    const sum = [...measured.values()].reduce((all, one) => all + one, 0);
    expect(replicator.status().movedBytes).toBe(sum);
    expect(sum).toBeGreaterThan(0);
  });

  test('does not finish while too few old primaries are reachable', async () => {
    const first = ringOf([100, 100, 100, 0]);
    const target = ringOf([100, 100, 0, 100], 3, first);
    const world = new ReplicatorFixture({ devices: 4, ring: first });
    const cluster = world.cluster();
    const replicator = world.replicator();
    await new Written(cluster, world.random).more(50);
    const joint = new JointRing(first, nextWave(first, target, { partitionsMax: 16 }) ?? target);
    await cluster.follow(joint, world.devices);
    await replicator.follow(joint, world.devices);
    world.away.add(1);
    await replicator.repairOnce();
    expect(replicator.status().moves).toEqual({ settled: 0, partitions: 16 });
    expect(replicator.status().movesWaitFor).toEqual([1]);
    // The departing device need not be reachable.
    world.away.clear();
    world.away.add(2);
    await replicator.repairOnce();
    expect(replicator.status().moves).toEqual({ settled: 16, partitions: 16 });
    expect(replicator.status().movesWaitFor).toEqual([]);
  });

  test('reports a device that has no space for its new replicas', async () => {
    const first = ringOf([100, 100, 100, 0]);
    const target = ringOf([100, 100, 100, 100], 3, first);
    const world = new ReplicatorFixture({ devices: 4, ring: first });
    await new Written(world.cluster(), world.random).more(50);
    world.memory(3).setState('full');
    const replicator = world.replicator();
    const joint = new JointRing(first, nextWave(first, target, { partitionsMax: 16 }) ?? target);
    await replicator.follow(joint, world.devices);
    await replicator.repairOnce();
    expect(replicator.status().movesWaitFor).toEqual([3]);
  });

  test('is not held up by a row that two full primaries lack', async () => {
    const first = ringOf([100, 100, 100, 0]);
    const target = ringOf([0, 100, 100, 100], 3, first);
    const world = new ReplicatorFixture({ devices: 4, ring: first });
    for (const device of [1, 2]) world.memory(device).setState('full');
    // These writes are refused, and remain on the device that had room.
    await new Written(world.cluster(), world.random).more(20);
    expect((await world.memory(0).status()).rows).toBeGreaterThan(0);
    const replicator = world.replicator();
    const joint = new JointRing(first, nextWave(first, target, { partitionsMax: 16 }) ?? target);
    await replicator.follow(joint, world.devices);
    await replicator.repairOnce();
    expect(replicator.status().moves).toEqual({ settled: 16, partitions: 16 });
    expect((await world.memory(3).status()).rows).toBe((await world.memory(0).status()).rows);
  });

  test.each([
    [removedMark, 0],
    ['', 1],
  ])('with two of five replicas on dead devices marked %j waits for %i', async (meta, count) => {
    const whole = ringOf([100, 100, 100, 100, 100], 5);
    const devices = whole.devices.map((one) => (one && one.id > 2 ? { ...one, meta } : one));
    const first = new Ring({ ...whole, devices });
    const target = ringOf([100, 100, 100], 3, whole);
    const next = nextWave(first, target, { partitionsMax: 16, dead: [4] }) ?? target;
    const world = new ReplicatorFixture({ devices: 5, ring: first });
    world.away.add(3).add(4);
    await world.cluster().blobs.raiseFence({ scope: 'volume', epoch: 2 });
    const replicator = world.replicator();
    await replicator.follow(new JointRing(first, next), world.devices);
    await replicator.repairOnce();
    expect(replicator.status().movesWaitFor).toHaveLength(count);
    if (count === 0) await replicator.bringFences();
  });

  test('lets a removed device that has returned vouch for no fence and no refill', async () => {
    const whole = ringOf([100, 100, 100]);
    const devices = whole.devices.map((one) =>
      one?.id === 0 ? { ...one, meta: removedMark } : one,
    );
    const first = new Ring({ ...whole, devices });
    const target = ringOf([0, 100, 100, 100], 3, whole);
    const next = new Ring({ ...target, devices: [devices[0], ...target.devices.slice(1)] });
    const world = new ReplicatorFixture({ devices: 4, ring: first });
    const replicator = world.replicator();
    await replicator.follow(new JointRing(first, next), world.devices);
    world.away.add(2);
    await expect(replicator.bringFences()).rejects.toMatchObject({ kind: 'unreachable' });
    world.away.clear();
    await replicator.bringFences();
    world.replace(2);
    await replicator.runOnce();
    expect((await world.memory(2).status()).refilling).toBe(true);
  });

  test.each([
    ['replicas', 0, {}],
    ['replicas', 3, {}],
    ['fragments', 0, { code: { k: 2, m: 1 } }],
    ['fragments', 3, { code: { k: 2, m: 1 } }],
  ])('does not bring back %s deleted %i waves after their move', async (_, waves, options) => {
    const first = ringOf([100, 100, 100, 100, 0]);
    const target = ringOf([100, 100, 100, 100, 100], 3, first);
    const next = nextWave(first, target, { partitionsMax: 16 }) ?? target;
    const world = new ReplicatorFixture({ devices: 5, ring: first });
    const [cluster, replicator] = [world.cluster(), world.replicator()];
    const put = () => cluster.blobs.put([Buffer.alloc(1000)], options);
    const blobs = await Promise.all(Array.from({ length: 30 }, put));
    await move(first, next, { cluster, replicator, world, during: () => replicator.rebuildOnce() });
    expect(replicator.status().movedBytes).toBeGreaterThan(0);
    // Each wave interrupts the pass that would release the old copies.
    for (let wave = 0; wave < waves; wave++)
      for (const ring of [new JointRing(next, next), next])
        await cluster.follow(ring, world.devices);
    for (const { id } of blobs) await cluster.blobs.delete(id);
    await replicator.runOnce();
    const left = await Promise.all(world.memories.map((one) => one.listBlobs({ limit: 100 })));
    expect(left.flat()).toEqual([]);
  });

  test.each([
    [[100, 100], 1],
    [[100, 100, 100, 100], 3],
  ])('keeps a writer fenced when %j shrinks to %i replicas', async (weights, replicas) => {
    const first = ringOf(weights, weights.length);
    const target = ringOf(weights.with(-1, 0), replicas, first);
    const world = new ReplicatorFixture({ devices: weights.length, ring: first });
    for (let device = 0; device < weights.length / 2; device++) world.away.add(device);
    await world.cluster().blobs.raiseFence({ scope: 'volume', epoch: 2 });
    world.away.clear();
    const cluster = world.cluster();
    const write = (epoch: number) =>
      cluster.blobs.put([Buffer.from('x')], { fence: { scope: 'volume', epoch } });
    await expect(write(1)).rejects.toThrow(withCode('fenced'));
    const next = nextWave(first, target, { partitionsMax: 16 }) ?? target;
    const replicator = world.replicator();
    await move(first, next, { cluster, replicator, world, during: async () => undefined });
    // The last remaining device that saw the fence being raised, if any.
    world.away.add(weights.length / 2);
    await expect(write(1)).rejects.toThrow(withCode('fenced'));
    await write(2);
  });
});
