/** The safety rules of garbage collection. */
import { describe, expect, test } from 'vitest';
import { Failure } from '#common';
import type { Referrers, RowSweep } from '#quorum';
import type { RowKey, Version } from '#wire';
import { ReplicatorFixture } from '../testing/world.ts';

const nothing = Buffer.alloc(0);

function rowWrite(key: RowKey, timeUs: number, text = `v${timeUs}`) {
  const version: Version = { timeUs, coordinator: 1 };
  return { key, version, deleted: false, meta: Buffer.from(text), bytes: 1, body: nothing };
}

function keyIn(world: ReplicatorFixture, partition: string, sort: string): RowKey {
  return { table: 't', partition, sort, hash: world.hasher.ofPartition('t', partition) };
}

describe('garbage collection', () => {
  const quick = {
    orphanGraceMs: 0,
    orphanKeepMs: 0,
    tombstoneAgeMs: 0,
    tombstoneSettleMs: 0,
    reclaimRestRatio: 0,
  };
  const referrers: Referrers = {
    t: (row, found) => {
      if (row.meta.toString() === 'cannot be read')
        throw new Failure('corrupt', 'row-malformed', 'x');
      found(row.meta.toString());
    },
  };

  async function filled(world: ReplicatorFixture) {
    const cluster = world.cluster();
    const kept: string[] = [];
    for (let at = 0; at < 20; at++) {
      const { id } = await cluster.blobs.put([Buffer.alloc(500, at)]);
      const value = { meta: Buffer.from(id), bytes: 1, body: nothing };
      await cluster.tables.put({ table: 't', partition: `p${at % 5}`, sort: `s${at}` }, value);
      kept.push(id);
    }
    const orphans: string[] = [];
    for (let at = 0; at < 10; at++)
      orphans.push((await cluster.blobs.put([Buffer.alloc(500, at)])).id);
    return { cluster, kept, orphans };
  }

  const copies = async (world: ReplicatorFixture, ids: readonly string[]) => {
    let count = 0;
    for (const id of ids)
      for (const device of [0, 1, 2, 3])
        count += await world
          .memory(device)
          .statBlob(world.blobKey(id))
          .then(
            (info) => Number(info !== undefined),
            // A refilling device never reports a blob as missing.
            () => 0,
          );
    return count;
  };

  test('deletes the rows of an owner only after two complete passes have missed it', async () => {
    const world = new ReplicatorFixture();
    const { cluster } = await filled(world);
    const swept: string[] = [];
    const sweep: RowSweep = {
      see: ({ sort }, notes) =>
        sort === 's0' ? notes.found('k s0') : notes.named(`k ${sort === 's1' ? 's0' : 'gone'}`),
      sweep: async (key) => void swept.push(key),
    };
    const replicatorOf = (reclaim: 'on' | 'report') =>
      world.replicator({ ...quick, reclaim }, referrers, undefined, undefined, sweep);
    const [on, report] = [replicatorOf('on'), replicatorOf('report')];
    for (let pass = 0; pass < 3; pass++) await report.reclaimOnce();
    await on.reclaimOnce();
    const bad = { table: 't', partition: 'p0', sort: 'bad' };
    await cluster.tables.put(bad, { meta: Buffer.from('cannot be read'), bytes: 1, body: nothing });
    await on.reclaimOnce();
    expect(swept).toEqual([]);
    await cluster.tables.delete(bad);
    await on.reclaimOnce();
    expect(swept).toEqual(['k gone']);
  });

  test('frees exactly the unreferenced blobs after three complete passes', async () => {
    const world = new ReplicatorFixture();
    const { kept, orphans } = await filled(world);
    const replicator = world.replicator(quick, referrers);
    await replicator.reclaimOnce();
    await replicator.reclaimOnce();
    expect(await copies(world, orphans)).toBe(30);
    await replicator.reclaimOnce();
    expect(await copies(world, orphans)).toBe(0);
    expect(await copies(world, kept)).toBe(60);
    expect(replicator.status()).toMatchObject({ freedBlobs: 10, freedBytes: 15_000 });
  });

  test('checks all blobs in each pass, however few fit in memory', async () => {
    const world = new ReplicatorFixture();
    const { kept, orphans } = await filled(world);
    const replicator = world.replicator({ ...quick, reclaimCandidatesMax: 7 }, referrers);
    for (let pass = 0; pass < 3; pass++) await replicator.reclaimOnce();
    expect(await copies(world, orphans)).toBe(0);
    expect(await copies(world, kept)).toBe(60);
  });

  test('keeps a blob whose row arrives within the grace period', async () => {
    const world = new ReplicatorFixture();
    const { cluster, orphans } = await filled(world);
    const replicator = world.replicator(quick, referrers);
    await replicator.reclaimOnce();
    await replicator.reclaimOnce();
    const [late = ''] = orphans;
    const value = { meta: Buffer.from(late), bytes: 1, body: nothing };
    await cluster.tables.put({ table: 't', partition: 'late', sort: 's' }, value);
    for (let pass = 0; pass < 4; pass++) await replicator.reclaimOnce();
    expect(await copies(world, [late])).toBe(3);
    expect(await copies(world, orphans.slice(1))).toBe(0);
  });

  test.each([
    ['a device is away', (world: ReplicatorFixture) => void world.away.add(1)],
    ['a device is being refilled', (world: ReplicatorFixture) => world.replace(1)],
    [
      'a row cannot be read',
      (world: ReplicatorFixture) => {
        const key = keyIn(world, 'p0', 's0');
        for (const device of [0, 1, 2, 3]) world.memory(device).damageRow(key);
      },
    ],
    [
      'a row is not understood',
      async (world: ReplicatorFixture) => {
        const value = { meta: Buffer.from('cannot be read'), bytes: 1, body: nothing };
        await world.cluster().tables.put({ table: 't', partition: 'q', sort: 's' }, value);
      },
    ],
    [
      'a table is not registered',
      async (world: ReplicatorFixture) => {
        const value = { meta: nothing, bytes: 1, body: nothing };
        await world.cluster().tables.put({ table: 'new', partition: 'q', sort: 's' }, value);
      },
    ],
    [
      'a row that one device alone holds refers to it',
      async (world: ReplicatorFixture, orphan: string) => {
        const key = keyIn(world, 'alone', 's');
        const [owner = 0] = world.primariesOf(key.hash);
        await world.memory(owner).acceptRow(rowWrite(key, 5, orphan));
      },
    ],
  ] as const)('frees nothing when %s', async (_, spoil) => {
    const world = new ReplicatorFixture();
    const { orphans } = await filled(world);
    const [orphan = ''] = orphans;
    const replicator = world.replicator(quick, referrers);
    await replicator.reclaimOnce();
    await replicator.reclaimOnce();
    const before = await copies(world, [orphan]);
    await spoil(world, orphan);
    const lost = Number(world.primariesOf(world.blobKey(orphan).hash).includes(1));
    await replicator.reclaimOnce();
    await replicator.reclaimOnce();
    const left = await copies(world, [orphan]);
    expect([before, before - lost]).toContain(left);
  });

  test('deletes nothing in report mode, and scans nothing when it is off', async () => {
    const world = new ReplicatorFixture();
    const { orphans } = await filled(world);
    const report = world.replicator({ ...quick, reclaim: 'report' }, referrers);
    for (let pass = 0; pass < 5; pass++) await report.reclaimOnce();
    expect(await copies(world, orphans)).toBe(30);
    expect(report.status().reclaim).toMatchObject({ passes: 5, due: 10, suspects: 10 });
    const off = world.replicator({ ...quick, reclaim: 'off' }, referrers);
    for (let pass = 0; pass < 5; pass++) await off.reclaimOnce();
    expect(await copies(world, orphans)).toBe(30);
    expect(off.status().reclaim).toMatchObject({ passes: 0, suspects: 0, lagMs: undefined });
  });

  test('refuses to delete more than reclaimShareMax of all blobs at once', async () => {
    const world = new ReplicatorFixture();
    const cluster = world.cluster();
    const orphans: string[] = [];
    while (orphans.length < 1100) {
      const puts = Array.from({ length: 100 }, () => cluster.blobs.put([Buffer.alloc(10)]));
      orphans.push(...(await Promise.all(puts)).map(({ id }) => id));
    }
    const replicator = world.replicator(quick, referrers);
    for (let pass = 0; pass < 4; pass++) await replicator.reclaimOnce();
    expect(replicator.status().reclaim.blocked).toContain('share');
    expect(replicator.status().reclaim.due).toBe(1100);
    expect(await copies(world, orphans.slice(0, 10))).toBe(30);
    const allowed = world.replicator({ ...quick, reclaimShareMax: 100 }, referrers);
    for (let pass = 0; pass < 3; pass++) await allowed.reclaimOnce();
    expect(await copies(world, orphans)).toBe(0);
  });

  test('keeps a blob that stillNeeded reports as referenced', async () => {
    const world = new ReplicatorFixture();
    const { orphans } = await filled(world);
    const [needed = ''] = orphans;
    const replicator = world.replicator(quick, referrers, async (id) => id === needed);
    for (let pass = 0; pass < 9; pass++) await replicator.reclaimOnce();
    expect(await copies(world, orphans)).toBe(3);
    expect(await copies(world, [needed])).toBe(3);
  });

  test('ends when the devices admit only one call at a time', async () => {
    const world = new ReplicatorFixture();
    const { orphans } = await filled(world);
    const needed = orphans.at(-1) ?? '';
    let isAsking = false;
    const replicator = world.replicator(quick, referrers, async (id) => {
      if (isAsking) throw new Failure('busy', 'too-many-waiting', 'The request queue is full');
      isAsking = true;
      await Promise.resolve();
      isAsking = false;
      return id === needed;
    });
    for (let pass = 0; pass < 9; pass++) await replicator.reclaimOnce();
    expect([await copies(world, orphans), await copies(world, [needed])]).toEqual([3, 3]);
  });

  test('purges tombstones that all primaries have, and rejects an older write afterwards', async () => {
    const world = new ReplicatorFixture();
    const { cluster } = await filled(world);
    const ref = { table: 't', partition: 'p0', sort: 's0' };
    const { version } = await cluster.tables.delete(ref);
    const replicator = world.replicator(quick, referrers);
    await replicator.runOnce();
    const key = keyIn(world, 'p0', 's0');
    const owners = world.primariesOf(key.hash);
    const held = async () => {
      const rows = owners.map((device) => world.memory(device).readRow(key, { body: false }));
      return (await Promise.all(rows)).filter((row) => row !== undefined).length;
    };
    // An absent handoff or former owner may have the row too.
    for (const absent of world.devices.keys()) {
      world.away.add(absent);
      for (let pass = 0; pass < 3; pass++) await replicator.reclaimOnce();
      expect(await held()).toBe(3);
      world.away.clear();
    }
    await new Promise((resolve) => setTimeout(resolve, 2));
    const stranger = world.memories.find((_, device) => !owners.includes(device));
    stranger?.setState('read-only');
    for (let pass = 0; pass < 3; pass++) await replicator.reclaimOnce();
    expect(await held()).toBe(3);
    expect(world.warnings).toContain('tombstones not purged: a device rejected the fence');
    stranger?.setState('ok');
    for (let pass = 0; pass < 3; pass++) await replicator.reclaimOnce();
    expect(await held()).toBe(0);
    expect(replicator.status().forgottenRows).toBe(1);
    const old = rowWrite(key, version.timeUs - 1);
    // The handoff must reject it too, or it would copy it to the primaries.
    for (const device of world.memories)
      expect(await device.acceptRow(old)).toMatchObject({ outcome: 'superseded' });
    await cluster.tables.put(ref, { meta: Buffer.from('again'), bytes: 1, body: nothing });
    expect((await cluster.tables.get(ref))?.meta.toString()).toBe('again');
  });
});
