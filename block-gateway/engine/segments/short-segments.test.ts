/** Flushed long writes are stored once, and are as safe as journaled ones. */
import { expect, test } from 'vitest';
import { Failure } from '#common';
import {
  advanceUntilSettled,
  EngineFixture,
  smallSettings,
  volumeId,
} from '../../testing/engine-fixture.ts';
import type { Volume } from '../volume.ts';
import { extraSegmentsMax, isWorthSealing } from './short-segments.ts';

const kib = 1024;
const segmentBytes = 2048 * kib;
const roomy = { segmentBuffersMax: 16, volumeSegmentsMax: 16, reclaimDeadShare: 0.18 };
const settings = { ...smallSettings, ...roomy, segmentBytes };

async function opened(world = new EngineFixture({ settings })) {
  await world.addVolume(16 * segmentBytes);
  const sent = { bytes: 0, records: 0 };
  const { blobs } = world.store;
  const { put } = blobs;
  const { append } = blobs.fenced;
  blobs.put = (chunks, options) => {
    for (const { length } of chunks) sent.bytes += length;
    return put(chunks, options);
  };
  blobs.fenced.append = (...record) => {
    sent.records++;
    return append(...record);
  };
  const volume = await (await world.engine()).open(volumeId);
  const writeThrough = async (offset: number, bytes: number, fill = 1) => {
    await volume.write(offset, Buffer.alloc(bytes, fill), 0, bytes);
    await volume.flush();
  };
  return { world, volume, sent, writeThrough };
}

async function afterPowerLoss({ store }: EngineFixture): Promise<Volume> {
  const next = new EngineFixture({ store: store.survivors(), settings });
  return await advanceUntilSettled(next.clock, (await next.engine()).open(volumeId));
}

async function byteAt(volume: Volume, offset: number): Promise<number | undefined> {
  const sector = Buffer.alloc(512);
  await volume.read(offset, sector.length, sector, 0);
  return sector[0];
}

test.each([64, 100, 256, 1024])('a stream of %i KiB with flushes is stored once', async (size) => {
  const { world, volume, sent, writeThrough } = await opened();
  const count = Math.floor((2 * segmentBytes) / (size * kib));
  for (let at = 0; at < count; at++) await writeThrough(at * size * kib, size * kib, at + 1);
  expect(sent.records).toBe(0);
  expect(sent.bytes / (count * size * kib)).toBeLessThan(1.1);
  // Checkpoints come by the data written, not by the number of these segments.
  expect(volume.stats().checkpoints).toBe(0);
  const recovered = await afterPowerLoss(world);
  for (let at = 0; at < count; at++) expect(await byteAt(recovered, at * size * kib)).toBe(at + 1);
});

test.each([
  ['covers a long write that arrives at once', true, 2],
  ['does not wait for a stalled write', false, 0],
])('a flush of long writes %s', async (_, arrives, expected) => {
  const { world, volume } = await opened();
  const bytes = 128 * kib;
  await volume.write(0, Buffer.alloc(bytes, 1), 0, bytes);
  let isRevoked = false;
  const reservation = volume.reserve(bytes, bytes, () => (isRevoked = true));
  const flushed = volume.flush();
  await new Promise(setImmediate);
  for (const view of reservation?.views ?? []) view.fill(2);
  if (arrives) expect(reservation?.commit()).toBe(true);
  await advanceUntilSettled(world.clock, flushed);
  expect([isRevoked, volume.stats().flushRounds]).toEqual([!arrives, 1]);
  const recovered = await afterPowerLoss(world);
  expect([await byteAt(recovered, 0), await byteAt(recovered, bytes)]).toEqual([1, expected]);
});

test('small writes stay in the journal, however many share a flush', async () => {
  const { volume, sent, writeThrough } = await opened();
  await writeThrough(0, 4 * kib);
  for (let at = 1; at <= 64; at++)
    await volume.write(at * 8 * kib, Buffer.alloc(4 * kib), 0, 4 * kib);
  await volume.flush();
  expect(sent.records).toBe(2);
});

test('a long write takes earlier journaled writes along, unless they are longer', async () => {
  const { world, sent, writeThrough } = await opened();
  await writeThrough(0, 4 * kib, 7);
  await writeThrough(segmentBytes, 128 * kib);
  expect(sent.records).toBe(1);
  for (let at = 0; at < 8; at++) await writeThrough(2 * segmentBytes + at * 32 * kib, 32 * kib);
  await writeThrough(3 * segmentBytes, 128 * kib, 9);
  expect(sent.records).toBe(10);
  const recovered = await afterPowerLoss(world);
  expect([await byteAt(recovered, 0), await byteAt(recovered, 3 * segmentBytes)]).toEqual([7, 9]);
});

test('the cleaner frees what long writes at random offsets have overwritten', async () => {
  const { world, volume, writeThrough } = await opened();
  const [piece, pieces] = [128 * kib, 128];
  for (let at = 0; at < pieces; at++) await writeThrough(at * piece, piece);
  await world.clock.advance(60_000);
  expect(volume.stats().rewrittenBytes).toBe(0);
  for (let at = 0; at < pieces; at++) await writeThrough(((at * 37) % pieces) * piece, piece / 2);
  await world.clock.advance(600_000);
  expect(volume.stats().storedBytes).toBeLessThan(1.35 * pieces * piece);
});

test('a flush waits for an earlier segment, without which recovery ignores the later one', async () => {
  const { world, volume, writeThrough } = await opened();
  const release = Promise.withResolvers<void>();
  const holds = [release.promise];
  world.store.hook = async (operation) => {
    if (operation === 'put-blob') await holds.pop();
  };
  await volume.write(0, Buffer.alloc(4 * kib, 7), 0, 4 * kib);
  await world.clock.advance(2 * settings.idleSealMs);
  let isFlushed = false;
  const flushed = writeThrough(segmentBytes, 128 * kib, 9).then(() => {
    isFlushed = true;
  });
  await world.clock.advance(100);
  expect(isFlushed).toBe(false);
  release.resolve();
  await flushed;
  const recovered = await afterPowerLoss(world);
  expect([await byteAt(recovered, 0), await byteAt(recovered, segmentBytes)]).toEqual([7, 9]);
});

test('a former holder gets no acknowledgement for a long write', async () => {
  const { world, writeThrough } = await opened();
  await writeThrough(0, 128 * kib, 7);
  const next = await (await world.engine('gateway-2')).open(volumeId);
  expect(await world.outcomeOf(writeThrough(0, 128 * kib, 9))).toMatchObject({ kind: 'denied' });
  expect(await byteAt(next, 0)).toBe(7);
  expect(await byteAt(await afterPowerLoss(world), 0)).toBe(7);
});

test('on a full cluster a long write fails, and is flushed once there is space', async () => {
  const { world, volume, writeThrough } = await opened();
  world.store.hook = async (operation) => {
    if (operation === 'put-blob') throw new Failure('busy', 'device-full', 'The device is full');
  };
  expect(await world.outcomeOf(writeThrough(0, 128 * kib, 7))).toMatchObject({
    code: 'store-full',
  });
  world.store.hook = async () => {};
  expect(await world.outcomeOf(volume.flush())).toBe('done');
  expect(await byteAt(await afterPowerLoss(world), 0)).toBe(7);
});

test('a long write that a full cluster rejects goes to the journal without delay', async () => {
  const { world, sent, writeThrough } = await opened();
  const { blobs } = world.store;
  const { put } = blobs;
  const full = new Failure('busy', 'device-full', 'The device is full');
  const isSegment = (options?: { readonly onReleased?: unknown }) => options?.onReleased;
  blobs.put = (chunks, options) =>
    isSegment(options) ? Promise.reject(full) : put(chunks, options);
  await writeThrough(0, 128 * kib, 7);
  expect(sent.records).toBe(1);
  expect(await byteAt(await afterPowerLoss(world), 0)).toBe(7);
});

test('a replica that never answers does not let short segments use up the buffers', async () => {
  const { world, sent, writeThrough } = await opened();
  const { blobs } = world.store;
  const { put } = blobs;
  blobs.put = (chunks, options) => put(chunks, { ...options, onReleased: () => {} });
  const count = 2 * settings.segmentBuffersMax;
  for (let at = 0; at < count; at++) await writeThrough(at * 64 * kib, 64 * kib);
  expect(sent.records).toBeGreaterThan(count / 2);
});

test('a volume has a limited number of short segments, whatever its size', () => {
  const open = { usedBytes: 1024 * kib, loggedBytes: 0, isInOrder: true };
  const context = { settings, buffers: { pressure: 0 } };
  const withExtra = (extra: number) =>
    isWorthSealing(open, { count: 1e6 + extra, dataSectors: (1e6 * segmentBytes) / 512 }, context);
  expect([withExtra(extraSegmentsMax - 1), withExtra(extraSegmentsMax)]).toEqual([true, false]);
});
