/** Each branch of a write, with a script for the replies. */
import { describe, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { referenceFenceScope, sameVersion } from '#wire';
import { fixedPlacement } from '../placement.ts';
import { movedBallot } from '../spread/moved-mark.ts';
import type { RowChange, RowRef, UpdateOptions, WriteOptions } from '../tables.ts';
import { key, rowOf, ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { thrownBy } from '../testing/world.ts';
import { ReplicatedTables } from './replicated-tables.ts';
import { InterruptedWrite } from './row-fences.ts';

const old = { timeUs: 10, coordinator: 2 };
const all = [0, 1, 2];
const write: RowChange = () => rowOf('new');

/** The fourth device is a handoff. */
async function start({ holders = all, prepares = '', accepts = '', failuresMax = 100 } = {}) {
  const world = new ScriptedReplicas({ devices: 4, settings: { failuresMax } });
  await world.script('prepareRow', prepares).script('acceptRow', accepts).hold(holders, 'old', old);
  world.core.hasher.ofPartition = () => key.hash;
  const tables = new ReplicatedTables(world.core);
  /** The row that a majority holds. */
  const chosen = async () => {
    const rows = (await world.rows()).slice(0, 3);
    return rows.find((row) => rows.filter((one) => sameVersion(one?.version, row?.version))[1]);
  };
  const put = (options?: WriteOptions) => world.run(tables.put(key, rowOf('new'), options));
  const update = (change: RowChange, options?: UpdateOptions, ref: RowRef = key) =>
    world.run(tables.update(ref, change, options));
  return { world, tables, chosen, put, update, backoffs: world.core.backoffs };
}

describe('an unconditional write', () => {
  test('is retried without a Paxos round, the first time at once', async () => {
    const { world, put, backoffs } = await start({ accepts: 'www www' });
    await put();
    expect([backoffs, world.callsOf('prepareRow')[0]]).toEqual([[2], 0]);
  });

  test('is made again if only a replica that lagged has accepted it', async () => {
    const { world, put, chosen } = await start();
    const { memory } = world.device(0);
    const ahead = { timeUs: world.clock.nowUs() + 1e6, coordinator: 9 };
    await world.hold([0, 1], 'ahead', ahead);
    expect((await put()).previous?.meta.toString()).toBe('ahead');
    expect((await chosen())?.meta.toString()).toBe('new');
    const { history } = (await memory.readRow(key, { body: false, historySince: ahead })) ?? {};
    expect(history?.accepted).toHaveLength(2);
  });

  test.each(['rr..', '.xx.'])('has no majority with the replies %s', async (accepts) => {
    const { world, put } = await start({ accepts });
    await expect(put()).rejects.toThrow(withCode('no-quorum'));
    expect(world.callsOf('acceptRow')[3]).toBe(0);
  });

  test('that is fenced and nowhere accepted is neither retried nor resumable', async () => {
    const error = await thrownBy((await start({ accepts: 'ddp' })).put());
    expect([error, error instanceof InterruptedWrite]).toEqual([withCode('row-fenced'), false]);
  });

  test('neither calls a suspended primary nor waits for a silent one', async () => {
    const { world, put } = await start({ accepts: 'x...', failuresMax: 1 });
    for (let turn = 0; turn < 2; turn++) await put();
    expect(world.callsOf('acceptRow')[0]).toBe(1);
    const other = await start({ accepts: '.h..' });
    other.world.silence(1);
    await other.put();
    expect(other.world.clock.monotonicMs()).toBe(0);
  });

  test.each([
    { accepts: '..s', previous: 'old' },
    { accepts: '..x', previous: undefined },
    { accepts: '..h', previous: undefined },
  ])('reports as replaced only a row that a majority had (%j)', async ({ accepts, previous }) => {
    const { world, put } = await start({ accepts });
    await world.hold([0], 'open attempt', { ...old, timeUs: 11 });
    const outcome = await put();
    expect(outcome.previous?.meta.toString()).toBe(previous);
    expect(outcome.isPreviousUnknown).toBe(previous === undefined || undefined);
  });

  test('of a given version fails if it is lost', async () => {
    const { world, tables } = await start({ accepts: 'xxx' });
    const writing = tables.putAt(key, undefined, { version: { ...old, timeUs: 11 } });
    await expect(world.run(writing)).rejects.toThrow(withCode('no-quorum'));
  });
});

describe('an update', () => {
  test('that changes nothing only reads', async () => {
    const { world, update } = await start();
    expect(await update(() => 'keep')).toMatchObject({ changed: false, version: old });
    expect([world.callsOf('prepareRow')[0], world.callsOf('acceptRow')[0]]).toEqual([0, 0]);
  });

  test('needs no read of a row that its caller has seen, unless the row has changed', async () => {
    const { world, tables, update } = await start();
    const seen = await world.run(tables.lookUp(key, { body: true }));
    const reads = () => world.callsOf('readRow').reduce((sum, count) => sum + count);
    const append: RowChange = (row) => rowOf(`${row?.body}+`);
    await update(append, { seen });
    expect(reads()).toBe(2);
    expect((await update(append, { seen })).previous?.meta.toString()).toBe('old+');
  });

  test('sees the version of a tombstone only, and may write a second one', async () => {
    const { update } = await start();
    const seen: unknown[] = [];
    const outcomes = [];
    for (const next of ['delete', 'delete', 'delete-again'] as const)
      outcomes.push(await update((_, deletedAs) => (seen.push(deletedAs) > 0 ? next : 'keep')));
    expect(outcomes.map(({ changed }) => changed)).toEqual([true, false, true]);
    expect(seen.map((version) => version !== undefined)).toEqual([false, true, true]);
  });

  test.each(['lll', 'lxx', 'lxx xxx', 'xxx', 'xxx xxx'])(
    'takes effect once after the replies %s',
    async (accepts) => {
      const { update, chosen } = await start({ accepts });
      const { version } = await update((row) => rowOf(`${row?.meta}+`));
      expect(await chosen()).toMatchObject({ version, meta: Buffer.from('old+') });
    },
  );

  test('supersedes its own open attempt before it decides to keep the row', async () => {
    const { update, chosen } = await start({ accepts: 'xxx' });
    const changes = [write];
    const { version } = await update((...row) => changes.shift()?.(...row) ?? 'keep');
    expect(version).not.toEqual(old);
    expect(await chosen()).toMatchObject({ version, meta: Buffer.from('old') });
  });

  test.each([{ prepares: 'ppp' }, { accepts: 'ppp' }, { accepts: 'www' }])(
    'overtakes a rival at once (%j)',
    async (script) => {
      const { update, backoffs } = await start(script);
      expect([(await update(write)).changed, backoffs]).toEqual([true, []]);
    },
  );

  test('builds on a row that its read has missed on a minority', async () => {
    const { world, update, chosen } = await start({ prepares: '.s. .s. .s.' });
    await world.hold([2], 'failed', { ...old, timeUs: 11 });
    await update((row) => rowOf(`${row?.meta}+`));
    expect((await chosen())?.meta.toString()).toBe('failed+');
  });

  test('moves to the epoch of a promise', async () => {
    const { world, update } = await start();
    for (const { memory } of world.devices) await memory.prepareRow(key, { ...old, epoch: 3 });
    expect((await update(write)).version?.epoch).toBe(3);
  });

  test('fails on full devices only if none has accepted it', async () => {
    await expect((await start({ accepts: 'fff' })).update(write)).rejects.toThrow(
      withCode('device-full'),
    );
  });

  test('that most devices have no space for takes nothing from their reserve', async () => {
    const { world, update } = await start();
    for (const at of [1, 2]) world.device(at).memory.setState('full');
    const accepts = [1, 2].map((at) => vi.spyOn(world.device(at).memory, 'acceptRow'));
    const grow = () => update(() => rowOf('new'.repeat(100)));
    await expect(grow()).rejects.toThrow(withCode('no-quorum', 'devices are full'));
    await expect(grow()).rejects.toThrow(withCode('device-full'));
    expect(accepts.flatMap(({ mock }) => mock.calls).some(([row]) => row.frees)).toBe(false);
    expect((await update(() => 'delete')).changed).toBe(true);
  });

  test('outlasts a full queue while it looks for its outcome', async () => {
    const { world, update } = await start({ accepts: 'lll' });
    world.script('readRow', '... bbb bbb');
    expect((await update(write)).previous?.meta.toString()).toBe('old');
  });

  test('is resumed in the new shard if it has followed a marker there', async () => {
    const { world, update } = await start({ holders: [], accepts: 'lll' });
    await world.hold(all, undefined, movedBallot(old));
    const moving = { ...key, passage: { to: 'next', step: 'detect', epoch: 1 } } as const;
    const create: RowChange = (row) => {
      world.script('readRow', 'ddd ddd');
      return row === undefined ? rowOf('new') : 'keep';
    };
    const error = await thrownBy(update(create, {}, moving));
    const resume = error instanceof InterruptedWrite ? error.attempt : expect.unreachable();
    world.script('readRow', '');
    expect((await update(create, { resume }, moving)).changed).toBe(true);
  });

  test('reports an unknown outcome as a missing quorum, and never as a conflict', async () => {
    const { world, update } = await start({ accepts: 'lxx', prepares: '... xxx' });
    world.script('readRow', '... xxx xxx');
    await expect(update(write)).rejects.toThrow(withCode('no-quorum', 'outcome of the write'));
  });

  test.each([
    [{ prepares: '... ddd', accepts: 'xxx' }, true],
    [{ prepares: '... xxx', accepts: 'xxx' }, false],
    [{ prepares: 'ddd' }, false],
  ])('is resumable only if it is fenced with an open attempt (%j)', async (script, expected) => {
    const error = await thrownBy((await start(script)).update(write));
    expect([error instanceof Failure, error instanceof InterruptedWrite]).toEqual([true, expected]);
  });

  test('that is resumed does not decide again if it has taken effect', async () => {
    const { world, update } = await start({ accepts: 'lll' });
    world.script('readRow', '... ddd ddd');
    const error = await thrownBy(update(write));
    const resume = error instanceof InterruptedWrite ? error.attempt : expect.unreachable();
    world.script('readRow', '');
    expect(await update(() => expect.unreachable(), { resume })).toMatchObject({
      changed: true,
      previous: { version: old },
    });
  });

  test('with a fence does not count devices that are being refilled', async () => {
    const script = { holders: [], accepts: '.rr' };
    const fenced = { ...key, fence: { scope: 'c/00', epoch: 1 } };
    expect((await (await start(script)).update(write)).changed).toBe(true);
    await expect((await start(script)).update(write, {}, fenced)).rejects.toThrow(
      withCode('no-quorum'),
    );
  });

  test('is not repeated after the reference fence has rejected it', async () => {
    const { world, update } = await start();
    for (const { memory } of world.devices)
      await memory.raiseFence({ scope: referenceFenceScope, epoch: 9 });
    await expect(update(() => ({ ...rowOf('new'), heldSinceUs: 8 }))).rejects.toMatchObject({
      facts: { referenceFenceUs: 9 },
    });
  });

  test('is refused by a row that has moved', async () => {
    const { world, update } = await start();
    await world.hold(all, undefined, movedBallot({ ...old, timeUs: 11 }));
    await expect(update(write)).rejects.toThrow(withCode('row-moved'));
  });

  test.each(['', 'w'])('of a single replica needs no promise (%s)', async (accepts) => {
    const { world, update } = await start({ accepts });
    world.core.placement = fixedPlacement([0]);
    await update((row) => rowOf(`${row?.meta}+`));
    expect((await world.rows())[0]?.meta.toString()).toBe(accepts ? 'rival+' : 'old+');
    expect(world.callsOf('prepareRow')[0]).toBe(0);
  });
});
