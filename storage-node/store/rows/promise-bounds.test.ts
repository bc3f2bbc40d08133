import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { inEpoch, type RowKey, type Version } from '#wire';
import { withCode } from '../../../common/testing/failures.ts';
import { freshMs } from '../../space/space.ts';
import { SimulatedDevice } from '../../testing/simulated-device.ts';
import type { DeviceStore } from '../device-store.ts';

const random = seededRandom(1);
const nothing = Buffer.alloc(0);
const keyOf = (sort: string, partition = 'päth'): RowKey => ({
  table: 't',
  partition,
  sort,
  hash: 7,
});
const originUs = new SimulatedDevice().clock.nowUs();
const at = (ms: number): Version => ({ timeUs: originUs + ms * 1000, coordinator: 1 });
const floorAt = (ms: number) => ({ outcome: 'superseded', by: { ...at(ms), coordinator: 0 } });

const syncFailure = new Error('the sync failed');

class Store {
  world = new SimulatedDevice();
  private opened: DeviceStore | undefined;
  syncs = 0;
  /** While set, syncs of the log fail. */
  isFailing = false;

  get device(): DeviceStore {
    return this.opened ?? expect.unreachable();
  }

  /** The partition key has had its first promise, which is logged. */
  static async open(): Promise<Store> {
    const store = new Store();
    await store.start(0);
    await store.prepare('first', at(0));
    return store;
  }

  /** Returns how long the opening waited. */
  async start(ms: number): Promise<number> {
    const { clock, disk } = this.world;
    await clock.advance(ms - clock.monotonicMs());
    let waitedMs = 0;
    const sleep = clock.sleep.bind(clock);
    clock.sleep = async (forMs) => {
      waitedMs = forMs;
      clock.sleep = sleep;
    };
    this.opened = await this.world.open(random);
    clock.sleep = sleep;
    disk.faults.before = (operation, path) => {
      if (operation !== 'sync' || !path.endsWith('.log')) return;
      if (this.isFailing) throw syncFailure;
      this.syncs += 1;
    };
    return waitedMs;
  }

  async crash(ms = 10_000, { losesIndex = false } = {}): Promise<number> {
    this.world.crash(random);
    this.world = this.world.next();
    if (losesIndex) await this.world.loseIndex();
    return await this.start(ms);
  }

  async restart(ms = 10_000): Promise<number> {
    await this.device.close();
    this.world = this.world.next();
    return await this.start(ms);
  }

  prepare(sort: string, ballot: Version, partition?: string) {
    return this.device.prepareRow({ ...keyOf(sort, partition), mayBound: true }, ballot);
  }

  accept(key: RowKey, version: Version, copied = false) {
    const content = { deleted: false, meta: nothing, bytes: 0, body: nothing };
    return this.device.acceptRow({ key, version, copied, ...content });
  }

  /** Returns the number of syncs that it took. */
  async update(sort: string, ballot: Version, partition?: string): Promise<number> {
    const before = this.syncs;
    expect((await this.prepare(sort, ballot, partition)).outcome).toBe('promised');
    expect((await this.accept(keyOf(sort, partition), ballot)).outcome).toBe('ok');
    return this.syncs - before;
  }

  async outcomeOf(sort: string, version: Version, partition?: string): Promise<string> {
    return (await this.accept(keyOf(sort, partition), version)).outcome;
  }
}

test('an update takes one sync while its partition key is written, and two after a pause', async () => {
  const store = await Store.open();
  const { clock } = store.world;
  const syncs: number[] = [];
  for (const pauseMs of [0, 1, 1500, 1500, 1500, 3000, 1]) {
    await clock.advance(pauseMs);
    syncs.push(await store.update('a', at(clock.monotonicMs())));
  }
  expect(syncs).toEqual([2, 1, 1, 1, 1, 2, 1]);
  for (let writes = 0; writes < 10; writes++) {
    await clock.advance(1000);
    await store.accept(keyOf('b'), at(clock.monotonicMs()));
  }
  expect(await store.update('a', at(clock.monotonicMs()))).toBe(1);
});

test('a prepare that allows no bound is logged, and leaves no floor', async () => {
  const store = await Store.open();
  for (const sort of ['a', 'b']) await store.device.prepareRow(keyOf(sort), at(5));
  expect(await store.crash(500)).toBe(0);
  expect(await store.accept(keyOf('b'), at(4))).toEqual({ outcome: 'superseded', by: at(5) });
  expect(await store.outcomeOf('c', at(4))).toBe('ok');
});

test('a promise in memory refuses older ballots and writes', async () => {
  const store = await Store.open();
  await store.update('a', at(1));
  await store.prepare('a', at(5));
  // A repeated write must not take the promise with it.
  expect(await store.outcomeOf('a', at(1))).toBe('ok');
  const refusal = { outcome: 'superseded', by: at(5) };
  expect(await store.prepare('a', at(4))).toEqual(refusal);
  expect(await store.accept(keyOf('a'), at(4))).toEqual(refusal);
  expect(await store.outcomeOf('b', at(4))).toBe('ok');
});

test.each([false, true])('a crash makes the bound a floor (index lost: %s)', async (losesIndex) => {
  const store = await Store.open();
  await store.prepare('a', at(5));
  expect(await store.crash(500, { losesIndex })).toBe(1500);
  for (let restarts = 0; restarts < 2; restarts++) {
    expect(await store.prepare('a', at(4))).toEqual(floorAt(2000));
    expect(await store.accept(keyOf('a'), at(4))).toEqual(floorAt(2000));
    expect(await store.accept(keyOf('a'), at(-9000), true)).toEqual(floorAt(2000));
    expect(await store.outcomeOf(`b${restarts}`, at(4), 'other')).toBe('ok');
    await store.world.clock.advance(2000);
    for (const sort of ['c', 'd']) await store.update(sort, at(store.world.clock.monotonicMs()));
    await store.device.compactNow();
    expect(await store.restart()).toBe(0);
  }
});

test('a store does not wait for a floor that a wrong clock has left', async () => {
  const store = await Store.open();
  await store.world.clock.advance(60_000);
  await store.prepare('a', at(60_000));
  expect(await store.crash(0)).toBe(0);
  for (const sort of ['b', 'c']) await store.update(sort, at(62_001));
  await store.crash(0);
  expect(await store.accept(keyOf('a'), at(59_000))).toEqual(floorAt(62_000));
});

test.each(['restart', 'expiry'])('after a clean %s, only the open promises hold', async (end) => {
  const store = await Store.open();
  await store.update('done', at(1));
  await store.prepare('open', at(5));
  if (end === 'restart') expect(await store.restart(100)).toBe(0);
  else {
    await store.world.clock.advance(3000);
    for (const ms of [1, 2, 3, 4]) await store.accept(keyOf('a', 'other'), at(ms));
  }
  expect(await store.crash(100, { losesIndex: true })).toBe(0);
  expect(await store.accept(keyOf('open'), at(4))).toEqual({ outcome: 'superseded', by: at(5) });
  expect(await store.outcomeOf('done', at(2))).toBe('ok');
  await store.world.expectCountedRight(store.device, random);
});

test.each([
  ['is far ahead', at(9000), at(8999)],
  ['has a later epoch', inEpoch(at(5), 2), inEpoch(at(9000), 1)],
])('a promise that %s survives a crash', async (_, ballot, older) => {
  const store = await Store.open();
  await store.update('a', at(1));
  await store.prepare('a', ballot);
  await store.crash();
  expect(await store.accept(keyOf('a'), older)).toEqual({ outcome: 'superseded', by: ballot });
});

test('each partition key gets its floor', async () => {
  const store = await Store.open();
  for (const partition of ['x', 'y'])
    for (const sort of ['a', 'b']) await store.prepare(sort, at(5), partition);
  expect(await store.crash(0)).toBe(2000);
  for (const partition of ['x', 'y'])
    expect(await store.accept(keyOf('b', partition), at(4))).toEqual(floorAt(2000));
});

test('a ballot at the bound is logged, while the bound is written and afterwards', async () => {
  const store = await Store.open();
  // Cached rows keep the order of the prepares.
  for (const sort of ['a', 'b']) await store.outcomeOf(sort, at(0));
  await Promise.all([store.prepare('a', at(1)), store.prepare('b', at(2000))]);
  await store.prepare('c', at(2000));
  await store.crash();
  for (const sort of ['b', 'c'])
    expect(await store.accept(keyOf(sort), at(4))).toEqual({ outcome: 'superseded', by: at(2000) });
});

test('a clock that is set back does not lower a bound', async () => {
  const store = await Store.open();
  await store.prepare('a', at(5));
  await store.world.clock.advance(1000);
  store.world.clock.earliestUs = () => at(-60_000).timeUs;
  await store.outcomeOf('b', at(6));
  await store.crash();
  expect(await store.accept(keyOf('a'), at(4))).toEqual(floorAt(2000));
});

test('a bound that is being lowered takes no promise', async () => {
  const store = await Store.open();
  await store.update('a', at(1));
  await store.world.clock.advance(3000);
  store.isFailing = true;
  await expect(store.outcomeOf('a', at(3000), 'other')).rejects.toBe(syncFailure);
  store.isFailing = false;
  await store.world.clock.advance(freshMs);
  await store.prepare('b', at(5));
  const before = store.syncs;
  await store.prepare('c', at(5));
  expect(store.syncs).toBe(before + 1);
});

test('a floor has the epoch of its promises', async () => {
  const store = await Store.open();
  await store.prepare('a', inEpoch(at(5), 2));
  await store.crash();
  expect(await store.outcomeOf('a', inEpoch(at(9000), 1))).toBe('superseded');
  expect(await store.outcomeOf('a', inEpoch(at(9000), 2))).toBe('ok');
});

test('a bound that could not be written covers nothing', async () => {
  const store = await Store.open();
  store.isFailing = true;
  expect(await Promise.allSettled([store.prepare('a', at(4))])).toMatchObject([
    { status: 'rejected' },
  ]);
  store.isFailing = false;
  await store.world.clock.advance(freshMs);
  await store.outcomeOf('a', at(4), 'other');
  await store.prepare('a', at(5));
  await store.crash();
  expect(await store.outcomeOf('a', at(4))).toBe('superseded');
});

test.each([0, 1])('a failed write does not come back behind a promise (%i)', async (writes) => {
  const store = await Store.open();
  await store.update('a', at(1));
  store.isFailing = true;
  await expect(store.outcomeOf('a', at(2))).rejects.toBe(syncFailure);
  store.isFailing = false;
  await store.world.clock.advance(freshMs);
  if (writes > 0) await store.outcomeOf('b', at(2));
  const before = store.syncs;
  expect(await store.prepare('a', at(3))).toMatchObject({ row: { version: at(1) } });
  const isLogged = store.syncs > before;
  store.world.kill();
  store.world = store.world.next();
  await store.start(10_000);
  expect((await store.device.readRow(keyOf('a'), { body: false }))?.version).toEqual(at(1));
  expect(isLogged).toBe(writes === 0);
});

test('a store that is refilled takes copies below its floor, and nothing else', async () => {
  const store = await Store.open();
  await store.update('a', at(1));
  await store.crash();
  await store.device.markRolledBack(true);
  expect(await store.accept(keyOf('a'), at(5))).toEqual(floorAt(2000));
  expect(await store.accept(keyOf('a'), at(5), true)).toMatchObject({ outcome: 'ok' });
  expect(await store.accept(keyOf('a'), at(4), true)).toEqual({ outcome: 'superseded', by: at(5) });
});

test('a prepare does not return a row whose write fails', async () => {
  const store = await Store.open();
  await store.update('a', at(1));
  store.isFailing = true;
  const both = await Promise.allSettled([store.outcomeOf('a', at(2)), store.prepare('a', at(3))]);
  expect(both.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
});

test('promises beyond the limits are logged', async () => {
  const store = await Store.open();
  const syncsOf = async (count: number, prepare: (n: number) => Promise<unknown>) => {
    await Promise.all(Array.from({ length: count }, (_, n) => prepare(n)));
    const before = store.syncs;
    await prepare(count - 1);
    return store.syncs - before;
  };
  expect(await syncsOf(255, (n) => store.prepare(`${n}`, at(1)))).toBe(0);
  expect(await syncsOf(257, (n) => store.prepare(`${n}`, at(2)))).toBe(1);
  const inOwnPartition = (n: number) => store.prepare('a', at(1), `${n}`);
  await syncsOf(63, inOwnPartition);
  expect(await syncsOf(63, inOwnPartition)).toBe(0);
  await syncsOf(64, inOwnPartition);
  expect(await syncsOf(64, inOwnPartition)).toBe(1);
});

test('callers can neither list nor raise a bound', async () => {
  const store = await Store.open();
  await store.update('a', at(1));
  for (const where of [{}, { after: '' }])
    expect((await store.device.survey({ what: 'fences', limit: 9, ...where })).fences).toEqual([]);
  const raising = store.device.raiseFence({ scope: '\u00000 a', epoch: 1 });
  await expect(raising).rejects.toThrow(withCode('bad-request'));
});
