import { MessageChannel, Worker } from 'node:worker_threads';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Failure } from '../failure.ts';
import { giveBack, lendFor } from '../lent-buffers.ts';
import { codePoint } from '../testing/code-points.ts';
import { withCode } from '../testing/failures.ts';
import { createInboxMemory, Inbox, inboxMessageBytesMax } from './inbox.ts';
import { memoryThreads } from './memory-threads.ts';
import { inlineBufferBytesMax, MessageDecoder, MessageEncoder } from './message-codec.ts';
import { createThreadMemory, SharedTransport } from './shared-transport.ts';
import { ThreadCalls } from './thread-calls.ts';
import { ThreadLocks } from './thread-locks.ts';

function copyOf(value: unknown): unknown {
  const encoder = new MessageEncoder();
  encoder.encode(value);
  return new MessageDecoder().decode(encoder.bytes, 0, encoder.attached);
}

describe('the codec', () => {
  test('returns any plain value unchanged', () => {
    const anything = fc.anything({ stringUnit: codePoint, withNullPrototype: false });
    fc.assert(fc.property(anything, (value) => void expect(copyOf(value)).toEqual(value)));
  });

  test('keeps lone surrogates, long texts, many keys and a key named __proto__', () => {
    const many = Object.fromEntries(Array.from({ length: 600 }, (_, at) => [`k${at}`, at]));
    const texts = ['\ud800', 'é'.repeat(70), 'x'.repeat(600_000), `${'x'.repeat(99)}\udc00`];
    const value = [texts, many, many, JSON.parse('{"__proto__": {"a": 1}}')];
    expect(JSON.stringify(copyOf(value))).toBe(JSON.stringify(value));
  });

  test('refuses class instances, which would lose their methods', () => {
    expect(() => copyOf([new Map()])).toThrow(withCode('not-transferable'));
    expect(() => copyOf({ run: () => 1 })).toThrow(withCode('not-transferable'));
  });
});

test('an inbox refuses messages while it is full, and keeps those that wrap around', () => {
  const inbox = new Inbox(createInboxMemory());
  const bytes = inboxMessageBytesMax - 999;
  let written = 0;
  for (let taken = 0; taken < 100; taken++) {
    while (inbox.tryWrite({ bytes: Buffer.alloc(bytes, written), length: bytes })) written += 1;
    const check = (data: Buffer, at: number) =>
      expect(data.subarray(at, at + bytes).equals(Buffer.alloc(bytes, taken))).toBe(true);
    expect(inbox.read(check)).toBe(true);
  }
  expect(written).toBe(115);
});

test.each([
  ['loans', 'undefined'],
  ['copies', 'null'],
])('real threads answer calls of every size, with %s', async (_, koffi) => {
  const memory = createThreadMemory(4);
  const transport = new SharedTransport(0, memory, koffi === 'null' ? null : undefined);
  const program = `
    import { workerData } from 'node:worker_threads';
    import { SharedTransport } from '${new URL('./shared-transport.ts', import.meta.url)}';
    import { ThreadCalls } from '${new URL('./thread-calls.ts', import.meta.url)}';
    const transport = new SharedTransport(workerData.self, workerData.memory, ${koffi});
    transport.connect(0, workerData.port);
    const calls = new ThreadCalls(transport);
    calls.offer('relay', (...values) => calls.call(0, 'echo', values));`;
  const url = new URL(`data:text/javascript,${encodeURIComponent(program)}`);
  const workers = [1, 2, 3].map((self) => {
    const { port1, port2: port } = new MessageChannel();
    transport.connect(self, port1);
    return new Worker(url, {
      workerData: { self, memory, port },
      transferList: [port],
      execArgv: [],
    });
  });
  onTestFinished(async () => {
    await Promise.all(workers.map((worker) => worker.terminate()));
    transport.close();
  });
  const calls = new ThreadCalls(transport);
  calls.offer('echo', (body: Buffer) => {
    if (body.length === 1)
      throw new Failure('missing', 'blob-missing', 'Gone', { facts: { a: 1 } });
    return { body };
  });
  const sizes = [0, 100, 5_000, inlineBufferBytesMax, inlineBufferBytesMax + 1, 300_000];
  const bodies = Array.from({ length: 900 }, (_, at) => Buffer.alloc(sizes[at % 6] ?? 0, at));
  const replies = await Promise.all(
    bodies.map((body, at) => calls.call<{ body: Buffer }>(1 + ((at % 7) % 3), 'relay', [body])),
  );
  expect(bodies.filter((body, at) => !replies[at]?.body.equals(body))).toHaveLength(0);
  await expect(calls.call(1, 'relay', [Buffer.alloc(1)])).rejects.toMatchObject({
    kind: 'missing',
    code: 'blob-missing',
    facts: { a: 1 },
  });
});

test('a lent buffer returns to its pool only when the other thread has given it back', async () => {
  const shared = createThreadMemory(2);
  const transports = [0, 1].map((self) => new SharedTransport(self, shared));
  const { port1, port2 } = new MessageChannel();
  transports[0]?.connect(1, port1);
  transports[1]?.connect(0, port2);
  onTestFinished(() => transports.forEach((transport) => void transport.close()));
  const [reader, owner] = transports.map((transport) => new ThreadCalls(transport));
  const memory = Buffer.alloc(100_000, 'a');
  owner?.offer('read', () => lendFor({ keep: () => memory.fill('b') }, memory, 0, memory.length));
  owner?.offer('first byte', () => memory.toString('latin1', 0, 1));
  const view = (await reader?.call<Buffer>(1, 'read', [])) ?? memory;
  const part = view.subarray(5, 8);
  expect([await reader?.call(1, 'first byte', []), `${part}`]).toEqual(['a', 'aaa']);
  expect(transports[1]?.borrowers).toHaveLength(1);
  giveBack(view);
  expect([await reader?.call(1, 'first byte', []), `${part}`]).toEqual(['b', '']);
  expect(transports[1]?.borrowers).toEqual([]);
  memory.fill('a');
  await reader?.call(1, 'read', []);
  transports[1]?.disconnect(0);
  expect(`${memory.subarray(0, 1)}`, 'an ended thread has returned its loans').toBe('b');
});

test('a thread that becomes active takes its slices from one other', () => {
  const [threads = expect.unreachable()] = memoryThreads(7);
  const owners = (active: number) => {
    threads.active = active;
    return [0, 1, 2, 3, 4, 5, 6, 8].map((slice) => threads.workerOf(slice)).join('');
  };
  expect([1, 2, 3, 4, 7].map(owners)).toEqual([
    '00000000',
    '01010101',
    '01210121',
    '01230121',
    '01234561',
  ]);
});

test('a lock has one holder among all threads, also after a holder has failed', async () => {
  const locks = memoryThreads(4).map((threads) => new ThreadLocks(threads, 'rows'));
  const counts = { a: 0, b: 0, c: 0 };
  const increment = (key: keyof typeof counts) => async () => {
    const seen = counts[key];
    await new Promise(setImmediate);
    counts[key] = seen + 1;
    if (seen % 5 === 0) throw new Error('failed while it held the lock');
  };
  const keys = ['a', 'b', 'c'] as const;
  const all = [...locks, ...locks, ...locks].flatMap((lock) =>
    keys.map((key) => lock.within(key, increment(key))),
  );
  await Promise.allSettled(all);
  expect(counts).toEqual({ a: 12, b: 12, c: 12 });
});
