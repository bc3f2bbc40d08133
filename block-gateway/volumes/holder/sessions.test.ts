import { describe, expect, it, onTestFinished, test } from 'vitest';
import { seededRandom, silentLogger } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { startHoldingRelay } from '../../testing/holding-relay.ts';
import { Client, command, request } from '../../testing/raw-nbd-client.ts';
import { startVolumesFixture } from '../../testing/volumes-fixture.ts';
import { ByteRanges } from './byte-ranges.ts';
import { Sessions } from './sessions.ts';

function holder(isMultiConn = false) {
  const sessions = new Sessions(silentLogger);
  const right = { isHeld: () => true, isFenced: () => false, acquire: async () => {} };
  return (credential = 'a.1', isIscsi = false) => {
    const ending = new AbortController();
    const cut = () => ending.abort();
    const client = { local: isIscsi, remote: true, tls: false };
    const writer = { volume: { id: 'v' }, client, credential, cut, gone: ending.signal };
    const session = sessions.join({ writer, right, isMultiConn });
    const write = async (block: number) =>
      session.admitWriteNow(block, 1)
        ? 'applied'
        : await session.admitWrite(block, 1).then(
            () => 'applied',
            () => (ending.signal.aborted ? 'closed' : 'refused'),
          );
    return { session, write, cut };
  };
}

describe('an earlier connection', () => {
  it.each([
    [false, 'untouched', 9, 'refused'],
    [true, 'written', 1, 'closed'],
    [true, 'read', 2, 'closed'],
    [true, 'untouched', 9, 'applied'],
  ])('multi-conn: %s, writing a block that is %s', async (isMultiConn, _how, block, outcome) => {
    const connect = holder(isMultiConn);
    const old = connect();
    await old.write(0);
    const next = connect();
    next.session.noteRead(2, 1);
    await next.write(1);
    next.cut();
    expect(await old.write(block)).toBe(outcome);
  });

  it.each([
    [false, 'refused'],
    [true, 'closed'],
  ])(
    'is fenced although none of its requests had arrived (iSCSI: %s)',
    async (isIscsi, outcome) => {
      const connect = holder();
      const old = connect('a.1', isIscsi);
      await connect().write(1);
      expect(await old.write(1)).toBe(outcome);
    },
  );

  it('loses a queued write', async () => {
    const connect = holder();
    const queued = await connect().session.admitWrite(1, 1);
    await connect().write(9);
    expect(() => queued.throwIfAborted()).toThrow(withCode('other-writer'));
  });

  it('is not fenced by its own session, a reader or another secret', async () => {
    const connect = holder(true);
    const [one, other] = [connect(), connect()];
    await other.write(1);
    connect().session.noteRead(0, 100);
    await connect('a.2').write(1);
    expect([await one.write(1), await other.write(1)]).toEqual(['applied', 'applied']);
  });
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
  const world = await startVolumesFixture();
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
  const replied = relay.repliedBytes();
  relay.release();
  await until(() => relay.repliedBytes() > replied);
  expect(await next.call({ type: command.read, length: 4096 })).toEqual(block('B'));
  next.socket.destroy();
});
