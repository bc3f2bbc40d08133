/** A read that has begun finishes, whichever process deletes or replaces its object. */
import { Buffer } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { describe, expect, test, vi } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { patterned } from '../object-service.contract.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { blobOf } from '../testing/stored-rows.ts';
import { isLeased, ReadLeases } from './read-leases.ts';

const settings = {
  ...defaultsOf(objectSettings),
  inlineBytesMax: 0,
  blobBytesMax: 1000,
  bodyBufferBytes: 1000,
};
const body = patterned(3000);
const minuteMs = 60_000;

/** Two processes over one cluster. The reader can be cut off from it, as if it had crashed. */
async function twoProcesses() {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1), clock);
  const parts = {
    ...cluster,
    clock,
    random: seededRandom(2),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings,
  };
  const link = { isCut: false, writes: 0 };
  const update: typeof cluster.tables.update = async (...given) => {
    link.writes += 1;
    if (link.isCut) throw new Failure('unreachable', 'no-quorum', 'The link is cut');
    return await cluster.tables.update(...given);
  };
  const writer = createObjectService(parts);
  const reader = createObjectService({ ...parts, tables: { ...cluster.tables, update } });
  const { container } = await writer.containers.create({ account: 'a', name: 'box' });
  const ref = { container, name: 'key' };
  await writer.objects.put({ ...ref, body });
  const wait = async (ms: number) => {
    for (let waitedMs = 0; waitedMs < ms; waitedMs += 1000) await clock.advance(1000);
  };
  const leases = () =>
    [...cluster.rows].filter(([key, rows]) => /^blob-share/.test(key) && rows.size > 0);
  return { cluster, writer, reader, ref, link, wait, leases };
}

test.each(['replaces', 'deletes'])(
  'a read of an hour finishes although another process %s the object',
  async (change) => {
    const { cluster, writer, reader, ref, wait, leases } = await twoProcesses();
    const object = await reader.objects.get(ref);
    const chunks: Buffer[] = [];
    for await (const chunk of object.read(0, body.length)) {
      if (chunks.length === 0)
        await (change === 'deletes'
          ? writer.objects.delete(ref)
          : writer.objects.put({ ...ref, body: Buffer.from('new') }));
      chunks.push(chunk);
      await wait(20 * minuteMs);
    }
    expect([chunks.length, Buffer.concat(chunks).equals(body)]).toEqual([3, true]);
    await wait(2 * minuteMs);
    expect([cluster.stored.size, leases()]).toEqual([change === 'deletes' ? 0 : 1, []]);
  },
);

test('a response of many short ranges keeps the blobs between them', async () => {
  const { writer, reader, ref, wait } = await twoProcesses();
  const object = await reader.objects.get(ref);
  await writer.objects.delete(ref);
  const chunks: Buffer[] = [];
  for (let offset = 0; offset < body.length; offset += 20) {
    for await (const chunk of object.read(offset, 20)) chunks.push(chunk);
    await wait(2000);
  }
  expect(Buffer.concat(chunks).equals(body)).toBe(true);
});

test('a short read writes no lease', async () => {
  const { reader, ref, link, wait } = await twoProcesses();
  for await (const _ of (await reader.objects.get(ref)).read(0, body.length)) await wait(1000);
  await wait(minuteMs);
  expect([link.writes, await reader.prepareToEnd()]).toEqual([0, true]);
});

test('the lease of a crashed reader expires, and is removed with the blobs', async () => {
  const { cluster, writer, reader, ref, link, wait, leases } = await twoProcesses();
  await (await reader.objects.get(ref)).read(0, body.length)[Symbol.asyncIterator]().next();
  await wait(minuteMs);
  link.isCut = true;
  await writer.objects.delete(ref);
  await wait(8 * minuteMs);
  expect([cluster.stored.size, leases().length]).toEqual([3, 1]);
  await wait(4 * minuteMs);
  expect([cluster.stored.size, leases()]).toEqual([0, []]);
});

test('the golden lease row holds its blob until its time', async () => {
  const meta = readFileSync(new URL('../rows/golden/blob-readers-v1.bin', import.meta.url));
  const { tables } = createMemoryCluster(seededRandom(1));
  const ref = { table: 'blob-share', partition: 'id', sort: 'readers' };
  await tables.put(ref, { meta, bytes: 0, body: Buffer.alloc(0) });
  const at = (timeUs: number) => isLeased({ tables, clock: new VirtualClock(timeUs) }, 'id');
  expect([await at(1_799_999_999_999_999), await at(1_800_000_000_000_000)]).toEqual([true, false]);
});

describe('the leases of one worker', () => {
  const everyMs = 15_000;

  function start(isSole = false) {
    const clock = new VirtualClock();
    const { tables } = createMemoryCluster(seededRandom(1), clock);
    const update = vi.spyOn(tables, 'update');
    const log = silentLogger.child({});
    const held = new Set<unknown>();
    const hold = (blobs: unknown) => {
      held.add(blobs);
      return () => expect(held.delete(blobs)).toBe(true);
    };
    const soleProcess = { isActive: isSole };
    const leases = new ReadLeases({ tables, clock, log, settings, soleProcess, reader: 'r', hold });
    const begin = (n: number) => leases.begin([blobOf(n)], clock.monotonicMs());
    const rowOf = (n: number) =>
      tables.get({ table: 'blob-share', partition: blobOf(n).id, sort: 'readers' });
    const writesAfter = async (ms: number) => {
      await clock.advance(ms);
      const writes = update.mock.calls.length;
      update.mockClear();
      return writes;
    };
    return { clock, log, update, held, leases, begin, rowOf, writesAfter };
  }

  test('begin with the first check of a long read, and are renewed every two minutes', async () => {
    const { leases, begin, writesAfter, rowOf, held } = start();
    for (const n of [1, 2]) begin(n);
    const endShort = begin(3);
    endShort();
    await writesAfter(1);
    begin(4);
    const writes = [];
    for (const ms of [everyMs - 1, everyMs, 6 * everyMs, everyMs])
      writes.push(await writesAfter(ms));
    expect([writes, leases.isEmpty]).toEqual([[2, 1, 0, 2], false]);
    await leases.close();
    expect([await rowOf(1), await rowOf(4), held.size]).toEqual([undefined, undefined, 0]);
  });

  test('are not needed by a sole process, which holds a blob until its last read ends', async () => {
    const { clock, leases, begin, writesAfter, held } = start(true);
    leases.begin([], 0);
    const [first, second] = [begin(1), begin(1)];
    first();
    expect(held.size).toBe(1);
    second();
    expect([held.size, clock.step()]).toEqual([0, false]);
    const cutOff = begin(2);
    await leases.close();
    cutOff();
    begin(3);
    expect(await writesAfter(2 * everyMs)).toBe(0);
  });

  test('are written one at a time, and removed only after a slow write', async () => {
    const { clock, update, leases, begin, writesAfter } = start();
    const ended: string[] = [];
    const slowly = (name: string, ms: number) => async () => {
      await clock.sleep(ms);
      ended.push(name);
      return { version: undefined, changed: true, previous: undefined };
    };
    update
      .mockImplementationOnce(slowly('renewal', 3 * everyMs))
      .mockImplementationOnce(slowly('removal', 1));
    begin(1);
    expect(await writesAfter(3 * everyMs)).toBe(1);
    void leases.close().then(() => ended.push('closed'));
    await clock.advance(2 * everyMs);
    expect(ended).toEqual(['renewal', 'removal', 'closed']);
  });

  test('log only an unexpected failure as an error', async () => {
    const { log, update, begin, writesAfter } = start();
    const error = vi.spyOn(log, 'error');
    update
      .mockRejectedValueOnce(new Failure('busy', 'busy', 'Busy'))
      .mockRejectedValueOnce(new TypeError('a bug'));
    begin(1);
    await writesAfter(everyMs);
    expect(error).not.toHaveBeenCalled();
    await writesAfter(everyMs);
    expect(error).toHaveBeenCalledOnce();
  });
});

test("a worker that ends its read leaves another worker's lease", async () => {
  const clock = new VirtualClock();
  const { tables } = createMemoryCluster(seededRandom(1), clock);
  const parts = { tables, clock, log: silentLogger, settings, soleProcess: { isActive: false } };
  const workers = ['one', 'two'].map(
    (reader) => new ReadLeases({ ...parts, reader, hold: () => () => undefined }),
  );
  for (const worker of workers) worker.begin([blobOf(1)], 0);
  await clock.advance(minuteMs);
  await workers[0]?.close();
  expect(await isLeased(parts, blobOf(1).id)).toBe(true);
});
