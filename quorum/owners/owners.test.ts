/** Writers of one row on three members. */
import { describe, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import type { RowChange } from '../tables.ts';
import { connectionLost, TestMembers } from '../testing/members.ts';
import { rowOf } from '../testing/scripted-replicas.ts';
import { thrownBy } from '../testing/world.ts';

const ref = { table: 't', partition: 'p', sort: 'a' };
const raise: RowChange = (row) => ({ ...rowOf(''), bytes: (row?.bytes ?? 0) + 1 });

function start(seed = 1) {
  const world = new TestMembers({ seed, skewsUs: [3000, 0, -3000] });
  const tables = (at: number) => world.member(at % 3).tables;
  const text = async () => (await world.run(tables(1).get(ref)))?.meta.toString();
  const count = async () => (await world.run(tables(1).get(ref)))?.bytes;
  /** Each writer makes `rounds` calls, one after the other. */
  const race = <T>(
    writers: number,
    rounds: number,
    call: (at: number, nth: number) => Promise<T>,
  ) =>
    world.run(
      Promise.all(
        Array.from({ length: writers }, async (_, at) => {
          const results: T[] = [];
          for (let nth = 0; nth < rounds; nth++) results.push(await call(at, nth));
          return results;
        }),
      ).then((all) => all.flat()),
    );
  const delay = (hopMsMax: number) => {
    for (const { faults } of world.devices) faults.delayMsMax = 2;
    world.hop = async (_, run) => {
      await world.clock.sleep(world.random.unit() * hopMsMax);
      return await run();
    };
  };
  return { world, tables, text, count, race, delay };
}

describe.each([
  ['one owner', true],
  ['three owners', false],
])('with %s', (_, isShared) => {
  test.each([1, 2, 3])('no write fails, and each value is freed once (seed %i)', async (seed) => {
    const { world, tables, text, race, delay } = start(seed);
    if (!isShared) world.owning.clear();
    delay(5);
    const outcomes = await race(isShared ? 9 : 3, 8, (at, nth) =>
      tables(at).put(ref, rowOf(`${at}.${nth}`)),
    );
    const freed = outcomes.flatMap(({ previous }) => previous?.meta.toString() ?? []);
    expect(new Set([...freed, await text()]).size).toBe(freed.length + 1);
    if (isShared) expect(freed).toHaveLength(outcomes.length - 1);
  });

  test.each([1, 2, 3])('a counter equals its updates (seed %i)', async (seed) => {
    const { world, tables, count, race, delay } = start(seed);
    if (!isShared) world.owning.clear();
    delay(5);
    await race(6, 4, (at) => tables(at).update(ref, raise));
    expect(await count()).toBe(24);
  });

  test('exactly one writer gets a lock, and the row is its own', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const { world, tables, text, race, delay } = start(seed);
      if (!isShared) world.owning.clear();
      delay(2);
      const outcomes = await race(3, 1, (at) =>
        tables(at).update(ref, (row) => (row === undefined ? rowOf(`${at}`) : 'keep')),
      );
      expect(outcomes.flatMap(({ changed }, at) => (changed ? `${at}` : []))).toEqual([
        await text(),
      ]);
    }
  });

  test('no update fails while a member is down', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const { world, tables, count, race, delay } = start(seed);
      if (!isShared) world.owning.clear();
      world.kill(0);
      delay(2);
      await race(4, 4, (at) => tables(1 + (at % 2)).update(ref, raise));
      expect(await count()).toBe(16);
    }
  });
});

test('values that wait together share one accept', async () => {
  const { world, tables, race, delay } = start();
  delay(0);
  const outcomes = await race(12, 1, (at) => tables(0).put(ref, rowOf(`${at}`)));
  expect(world.device(0).calls.get('acceptRow')).toBe(2);
  expect(outcomes.filter(({ isReplaced }) => isReplaced)).toHaveLength(10);
});

test('a burst of all members for one bucket is no more refused than without owners', async () => {
  const { tables, race, delay } = start();
  delay(0);
  const outcomes = await race(1500, 1, (at) =>
    tables(at).put({ ...ref, sort: `${at}` }, rowOf('')),
  );
  expect(outcomes).toHaveLength(1500);
});

test('an owner turns away the attempts beyond its share, and their writers run them', async () => {
  const world = new TestMembers({ settings: { inFlightMax: 16 } });
  for (const { faults } of world.devices) faults.delayMsMax = 2;
  const put = (at: number) =>
    world.member(1 + (at % 2)).tables.put({ ...ref, sort: `${at}` }, rowOf(''));
  await world.run(Promise.all(Array.from({ length: 24 }, (_, at) => put(at))));
  expect(world.device(0).calls.get('prepareRow')).toBeUndefined();
});

test('without a quorum, all writers of a row fail within one timeout', async () => {
  const { world, tables } = start();
  for (const at of [1, 2]) world.device(at).faults.hanging = true;
  const writes = Array.from({ length: 16 }, (_, at) =>
    thrownBy(at % 2 === 0 ? tables(0).delete(ref) : tables(0).put(ref, rowOf(''))),
  );
  expect(await world.run(Promise.all(writes))).toEqual(writes.map(() => withCode('no-quorum')));
  expect(world.clock.monotonicMs()).toBeLessThan(6000);
});

describe.each([[[1]], [[0, 1]]])('with one member down and the devices %j full', (full) => {
  async function crowded() {
    const scene = start();
    await scene.world.run(scene.tables(0).put(ref, rowOf('old')));
    for (const at of full) scene.world.device(at).memory.setState('full');
    scene.world.device(2).faults.down = true;
    return scene;
  }
  const large = rowOf('x'.repeat(1000));

  test('a refused write takes nothing from the reserve', async () => {
    const { world, tables } = await crowded();
    const accepts = vi.spyOn(world.device(1).memory, 'acceptRow');
    const failures = [
      await thrownBy(world.run(tables(1).put({ ...ref, sort: 'b' }, large))),
      await thrownBy(world.run(tables(1).update({ ...ref, sort: 'c' }, () => large))),
    ];
    expect(failures).toEqual([withCode('no-quorum'), withCode('no-quorum')]);
    expect(accepts.mock.calls.map(([row]) => row.deleted || row.frees === true)).toEqual([
      false,
      false,
    ]);
  });

  test('a deletion succeeds behind a refused write', async () => {
    const { world, tables } = await crowded();
    const both = [tables(0).put(ref, large), tables(0).delete(ref)].map(thrownBy);
    expect(await world.run(Promise.all(both))).toEqual([withCode('no-quorum'), undefined]);
  });
});

test('a distant writer is not starved by one on the owner', async () => {
  const { world, tables, delay } = start();
  delay(0);
  world.hop = (_, run) => world.clock.sleep(30).then(run);
  let isDone = false;
  const near = async () => {
    while (!isDone) await tables(0).update(ref, raise);
  };
  const far = tables(1)
    .update(ref, raise)
    .finally(() => {
      isDone = true;
    });
  await world.run(Promise.all([near(), far]));
  expect(world.hops).toHaveLength(3);
});

describe('after the loss of its owner', () => {
  /** The owner dies with the first attempt, and `meanwhile` runs before the writer learns that. */
  function dying(reached: readonly number[], meanwhile: () => Promise<unknown>) {
    return (world: TestMembers) => {
      const { hop } = world;
      world.hop = async (attempt) => {
        world.hop = hop;
        for (const at of reached)
          await world.device(at).memory.acceptRow({ ...attempt, expected: undefined });
        world.kill(0);
        await meanwhile();
        throw connectionLost();
      };
    };
  }
  const reaches = [[], [0], [1], [2], [0, 1], [1, 2], [0, 1, 2]].map((one) => [one]);

  test.each(reaches)('an update takes effect once (accepted by %j)', async (reached) => {
    for (const others of [0, 1, 5]) {
      const { world, tables, count } = start();
      dying(reached, async () => {
        for (let nth = 0; nth < others; nth++) await tables(1).update(ref, raise);
      })(world);
      await world.run(tables(2).update(ref, raise));
      expect(await count()).toBe(others + 1);
    }
  });

  test.each(reaches)('a value that was read is not written again (%j)', async (reached) => {
    for (const isRead of [false, true]) {
      const { world, tables, text } = start();
      let wasSeen = false;
      dying(reached, async () => {
        if (isRead) wasSeen = (await tables(1).get(ref)) !== undefined;
        const { previous } = await tables(1).put(ref, rowOf('second'));
        wasSeen ||= previous !== undefined;
      })(world);
      await world.run(tables(2).put(ref, rowOf('first')));
      expect(await text()).toBe(wasSeen ? 'second' : 'first');
    }
  });

  test('an attempt that the owner runs much later has no effect', async () => {
    const { world, tables, text } = start();
    let late: (() => Promise<unknown>) | undefined;
    world.hop = (_, run) => {
      late ??= run;
      return Promise.reject(connectionLost());
    };
    await world.run(tables(1).put(ref, rowOf('first')));
    await world.run(tables(0).put(ref, rowOf('second')));
    expect(await world.run(late?.() ?? expect.unreachable())).toMatchObject({ outcome: 'refused' });
    expect(await text()).toBe('second');
  });

  test('a writer waits for a frozen owner for under half a second, and only once', async () => {
    const { world, tables } = start();
    world.device(0).faults.hanging = true;
    world.hop = () => new Promise(() => undefined);
    await world.run(tables(1).put(ref, rowOf('first')));
    await world.run(tables(1).put({ ...ref, sort: 'b' }, rowOf('second')));
    expect([world.hops, world.clock.monotonicMs() < 500]).toEqual([[0], true]);
  });

  test('the outcome is unknown without a quorum', async () => {
    const { world, tables } = start();
    dying([0, 1], async () => world.kill(1))(world);
    await expect(world.run(tables(2).update(ref, raise))).rejects.toThrow(withCode('no-quorum'));
  });
});

describe('an attempt goes', () => {
  test('to an owner that is only slow, once', async () => {
    const { world, tables } = start();
    world.hop = (_, run) => world.clock.sleep(2000).then(run);
    await world.run(tables(1).put(ref, rowOf('one')));
    expect([world.hops, world.device(1).calls.get('prepareRow')]).toEqual([[0], undefined]);
  });

  test.each<[string, (world: TestMembers) => unknown]>([
    ['is down', (world) => world.kill(0)],
    ['cannot own rows', (world) => world.owning.delete(0)],
    ['is far away', (world) => Object.assign(world.contacts[0] ?? {}, { roundTripMs: 50 })],
  ])('to the second primary if the first %s', async (_, change) => {
    const { world, tables } = start();
    change(world);
    await world.run(tables(2).put(ref, rowOf('one')));
    expect(world.hops).toEqual([1]);
  });

  test('to a distant owner once the writer has met a rival', async () => {
    const { world, tables } = start();
    for (const contact of world.contacts) contact.roundTripMs = 50;
    await world.run(tables(0).put(ref, rowOf('from a clock that is ahead')));
    for (const sort of ['a', 'a', 'b']) await world.run(tables(2).put({ ...ref, sort }, rowOf('')));
    expect(world.hops).toEqual([0, 0]);
  });

  test('by compare-and-set after the loss of an owner that was not the first primary', async () => {
    const { world, tables } = start();
    world.owning.delete(0);
    world.kill(1);
    await world.run(tables(2).put(ref, rowOf('one')));
    expect(world.device(2).calls.get('prepareRow')).toBe(1);
  });

  test("nowhere else after a refusal of the owner's replicas", async () => {
    const { world, tables } = start();
    world.hop = () => Promise.reject(new Failure('busy', 'device-full', 'The storage is full'));
    await expect(world.run(tables(2).put(ref, rowOf('one')))).rejects.toThrow(
      withCode('device-full'),
    );
    expect([world.hops, world.device(2).calls.size]).toEqual([[0], 0]);
  });
});
