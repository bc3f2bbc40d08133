/** Each branch of an unconditional write, with a script for the replies. */
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { FailureDomains } from '../failure-domains.ts';
import { rowMoved } from '../spread/moved-mark.ts';
import type { WriteOptions } from '../tables.ts';
import { key, rowOf, ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { thrownBy } from '../testing/world.ts';
import { InterruptedWrite } from './row-fences.ts';
import { RowRegister } from './row-register.ts';
import { RowWriter, unconditionalFailure } from './row-writer.ts';

/** The fourth device is a handoff on a machine of its own. */
function start(accepts: string, failuresMax = 100) {
  const world = new ScriptedReplicas({ devices: 4, settings: { failuresMax } }).script(
    'acceptRow',
    accepts,
  );
  const machines = [0, 1, 2, 3].map((id) => ({
    id,
    region: 1,
    zone: id,
    ip: 'host',
    port: id,
    weight: 1,
  }));
  world.core.placement = { ...world.core.placement, domains: new FailureDomains(machines) };
  const writer = new RowWriter(world.core, new RowRegister(world.core));
  const write = (options: WriteOptions = {}) => world.run(writer.write(key, rowOf('new'), options));
  return { world, writer, write, hasPrepared: () => world.callsOf('prepareRow')[0] !== 0 };
}

test('a rejected write is retried without a Paxos round, the first time at once', async () => {
  const { world, write, hasPrepared } = start('www www');
  await write();
  expect([world.core.backoffs, hasPrepared()]).toEqual([[2], false]);
});

test.each([
  ['ppp', false],
  ['pp.', true],
])('after the replies %s, a write needs a Paxos round: %s', async (accepts, needs) => {
  const { write, hasPrepared } = start(accepts);
  let attempts = 0;
  const allow = () => {
    if (++attempts > 1) throw new Error('withdrawn');
  };
  await thrownBy(write({ allow }));
  expect(hasPrepared()).toBe(needs);
});

test.each(['rr..', '.xx.'])('a write with the replies %s has no majority', async (accepts) => {
  const { world, write } = start(accepts);
  await expect(write()).rejects.toThrow(withCode('no-quorum'));
  expect(world.callsOf('acceptRow')[3]).toBe(0);
});

test('a fenced write that no replica has accepted is neither retried nor resumable', async () => {
  const error = await thrownBy(start('ddp').write());
  expect([error, error instanceof InterruptedWrite]).toEqual([withCode('row-fenced'), false]);
});

test('a write neither calls a suspended primary nor waits for a silent one', async () => {
  const { world, write } = start('x...', 1);
  for (let turn = 0; turn < 2; turn++) await write();
  expect(world.callsOf('acceptRow')[0]).toBe(1);
  const other = start('.h..');
  other.world.silence(1);
  await other.write();
  expect(other.world.clock.monotonicMs()).toBe(0);
});

test('a lost write of a given version fails, and a moved row stays a conflict', async () => {
  const { world, writer } = start('xxx');
  const version = { timeUs: 1, coordinator: 1 };
  await expect(world.run(writer.writeAt(key, undefined, { version }))).rejects.toThrow(
    withCode('no-quorum'),
  );
  expect(unconditionalFailure(rowMoved(key), key)).toEqual(withCode('row-moved'));
});
