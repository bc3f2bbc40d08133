import { describe, expect, it } from 'vitest';
import { createMemoryDevice } from '#storage-node';
import { KeyHasher } from './key-hash.ts';
import type { StoredRow } from './tables.ts';
import { salt, TestReplicas, thrownBy } from './testing/world.ts';

const none = Buffer.alloc(0);
const ref = (sort: string) => ({ table: 'objects', partition: 'c', sort });
const value = (text: string) => ({ meta: none, bytes: text.length, body: Buffer.from(text) });
const bodyOf = (row: StoredRow | undefined) => row?.body?.toString();

describe('rows over three devices', () => {
  it('returns the written row, and the row that a write replaced', async () => {
    const { tables } = new TestReplicas().cluster();
    expect(await tables.get(ref('a'))).toBeUndefined();
    expect((await tables.put(ref('a'), value('one'))).previous).toBeUndefined();
    const second = await tables.put(ref('a'), value('two'));
    expect(second.previous).toMatchObject({ sort: 'a', bytes: 3 });
    expect(bodyOf(await tables.get(ref('a'), { body: true }))).toBe('two');
    expect((await tables.get(ref('a')))?.body).toBeUndefined();
    expect((await tables.delete(ref('a'))).previous?.version).toEqual(second.version);
    expect(await tables.get(ref('a'))).toBeUndefined();
    expect((await tables.delete(ref('a'))).previous).toBeUndefined();
  });

  it('writes under a given version, which loses against every newer one', async () => {
    const { tables } = new TestReplicas().cluster();
    const older = (await tables.put(ref('head'), value('1'))).version;
    const newer = (await tables.put(ref('head'), value('2'))).version;
    expect(await tables.putAt(ref('a'), value('one'), { version: older })).toBe(true);
    expect(await tables.putAt(ref('a'), value('one'), { version: older })).toBe(true);
    expect(bodyOf(await tables.get(ref('a'), { body: true }))).toBe('one');
    expect(await tables.putAt(ref('a'), undefined, { version: newer })).toBe(true);
    expect(await tables.putAt(ref('a'), value('one'), { version: older })).toBe(false);
    expect(await tables.lookUp(ref('a'))).toEqual({ row: undefined, deletedAs: newer });
  });

  it('costs one accept per device for a write and two reads of three for a read', async () => {
    const world = new TestReplicas();
    const { tables } = world.cluster();
    await tables.put(ref('a'), value('x'));
    await tables.get(ref('a'), { body: true });
    const count = (method: string) =>
      world.devices.reduce((sum, { calls }) => sum + (calls.get(method) ?? 0), 0);
    expect(count('acceptRow')).toBe(3);
    expect(count('readRow')).toBe(2);
    // Two replicas agree on the version, and only one sends the body.
    expect(world.devices.reduce((sum, { service }) => sum + service.bodiesRead, 0)).toBe(1);
    expect(count('prepareRow')).toBe(0);
  });

  it('fetches the body from another replica when the first is down or hung', async () => {
    for (const fault of ['down', 'hanging'] as const)
      for (let bad = 0; bad < 3; bad++) {
        const world = new TestReplicas();
        const { tables } = world.cluster();
        await tables.put(ref('a'), value('whole'));
        world.device(bad).faults[fault] = true;
        const row = await world.run(tables.get(ref('a'), { body: true }));
        expect(bodyOf(row)).toBe('whole');
      }
  });

  it('rejects an oversized row before sending it', async () => {
    const { tables } = new TestReplicas().cluster();
    const large = { meta: none, bytes: 0, body: Buffer.alloc(64 * 1024 + 1) };
    const error = await thrownBy(tables.put(ref('a'), large));
    expect(error).toMatchObject({ kind: 'invalid', code: 'row-too-large' });
  });

  it('a clock that is ahead hides no later write', async () => {
    const world = new TestReplicas();
    const ahead = world.cluster(3_600_000_000);
    const behind = world.cluster();
    await world.run(ahead.tables.put(ref('a'), value('from the future')));
    await world.run(behind.tables.put(ref('a'), value('now')));
    const row = await world.run(ahead.tables.get(ref('a'), { body: true }));
    expect(bodyOf(row)).toBe('now');
  });

  it('does not write below a newer row that a replaced device has lost', async () => {
    const world = new TestReplicas();
    const ahead = world.cluster(3_600_000_000);
    const behind = world.cluster();
    const [first, missed, replaced] = [world.device(0), world.device(1), world.device(2)];
    missed.faults.down = true;
    await world.run(ahead.tables.put(ref('a'), value('acknowledged')));
    missed.faults.down = false;
    replaced.service.replace(createMemoryDevice({ refilling: true }));
    const row = () => world.run(behind.tables.get(ref('a'), { body: true }));
    const error = await thrownBy(world.run(behind.tables.put(ref('a'), value('below it'))));
    expect(error).toMatchObject({ kind: 'unreachable' });
    expect(bodyOf(await row())).toBe('acknowledged');
    await world.run(behind.tables.put(ref('a'), value('later')));
    expect(bodyOf(await row())).toBe('later');
    // Only two of the three devices count, so both must be up.
    first.faults.down = true;
    const alone = await thrownBy(world.run(behind.tables.put(ref('a'), value('alone'))));
    expect(alone).toMatchObject({ kind: 'unreachable' });
  });

  it('returns a write that one device missed while another is down', async () => {
    const world = new TestReplicas();
    const { tables } = world.cluster();
    await tables.put(ref('a'), value('old'));
    for (let away = 0; away < 3; away++) {
      world.device(away).faults.down = true;
      await world.run(tables.put(ref('a'), value(`without ${away}`)));
      world.device(away).faults.down = false;
      world.device((away + 1) % 3).faults.down = true;
      const row = await world.run(tables.get(ref('a'), { body: true }));
      expect(bodyOf(row)).toBe(`without ${away}`);
      world.device((away + 1) % 3).faults.down = false;
    }
  });

  it('fails without a majority, and reports when all devices are full', async () => {
    const world = new TestReplicas();
    const { tables } = world.cluster();
    world.device(0).faults.down = true;
    world.device(2).faults.down = true;
    const unwritten = await thrownBy(tables.put(ref('a'), value('x')));
    expect(unwritten).toMatchObject({ kind: 'unreachable', code: 'no-quorum' });
    expect(String(unwritten)).toContain('device d1: The call was lost');
    expect(await thrownBy(tables.get(ref('a')))).toMatchObject({ code: 'no-quorum' });
    expect(await thrownBy(tables.update(ref('a'), () => value('y')))).toMatchObject({
      code: 'no-quorum',
    });
    for (const { faults, memory } of world.devices) {
      faults.down = false;
      memory.setState('full');
    }
    expect(await thrownBy(tables.put(ref('a'), value('x')))).toMatchObject({
      kind: 'busy',
      code: 'device-full',
    });
  });

  it('a write is not acknowledged by handoffs, which reads do not ask', async () => {
    const world = new TestReplicas({ devices: 5, isSpread: true });
    for (const device of [0, 1]) world.device(device).faults.down = true;
    const put = world.cluster().tables.put(ref('a'), value('x'));
    expect(await thrownBy(put)).toMatchObject({ code: 'no-quorum' });
  });

  it('a deletion on one machine fails without a majority of the primaries', async () => {
    const world = new TestReplicas({ devices: 4 });
    const { tables } = world.cluster();
    await tables.put(ref('a'), value('x'));
    for (const device of [0, 1]) world.device(device).faults.down = true;
    const deleted = thrownBy(tables.delete(ref('a')));
    expect(await deleted).toMatchObject({ code: 'no-quorum' });
    expect(world.device(3).calls.size).toBe(0);
  });

  it('a handoff does not acknowledge in place of a primary that is only slower', async () => {
    const world = new TestReplicas({ devices: 4, isSpread: true });
    const { tables } = world.cluster();
    world.device(0).faults.down = true;
    world.device(1).faults.delayMsMax = 1000;
    await world.run(tables.put(ref('a'), value('x')));
    const held = await Promise.all(world.devices.map(({ memory }) => memory.status()));
    expect(held.map(({ rows }) => rows)).toEqual([0, 1, 1, 0]);
  });
});

describe('full devices', () => {
  const full = { kind: 'busy', code: 'device-full' };

  it('accept writes marked `frees`, and reject the others immediately', async () => {
    const world = new TestReplicas();
    const { tables, blobs } = world.cluster();
    await tables.put(ref('moving'), value('x'));
    for (const { memory } of world.devices) memory.setState('full');
    expect(await thrownBy(tables.update(ref('a'), () => value('x')))).toMatchObject(full);
    expect(await thrownBy(blobs.put([Buffer.from('x')]))).toMatchObject(full);
    await tables.update(ref('a'), () => value('updated'), { frees: true });
    await tables.put(ref('b'), value('put'), { frees: true });
    const { id } = await blobs.put([Buffer.from('blob')], { frees: true });
    expect(bodyOf(await tables.get(ref('a'), { body: true }))).toBe('updated');
    expect(bodyOf(await tables.get(ref('b'), { body: true }))).toBe('put');
    expect(String(await blobs.read(id, 0, 4))).toBe('blob');
    const moving = { ...ref('moving'), passage: { to: 'other', step: 'seal' } } as const;
    await tables.delete(moving);
    expect(await tables.get(moving)).toBeUndefined();
  });

  it('grant their reserve to a read that finds no majority for any version', async () => {
    const world = new TestReplicas();
    const { tables } = world.cluster();
    world.device(0).faults.down = true;
    await tables.put(ref('a'), value('acknowledged'));
    for (const { memory } of world.devices) memory.setState('full');
    world.device(0).faults.down = false;
    world.device(1).faults.down = true;
    expect(bodyOf(await tables.get(ref('a'), { body: true }))).toBe('acknowledged');
  });

  it('get no handoff for rows: acknowledged writes stay readable, and rejected ones give the cause', async () => {
    const world = new TestReplicas({ devices: 4, isSpread: true });
    const { tables } = world.cluster();
    await tables.put(ref('c'), value('all have it'));
    world.device(0).memory.setState('full');
    await tables.put(ref('a'), value('two have it'));
    expect(bodyOf(await tables.get(ref('a'), { body: true }))).toBe('two have it');
    world.device(1).memory.setState('full');
    expect(await thrownBy(tables.put(ref('b'), value('x')))).toMatchObject({
      kind: 'busy',
      code: 'device-full',
    });
    const { entries } = await tables.list({ table: 'objects', partition: 'c', limit: 10 });
    expect(entries.map(({ row }) => row?.sort)).toContain('a');
    // One device accepted the rejected write. Readers must agree on the acknowledged one.
    expect(await tables.get(ref('b'))).toBeUndefined();
    // A row of the same size would be accepted.
    expect(await thrownBy(tables.put(ref('c'), value('refused'.repeat(20))))).toMatchObject({
      code: 'device-full',
    });
    for (let round = 0; round < 4; round++)
      expect(bodyOf(await tables.get(ref('c'), { body: true }))).toBe('all have it');
    const again = await tables.list({ table: 'objects', partition: 'c', limit: 10 });
    expect(again.entries.map(({ row }) => row?.sort)).toEqual(['a', 'c']);
    world.device(0).memory.setState('ok');
    await tables.put(ref('b'), value('room again'));
    expect(bodyOf(await tables.get(ref('b'), { body: true }))).toBe('room again');
  });
});

describe('a corrupt replica', () => {
  it('is never served, counts as a failure, and is repaired in the background', async () => {
    const world = new TestReplicas();
    const cluster = world.cluster();
    await cluster.tables.put(ref('a'), value('good'));
    const hash = new KeyHasher(salt).ofPartition('objects', 'c');
    expect(world.device(0).memory.damageRow({ ...ref('a'), hash })).toBe(true);
    for (let read = 0; read < 3; read++)
      expect(bodyOf(await cluster.tables.get(ref('a'), { body: true }))).toBe('good');
    await world.run(
      (async () => {
        while (cluster.health().repairsPending > 0) await world.clock.sleep(1);
      })(),
    );
    expect((await world.device(0).memory.status()).quarantined).toBe(0);
  });
});

describe('update', () => {
  it('passes the current row, and changes nothing if the change returns keep or throws', async () => {
    const { tables } = new TestReplicas().cluster();
    const made = await tables.update(ref('a'), (row) => {
      expect(row).toBeUndefined();
      return value('first');
    });
    expect(made).toMatchObject({ changed: true, previous: undefined });
    const kept = await tables.update(ref('a'), () => 'keep');
    expect(kept).toMatchObject({ changed: false, version: made.version });
    const refused = new Error('no');
    const thrown = tables.update(ref('a'), () => {
      throw refused;
    });
    expect(await thrownBy(thrown)).toBe(refused);
    const grown = await tables.update(ref('a'), (row) => value(`${bodyOf(row)}+`));
    expect(bodyOf(grown.previous)).toBe('first');
    expect(bodyOf(await tables.get(ref('a'), { body: true }))).toBe('first+');
    const gone = await tables.update(ref('a'), () => 'delete');
    expect(gone).toMatchObject({ changed: true, version: undefined });
    const nothing = await tables.update(ref('a'), () => 'delete');
    expect(nothing).toMatchObject({ changed: false, version: undefined, previous: undefined });
  });

  it('applies its last decision, although one device has accepted an earlier one', async () => {
    const world = new TestReplicas();
    const { tables } = world.cluster();
    const reach = (...devices: number[]) => {
      for (const [at, { faults }] of world.devices.entries()) faults.down = !devices.includes(at);
    };
    const { service } = world.device(0);
    const accept = service.acceptRow.bind(service);
    // The first decision reaches only device 0, which then stays away.
    service.acceptRow = async (write) => {
      service.acceptRow = accept;
      reach(0);
      return await accept(write).finally(() => reach(1, 2));
    };
    let decisions = 0;
    await world.run(tables.update(ref('a'), () => value(`decision ${++decisions}`)));
    reach(0, 1);
    expect(decisions).toBe(2);
    expect(bodyOf(await world.run(tables.get(ref('a'), { body: true })))).toBe('decision 2');
  });

  it('loses no increment under concurrent updates from several processes', async () => {
    const world = new TestReplicas({ settings: { updateAttemptsMax: 200 } });
    for (const { faults } of world.devices) faults.delayMsMax = 3;
    const clusters = [0, 5000, -5000].map((skewUs) => world.cluster(skewUs));
    let counted = 0;
    const count = async (index: number) => {
      const { tables } = clusters[index % 3] ?? world.cluster();
      const change = (row: StoredRow | undefined) => value(String(Number(bodyOf(row) ?? '0') + 1));
      for (let step = 0; step < 5; step++) {
        const error = await thrownBy(tables.update(ref('n'), change));
        if (error === undefined) counted += 1;
        else expect(error).toMatchObject({ code: 'update-contended' });
      }
    };
    await world.run(Promise.all(Array.from({ length: 6 }, (_, index) => count(index))));
    const total = Number(
      bodyOf(
        await world.run(
          clusters[0]?.tables.get(ref('n'), { body: true }) ?? Promise.resolve(undefined),
        ),
      ),
    );
    // A contended update may have counted, and every successful one has.
    expect(total).toBeGreaterThanOrEqual(counted);
    expect(total).toBeLessThanOrEqual(30);
    expect(counted).toBeGreaterThan(5);
  });

  it('is never served by handoffs', async () => {
    const world = new TestReplicas({ devices: 5 });
    const { tables } = world.cluster();
    world.device(0).faults.down = true;
    world.device(1).faults.down = true;
    const error = await thrownBy(tables.update(ref('a'), () => value('x')));
    expect(error).toMatchObject({ kind: 'unreachable', code: 'no-quorum' });
  });
});

describe('a device that hangs', () => {
  it('delays no request once it is detected', async () => {
    const world = new TestReplicas({ settings: { rowTimeoutMs: 1000 } });
    for (const { faults } of world.devices) faults.delayMsMax = 1;
    const cluster = world.cluster();
    await world.run(cluster.tables.put(ref('a'), value('x')));
    world.device(1).faults.hanging = true;
    const slowest = { put: 0, get: 0 };
    await world.run(
      (async () => {
        for (let step = 0; step < 400; step++) {
          const startMs = world.clock.monotonicMs();
          await cluster.tables.put(ref(`k${step}`), value('x'));
          const putMs = world.clock.monotonicMs();
          await cluster.tables.get(ref(`k${step}`), { body: true });
          const getMs = world.clock.monotonicMs();
          slowest.put = Math.max(slowest.put, putMs - startMs);
          slowest.get = Math.max(slowest.get, getMs - putMs);
          await world.clock.sleep(10);
        }
      })(),
    );
    // Writes use the other two. A read waits for its hedge, never for the deadline.
    expect(slowest.put).toBeLessThan(20);
    expect(slowest.get).toBeLessThan(100);
    expect(cluster.health().devices.find(({ device }) => device === 1)?.state).toBe('aside');
    expect(cluster.health().devices[1]?.inFlight).toBeLessThanOrEqual(1024);
  });
});

describe('machines that are restarted one after the other', () => {
  it('reject no write, however many are in flight when the next machine stops', async () => {
    const world = new TestReplicas();
    for (const { faults } of world.devices) faults.delayMsMax = 5;
    const cluster = world.cluster();
    const putMany = (name: string) =>
      world.run(
        Promise.all(
          Array.from({ length: 100 }, (_, at) =>
            cluster.tables.put(ref(`${name}-${at}`), value('x')),
          ),
        ),
      );
    const [first, second] = [world.device(1), world.device(2)];
    first.faults.down = true;
    await putMany('one');
    expect(cluster.health().devices[1]?.state).toBe('aside');
    first.faults.down = false;
    first.service.connections += 1;
    second.faults.down = true;
    await putMany('other');
    expect(cluster.health().devices.map(({ state }) => state)).toEqual(['ok', 'ok', 'aside']);
  });
});
