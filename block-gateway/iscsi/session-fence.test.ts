import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import {
  findKey,
  opcode,
  opcodeOf,
  type Pdu,
  PduReader,
  Sequence,
  taskTagOf,
  withText,
} from './pdu.ts';
import {
  FencedSession,
  heldBytesMax,
  pingMs,
  pingsMissedMax,
  SessionFence,
} from './session-fence.ts';

const silenceMs = (pingsMissedMax + 1) * pingMs;

function pduOf(code: number, tag: number): Pdu {
  const header = Buffer.alloc(48);
  header.writeUInt8(code, 0);
  header.writeUInt32BE(tag, 16);
  header.writeUInt32BE(tag, 20);
  return { header, parts: [header] };
}

function setUp() {
  const clock = new VirtualClock();
  const fence = new SessionFence(clock);
  const applied: number[] = [];
  const logIn = (target = 'disk') => {
    const cuts: string[] = [];
    const pings: number[] = [];
    const session: FencedSession = new FencedSession(fence, target, {
      forward: (pdu) => opcodeOf(pdu) === opcode.command && applied.push(taskTagOf(pdu)),
      ping: (tag) => pings.push(tag),
      cut: (reason) => {
        cuts.push(reason);
        session.abandon();
      },
    });
    return {
      session,
      cuts,
      write: (tag: number) => session.request(pduOf(opcode.command, tag)),
      complete: (tag: number) => session.noteResponse(pduOf(opcode.response, tag)),
      /** Answers the oldest unanswered ping. */
      answer: () => session.request(pduOf(opcode.nopOut, pings.shift() ?? 0)),
    };
  };
  return { clock, fence, applied, logIn };
}

test('a late write is dropped, also if late answers to earlier pings come with it', async () => {
  const { clock, fence, applied, logIn } = setUp();
  const old = logIn();
  await clock.advance(pingMs);
  logIn().write(2);
  old.write(1);
  old.answer();
  await clock.advance(silenceMs);
  expect([applied, old.cuts.length, fence.heldBytes]).toEqual([[2], 1, 0]);
});

test('a live path continues in order once it answers a ping sent after the last login', async () => {
  const { clock, applied, logIn } = setUp();
  const path = logIn();
  logIn();
  path.write(1);
  logIn();
  path.answer();
  path.write(2);
  expect(applied).toEqual([]);
  for (let elapsedMs = 0; elapsedMs < 2 * silenceMs; elapsedMs += pingMs) {
    path.answer();
    await clock.advance(pingMs);
  }
  expect([applied, path.cuts]).toEqual([[1, 2], []]);
});

test('a login to another target holds nothing', () => {
  const { applied, logIn } = setUp();
  const first = logIn();
  first.write(1);
  logIn('other').write(2);
  first.write(3);
  expect(applied).toEqual([1, 2, 3]);
});

test.each(['completes it', 'answers a ping', 'is closed by tgtd'] as const)(
  'a new session waits for the write of an older one until that one %s',
  (event) => {
    const { applied, logIn } = setUp();
    const old = logIn();
    old.write(1);
    logIn().write(2);
    if (event === 'is closed by tgtd') old.session.abandon();
    expect(applied).toEqual([1]);
    if (event === 'completes it') old.complete(1);
    else if (event === 'answers a ping') old.answer();
    else old.session.close();
    expect(applied).toEqual([1, 2]);
  },
);

test('a session that exceeds the limit on held commands is disconnected', () => {
  const { fence, logIn } = setUp();
  const old = logIn();
  logIn();
  const long = pduOf(opcode.command, 1);
  long.header.writeUIntBE(2 ** 23, 5, 3);
  for (let count = 0; count < heldBytesMax / 2 ** 23; count++) old.session.request(long);
  expect([old.cuts.length, fence.heldBytes]).toEqual([1, 0]);
});

test('a ping has the next StatSN, which data without a status does not advance', () => {
  const sequence = new Sequence();
  const response = pduOf(opcode.response, 1);
  response.header.writeUInt32BE(41, 24);
  for (const pdu of [response, pduOf(opcode.dataIn, 2), pduOf(opcode.readyToTransfer, 3)])
    sequence.note(pdu);
  expect(sequence.ping(1).header.readUInt32BE(24)).toBe(42);
});

test.each([1, 47, 48, 50, 1000])('PDUs are reassembled from reads of %i bytes', (size) => {
  const sent = ['', 'a=b\0c', ''].map((text, tag) =>
    Buffer.concat(withText(pduOf(opcode.command, tag), text).parts),
  );
  const stream = Buffer.concat(sent);
  const reader = new PduReader();
  const read: Pdu[] = [];
  for (let at = 0; at < stream.length; at += size)
    read.push(...reader.read(stream.subarray(at, at + size)));
  expect(read.map(({ parts }) => Buffer.concat(parts))).toEqual(sent);
  expect(read.map(taskTagOf)).toEqual([0, 1, 2]);
});

test('of several TargetName keys, the one that tgtd uses counts', () => {
  expect(findKey('x\0TargetName=a\0TargetName=b\0TargetName=c\0', 'TargetName')).toBe('b');
});

test('a target counts as left once all its sessions have logged out, and not in silence', () => {
  const fence = new SessionFence(new VirtualClock());
  const logIn = () => new FencedSession(fence, 'disk', { forward() {}, ping() {}, cut() {} });
  logIn().close();
  expect([...fence.loggedOut]).toEqual([]);
  const [first, second] = [logIn(), logIn()];
  first.request(pduOf(opcode.logout, 1));
  expect([...fence.loggedOut]).toEqual([]);
  second.request(pduOf(opcode.logout, 2));
  expect([...fence.loggedOut]).toEqual(['disk']);
  logIn();
  expect([...fence.loggedOut]).toEqual([]);
});
