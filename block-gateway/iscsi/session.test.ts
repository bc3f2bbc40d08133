/** Sessions on a real volume: fencing, the holder, task management and atomicity. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import { blockCdb, encode, RawInitiator, startIscsiFixture } from '../testing/raw-initiator.ts';
import { commandWindow } from './connection.ts';
import { pingMs, pingsMissedMax } from './liveness.ts';
import { field, newHeader, opcode, opcodeOf, type Pdu, PduReader, taskTagOf } from './pdu.ts';
import { packed, transferBytesMax } from './scsi/command.ts';
import { unitBytesMax, unitTasksMax } from './scsi/logical-unit.ts';
import { sense, status } from './scsi/sense.ts';

let fixture: Awaited<ReturnType<typeof startIscsiFixture>>;
beforeEach(async () => {
  fixture = await startIscsiFixture();
});
afterEach(() => fixture.close());

const logIn = (isid = 1, keys = {}) => RawInitiator.logIn(fixture.target, isid, keys);
const holders = async () => (await fixture.volumes.holding(fixture.id)).holders;
const good = { status: 0 };

/** A write whose data the target must ask for. */
const announce = (initiator: RawInitiator, blocks: number, flags = 0xa0) =>
  initiator.send(opcode.command, { flags, word: blocks * 512, cdb: blockCdb(0x8a, 0, blocks) });

function deliver(initiator: RawInitiator, request: Pdu, data: Buffer): void {
  const header = newHeader(opcode.dataOut, taskTagOf(request));
  const offset = request.header.readUInt32BE(field.bufferOffset);
  request.header.copy(header, field.transferTag, field.transferTag, field.cmdSn);
  header.writeUInt32BE(offset, field.bufferOffset);
  const end = offset + request.header.readUInt32BE(field.count);
  initiator.socket.write(encode(header, data.subarray(offset, end)));
}

async function manage(initiator: RawInitiator, type: number, word = 0) {
  const tag = initiator.send(opcode.taskManagement, { flags: 0x80 | type, word });
  return (await initiator.next(tag)).header[2];
}

test('long transfers keep to the negotiated sizes', async () => {
  const initiator = await logIn(1, { MaxBurstLength: '2048', MaxRecvDataSegmentLength: '1536' });
  const data = seededRandom(1).bytes(9 * 512);
  const tag = announce(initiator, 9);
  for (let burst = 0; burst < 3; burst++) deliver(initiator, await initiator.next(tag), data);
  expect(await initiator.outcome(tag)).toMatchObject(good);
  const read = initiator.begin(blockCdb(0x88, 0, 9), data.length);
  const parts: Pdu[] = [];
  while (parts.length < 5) parts.push(await initiator.next(read));
  expect(parts.map(({ header }) => header[1])).toEqual([0, 0x80, 0, 0x80, 0x81]);
  expect(Buffer.concat(parts.flatMap((part) => part.data)).equals(data)).toBe(true);
});

test('the disk has the identity that initiators have stored', async () => {
  const initiator = await logIn();
  const serial = fixture.id.replaceAll('-', '');
  const page = async (code: number) =>
    (await initiator.command(Buffer.of(0x12, 1, code, 0, 255), 255)).data.subarray(4);
  expect(String(await page(0x80))).toBe(`    ${serial}`);
  expect((await page(0x83)).toString('hex')).toBe(
    `02010024${Buffer.from(serial).toString('hex')}00000000010300106${serial.slice(1)}`,
  );
});

test("an abandoned session's late write is dropped, and a live path's only waits", async () => {
  const [dead, live] = [await logIn(1), await logIn(2)];
  dead.answersPings = live.answersPings = false;
  const next = await logIn(3);
  await next.write(0, 1);
  dead.begin(blockCdb(0x8a, 0, 1), Buffer.alloc(512, 2));
  const waiting = live.write(1, 3);
  await Promise.all([dead.ping(), live.ping()]);
  expect([await next.read(0), await next.read(1)]).toEqual([1, 0]);
  live.answersPings = true;
  live.answerPings();
  expect(await waiting).toMatchObject(good);
  for (let round = 0; round <= pingsMissedMax; round++) {
    fixture.expire(pingMs);
    for (const one of [live, next, live, next]) await one.ping();
  }
  await dead.closed();
  expect([await next.read(0), await live.read(1)]).toEqual([1, 3]);
});

test('a new session waits for the writes that had started before its login', async () => {
  const old = await logIn(1);
  await fixture.volumes.change(fixture.id, { qos: { writeIops: 20 } });
  const tags = Array.from({ length: 24 }, (_, at) =>
    old.begin(blockCdb(0x8a, 0, 1), Buffer.alloc(512, at + 1)),
  );
  await old.ping();
  expect(await (await logIn(2)).read(0)).toBe(tags.length);
});

test('a login with the same ISID replaces the session', async () => {
  const old = await logIn(1);
  expect(await (await logIn(1)).write(0, 1)).toMatchObject(good);
  await old.closed();
});

test('a target holds its volume from a write to the last logout, and is fenced after a hang-up', async () => {
  const other = await fixture.exportAs('other');
  const [first, second] = [await logIn(1), await logIn(2)];
  expect(await holders()).toEqual([]);
  await first.write(0, 1);
  await first.next(first.send(opcode.logout));
  expect(await holders()).toMatchObject([{ attachment: 'iscsi', host: '127.0.0.1' }]);
  await second.next(second.send(opcode.logout));
  await until(async () => expect(await holders()).toEqual([]));

  const crashing = await logIn();
  await crashing.write(0, 2);
  crashing.socket.destroy();
  await until(async () => expect(await holders()).toMatchObject([{ hasHungUp: true }]));
  expect(await (await RawInitiator.logIn(other)).write(0, 3)).toMatchObject(good);
  const fenced = await logIn();
  expect(await fenced.write(0, 4)).toMatchObject({ sense: sense.writeProtected });
  expect(await fenced.read(0)).toBe(3);
  await fixture.volumes.detach(fixture.id, 'iscsi');
  await fenced.closed();
});

test("a logout makes up for a lost path of its host, and not for another host's", async () => {
  const loseThenLogOut = async (names: object) => {
    const [lost, last] = [await RawInitiator.logIn(fixture.target, 1, {}, names), await logIn(2)];
    await lost.write(0, 1);
    lost.socket.end();
    await lost.closed();
    await last.next(last.send(opcode.logout));
  };
  await loseThenLogOut({});
  await until(async () => expect(await holders()).toEqual([]));
  await loseThenLogOut({ InitiatorName: 'iqn.2004-10.org.example:other' });
  await until(async () => expect(await holders()).toMatchObject([{ hasHungUp: true }]));
});

test('data that arrives byte by byte is kept in one piece', () => {
  const [reader, data] = [new PduReader(), seededRandom(1).bytes(512)];
  for (const byte of encode(newHeader(opcode.command, 1), data)) reader.input.push(Buffer.of(byte));
  expect(reader.next()?.data).toEqual([data]);
});

test('an aborted write has no effect and no status, and a reset reaches all sessions', async () => {
  const [first, second] = [await logIn(1), await logIn(2)];
  const aborted = announce(first, 1);
  const request = await first.next(aborted);
  expect([await manage(first, 1, aborted), await manage(first, 1, aborted)]).toEqual([0, 1]);
  deliver(first, request, Buffer.alloc(512, 1));
  expect([await first.read(0), first.inbox]).toEqual([0, []]);

  const cleared = announce(second, 1);
  await second.next(cleared);
  expect([await manage(first, 5), await manage(first, 8)]).toEqual([0, 5]);
  expect(await second.outcome(cleared)).toMatchObject({ sense: sense.reset });
  expect(await first.write(0, 1)).toMatchObject({ sense: sense.reset });
  await manage(first, 7);
  await Promise.all([first.closed(), second.closed()]);
});

test('an ordered task waits for earlier ones, and later ones wait for it', async () => {
  const initiator = await logIn();
  const first = await initiator.next(announce(initiator, 1));
  const ordered = announce(initiator, 1, 0xa2);
  const read = initiator.read(0);
  await initiator.ping();
  expect(initiator.inbox).toEqual([]);
  deliver(initiator, first, Buffer.alloc(512, 1));
  deliver(initiator, await initiator.next(ordered), Buffer.alloc(512, 2));
  expect(await read).toBe(2);
});

test('COMPARE AND WRITE has one winner among concurrent sessions', async () => {
  const sessions = [await logIn(1), await logIn(2), await logIn(3)];
  const outcomes = await Promise.all(
    sessions.map((one, at) =>
      one.command(blockCdb(0x89, 0, 1), Buffer.alloc(1024).fill(at + 1, 512)),
    ),
  );
  const senses = outcomes.map((outcome) => outcome.sense);
  expect(senses.toSorted()).toEqual([0, sense.miscompare, sense.miscompare]);
  expect(await sessions[0]?.read(0)).toBe(senses.indexOf(0) + 1);
});

test('a session learns of an extension, and writes beyond the old end', async () => {
  const initiator = await logIn();
  await fixture.volumes.extend(fixture.id, 2 ** 27);
  await until(async () => {
    expect(await initiator.command(packed([6, 0]))).toMatchObject({ sense: sense.capacityChanged });
  });
  expect([(await initiator.write(2 ** 17, 5)).status, await initiator.read(2 ** 17)]).toEqual([
    0, 5,
  ]);
});

test('every random command gets a status, and none changes a read-only target', async () => {
  const random = seededRandom(Number(process.env.PILEUS_TEST_SEED ?? 1));
  const codes = Buffer.from('0003080a1216171a25282a2e2f3541425a5e5f88898a8f91939ea0a8aaaf', 'hex');
  const sparse = (bytes: number) =>
    Buffer.from(
      random.bytes(bytes).map((byte) => (random.below(5) === 0 ? byte >> random.below(8) : 0)),
    );
  for (const target of [await fixture.exportAs('ro', 'ro'), fixture.target]) {
    expect(await holders()).toEqual([]);
    const initiator = await RawInitiator.logIn(target);
    for (let round = 0; round < 1000; round++) {
      const cdb = sparse(16).fill(codes[random.below(codes.length)] ?? 0, 0, 1);
      const bytes = [0, 7, 24, 512, 1024][random.below(5)] ?? 0;
      await initiator.command(cdb, random.below(2) === 0 ? bytes : sparse(bytes));
    }
    await initiator.next(initiator.send(opcode.logout));
    expect(initiator.inbox.map(opcodeOf)).toEqual([]);
  }
});

test("a lost path's write does not land after a newer one of a path that was already there", async () => {
  const [lost, live] = [await logIn(1), await logIn(2)];
  await fixture.volumes.change(fixture.id, { qos: { writeIops: 4 } });
  // WRITE SAME writes a pattern in several steps.
  const blocks = 2 ** 14;
  lost.begin(blockCdb(0x93, 0, blocks), Buffer.alloc(512, 1));
  await lost.ping();
  lost.socket.destroy();
  expect(await live.write(blocks - 1, 2)).toMatchObject(good);
  expect(await (await logIn(3)).read(blocks - 1)).toBe(2);
});

test('only targets that may write together share reservations and resets', async () => {
  const reserve = Buffer.of(0x16);
  const writer = await logIn();
  await writer.write(0, 1);
  for (const mode of ['ro', 'rw'] as const) {
    const other = await RawInitiator.logIn(await fixture.exportAs(mode, mode));
    await other.command(reserve);
    expect(await writer.write(0, 2)).toMatchObject(good);
    await manage(other, 7);
    expect(await writer.write(0, 3)).toMatchObject(good);
  }
  const shared = async (name: string, mode: 'rw' | 'ro') =>
    RawInitiator.logIn(await fixture.exportAs(name, mode, true));
  const hosts = [await shared('reader', 'ro'), await shared('a', 'rw'), await shared('b', 'rw')];
  const statuses: number[] = [];
  for (const host of hosts) statuses.push((await host.command(reserve)).status);
  expect(statuses).toEqual([0, 0, status.reservationConflict]);
});

test('further sessions give a volume no more tasks or memory', async () => {
  const sessions: RawInitiator[] = [];
  const depth = commandWindow / 2;
  for (let isid = 0; isid <= unitTasksMax / depth; isid++) sessions.push(await logIn(isid));
  for (const one of sessions) {
    for (let count = 0; count < depth; count++) announce(one, transferBytesMax / 512);
    await one.ping();
  }
  const answers = sessions.flatMap(({ inbox }) => inbox);
  const asked = answers.filter((pdu) => opcodeOf(pdu) === opcode.readyToTransfer);
  const refused = answers.filter(({ header }) => header[3] === status.taskSetFull);
  expect([asked.length * transferBytesMax, refused.length]).toEqual([unitBytesMax, depth]);
  for (const one of sessions.slice(0, -1)) one.socket.destroy();
  await until(async () => expect(await sessions.at(-1)?.write(0, 1)).toMatchObject(good));
});
