/** The outbox against a model of a gateway that reorders requests and loses unflushed changes. */
import { expect, test } from 'vitest';
import { ByteQueue } from '../../nbd/byte-queue.ts';
import { command, commandFlag } from '../../nbd/protocol.ts';
import { type RequestFields, requestHeader } from '../../nbd/request-header.ts';
import { containedSectors } from '../../nbd/sectors.ts';
import { type Random, seededRandom } from '../../random.ts';
import { type Entry, flushBytes, keptBytesMax, Outbox } from './outbox.ts';

const sizeBytes = 4096;

function apply(disk: Buffer, { type, offset, length, request }: Omit<Entry, 'purpose' | 'mark'>) {
  const { start, bytes } = containedSectors(offset, length);
  if (type === command.write) Buffer.concat(request.data).copy(disk, offset);
  if (type === command.writeZeroes) disk.fill(0, offset, offset + length);
  if (type === command.trim && bytes > 0) disk.fill(0, start, start + bytes);
}

class Gateway {
  readonly outbox = new Outbox();
  readonly memory = Buffer.alloc(sizeBytes);
  readonly stored = Buffer.alloc(sizeBytes);
  received: Entry[] = [];
  applied: Entry[] = [];
  isWriteBack = true;

  connect(): void {
    const { outbox, isWriteBack } = this;
    outbox.disconnect();
    [this.received, this.applied] = [[], []];
    outbox.connect({
      isWriteBack,
      send: ({ header }) => void this.received.push(outbox.find(header.readUInt32BE(12)) as Entry),
    });
  }

  /** Applies or answers any one request. False if there is none. */
  step(random: Random): boolean {
    const { received, applied, memory } = this;
    const at = random.below(received.length + applied.length);
    const [entry] = at < received.length ? received.splice(at, 1) : [];
    if (entry === undefined) {
      const [done] = applied.splice(at - received.length, 1);
      if (done !== undefined) this.outbox.complete(done, 0, [Buffer.from(memory)]);
      return done !== undefined;
    }
    apply(memory, entry);
    const hasFua = entry.request.header.readUInt16BE(4) === commandFlag.fua;
    if (entry.type === command.flush || hasFua || !this.isWriteBack) memory.copy(this.stored);
    applied.push(entry);
    return true;
  }
}

/** Returns the first violation. */
function simulate(random: Random): string | undefined {
  const gateway = new Gateway();
  const { outbox, memory, stored } = gateway;
  /** The effect of all changes, in the order of their submission. */
  const expected = Buffer.alloc(sizeBytes);
  const problems: string[] = [];
  let unanswered = 0;
  const submit = (fields: Required<Omit<RequestFields, 'cookie'>>, check = () => {}) => {
    const queue = new ByteQueue([random.bytes(fields.type === command.write ? fields.length : 0)]);
    const data = [queue.take(queue.length >> 1), queue.take(queue.length)];
    const answer = () => {
      unanswered--;
      check();
    };
    const request = { header: requestHeader(fields), data, answer };
    apply(expected, { ...fields, request });
    unanswered++;
    outbox.submit(request);
  };
  const advance = () => {
    if (random.below(12) > 0) return gateway.step(random);
    if (random.below(3) > 0) stored.copy(memory);
    gateway.isWriteBack = random.below(5) > 0;
    gateway.connect();
    return true;
  };
  const settle = () => {
    while (unanswered > 0) if (!advance()) return void problems.push('a request is stuck');
  };
  gateway.connect();
  for (let round = 0; round < 12; round++) {
    for (let count = random.below(5); count >= 0; count--) {
      const offset = random.below(sizeBytes);
      const type = [command.trim, command.writeZeroes][random.below(4)] ?? command.write;
      const length = random.below(Math.min(1500, sizeBytes - offset) + 1);
      submit({ type, offset, length, flags: Number(random.below(8) === 0) });
      if (random.below(4) === 0) outbox.flush();
      advance();
    }
    settle();
    const [type, disk] = random.below(4) === 0 ? [command.flush, stored] : [command.read, memory];
    submit({ type, offset: 0, length: 0, flags: 0 }, () => {
      if (!disk.equals(expected)) problems.push(`command ${type} missed a change`);
    });
    settle();
  }
  return problems[0];
}

test('reads and flushes see every answered change, whenever the gateway loses its memory', () => {
  const first = Number(process.env.PILEUS_TEST_SEED ?? 1);
  for (let seed = first; seed < first + 150; seed++) {
    const problem = simulate(seededRandom(seed));
    if (problem !== undefined) expect.fail(`${problem}, with seed ${seed}`);
  }
});

test('a resend has only the newest content of each range, and precedes every other request', () => {
  const gateway = new Gateway();
  const random = seededRandom(1);
  const submit = (fields: RequestFields, text = '') =>
    gateway.outbox.submit({
      header: requestHeader(fields),
      data: [Buffer.from(text)],
      answer: () => {},
    });
  gateway.connect();
  submit({ type: command.write, offset: 510, length: 4 }, 'aaaa');
  submit({ type: command.trim, offset: 511, length: 600 });
  submit({ type: command.write, offset: 508, length: 3, flags: commandFlag.fua }, 'bbb');
  while (gateway.step(random));
  submit({ type: command.read, length: 1 });
  gateway.connect();
  expect(
    gateway.received.map((one) => [one.offset, one.length, one.request.data.join('')]),
  ).toEqual([
    [508, 3, 'bbb'],
    [511, 1, 'a'],
    [512, 512, ''],
  ]);
});

test('the outbox flushes by itself, and keeps a bounded amount while that flush waits', () => {
  const gateway = new Gateway();
  const { outbox } = gateway;
  const length = flushBytes / 4;
  gateway.connect();
  const flushes: Entry[] = [];
  const answerWrites = () => {
    for (let entry = gateway.received.shift(); entry; entry = gateway.received.shift())
      if (entry.type === command.flush) flushes.push(entry);
      else outbox.complete(entry, 0);
  };
  for (let count = 0; count < 12; count++)
    outbox.submit({
      header: requestHeader({ type: command.write, length }),
      data: [],
      answer() {},
    });
  answerWrites();
  expect([outbox.keptBytes, flushes.length]).toEqual([keptBytesMax, 1]);
  for (const flush of flushes) {
    outbox.complete(flush, 0);
    answerWrites();
  }
  expect([outbox.keptBytes, outbox.isAwaitingAnswer]).toEqual([0, false]);
});
