/** Each branch of the register, with a script for the replies. */
import { describe, expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { type AcceptOutcome, type Row, sameVersion } from '#wire';
import { Quorum } from '../quorum.ts';
import { movedBallot } from '../spread/moved-mark.ts';
import { key, rowOf, ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { thrownBy } from '../testing/world.ts';
import { checkSpace, RowRegister } from './row-register.ts';

const old = { timeUs: 10, coordinator: 2 };
const all = [0, 1, 2];

async function start({ holders = all, prepares = '', accepts = '' } = {}) {
  const world = new ScriptedReplicas({ settings: { updateAttemptsMax: 4 } });
  await world.script('prepareRow', prepares).script('acceptRow', accepts).hold(holders, 'old', old);
  const register = new RowRegister(world.core);
  /** The row that a majority holds. */
  const chosen = async () => {
    const rows = await world.rows();
    return rows.find((row) => rows.filter((one) => sameVersion(one?.version, row?.version))[1]);
  };
  return { world, register, chosen, backoffs: world.core.backoffs };
}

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

describe('reaching a version', () => {
  const wanted = { timeUs: 20, coordinator: 3, epoch: 2 };

  test.each([[all], [[]]])('rewrites an older row, or none (%j)', async (holders) => {
    const { world, register, chosen } = await start({ holders });
    const version = await world.run(register.reach(key, wanted));
    expect(await chosen()).toMatchObject({ version, deleted: holders.length === 0 });
    expect(version?.epoch).toBe(2);
  });

  test('writes nothing if a majority has it', async () => {
    const { world, register } = await start();
    expect(await world.run(register.reach(key, old))).toEqual(old);
    expect(world.callsOf('acceptRow')).toEqual([0, 0, 0]);
  });

  test('names the former version as the source of the rewrite', async () => {
    const { world, register } = await start({ holders: [0] });
    const version = await world.run(register.reach(key, old));
    const row = await world.device(1).memory.readRow(key, { body: false, historySince: old });
    expect(row?.history).toEqual({ accepted: [{ version, source: old }], isComplete: true });
  });

  test.each([{ prepares: 'ppp' }, { accepts: 'xxx' }])('can lose (%j)', async (script) => {
    const { world, register } = await start(script);
    expect(await world.run(register.reach(key, { ...old, timeUs: 11 }))).toBeUndefined();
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
