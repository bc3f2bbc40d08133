import { describe, expect, it, onTestFinished, test } from 'vitest';
import { seededRandom, silentLogger, systemClock, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { startHoldingRelay } from '../../testing/holding-relay.ts';
import { Client, command, request } from '../../testing/raw-nbd-client.ts';
import { startVolumesFixture } from '../../testing/volumes-fixture.ts';
import { ByteRanges } from './byte-ranges.ts';
import { Sessions } from './sessions.ts';
import { togetherMs } from './sole-writer.ts';

function holder() {
  const clock = new VirtualClock();
  const sessions = new Sessions({ clock, log: silentLogger });
  const connect = (via = 'g1', credential = 'a.1') => {
    const ending = new AbortController();
    const cut = () => ending.abort();
    const client = { local: false, tls: false, via };
    const writer = { volume: { id: 'v' }, client, credential, cut, gone: ending.signal };
    const session = sessions.join(writer, clock.monotonicMs(), true);
    const write = async (block: number) => {
      if (session.admitWriteNow(block, 1)) return 'applied';
      const outcome = session
        .admitWrite(block, 1)
        .then((admitted) => admitted.throwIfAborted())
        .then(
          () => 'applied',
          () => (ending.signal.aborted ? 'closed' : 'answered'),
        );
      await clock.advance(300);
      return await outcome;
    };
    return { session, write, cut, gone: ending.signal };
  };
  return { clock, connect };
}

describe('an earlier connection', () => {
  it.each([
    ['g2', 'untouched', 9, 'closed'],
    ['g1', 'written', 1, 'closed'],
    ['g1', 'read', 2, 'closed'],
    ['g1', 'untouched', 9, 'applied'],
  ])('after a session at %s, writing a block that is %s', async (via, _how, block, outcome) => {
    const { connect } = holder();
    const old = connect();
    await old.write(0);
    const next = connect(via);
    next.session.noteRead(2, 1);
    await next.write(1);
    next.cut();
    expect(await old.write(block)).toBe(outcome);
  });

  it('is fenced although none of its requests had arrived', async () => {
    const { clock, connect } = holder();
    const old = connect();
    await clock.advance(togetherMs + 1);
    await connect().write(1);
    expect(await old.write(1)).toBe('closed');
  });

  it('loses a queued write, and one that its end of stream follows', async () => {
    const { connect } = holder();
    const [one, other] = [connect(), connect()];
    const queued = await one.session.admitWrite(1, 1);
    await connect().write(1);
    expect(() => queued.throwIfAborted()).toThrow(withCode('nbd-gone'));
    const late = other.write(9);
    other.cut();
    expect(await late).toBe('closed');
  });

  it('is not fenced by its own session, a reader or another attachment', async () => {
    const { connect } = holder();
    const [one, other] = [connect(), connect('g2')];
    await other.write(1);
    connect('g3').session.noteRead(0, 100);
    await connect('g3', 'a.2').write(1);
    expect([await one.write(1), await other.write(1)]).toEqual(['applied', 'applied']);
  });
});

test.each([2, 4])('%i live connections that reconnect stop fencing each other', async (count) => {
  const { connect } = holder();
  const live: ReturnType<typeof connect>[] = [];
  let closed = 0;
  for (let turn = 0; turn < 100; turn++) {
    const at = turn % count;
    if ((await live[at]?.write(1)) === 'applied') continue;
    closed += live[at] === undefined ? 0 : 1;
    live[at] = connect(`g${at}`);
    expect(await live[at].write(1)).toBe('applied');
  }
  expect(closed).toBeLessThanOrEqual(count + 2);
});

test('byte ranges cover everything added, and keep a large gap when they are coarsened', () => {
  const random = seededRandom(1);
  const ranges = new ByteRanges();
  const starts = Array.from({ length: 10_000 }, (_, at) => (at % 2) * 3e6 + random.below(1e6));
  for (const start of starts) ranges.add(start, start + 8);
  expect(starts.every((start) => ranges.overlaps(start + 7, start + 8))).toBe(true);
  expect(ranges.overlaps(1e6 + 8, 3e6)).toBe(false);
});

test.each([0, 100])('a write held back on TCP after %i bytes is not applied', async (sent) => {
  // After `togetherMs` the second connection would be another client, and the first stay open.
  const world = await startVolumesFixture({}, { ...systemClock, monotonicMs: () => 0 });
  onTestFinished(() => world.close());
  const { id } = await world.volumes.create({ name: 'v', project: 'p', sizeBytes: 2 ** 20 });
  const { exportName } = await world.volumes.attach({ volume: id });
  const relay = await startHoldingRelay(world.port);
  onTestFinished(relay.close);
  const write = { type: command.write, length: 4096 };
  const block = (text: string) => Buffer.alloc(4096, text);
  const old = new Client(relay.port);
  await old.enter(exportName);
  await old.call(write, block('0'));
  const late = Buffer.concat([request(write), block('A')]);
  // In one TCP segment with the flush, so that the reply shows that the first part has arrived.
  old.socket.cork();
  const flushed = old.call({ type: command.flush }, late.subarray(0, sent));
  old.socket.uncork();
  await flushed;
  relay.hold();
  old.socket.end(late.subarray(sent));
  await until(() => relay.heldBytes() === late.length - sent);
  const next = new Client(world.port);
  await next.enter(exportName);
  await next.call(write, block('B'));
  relay.release();
  await until(() => relay.connections() === 0);
  expect(await next.call({ type: command.read, length: 4096 })).toEqual(block('B'));
  next.socket.destroy();
});
