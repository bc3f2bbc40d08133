/** Each branch of the register, with a script for the replies. */
import { describe, expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { type AcceptOutcome, type Row, referenceFenceScope, sameVersion } from '#wire';
import { Quorum } from '../quorum.ts';
import { movedBallot } from '../spread/moved-mark.ts';
import type { RowChange } from '../tables.ts';
import { key, rowOf, ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { thrownBy } from '../testing/world.ts';
import { InterruptedWrite } from './row-fences.ts';
import { checkSpace, decide, RowRegister } from './row-register.ts';

const old = { timeUs: 10, coordinator: 2 };
const all = [0, 1, 2];
const write: RowChange = () => rowOf('new');
const keep: RowChange = () => 'keep';

async function start({ holders = all, prepares = '', accepts = '' } = {}) {
  const world = new ScriptedReplicas({ settings: { updateAttemptsMax: 4 } });
  await world.script('prepareRow', prepares).script('acceptRow', accepts).hold(holders, 'old', old);
  const register = new RowRegister(world.core);
  /** The row that a majority holds. */
  const chosen = async () => {
    const rows = await world.rows();
    return rows.find((row) => rows.filter((one) => sameVersion(one?.version, row?.version))[1]);
  };
  const update = (change: RowChange, of = key) => world.run(register.update(of, change));
  return { world, register, chosen, update, backoffs: world.core.backoffs };
}

describe('an update that changes nothing', () => {
  test('writes nothing if a majority has the row', async () => {
    const { world, update } = await start({ holders: [0, 1] });
    expect(await update(keep)).toMatchObject({ changed: false, version: old });
    expect(world.callsOf('acceptRow')).toEqual([0, 0, 0]);
  });

  test.each(['', 'xxx'])('first gets the row onto a majority (%s)', async (accepts) => {
    const { update, chosen } = await start({ holders: [0], accepts });
    const { version } = await update(keep);
    expect(await chosen()).toMatchObject({ version, meta: Buffer.from('old') });
  });

  test('reports no version for a tombstone that it rewrites', async () => {
    const { world, update } = await start({ holders: [] });
    await world.hold([0], undefined, old);
    expect((await update(keep)).version).toBeUndefined();
  });

  test("is not contended by a rival's write after a lost rewrite", async () => {
    const { update } = await start({ holders: [0], accepts: 'xxx', prepares: '... www' });
    expect((await update(keep)).previous?.meta.toString()).toBe('rival');
  });

  test('supersedes its own open attempt', async () => {
    const { update, chosen } = await start({ accepts: 'xxx' });
    const changes = [write, keep];
    const { version } = await update((row) => (changes.shift() ?? keep)(row));
    expect(version).not.toEqual(old);
    expect(await chosen()).toMatchObject({ version, meta: Buffer.from('old') });
  });
});

describe('an update', () => {
  test.each(['lll', 'lxx', 'lxx xxx'])('finishes its open attempt once (%s)', async (accepts) => {
    for (const value of [rowOf('new'), 'delete'] as const) {
      const { update, chosen } = await start({ accepts });
      let decisions = 0;
      const { changed, version } = await update(() => (++decisions === 1 ? value : 'keep'));
      const row = await chosen();
      expect([changed, decisions, row?.deleted]).toEqual([true, 1, value === 'delete']);
      expect(version).toEqual(value === 'delete' ? undefined : row?.version);
    }
  });

  test.each([
    { prepares: 'ppp' },
    { accepts: 'ppp' },
    // No replica has accepted, so the rival's row cannot be based on it.
    { accepts: 'www' },
  ])('overtakes a rival after one backoff (%j)', async (script) => {
    const { update, backoffs } = await start(script);
    expect([(await update(write)).changed, backoffs]).toEqual([true, [1]]);
  });

  test('moves to a later epoch at once', async () => {
    const { world, update, backoffs } = await start();
    await world.hold(all, 'later', { ...old, epoch: 3 });
    expect([(await update(write)).version?.epoch, backoffs]).toEqual([3, []]);
  });

  test('fails on full devices only if no attempt is open', async () => {
    await expect((await start({ accepts: 'fff' })).update(write)).rejects.toThrow(
      withCode('device-full'),
    );
    expect((await (await start({ accepts: 'xxx fff' })).update(write)).changed).toBe(true);
  });

  test.each([
    [{ prepares: '... ddd', accepts: 'xxx' }, true],
    [{ prepares: '... xxx', accepts: 'xxx' }, false],
    [{ prepares: 'ddd' }, false],
  ])('is resumable only if it is fenced with an open attempt (%j)', async (script, expected) => {
    const error = await thrownBy((await start(script)).update(write));
    expect([error instanceof Failure, error instanceof InterruptedWrite]).toEqual([true, expected]);
  });

  test('with a fence does not count devices that are being refilled', async () => {
    const script = { holders: [], accepts: '.rr' };
    const fenced = { ...key, fence: { scope: 'c/00', epoch: 1 } };
    expect((await (await start(script)).update(write)).changed).toBe(true);
    await expect((await start(script)).update(write, fenced)).rejects.toThrow(
      withCode('device-refilling'),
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
});

describe('settling a row', () => {
  test('returns a row that a majority has as it is', async () => {
    const { world, register, backoffs } = await start();
    expect([(await world.run(register.settle(key)))?.version, backoffs]).toEqual([old, []]);
  });

  test.each([{ prepares: 'ppp' }, { accepts: 'xxx' }])('retries (%j)', async (script) => {
    const { world, register, chosen, backoffs } = await start({ holders: [0], ...script });
    expect(await world.run(register.settle(key))).toEqual(await chosen());
    expect(backoffs).toEqual([1]);
  });
});

describe('renewing a row', () => {
  const held: Row = {
    ...rowOf('held'),
    sort: '',
    version: { ...old, timeUs: 11 },
    deleted: false,
    bodyLength: 4,
  };

  test.each([{ prepares: 'ppp' }, { accepts: 'ppp' }])('retries (%j)', async (script) => {
    const { world, register, chosen, backoffs } = await start(script);
    await world.run(register.renew(key, held));
    expect([(await chosen())?.meta, backoffs]).toEqual([held.meta, [1]]);
  });

  test('fails on full devices', async () => {
    const { world, register } = await start({ accepts: 'fff' });
    await expect(world.run(register.renew(key, held))).rejects.toThrow(withCode('device-full'));
  });
});

describe('a row is marked as moved', () => {
  test("not after a rival's promise", async () => {
    const { world, register } = await start({ prepares: 'ppp' });
    expect(await world.run(register.leave(key, old, false))).toBe(false);
  });

  test('and then takes no update', async () => {
    const { world, update } = await start();
    await world.hold(all, undefined, movedBallot({ ...old, timeUs: 11 }));
    await expect(update(write)).rejects.toThrow(withCode('row-moved'));
  });

  test('only in the version that was copied', async () => {
    const { world, register, chosen } = await start();
    const other = { ...old, timeUs: 9 };
    expect(await world.run(register.leave(key, other, false))).toBe(false);
    await expect(world.run(register.leave(key, other, true))).rejects.toThrow(
      withCode('update-contended'),
    );
    expect((await chosen())?.version).toEqual(old);
  });

  test.each([false, true])('only once a majority has the mark (begun: %s)', async (isBegun) => {
    const { world, register, chosen } = await start({ accepts: 'xxx' });
    if (isBegun) await world.hold([0], undefined, movedBallot({ ...old, timeUs: 11 }));
    const leave = () => world.run(register.leave(key, old, false));
    expect([await leave(), await leave(), (await chosen())?.deleted]).toEqual([false, true, true]);
  });
});

test.each([
  ['ffn', 'device-full'],
  ['fx.', 'no-quorum'],
  ['fn.', undefined],
  ['xxn', undefined],
  ['xx.', undefined],
])('an accept with the replies %s is short of space: %s', async (replies, code) => {
  const quorum = new Quorum<AcceptOutcome>(3);
  for (const [device, reply] of [...replies].entries())
    if (reply === 'n') quorum.no(old);
    else if (reply === 'f') quorum.failed(device, new Failure('busy', 'device-full', 'Full'));
    else if (reply === 'x') quorum.failed(device, new Failure('unreachable', 'lost', 'Lost'));
  const error = await thrownBy(Promise.resolve(quorum).then(checkSpace));
  expect(error).toEqual(code && withCode(code));
});

test('a change sees the version of a tombstone only, and may write a second one', () => {
  const row: Row = { ...rowOf(''), sort: '', version: old, deleted: false, bodyLength: 0 };
  const seen: unknown[] = [];
  const again: RowChange = (_, deletedAs) => (seen.push(deletedAs) > 1 ? 'delete-again' : 'keep');
  decide(again, row);
  expect(decide(again, { ...row, deleted: true })).toEqual({ value: undefined });
  expect(seen).toEqual([undefined, old]);
});
