import { expect, test } from 'vitest';
import { seedsOf } from '../../common/testing/cases.ts';
import type { Cluster } from '../cluster.ts';
import { KeyHasher } from '../key-hash.ts';
import { keyOf } from '../rows/row-key.ts';
import type { RowRef, Tables } from '../tables.ts';
import { isLinearizable } from '../testing/history.ts';
import { client, Recorder, ref } from '../testing/row-clients.ts';
import { salt, TestReplicas } from '../testing/world.ts';

/** The row's location at each step of the move. */
const steps: readonly Partial<RowRef>[] = [
  {},
  { passage: { to: 'q', step: 'detect' } },
  { passage: { to: 'q', step: 'seal' } },
  { passage: { to: 'q', step: 'carry' } },
  { partition: 'q' },
];

/** A process that learns of each step with a delay, and tracks its operations in flight. */
class Follower {
  step = 0;
  private readonly running: number[] = [];

  oldest(): number {
    return Math.min(this.step, ...this.running);
  }

  over(cluster: Cluster): Cluster {
    const { tables } = cluster;
    const at = async <T>(run: (here: RowRef) => Promise<T>): Promise<T> => {
      const { step } = this;
      this.running.push(step);
      try {
        return await run({ ...ref, ...steps[step] });
      } finally {
        this.running.splice(this.running.indexOf(step), 1);
      }
    };
    const moving: Tables = {
      list: tables.list,
      totals: tables.totals,
      checkHandoffs: tables.checkHandoffs,
      carry: tables.carry,
      raiseFence: tables.raiseFence,
      putAt: tables.putAt,
      get: (_, want) => at((here) => tables.get(here, want)),
      lookUp: (_, want) => at((here) => tables.lookUp(here, want)),
      put: (_, value, options) => at((here) => tables.put(here, value, options)),
      delete: (_, options) => at((here) => tables.delete(here, options)),
      update: (_, change, want) => at((here) => tables.update(here, change, want)),
    };
    return { ...cluster, tables: moving };
  }
}

async function carryAll({ tables }: Cluster): Promise<void> {
  const place = () => ({ from: 'p', to: 'q' });
  const request = { table: ref.table, leaving: ['p'], after: '', limit: 10, deletedSinceUs: 0 };
  await tables.carry({ ...request, atOnceMax: 128, place });
}

async function move(
  world: TestReplicas,
  mover: Cluster,
  followers: readonly Follower[],
): Promise<void> {
  const all = async (step: number) => {
    while (followers.some((one) => one.oldest() < step)) await world.clock.sleep(1);
  };
  for (let step = 1; step < steps.length; step++) {
    const heard = followers.map(async (follower) => {
      await world.clock.sleep(world.random.unit() * 20);
      follower.step = step;
    });
    // Rows are moved while some processes are still at the previous step.
    if (step === 3) await carryAll(mover);
    await Promise.all(heard);
    await all(step);
  }
}

async function play(seed: number) {
  const settings = { rowTimeoutMs: 60, failuresMax: 1000, hedgeFloorMs: 5 };
  const world = new TestReplicas({ seed, replicas: 3, devices: 3, settings });
  for (const { faults } of world.devices) {
    faults.delayMsMax = seed % 7;
    faults.answerLoss = seed % 5 === 0 ? 0.04 : 0;
  }
  const recorder = new Recorder(world);
  const followers = [0, 40_000, -25_000].map((skewUs, index) => {
    const follower = new Follower();
    const cluster = follower.over(world.cluster(skewUs));
    const name = 'abc'[index] ?? '';
    return { follower, done: client(world, cluster, recorder, { name, restMsMax: 30 }) };
  });
  const mover = world.cluster(-10_000);
  const moved = (async () => {
    await world.clock.sleep(world.random.unit() * 30);
    for (let tries = 0; ; tries++)
      try {
        await move(
          world,
          mover,
          followers.map(({ follower }) => follower),
        );
        return;
      } catch (error) {
        if (tries === 20) throw error;
      }
  })();
  await world.run(Promise.all([moved, ...followers.map(({ done }) => done)]));
  return recorder.history;
}

test('a row is linearizable while it moves, with processes at different steps', async () => {
  for (const seed of seedsOf({ usual: 60, all: 1000 })) {
    const history = await play(seed);
    if (isLinearizable(history)) continue;
    const told = [...history].sort((a, b) => a.start - b.start);
    const lines = told.map(
      ({ what, start, end }) => `${start.toFixed(2)}–${end.toFixed(2)} ${what}`,
    );
    expect.unreachable(`seed ${seed} is not linearizable:\n${lines.join('\n')}`);
  }
});

test('a write that a handoff accepted before the move and returns afterwards is not lost', async () => {
  const world = new TestReplicas({ replicas: 3, devices: 3 });
  const cluster = world.cluster();
  const rowOf = (text: string) => ({
    meta: Buffer.from(text),
    bytes: 0,
    body: Buffer.alloc(0),
  });
  const textAt = async (partition: string) =>
    (await cluster.tables.get({ ...ref, partition }))?.meta.toString();
  await world.run(
    (async () => {
      await cluster.tables.put(ref, rowOf('old'));
      // A newer version that no primary has.
      const { version } = await cluster.tables.put({ ...ref, sort: 'other' }, rowOf('new'));
      await world.clock.sleep(1_000);
      await carryAll(cluster);
      expect(await textAt('q')).toBe('old');
      const key = keyOf(new KeyHasher(salt), ref);
      for (const { service } of world.devices)
        await service.acceptRow({ key, version, deleted: false, copied: true, ...rowOf('new') });
      await carryAll(cluster);
      expect(await textAt('q')).toBe('new');
    })(),
  );
});

test('a copy that the new shard refuses does not hide a write to the old one', async () => {
  const world = new TestReplicas({ replicas: 3, devices: 3 });
  const [behind, ahead] = [world.cluster(), world.cluster()];
  const rowOf = (text: string) => ({ meta: Buffer.from(text), bytes: 0, body: Buffer.alloc(0) });
  const { version } = await world.run(behind.tables.put(ref, rowOf('old')));
  const moved = { ...ref, partition: 'q' };
  let racing: Promise<unknown> | undefined;
  for (const { service, memory } of world.devices) {
    await memory.prepareRow(keyOf(new KeyHasher(salt), moved), { ...version, epoch: 1 });
    const accept = service.acceptRow.bind(service);
    service.acceptRow = async (write) => {
      if (write.key.partition === 'q') {
        racing ??= behind.tables.put({ ...ref, ...steps[1] }, rowOf('new'));
        await racing;
      }
      return accept(write);
    };
  }
  const sealing = ahead.tables.update({ ...ref, ...steps[2] }, () => 'keep');
  const [sealed] = await world.run(Promise.allSettled([sealing]));
  await world.run(carryAll(ahead));
  expect((await world.run(ahead.tables.get(moved)))?.meta.toString()).toBe('new');
  expect(sealed).toMatchObject({ reason: { kind: 'busy', code: 'row-promised' } });
});

test.each([true, false])('a read repeats an outdated copy (with body: %s)', async (body) => {
  const world = new TestReplicas({ replicas: 3, devices: 3 });
  const cluster = world.cluster();
  const rowOf = (text: string) => ({ meta: Buffer.from(text), bytes: 0, body: Buffer.from(text) });
  const { version } = await world.run(cluster.tables.put(ref, rowOf('old')));
  await world.device(0).memory.acceptRow({
    key: keyOf(new KeyHasher(salt), ref),
    version: { ...version, timeUs: version.timeUs + 1 },
    deleted: false,
    ...rowOf('failed'),
  });
  world.device(0).faults.down = true;
  await world.run(carryAll(cluster));
  world.device(0).faults.down = false;
  world.device(2).faults.down = true;
  for (const { memory } of world.devices) memory.setState('full');
  const { tables } = world.cluster();
  const moving = await world.run(tables.get({ ...ref, ...steps[3] }, { body }));
  expect(moving?.meta.toString()).toBe('failed');
  const moved = await world.run(tables.get({ ...ref, ...steps[4] }, { body: true }));
  expect(moved).toMatchObject(rowOf('failed'));
});

test('a tombstone has the same version in the old and the new shard', async () => {
  const world = new TestReplicas({ replicas: 3, devices: 3 });
  const { tables } = world.cluster();
  const value = { meta: Buffer.from('m'), bytes: 0, body: Buffer.from('body') };
  await world.run(
    (async () => {
      expect(await tables.lookUp(ref)).toEqual({ row: undefined, deletedAs: undefined });
      await tables.put(ref, value);
      const found = await tables.lookUp(ref, { body: true });
      expect(found).toMatchObject({ row: value, deletedAs: undefined });
      const { version } = await tables.delete(ref);
      const seen: unknown[] = [];
      for (const step of steps) {
        const here = { ...ref, ...step };
        seen.push((await tables.lookUp(here)).deletedAs);
        await tables.update(here, (_, deletedAs) => {
          seen.push(deletedAs);
          return 'keep';
        });
      }
      expect(seen).toEqual(steps.flatMap(() => [version, version]));
    })(),
  );
});

test.each([2, 3])('with %i full devices, a move fails as full at its first row', async (full) => {
  const world = new TestReplicas();
  const cluster = world.cluster();
  const value = { meta: Buffer.alloc(8), bytes: 0, body: Buffer.alloc(0) };
  const sorts = ['a', 'b', 'c', 'd'];
  for (const sort of sorts) await world.run(cluster.tables.put({ ...ref, sort }, value));
  for (const { memory } of world.devices.slice(0, full)) memory.setState('full', 0);
  const { calls } = world.device(0);
  calls.clear();
  await expect(world.run(carryAll(cluster))).rejects.toMatchObject({ code: 'device-full' });
  expect(calls.get('acceptRow')).toBe(1);

  for (const { memory } of world.devices) memory.setState('ok');
  await world.run(carryAll(cluster));
  const moved = await world.run(cluster.tables.totals(ref.table, 'q'));
  expect(moved.rows).toBe(sorts.length);
});

test('no row moves to a quorum of devices that are nearly full', async () => {
  const world = new TestReplicas();
  const cluster = world.cluster();
  const value = { meta: Buffer.alloc(8), bytes: 0, body: Buffer.alloc(0) };
  await world.run(cluster.tables.put(ref, value));
  const setFree = (device: number, freeBytes: number) => {
    const { service, memory } = world.device(device);
    service.status = async () => ({ ...(await memory.status()), freeBytes });
  };
  const moved = async () => (await world.run(cluster.tables.totals(ref.table, 'q'))).rows;
  for (const device of [0, 1]) setFree(device, 2 ** 20);
  await expect(world.run(carryAll(cluster))).rejects.toMatchObject({ code: 'device-full' });
  expect(await moved()).toBe(0);
  setFree(1, 2 ** 30);
  await world.run(carryAll(cluster));
  expect(await moved()).toBe(1);
});
