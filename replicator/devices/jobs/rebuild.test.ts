import { describe, expect, it } from 'vitest';
import { seededRandom } from '#common';
import { type Blobs, fragmentOf, isFragmentId } from '#quorum';
import type { BlobInfo } from '#wire';
import { ReplicatorFixture } from '../testing/world.ts';

const code = { k: 4, m: 2 };

async function fragmentsOn(world: ReplicatorFixture, device: number): Promise<BlobInfo[]> {
  const all = await world.memory(device).listBlobs({ limit: 10_000 });
  return all.filter(({ id }) => isFragmentId(id));
}

/** Counts the copies of each fragment on all devices. */
async function census(world: ReplicatorFixture): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  for (const device of world.memories.keys())
    for (const { id } of await fragmentsOn(world, device))
      counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}

async function write(blobs: Blobs, count: number) {
  const bodies = new Map<string, Buffer>();
  for (let at = 0; at < count; at++) {
    const body = seededRandom(at + 1).bytes(100_000 + at * 200_000);
    bodies.set((await blobs.put([body], { code })).id, body);
  }
  return bodies;
}

async function expectAll(blobs: Blobs, bodies: ReadonlyMap<string, Buffer>): Promise<void> {
  for (const [id, body] of bodies) {
    const parts: Buffer[] = [];
    for await (const part of blobs.stream(id, 0, body.length)) parts.push(part);
    expect(Buffer.concat(parts).equals(body)).toBe(true);
  }
}

describe('fragments of erasure-coded blobs', () => {
  it('are rebuilt on replaced devices', async () => {
    const world = new ReplicatorFixture({ devices: 8 });
    const { blobs } = world.cluster();
    const bodies = await write(blobs, 8);
    const before = await census(world);
    for (const device of [2, 5]) world.replace(device);
    await expectAll(blobs, bodies);
    const replicator = world.replicator();
    await replicator.runOnce();
    expect(await census(world)).toEqual(before);
    const { fragments, irreparable } = replicator.status();
    expect(irreparable).toEqual([]);
    expect(fragments.lacking).toBe(0);
    expect(fragments.rebuilt).toBeGreaterThan(0);
    // With two other devices down, reads need the rebuilt fragments.
    for (const device of [1, 7]) world.away.add(device);
    await expectAll(blobs, bodies);
  });

  it('keep a refilled device catching up until they are rebuilt', async () => {
    const world = new ReplicatorFixture({ devices: 6 });
    await write(world.cluster().blobs, 1);
    const replicator = world.replicator();
    await replicator.rebuildOnce();
    world.replace(2);
    await replicator.repairOnce();
    expect(await fragmentsOn(world, 2)).toEqual([]);
    expect(replicator.status().refilling).toEqual([]);
    expect((await world.memory(2).status()).lacksFragments).toBe(true);
    await replicator.rebuildOnce();
    expect(await fragmentsOn(world, 2)).toHaveLength(1);
    expect(await world.memory(2).status()).not.toHaveProperty('lacksFragments');
    expect(replicator.status().fragments.catchingUp).toEqual([]);
  });

  it.each(['before', 'during'])('stay missing if a source fails %s a drain', async (when) => {
    const world = new ReplicatorFixture({ devices: 4 });
    await world.cluster().blobs.put([Buffer.alloc(100_000)], { code: { k: 2, m: 1 } });
    const held = await Promise.all(world.memories.map((_, at) => fragmentsOn(world, at)));
    const [drained = 0, source = 0] = held.flatMap(({ length }, at) => (length > 0 ? at : []));
    const replicator = world.replicator();
    world.replace(drained);
    await replicator.repairOnce();
    const before = world.ring;
    const devices = (before.devices ?? []).map(
      (one) => one && { ...one, weight: Number(one.id !== drained) },
    );
    const after = { ...before, devices };
    await replicator.follow({ ...after, before, after }, world.devices);
    const memory = world.memory(source);
    const readBlob = memory.readBlob.bind(memory);
    if (when === 'before') world.away.add(source);
    memory.readBlob = (...request) => {
      world.away.add(source);
      return readBlob(...request);
    };
    await replicator.rebuildOnce();
    expect((await world.memory(drained).status()).lacksFragments).toBe(true);
    expect(replicator.status().fragments.settled).toBe(false);
    memory.readBlob = readBlob;
    world.away.clear();
    await replicator.rebuildOnce();
    expect(replicator.status().fragments.settled).toBe(true);
    await replicator.follow(after, world.devices);
    await replicator.rebuildOnce();
    expect(await world.memory(drained).status()).not.toHaveProperty('lacksFragments');
  });

  it('stay missing until the wave that moves them has ended', async () => {
    const world = new ReplicatorFixture({ devices: 7 });
    await write(world.cluster().blobs, 1);
    const held = await Promise.all(world.memories.map((_, at) => fragmentsOn(world, at)));
    const drained = held.findIndex(({ length }) => length > 0);
    const replicator = world.replicator();
    world.replace(drained);
    await replicator.repairOnce();
    const before = world.ring;
    const devices = (before.devices ?? []).map(
      (one) => one && { ...one, weight: Number(one.id !== drained) },
    );
    const after = { ...before, devices };
    await replicator.follow({ ...after, before, after }, world.devices);
    world.away.add(held.findIndex(({ length }) => length === 0));
    await replicator.rebuildOnce();
    expect((await census(world)).size).toBe(5);
    expect((await world.memory(drained).status()).lacksFragments).toBe(true);
    world.away.clear();
    await replicator.rebuildOnce();
    expect((await world.memory(drained).status()).lacksFragments).toBe(true);
    await replicator.follow(after, world.devices);
    await replicator.rebuildOnce();
    expect(await world.memory(drained).status()).not.toHaveProperty('lacksFragments');
  });

  it('that a deletion has left do not block the removal of a dead member', async () => {
    const world = new ReplicatorFixture({ devices: 6 });
    await world.cluster().blobs.put([Buffer.alloc(100_000)], { code: { k: 2, m: 2 } });
    const held = await Promise.all(world.memories.map((_, at) => fragmentsOn(world, at)));
    const [deleted = 0, , ...dead] = held.flatMap(({ length }, at) => (length > 0 ? at : []));
    for (const fragment of held[deleted] ?? []) await world.memory(deleted).deleteBlob(fragment);
    for (const device of dead) world.away.add(device);
    const before = world.ring;
    const devices = (before.devices ?? []).map(
      (one) => one && { ...one, weight: Number(!dead.includes(one.id)) },
    );
    const after = { ...before, devices };
    const replicator = world.replicator();
    await replicator.follow({ ...after, before, after }, world.devices);
    await replicator.rebuildOnce();
    expect(replicator.status().fragments.settled).toBe(false);
    world.removed.push(...dead);
    await replicator.rebuildOnce();
    expect(replicator.status().fragments.settled).toBe(true);
  });

  it('on a device that is down hold up a wave if a removed member had the others', async () => {
    const world = new ReplicatorFixture({ devices: 6 });
    await world.cluster().blobs.put([Buffer.alloc(100_000)], { code: { k: 2, m: 1 } });
    const held = await Promise.all(world.memories.map((_, at) => fragmentsOn(world, at)));
    const [removed = 0, down = 0] = held.flatMap(({ length }, at) => (length > 0 ? at : []));
    world.away.add(removed).add(down);
    world.removed.push(removed);
    const before = world.ring;
    const devices = (before.devices ?? []).map(
      (one) => one && { ...one, weight: Number(!world.away.has(one.id)) },
    );
    const after = { ...before, devices };
    const replicator = world.replicator();
    await replicator.follow({ ...after, before, after }, world.devices);
    await replicator.rebuildOnce();
    expect(replicator.status().fragments.settled).toBe(false);
    world.away.delete(down);
    await replicator.rebuildOnce();
    expect(replicator.status().fragments.settled).toBe(true);
  });

  it('stay missing while all devices that have the others are down', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    await world.cluster().blobs.put([Buffer.alloc(100_000)], { code: { k: 2, m: 1 } });
    const replicator = world.replicator();
    world.replace(0);
    await replicator.repairOnce();
    for (const device of [1, 2]) world.away.add(device);
    await replicator.rebuildOnce();
    expect((await world.memory(0).status()).lacksFragments).toBe(true);
    world.away.clear();
    await replicator.rebuildOnce();
    expect(await world.memory(0).status()).not.toHaveProperty('lacksFragments');
  });

  it('move from handoffs to their primaries, and leave the handoffs empty', async () => {
    const world = new ReplicatorFixture({ devices: 8 });
    const { blobs } = world.cluster();
    for (const device of [0, 1]) world.away.add(device);
    const bodies = await write(blobs, 6);
    world.away.clear();
    const replicator = world.replicator();
    await replicator.runOnce();
    await replicator.runOnce();
    const differences = await census(world);
    expect(differences.size).toBe(6 * 6);
    expect([...differences.values()].every((count) => count === 1)).toBe(true);
    expect(replicator.status().handedBack).toBeGreaterThan(0);
    await expectAll(blobs, bodies);
  });

  it('that become corrupt are replaced on the same device', async () => {
    const world = new ReplicatorFixture({ devices: 6 });
    const { blobs } = world.cluster();
    const bodies = await write(blobs, 3);
    const replicator = world.replicator();
    for (const device of [0, 3]) {
      const [first] = await fragmentsOn(world, device);
      if (first !== undefined) world.memory(device).damageBlob(first);
    }
    await expectAll(blobs, bodies);
    await replicator.runOnce();
    for (const memory of world.memories) expect((await memory.status()).quarantined).toBe(0);
    expect(replicator.status().healed).toBe(2);
    for (const device of [1, 2]) world.away.add(device);
    await expectAll(blobs, bodies);
  });

  it('are reported as lost when too few are left and all devices are reachable', async () => {
    const world = new ReplicatorFixture({ devices: 6 });
    const { blobs } = world.cluster();
    const bodies = await write(blobs, 1);
    const [id = ''] = bodies.keys();
    let dropped = 0;
    for (const device of world.memories.keys())
      for (const fragment of await fragmentsOn(world, device)) {
        if (dropped === 3) continue;
        dropped += 1;
        await world.memory(device).deleteBlob(fragment);
      }
    const replicator = world.replicator();
    world.away.add(5);
    await replicator.runOnce();
    expect(replicator.status().irreparable).toEqual([]);
    world.away.clear();
    await replicator.runOnce();
    expect(replicator.status().irreparable).toMatchObject([{ what: 'blob', name: id }]);
  });

  it('are all collected once no row refers to their blob, and never before', async () => {
    const world = new ReplicatorFixture({ devices: 6 });
    const { blobs, tables } = world.cluster();
    const bodies = await write(blobs, 2);
    const [kept = '', orphan = ''] = bodies.keys();
    const body = Buffer.alloc(0);
    const ref = { table: 'object', partition: 'p', sort: 's' };
    await tables.put(ref, { meta: Buffer.from(kept), bytes: 0, body });
    const replicator = world.replicator(
      { orphanGraceMs: 0, orphanKeepMs: 0, reclaim: 'on' },
      { object: (row, differences) => differences(row.meta.toString('latin1')) },
    );
    for (let pass = 0; pass < 4; pass++) await replicator.reclaimOnce();
    const left = new Set([...(await census(world)).keys()].map((one) => fragmentOf(one).blobId));
    expect([...left]).toEqual([kept]);
    expect(left.has(orphan)).toBe(false);
    await expectAll(blobs, new Map([[kept, bodies.get(kept) ?? body]]));
  });
});
