import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { alignedPool, Gate, giveBack, MemoryBudget, seededRandom, VirtualClock } from '#common';
import type { Blobs } from '../blobs.ts';
import { onHardDisk } from '../testing/hard-disk.ts';
import { TestReplicas } from '../testing/world.ts';
import { narrowReadBytes, runMemoryBytesMax, wideStreamsMax } from './read-stream.ts';

const mebibyte = 1_048_576;
// The period divides no segment or run.
const data = Buffer.alloc(5 * mebibyte + 100, seededRandom(1).bytes(10_007));
const remote = { isResponsive: true, sinceUs: 0, roundTripMs: 0 };

const readsOf = (world: TestReplicas) =>
  world.devices.map(({ calls }) => calls.get('readBlob') ?? 0);

/** Returns each piece as soon as it is compared, as the proxy does once it is sent. */
async function expectStream(blobs: Blobs, id: string, offset = 0): Promise<void> {
  let at = offset;
  for await (const piece of blobs.stream(id, offset, data.length - offset, data.length)) {
    expect(piece.length).toBeLessThanOrEqual(mebibyte);
    expect(piece.equals(data.subarray(at, at + piece.length))).toBe(true);
    at += piece.length;
    giveBack(piece);
  }
  expect(at).toBe(data.length);
}

test.each([
  { remotes: [], reads: [0, 0, 2] },
  { remotes: [0, 1, 2], reads: [0, 0, 6] },
])('a stream reads 4 MiB from a local device, and 1 MiB from a remote one', async (row) => {
  const world = new TestReplicas();
  for (const at of row.remotes) world.device(at).service.contact = remote;
  const { blobs } = world.cluster();
  await expectStream(blobs, (await blobs.put([data])).id, 7);
  expect(readsOf(world).sort()).toEqual(row.reads);
});

test.each([undefined, { k: 3, m: 2 }])(
  'stalled streams hold no more than the spare memory, and others still finish (code %o)',
  async (code) => {
    const memory = new MemoryBudget({ clock: new VirtualClock(), bytes: 32 * mebibyte });
    const { blobs } = new TestReplicas({ devices: 5, fragments: 5 }).cluster(0, {
      memoryBudget: memory,
    });
    const { id } = await blobs.put([data], { code });
    const stalled = Array.from({ length: 40 }, () =>
      blobs.stream(id, 0, data.length, data.length)[Symbol.asyncIterator](),
    );
    const lengths: number[] = [];
    for (const stream of stalled) lengths.push((await stream.next()).value.length);
    expect(lengths[0]).toBeGreaterThan(narrowReadBytes);
    expect(lengths.at(-1)).toBe(narrowReadBytes);
    await expectStream(blobs, id, 7);
    for (const stream of stalled) await stream.return?.();
    expect(memory.spare.inUse).toBe(0);
  },
);

test('a coded stream takes local parity instead of remote data, and survives its loss', async () => {
  const world = new TestReplicas({ devices: 6, fragments: 6 });
  const { blobs } = world.cluster();
  const { id } = await blobs.put([data], { code: { k: 3, m: 3 } });
  for (const local of [0, 2, 4]) {
    const isLocal = (at: number) => at === local || at === local + 1;
    for (const [at, device] of world.devices.entries()) {
      device.calls.clear();
      Object.assign(device.service, { contact: isLocal(at) ? undefined : remote });
    }
    await expectStream(world.cluster().blobs, id);
    // The whole segments take three reads.
    expect(Math.min(...readsOf(world).slice(local, local + 2))).toBeGreaterThanOrEqual(3);
  }
  for (const at of [3, 4, 5]) world.device(at).faults.down = true;
  await expectStream(world.cluster().blobs, id);
});

test('a coded stream reads all the fragments that one device holds', async () => {
  const world = new TestReplicas({ devices: 2, fragments: 5 });
  world.device(0).service.contact = remote;
  const { blobs } = world.cluster();
  const { id } = await blobs.put([data], { code: { k: 3, m: 2 } });
  await expectStream(blobs, id);
});

test('reads go to the local replica, and to the others only while it is busy', async () => {
  const world = new TestReplicas();
  for (const at of [0, 2]) world.device(at).service.contact = remote;
  const { blobs } = world.cluster();
  const refs = await Promise.all(Array.from({ length: 128 }, () => blobs.put([Buffer.from('x')])));
  for (const { id } of refs) await blobs.read(id, 0, 1);
  expect(readsOf(world)).toEqual([0, 128, 0]);
  await Promise.all(refs.map(({ id }) => blobs.read(id, 0, 1)));
  expect(readsOf(world)[1]).toBeLessThan(256);
});

test.each([
  { isHard: false, streams: wideStreamsMax, shortReads: 6, reads: 2 },
  // Without memory for a run, the stream reads as from an SSD.
  { isHard: true, streams: Math.floor(runMemoryBytesMax / data.length), shortReads: 2, reads: 1 },
])('$streams streams make long reads, and one that is abandoned makes room', async (row) => {
  const world = new TestReplicas();
  if (row.isHard) for (const { memory } of world.devices) onHardDisk(memory);
  const { blobs } = world.cluster();
  const { id } = await blobs.put([data]);
  const countReads = async () => {
    for (const { calls } of world.devices) calls.clear();
    await expectStream(blobs, id);
    return Math.max(...readsOf(world));
  };
  await countReads();
  const stalled = Array.from({ length: row.streams }, () =>
    blobs.stream(id, 0, data.length)[Symbol.asyncIterator](),
  );
  for (const stream of stalled) await stream.next();
  expect(await countReads()).toBe(row.shortReads);
  await stalled[0]?.return?.();
  expect(await countReads()).toBe(row.reads);
});

test.each([
  { k: 2, m: 2, remotes: [] },
  { k: 3, m: 2, remotes: [1] },
])('$k+$m is read several segments at a time, and returns its pooled memory', async (row) => {
  const { k, m, remotes } = row;
  alignedPool.shrink();
  const before = alignedPool.allocatedBytes;
  const world = new TestReplicas({ devices: k + m, fragments: k + m });
  for (const at of remotes) world.device(at).service.contact = remote;
  const { blobs } = world.cluster();
  const writer = await blobs.open({ code: { k, m } });
  await writer.append([data]);
  const refs = [await writer.commit(), await blobs.put([data], { code: { k, m } })];
  await expectStream(blobs, writer.id);
  expect(readsOf(world)[0]).toBeLessThan(6);
  for (const at of [0, 1]) {
    world.device(at).faults.down = true;
    for (const { id } of refs) await world.run(expectStream(blobs, id, at * 12_345));
  }
  alignedPool.shrink();
  expect(alignedPool.allocatedBytes).toBeLessThanOrEqual(before);
});

test.each([undefined, remote])('a coded stream reads hard disks in one run', async (contact) => {
  const world = new TestReplicas({ devices: 4, fragments: 4 });
  for (const { service } of world.devices) service.contact = contact;
  const [lengths] = world.devices.map(({ memory }) => onHardDisk(memory));
  const { blobs } = world.cluster();
  const { id } = await blobs.put([data], { code: { k: 2, m: 2 } });
  await expectStream(blobs, id);
  const run = contact === undefined ? [2.5] : [1, 1, 0.5];
  expect(lengths).toEqual([...run.map((count) => count * mebibyte), 64]);
});

test('streams of hard disks give up reading ahead before they shorten their runs', async () => {
  const world = new TestReplicas({ devices: 1, replicas: 1 });
  const lengths = onHardDisk(world.device(0).memory);
  const { blobs } = world.cluster();
  const long = Buffer.concat([data, data, data, data]);
  const { id } = await blobs.put([long]);
  await expectStream(blobs, id);
  lengths.length = 0;
  const open = () => blobs.stream(id, 0, long.length);
  for (let count = 0; count < 6; count++) await open()[Symbol.asyncIterator]().next();
  expect(lengths.splice(0)).toHaveLength(4 * 2 + 2);
  expect((await buffer(open())).equals(long)).toBe(true);
  expect(lengths).toEqual([8 * mebibyte, 8 * mebibyte, 4 * mebibyte + 400]);
});

/** Each disk serves one read in 10 ms. */
async function queueingDisks(code?: { k: number; m: number }) {
  const world = new TestReplicas({ devices: 3, fragments: 3 });
  const lengths = world.devices.map(({ memory }) => {
    const head = new Gate({ name: 'head', inFlightMax: 1, waitingMax: 1000 });
    return onHardDisk(memory, () => head.within(() => world.clock.sleep(10)));
  });
  const { blobs } = world.cluster();
  const { id } = await blobs.put([data], { code });
  await world.run(expectStream(blobs, id));
  const read = () => buffer(blobs.stream(id, 0, 10, data.length));
  return { world, read, countReads: () => lengths.flat().length };
}

test.each([undefined, { k: 2, m: 1 }])(
  'with the code %j, reads of a hard disk are hedged when it stalls, and not in its queue',
  async (code) => {
    const { world, read, countReads } = await queueingDisks(code);
    const before = countReads();
    // Twice the hedge delay. A much longer queue would be shared with the idle disks.
    await world.run(Promise.all(Array.from({ length: 4 }, read)));
    expect(countReads() - before).toBe(4);
    for (const { faults } of world.devices) {
      faults.hanging = true;
      const startedMs = world.clock.monotonicMs();
      await world.run(read());
      expect(world.clock.monotonicMs() - startedMs).toBeLessThan(200);
      faults.hanging = false;
    }
  },
);
