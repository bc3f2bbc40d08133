import { describe, expect, test, vi } from 'vitest';
import { systemClock } from '#common';
import type { RowKey, Version } from '#wire';
import { ReplicatorFixture } from './testing/world.ts';

const nothing = Buffer.alloc(0);

function rowWrite(key: RowKey, timeUs: number, text = `v${timeUs}`) {
  const version: Version = { timeUs, coordinator: 1 };
  return { key, version, deleted: false, meta: Buffer.from(text), bytes: 1, body: nothing };
}

function keyIn(world: ReplicatorFixture, partition: string, sort: string): RowKey {
  return { table: 't', partition, sort, hash: world.hasher.ofPartition('t', partition) };
}

describe('repair', () => {
  test('a device that was unreachable receives the rows, tombstones and blobs it missed', async () => {
    const world = new ReplicatorFixture();
    const cluster = world.cluster();
    const value = (text: string) => ({
      meta: Buffer.from(text),
      bytes: 1,
      body: Buffer.from(text),
    });
    const refOf = (at: number) => ({ table: 't', partition: `p${at % 7}`, sort: `s${at}` });
    for (let at = 0; at < 60; at++) await cluster.tables.put(refOf(at), value(`old${at}`));
    world.away.add(1);
    for (let at = 0; at < 40; at++) await cluster.tables.put(refOf(at), value(`new${at}`));
    for (let at = 40; at < 50; at++) await cluster.tables.delete(refOf(at));
    const blobs = [];
    for (let at = 0; at < 20; at++) blobs.push(await cluster.blobs.put([Buffer.alloc(5000, at)]));
    world.away.clear();
    expect((await world.differing()).length).toBeGreaterThan(0);
    const replicator = world.replicator();
    await replicator.runOnce();
    expect(await world.differing()).toEqual([]);
    expect(replicator.status()).toMatchObject({ irreparable: [], away: [] });
    // Each replica alone must return the newest version.
    for (let at = 0; at < 60; at++) {
      const key = keyIn(world, `p${at % 7}`, `s${at}`);
      for (const device of world.primariesOf(key.hash)) {
        const row = await world.memory(device).readRow(key, { body: true });
        if (at >= 40 && at < 50) expect(row?.deleted).toBe(true);
        else expect(row?.body?.toString()).toBe(at < 40 ? `new${at}` : `old${at}`);
      }
    }
    for (const { id, length } of blobs)
      for (const device of world.primariesOf(world.blobKey(id).hash))
        expect((await world.memory(device).readBlob(world.blobKey(id), 0, 9999)).length).toBe(
          length,
        );
  });

  test('an older version never replaces a newer one', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    const key = keyIn(world, 'p', 's');
    await world.memory(0).acceptRow(rowWrite(key, 5));
    await world.memory(1).acceptRow(rowWrite(key, 9));
    await world.memory(2).acceptRow(rowWrite(key, 7));
    await world.replicator().runOnce();
    for (const device of [0, 1, 2])
      expect((await world.memory(device).readRow(key, { body: false }))?.meta.toString()).toBe(
        'v9',
      );
  });

  test('comparing equal replicas costs one message each, regardless of their size', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    for (let at = 0; at < 1500; at++)
      for (const device of [0, 1, 2])
        await world
          .memory(device)
          .acceptRow(rowWrite(keyIn(world, `p${at % 50}`, `s${at}`), at + 1));
    await world.replicator().runOnce();
    expect(world.calls.get('survey-digests')).toBe(3);
    expect(world.calls.get('survey-partitions')).toBeUndefined();
    expect(world.calls.get('survey-versions')).toBeUndefined();
  });

  test('the cost of repair grows with the differing rows, not with all rows', async () => {
    const world = new ReplicatorFixture({ devices: 3, power: 0 });
    const rows = 6000;
    const sortOf = (at: number) => String(at).padStart(6, '0');
    for (let at = 0; at < rows; at++)
      for (const device of [0, 1, 2]) {
        if (device === 2 && at % (rows / 20) === 0) continue;
        await world.memory(device).acceptRow(rowWrite(keyIn(world, 'p', sortOf(at)), at + 1));
      }
    await world.replicator().runOnce();
    expect(await world.differing()).toEqual([]);
    // Two ring scans, the partition keys and the buckets; then the listings and the 20 rows.
    expect(world.calls.get('survey-digests')).toBe(9);
    expect(world.calls.get('survey-versions')).toBe(3);
    expect(world.calls.get('readRow')).toBe(20);
    expect(world.calls.get('acceptRow')).toBe(20);
  });
});

describe('handoff cleanup', () => {
  test('a blob is deleted from a handoff only after its primary has it', async () => {
    const world = new ReplicatorFixture();
    const cluster = world.cluster();
    world.away.add(2);
    const kept = [];
    for (let at = 0; at < 30; at++)
      kept.push((await cluster.blobs.put([Buffer.alloc(999, at)])).id);
    const replicator = world.replicator();
    await replicator.runOnce();
    // The primary is unreachable, so the handoff keeps its copy.
    expect(replicator.status().handedBack).toBe(0);
    world.away.clear();
    await replicator.runOnce();
    expect(replicator.status().handedBack).toBeGreaterThan(0);
    for (const id of kept) {
      const key = world.blobKey(id);
      const owners = world.primariesOf(key.hash);
      for (const device of [0, 1, 2, 3])
        expect((await world.memory(device).statBlob(key)) !== undefined).toBe(
          owners.includes(device),
        );
    }
  });

  test('rows are deleted from a handoff only after their primaries have them', async () => {
    const world = new ReplicatorFixture({ isSpread: true });
    const cluster = world.cluster();
    const refOf = (at: number) => ({ table: 't', partition: `p${at % 7}`, sort: `s${at}` });
    const value = { meta: Buffer.from('m'), bytes: 1, body: nothing };
    for (let at = 0; at < 40; at++) await cluster.tables.put(refOf(at), value);
    world.away.add(2);
    // As releases up to 0.5 did, the handoff gets what the absent primary misses.
    const accepts = [0, 1, 3].map((device) => vi.spyOn(world.memory(device), 'acceptRow'));
    for (let at = 20; at < 60; at++) await cluster.tables.put(refOf(at), value);
    for (let at = 0; at < 10; at++) await cluster.tables.delete(refOf(at));
    for (const [write] of accepts.flatMap(({ mock }) => mock.calls))
      for (const device of [0, 1, 3]) await world.memory(device).acceptRow(write);
    const heldByStrangers = async () => {
      let count = 0;
      for (let at = 0; at < 60; at++) {
        const key = keyIn(world, `p${at % 7}`, `s${at}`);
        for (const device of [0, 1, 2, 3])
          if (!world.primariesOf(key.hash).includes(device))
            count += Number(
              (await world.memory(device).readRow(key, { body: false })) !== undefined,
            );
      }
      return count;
    };
    const kept = await heldByStrangers();
    expect(kept).toBeGreaterThan(0);
    const replicator = world.replicator();
    await replicator.runOnce();
    // The primary is unreachable.
    expect(await heldByStrangers()).toBe(kept);
    world.away.clear();
    await replicator.runOnce();
    expect(await heldByStrangers()).toBe(0);
    expect(replicator.status().handedBack).toBe(kept);
    expect(await world.differing()).toEqual([]);
    // Another pass finds no differences.
    world.calls.clear();
    await replicator.runOnce();
    expect(world.calls.get('survey-partitions')).toBeUndefined();
  });

  test('lists only the rows that a handoff holds of a large partition key', async () => {
    const world = new ReplicatorFixture({ devices: 4, power: 0 });
    const sortOf = (at: number) => String(at).padStart(6, '0');
    for (let at = 0; at < 5000; at++)
      for (const device of [0, 1, 2])
        await world.memory(device).acceptRow(rowWrite(keyIn(world, 'p', sortOf(at)), at + 1));
    for (let at = 0; at < 5000; at += 500)
      await world.memory(3).acceptRow(rowWrite(keyIn(world, 'p', sortOf(at)), at + 1));
    const replicator = world.replicator();
    await replicator.runOnce();
    expect(replicator.status().handedBack).toBe(10);
    expect((await world.memory(3).status()).rows).toBe(0);
    expect(world.calls.get('readRow')).toBe(30);
  });

  test("a handoff keeps its blob while a primary's replica is corrupt", async () => {
    const world = new ReplicatorFixture({ devices: 4, power: 0 });
    const key = world.blobKey('ab'.repeat(16));
    const [one, two, three] = world.primariesOf(key.hash);
    const stranger = [0, 1, 2, 3].find((device) => ![one, two, three].includes(device)) ?? 3;
    const content = [Buffer.from('content')];
    for (const device of [one ?? 0, two ?? 0, three ?? 0]) {
      await world.memory(device).putBlob(key, content, {});
      world.memory(device).damageBlob(key);
    }
    await world.memory(stranger).putBlob(key, content, {});
    await world.replicator().runOnce();
    for (const device of [one ?? 0, two ?? 0, three ?? 0])
      expect((await world.memory(device).readBlob(key, 0, 100)).toString()).toBe('content');
  });
});

describe('a replaced device', () => {
  test('serves reads only after it is refilled', async () => {
    const world = new ReplicatorFixture();
    const cluster = world.cluster();
    const refOf = (at: number) => ({ table: 't', partition: `p${at % 9}`, sort: `s${at}` });
    for (let at = 0; at < 90; at++)
      await cluster.tables.put(refOf(at), { meta: Buffer.from(`m${at}`), bytes: 1, body: nothing });
    const { id } = await cluster.blobs.put([Buffer.alloc(100_000, 1)]);
    world.replace(0);
    const key = [0, 1, 2, 3, 4, 5, 6, 7, 8]
      .map((at) => keyIn(world, `p${at}`, `s${at}`))
      .find(({ hash }) => world.primariesOf(hash).includes(0));
    if (key === undefined) throw new Error('no key lives there');
    await expect(world.memory(0).readRow(key, { body: false })).rejects.toMatchObject({
      code: 'device-refilling',
    });
    for (let at = 0; at < 90; at++)
      expect((await cluster.tables.get(refOf(at)))?.meta.toString()).toBe(`m${at}`);
    const replicator = world.replicator();
    await replicator.runOnce();
    expect(replicator.status().refilling).toEqual([]);
    expect((await world.memory(0).status()).refilling).toBeUndefined();
    expect(await world.differing()).toEqual([]);
    expect((await world.memory(0).readRow(key, { body: false }))?.deleted).toBe(false);
    expect((await cluster.blobs.read(id, 0, 10)).length).toBe(10);
  });

  test('keeps refilling while too few other replicas are reachable', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    const key = keyIn(world, 'p', 's');
    await world.memory(1).acceptRow(rowWrite(key, 1));
    world.replace(0);
    // The only other holder of the acknowledged write is unreachable.
    world.away.add(1);
    const replicator = world.replicator();
    await replicator.runOnce();
    expect((await world.memory(0).status()).refilling).toBe(true);
    expect(replicator.status().refilling).toEqual([0]);
    world.away.clear();
    await replicator.runOnce();
    expect((await world.memory(0).status()).refilling).toBeUndefined();
    expect(await world.memory(0).readRow(key, { body: false })).toBeDefined();
  });

  test('stops refilling when there is no other replica to wait for', async () => {
    const world = new ReplicatorFixture({ replicas: 1 });
    world.replace(1);
    expect((await world.memory(1).status()).refilling).toBe(true);
    await world.replicator().repairOnce();
    expect((await world.memory(1).status()).refilling).toBeUndefined();
  });

  test('receives all fences again', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    const fence = { scope: 'volume', epoch: 7 };
    await world.memory(0).raiseFence(fence);
    await world.memory(1).raiseFence(fence);
    world.replace(0);
    await world.replicator().runOnce();
    const old = { fence: { scope: 'volume', epoch: 6 } };
    await expect(
      world.memory(0).putBlob(world.blobKey('cd'.repeat(16)), [nothing], old),
    ).rejects.toMatchObject({ code: 'fenced' });
  });
});

describe('corrupt replicas', () => {
  test('are replaced by intact ones', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    const key = keyIn(world, 'p', 's');
    const blob = world.blobKey('ef'.repeat(16));
    for (const device of [0, 1, 2]) {
      await world.memory(device).acceptRow(rowWrite(key, 3));
      await world.memory(device).putBlob(blob, [Buffer.from('b')], {});
    }
    world.memory(1).damageRow(key);
    world.memory(2).damageBlob(blob);
    const replicator = world.replicator();
    await replicator.runOnce();
    expect((await world.memory(1).readRow(key, { body: false }))?.meta.toString()).toBe('v3');
    expect((await world.memory(2).readBlob(blob, 0, 9)).toString()).toBe('b');
    expect(replicator.status().irreparable).toEqual([]);
  });

  test('without an intact replica are reported, and do not block other repairs', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    const lost = keyIn(world, 'p', 'lost');
    const fine = keyIn(world, 'p', 'fine');
    for (const device of [0, 1, 2]) await world.memory(device).acceptRow(rowWrite(lost, 3));
    for (const device of [0, 1, 2]) world.memory(device).damageRow(lost);
    await world.memory(0).acceptRow(rowWrite(fine, 4));
    const replicator = world.replicator();
    await replicator.runOnce();
    expect(replicator.status().irreparable.map(({ name, device }) => [name, device])).toEqual([
      ['t/p/lost', 0],
      ['t/p/lost', 1],
      ['t/p/lost', 2],
    ]);
    expect(await world.memory(2).readRow(fine, { body: false })).toBeDefined();
  });

  test('without an intact replica are retried after a minute', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    let laterMs = 0;
    world.clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + laterMs };
    const key = keyIn(world, 'p', 's');
    for (const device of [0, 1, 2]) await world.memory(device).acceptRow(rowWrite(key, 3));
    for (const device of [0, 1, 2]) world.memory(device).damageRow(key);
    const replicator = world.replicator();
    await replicator.runOnce();
    expect(replicator.status().irreparable.length).toBe(3);
    await world.memory(1).acceptRow(rowWrite(key, 3));
    laterMs = 60_000;
    await replicator.runOnce();
    expect(replicator.status().irreparable).toEqual([]);
    expect(await world.memory(0).readRow(key, { body: false })).toBeDefined();
  });

  test('without an intact replica are reported until they are overwritten or deleted', async () => {
    const world = new ReplicatorFixture({ devices: 3 });
    const cluster = world.cluster();
    const keys = ['written', 'deleted', 'neither'].map((sort) => keyIn(world, 'p', sort));
    for (const device of [0, 1, 2])
      for (const key of keys) {
        await world.memory(device).acceptRow(rowWrite(key, 3));
        world.memory(device).damageRow(key);
      }
    const replicator = world.replicator();
    const named = async () => {
      await replicator.runOnce();
      return new Set(replicator.status().irreparable.map(({ name }) => name));
    };
    expect(await named()).toEqual(new Set(['t/p/written', 't/p/deleted', 't/p/neither']));
    const ref = { table: 't', partition: 'p' };
    await cluster.tables.put(
      { ...ref, sort: 'written' },
      { meta: nothing, bytes: 1, body: nothing },
    );
    await cluster.tables.delete({ ...ref, sort: 'deleted' });
    expect(await named()).toEqual(new Set(['t/p/neither']));
  });
});

describe('random histories', () => {
  test.each([1, 2, 3, 4, 5, 6])('converge, seed %i', async (seed) => {
    const world = new ReplicatorFixture({ seed, devices: 3 + (seed % 3), replicas: 3 });
    const cluster = world.cluster();
    const acknowledged = new Map<string, string | undefined>();
    const uncertain = new Set<string>();
    const blobs = new Map<string, number>();
    world.loss = 0.15;
    for (let step = 0; step < 150; step++) {
      if (step % 20 === 0) world.away.clear();
      if (step % 20 === 10) world.away.add(world.random.below(world.memories.length));
      const at = world.random.below(25);
      const sort = `s${at}`;
      const ref = { table: 't', partition: `p${at % 5}`, sort };
      try {
        if (world.random.unit() < 0.2) {
          const { id, length } = await cluster.blobs.put([
            Buffer.alloc(1 + world.random.below(3000)),
          ]);
          blobs.set(id, length);
        } else if (world.random.unit() < 0.3) {
          await cluster.tables.delete(ref);
          acknowledged.set(sort, undefined);
          uncertain.delete(sort);
        } else {
          const text = `${sort} at ${step}`;
          await cluster.tables.put(ref, { meta: Buffer.from(text), bytes: 1, body: nothing });
          acknowledged.set(sort, text);
          uncertain.delete(sort);
        }
      } catch {
        uncertain.add(sort);
      }
    }
    world.loss = 0;
    world.away.clear();
    const replicator = world.replicator();
    await replicator.runOnce();
    await replicator.runOnce();
    expect(await world.differing()).toEqual([]);
    for (const [sort, text] of acknowledged) {
      if (uncertain.has(sort)) continue;
      const key = keyIn(world, `p${Number(sort.slice(1)) % 5}`, sort);
      for (const device of world.primariesOf(key.hash)) {
        const row = await world.memory(device).readRow(key, { body: false });
        expect(row?.deleted === true ? undefined : row?.meta.toString()).toBe(text);
      }
    }
    for (const [id, length] of blobs)
      for (const device of world.primariesOf(world.blobKey(id).hash))
        expect(await world.memory(device).statBlob(world.blobKey(id))).toMatchObject({ length });
  });
});

describe('a row on a handoff', () => {
  test('is deleted even if it matches the primaries', async () => {
    const world = new ReplicatorFixture();
    const key = keyIn(world, 'p', 's');
    for (const device of [0, 1, 2, 3]) await world.memory(device).acceptRow(rowWrite(key, 5));
    await world.replicator().runOnce();
    const owners = world.primariesOf(key.hash);
    const held = await Promise.all(
      [0, 1, 2, 3].map((device) => world.memory(device).readRow(key, { body: false })),
    );
    expect(held.map((row) => row !== undefined)).toEqual(
      [0, 1, 2, 3].map((device) => owners.includes(device)),
    );
  });

  test('reaches primaries that hold a promise for an abandoned ballot', async () => {
    const world = new ReplicatorFixture();
    const cluster = world.cluster();
    const key = keyIn(world, 'p', 's');
    const [first = 0, second = 0, third = 0] = world.primariesOf(key.hash);
    const [standIn = 0] = [0, 1, 2, 3].filter((one) => ![first, second, third].includes(one));
    for (const device of [first, second, third])
      await world.memory(device).acceptRow(rowWrite(key, 5, 'old'));
    const ballot = { timeUs: 1000, coordinator: 77 };
    for (const device of [second, third]) await world.memory(device).prepareRow(key, ballot);
    for (const device of [first, standIn])
      await world.memory(device).acceptRow(rowWrite(key, 6, 'new'));
    const renew = cluster.renew.bind(cluster);
    const replicator = world.replicator({}, undefined, undefined, renew);
    for (let pass = 0; pass < 3; pass++) await replicator.runOnce();
    for (const device of [first, second, third]) {
      const row = await world.memory(device).readRow(key, { body: false });
      expect(row?.meta.toString(), `on ${device}`).toBe('new');
    }
    expect(await world.memory(standIn).readRow(key, { body: false })).toBe(undefined);
    expect(await world.differing()).toEqual([]);
  });
});

test.each([
  { holders: 'two owners', places: [0, 1] },
  { holders: 'one owner', places: [0] },
  { holders: 'a stand-in', places: [3] },
])('primaries with a promise but no row receive the row from $holders', async ({ places }) => {
  const world = new ReplicatorFixture();
  const cluster = world.cluster();
  const key = keyIn(world, 'p', 's');
  const owners = world.primariesOf(key.hash);
  const devices = [...owners, ...[0, 1, 2, 3].filter((one) => !owners.includes(one))];
  for (const [place, device] of devices.entries()) {
    if (places.includes(place)) await world.memory(device).acceptRow(rowWrite(key, 6, 'new'));
    else if (owners.includes(device))
      await world.memory(device).prepareRow(key, { timeUs: 1000, coordinator: 77 });
  }
  const replicator = world.replicator({}, undefined, undefined, cluster.renew.bind(cluster));
  for (let pass = 0; pass < 3; pass++) await replicator.repairOnce();
  for (const device of owners) {
    const row = await world.memory(device).readRow(key, { body: false });
    expect(row?.meta.toString(), `on ${device}`).toBe('new');
  }
  expect(await world.differing()).toEqual([]);
});

test('a slow primary receives a row although its promise is hours ahead', async () => {
  const world = new ReplicatorFixture();
  const cluster = world.cluster();
  const key = keyIn(world, 'p', 's');
  const [first = 0, ...others] = world.primariesOf(key.hash);
  const device = world.memory(first);
  await device.prepareRow(key, { timeUs: systemClock.nowUs() + 8 * 3600e6, coordinator: 0 });
  for (const other of others) await world.memory(other).acceptRow(rowWrite(key, 6, 'new'));
  // A quorum has promised before this device's refusal could arrive.
  device.prepareRow = () => new Promise(() => undefined);
  await world.replicator({}, undefined, undefined, cluster.renew.bind(cluster)).repairOnce();
  expect((await device.readRow(key, { body: false }))?.meta.toString()).toBe('new');
});

test.each(['is being refilled', 'has a bad copy'])(
  'a primary with a promise receives the row although it %s',
  async (trouble) => {
    const world = new ReplicatorFixture();
    const cluster = world.cluster();
    const key = keyIn(world, 'p', 's');
    const [first = 0, ...others] = world.primariesOf(key.hash);
    const device = world.memory(first);
    await device.acceptRow(rowWrite(key, 5, 'old'));
    await device.prepareRow(key, { timeUs: 1000, coordinator: 77 });
    for (const other of others) await world.memory(other).acceptRow(rowWrite(key, 6, 'new'));
    if (trouble === 'has a bad copy') device.damageRow(key);
    else device.beginRefill();
    const replicator = world.replicator({}, undefined, undefined, cluster.renew.bind(cluster));
    for (let pass = 0; pass < 3; pass++) await replicator.runOnce();
    expect((await device.readRow(key, { body: false }))?.meta.toString()).toBe('new');
    expect(await world.differing()).toEqual([]);
  },
);
