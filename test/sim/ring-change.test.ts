/** A ring change must move all data before it reports `done`, since operators then pull disks. */
// @slow

import { describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { encodeMap } from '#membership/cluster-map';
import { ensureTable } from '#membership/disks/code-table';
import { newDevice } from '#membership/ring/new-devices';
import { targetOf } from '#membership/ring/ring-plan';
import { withoutAsking } from '#membership/status/survival';
import { version } from '#membership/version';
import { fragmentId } from '#quorum';
import { Ring } from '#ring';
import { ChangingCluster, code } from './changing-cluster.ts';

const equal = (count: number) => Array.from({ length: count }, () => 1);
const pairsOf = (ids: number[]) =>
  ids.flatMap((one) => ids.slice(0, one).map((other) => [one, other]));
const widthsOf = ({ membership }: ChangingCluster) =>
  membership.map.ring.tables.map(({ rows }) => rows.length);

async function filled(weights: readonly number[], full?: number): Promise<ChangingCluster> {
  const store = new ChangingCluster(weights);
  if (full !== undefined) store.world.memory(full).setState('full');
  await store.write(20);
  return store;
}

describe.each([
  ['the formula, beside release 0.6', '0.6.0', []],
  ['a table, in a ring that doubles', version, [6]],
])('fragments that are placed by %s', (_, release, widths) => {
  test.each([
    ['have left the devices that are removed', { remove: ['d1', 'd4', 'd5'] }, [0, 3, 4]],
    ['have left the devices that are drained', { weights: { d1: 0, d4: 0, d5: 0 } }, [0, 3, 4]],
    ['stay readable while new weights move them', { weights: { d1: 3, d2: 2, d9: 5 } }, []],
  ])('%s', async (_title, request, pulled) => {
    const store = await filled(equal(9));
    store.releases = [release];
    const slow = await store.cluster.blobs.open({ code });
    await slow.append([store.data.subarray(0, 2_000)]);
    await store.apply(request);
    await store.runUntil();
    // This write began before the change, and goes to devices that have left.
    await slow.append([store.data.subarray(2_000)]);
    store.ids.push((await slow.commit()).id);
    for (const device of pulled) store.world.away.add(device);
    await store.expectReadable();
    expect(widthsOf(store)).toEqual(widths);
    expect(store.membership.map.ring.doublings > 0).toBe(widths.length > 0);
  });
});

describe('a full device', () => {
  test.each([
    ['a device is added', []],
    ['a dead device is removed', ['d3']],
  ])('that lacks replicas and fragments holds up no wave while %s', async (_, remove) => {
    const store = await filled([...equal(8), 0], 0);
    if (remove.length > 0) store.world.away.add(2);
    // With a smaller share, nothing arrives on it.
    await store.apply({ weights: { d1: 0.5, d9: 1 }, remove });
    await store.runUntil();
    expect(store.change.progress().state).toBe('done');
    expect((await store.holdings())[0]).toEqual([]);
    await store.expectReadable();
  });

  test('holds up a reduction of the replicas, in which nothing arrives to replace it', async () => {
    const store = await filled(equal(6), 0);
    await store.apply({ replicas: 2 });
    await store.runUntil(() => store.change.progress().full?.includes('d1') === true);
    for (let pass = 0; pass < 50; pass++) await store.repair();
    expect(store.change.progress()).toMatchObject({ state: 'running', waits_for: ['d1'] });
    expect(store.membership.map.ring.replicaCount).toBeGreaterThan(2);
    store.world.memory(0).setState('ok');
    await store.runUntil();
    await store.expectReadable();
  });

  test('gives its moves to the others, if it was to receive data', async () => {
    const store = await filled([...equal(7), 0]);
    await store.apply({ weights: { d8: 1, d2: 0 } });
    store.world.memory(7).setState('full');
    await store.repairUntil();
    const holdings = await store.holdings();
    expect([store.change.progress().state, holdings[1], holdings[7]]).toEqual(['done', [], []]);
    await store.expectReadable();
  });

  test('that stays holds up no drain, although it lacks what the drained device has', async () => {
    const store = await filled(equal(9), 0);
    await store.apply({ weights: { d2: 0, d3: 0 } });
    await store.repairUntil();
    expect((await store.holdings()).slice(0, 3).flat()).toEqual([]);
    await store.expectReadable();
  });

  test('that a drain cannot do without is named', async () => {
    const store = await filled(equal(7), 0);
    await store.apply({ weights: { d1: 0.5, d2: 0 } });
    for (let pass = 0; pass < 100; pass++) await store.repair();
    expect(store.change.progress()).toMatchObject({ state: 'running', full: ['d1'] });
    store.world.memory(0).setState('ok');
    await store.repairUntil();
    await store.expectReadable();
  });

  test.each([
    ['device', [...equal(7), 0], { d1: 0.5, d7: 4, d8: 1 }, (id: number) => id],
    ['machine', equal(12), { d1: 0.5, d10: 3, d11: 3, d12: 3 }, (id: number) => Math.floor(id / 3)],
  ])('lets no wave crowd a %s that has its fragments', async (_, weights, next, machineOf) => {
    const store = new ChangingCluster(weights, machineOf);
    store.world.memory(0).setState('full');
    await store.write(40);
    await store.apply({ weights: next });
    await store.repairUntil();
    await store.pass();
    const holdings = await store.holdings();
    const coded = store.ids.filter((_, at) => at % 2 === 1);
    const machines = [...Map.groupBy(weights.keys(), machineOf).values()];
    const losses = machines.length === weights.length ? pairsOf([...weights.keys()]) : machines;
    const left = losses.flatMap((lost) => {
      const kept = new Set(holdings.filter((_, device) => !lost.includes(device)).flat());
      return coded.map(
        (id) => [0, 1, 2, 3, 4, 5].filter((at) => kept.has(fragmentId(id, at))).length,
      );
    });
    expect(Math.min(...left)).toBe(code.k);
  });

  test('that alone can take the data is named, waits outside a wave, and can be undone', async () => {
    const store = await filled([...equal(6), 0], 6);
    await store.apply({ weights: { d1: 0, d7: 1 } });
    for (let pass = 0; pass < 40; pass++) await store.repair();
    expect(store.change.progress()).toMatchObject({ waits_for: ['d7'], full: ['d7'] });
    // Garbage is collected only then.
    expect(store.membership.map.next).toBeUndefined();
    await store.undo();
    // A repeated undo changes nothing.
    store.change.undo();
    await store.runUntil();
    expect(store.change.progress()).toMatchObject({ state: 'undone', waits_for: [] });
    expect(store.membership.map.ring.devices[6]?.weight).toBe(0);
    await store.expectReadable();
  });
});

describe('a store that is filled until it refuses writes', () => {
  async function full(weights: readonly number[], bytes: number): Promise<ChangingCluster> {
    const store = new ChangingCluster(weights);
    store.limit(bytes);
    await store.fill();
    await store.repair();
    return store;
  }

  test('takes a disk, although handoffs have filled those that are to receive fragments', async () => {
    const store = await full([...equal(12), 0], 300_000);
    await store.apply({ weights: { d13: 1 } });
    await store.repairUntil();
    await store.expectReadable();
  });

  test.each([10, 14])('of %i disks takes one more, and then writes', async (count) => {
    const store = await full([...equal(count), 0], 200_000);
    const added = newDevice(store.membership.map.ring.device(count));
    await store.change.addDevices([added], new AbortController().signal);
    await store.apply({});
    await store.repairUntil();
    const stored = store.ids.length;
    await store.fill();
    expect(store.ids.length).toBeGreaterThan(stored);
    await store.expectReadable();
  });

  test('loses a dead disk once it has got new ones, as the refusal advises', async () => {
    const store = await full([...equal(8), 0, 0, 0], 150_000);
    store.world.away.add(2);
    await expect(store.apply({ remove: ['d3'] })).rejects.toThrow(withCode('ring-too-small'));
    await store.apply({ weights: { d9: 1, d10: 1, d11: 1 } });
    await store.repairUntil(() => store.change.progress().waits_for.length > 0);
    await store.repair();
    expect(store.change.progress()).toMatchObject({ waits_for: ['d3'], full: [] });
    await store.apply({ remove: ['d3'] });
    await store.repairUntil();
    await store.expectReadable();
  });

  test('takes disks during an undo that has no room', async () => {
    const store = await full([...equal(6), 0, 0, 0], 150_000);
    const { change, membership } = store;
    await store.apply({ weights: { d7: 1 } });
    await store.repairUntil(() => change.progress().wave > 0);
    change.pause();
    await store.repairUntil(() => membership.map.next === undefined);
    await store.repair();
    await store.fill();
    await store.undo();
    for (let pass = 0; pass < 20; pass++) await store.repair();
    expect(change.progress().state).toBe('undoing');
    await expect(store.apply({})).rejects.toThrow(withCode('ring-change-running'));

    const { signal } = new AbortController();
    for (const id of [6, 7, 8])
      await change.addDevices([newDevice(change.origin().device(id))], signal);
    await store.apply({});
    await store.repairUntil();
    expect(membership.map.ring.devices.map((one) => one?.weight)).not.toContain(0);
    await store.expectReadable();
  });
});

test('a device that is added during a change outlasts it', async () => {
  const store = await filled([...equal(7), 0]);
  const { change, membership } = store;
  await store.apply({ weights: { d8: 1 } });
  await store.untilWave();
  const added = newDevice({ ...membership.map.ring.device(0), id: 8, device: 'd9' });
  await change.addDevices([added], new AbortController().signal);
  await store.runUntil(() => change.progress().wave > 0);
  expect(membership.map.ring.devices[8]).toMatchObject({ weight: 0, meta: added.meta });
  await store.runUntil();
  expect(membership.map.ring.devices[8]).toMatchObject({ weight: 0, meta: added.meta });
});

test('a wave that moves only fragments names the absent device that it waits for', async () => {
  const store = await filled([...equal(7), 0]);
  const weights = { weights: { d8: 1 }, remove: [] };
  const { ring } = store.membership.map;
  const { devices } = targetOf(ring, weights);
  store.world.away.add(7);
  const next = new Ring({ ...ring, devices });
  await store.membership.change((map) => ({ ...map, next }), new AbortController().signal);
  await store.repair();
  expect(store.change.progress()).toMatchObject({ partitions: 0, waits_for: ['d8'], full: [] });
});

test('nearly full devices release the space of a wave before the next begins', async () => {
  const store = await filled([...equal(7), 0]);
  for (let device = 0; device < 7; device++) store.reportFree(device, 10_000);
  const { change } = store;
  const countCopies = async () => (await store.holdings()).flat().length;
  const counts = [await countCopies()];
  await store.apply({ weights: { d8: 4 } });
  // Between the waves, no pass runs but those of the change itself.
  for (await store.untilWave(); change.isRunning; await store.untilWave()) {
    counts.push(await countCopies());
    await store.repair();
  }
  expect(counts.length).toBeGreaterThan(2);
  expect(new Set(counts).size).toBe(1);
  expect((await store.holdings())[7]).not.toEqual([]);
});

test('a change ends after the release of its copies, so the next plan is exact', async () => {
  const store = await filled([...equal(7), 0]);
  const { change } = store;
  const copies = (await store.holdings()).flat().length;
  for (const weights of [{ d8: 1 }, { d2: 0.1 }]) {
    const { bytes } = await store.apply({ weights });
    // No pass runs between the waves, as on a busy machine.
    for (await store.untilWave(); change.isRunning; await store.untilWave()) await store.repair();
    expect((await store.holdings()).flat()).toHaveLength(copies);
    expect(change.progress().moved_bytes).toBe(bytes);
  }
});

test('a plan counts fragments, and a change that does not fit is refused', async () => {
  const store = await filled([...equal(7), 0]);
  const request = { weights: { d8: 1 }, remove: [] };
  const plan = await store.plan(request);
  const arriving = plan.devices.find(({ device }) => device === 'd8')?.arriving_bytes ?? 0;
  expect([plan.lacks, (plan.fragments_moved ?? 0) > 0]).toEqual([undefined, true]);
  store.reportFree(7, arriving - 100);
  await expect(store.apply(request)).rejects.toThrow(
    withCode('ring-too-small', 'it lacks 100 B on d8'),
  );
  expect(store.change.isRunning).toBe(false);
  store.reportFree(7, arriving);
  await store.apply(request);
  while (store.change.isRunning) await store.repair();
  expect((await store.world.memory(7).status()).usedBytes).toBe(arriving);
});

describe('a code that is about to be used', () => {
  const prepare = async (store: ChangingCluster) => {
    const prepared = ensureTable(store.parts, code);
    await Promise.race([prepared, until(() => store.change.isRunning)]);
    while (store.change.isRunning) await store.repair();
    await prepared;
    return widthsOf(store);
  };

  test('gets a balanced table, and the replicas stay', async () => {
    const store = new ChangingCluster(equal(8));
    const { rows } = store.membership.map.ring;
    expect(await prepare(store)).toEqual([6]);
    const { ring } = store.membership.map;
    const entries = ring.tables.flatMap((table) => table.rows.flatMap((row) => [...row]));
    const counts = [...Map.groupBy(entries, (id) => id).values()].map(({ length }) => length);
    expect(counts).toEqual(equal(8).map(() => 12));
    expect(ring.rows).toEqual(rows);
  });

  test('gets it in a change that can be undone', async () => {
    const store = new ChangingCluster(equal(8));
    const prepared = ensureTable(store.parts, code);
    await until(() => store.change.isRunning);
    await store.untilWave();
    await store.undo();
    await store.repairUntil();
    await prepared;
    expect(store.change.progress().state).toBe('undone');
  });

  test('keeps the formula if fragments are stored, or an older release runs', async () => {
    const [stored, mixed] = [await filled(equal(8)), new ChangingCluster(equal(8))];
    mixed.releases = ['0.6.0'];
    expect([await prepare(stored), await prepare(mixed)]).toEqual([[], []]);
  });
});

describe('release 0.6', () => {
  test.each(['0.6.0', ''])('can follow a change while a machine reports %j', async (release) => {
    const store = await filled([...equal(7), 0]);
    store.releases = [version, release];
    await store.apply({ weights: { d8: 1 } });
    await store.runUntil();
    expect(encodeMap(store.membership.map).version).toBe(1);

    store.releases = [version, version];
    await store.apply({});
    await store.runUntil();
    expect(encodeMap(store.membership.map).version).toBe(2);
    await store.expectReadable();
  });

  test.each(['continued', 'redirected', 'undone'])(
    'may leave fragments in the middle of a wave, which is then %s',
    async (sequel) => {
      const store = await filled([...equal(7), 0, 0]);
      const { change } = store;
      store.releases = ['0.6.0'];
      await store.apply({ weights: { d8: 1 } });
      await store.untilWave();
      // These are on the next primaries only, and the earlier ones on the former.
      await store.write(10);

      store.releases = [version];
      if (sequel === 'undone') change.undo();
      if (sequel === 'redirected') {
        const request = { weights: { d9: 1 }, remove: [] };
        const target = targetOf(change.finalRing(), request, { growth: { widths: [6] } });
        await change.redirect(async () => ({ target: withoutAsking(target), plannedBytes: 0 }));
      }
      await store.runUntil();
      await store.repair();
      store.world.away.add(0).add(sequel === 'undone' ? 7 : 1);
      await store.expectReadable(store.ids.filter((_, at) => at % 2 === 1));
      expect(widthsOf(store)).toEqual(sequel === 'redirected' ? [6] : []);
    },
  );
});
