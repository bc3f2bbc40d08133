/** Far read-ahead, through the volume service and a store that overwrites returned memory. */
import { expect, test } from 'vitest';
import { Failure, lendFor, seededRandom } from '#common';
import { agingSettings, page } from '../../testing/aged-volume.ts';
import { Gateways } from '../../testing/gateways.ts';
import { testKeys } from '../../testing/volumes-fixture.ts';
import type { VolumeEncryption } from '../../volumes/service.ts';
import { singleMachine } from '../cluster-traits.ts';
import { longReadKeptMs } from './long-reads.ts';

const { segmentBytes } = agingSettings;
const [sizeBytes, readAheadBytes] = [24 * segmentBytes, 8 * segmentBytes];
const long = 2 * segmentBytes;

async function start() {
  const settings = { ...agingSettings, readAheadBytes, cacheBytes: 2 * readAheadBytes };
  const cluster = new Gateways({ ...settings, compressReclaimed: true, leaseMs: 600_000 });
  const { volumes } = await cluster.start(singleMachine, testKeys);
  const { blobs, fetcher } = volumes.routerParts.context;
  const random = seededRandom(1);
  const io = { reads: 0, streams: 0, lent: 0, delayMs: 0, spoil: (stored: Buffer) => stored };
  const keep = (memory: Buffer) => {
    io.lent -= memory.fill(0xdb).length;
  };
  const { read } = blobs;
  blobs.read = (...range) => {
    io.reads++;
    return read(...range);
  };
  blobs.stream = async function* (id, offset, length) {
    io.streams++;
    if (io.delayMs > 0) await cluster.clock.sleep(random.below(io.delayMs));
    const stored = io.spoil(Buffer.from(await read(id, offset, length)));
    for (let at = 0; at < stored.length; at += 100_000) {
      const chunk = stored.subarray(at, at + 100_000);
      io.lent += chunk.length;
      yield lendFor({ keep }, chunk, 0, chunk.length);
    }
  };
  let serial = 0;
  const create = async (more: { encryption?: VolumeEncryption } = {}) => {
    const { id } = await volumes.create({ name: `v${serial}`, project: 'p', sizeBytes, ...more });
    const content = Buffer.alloc(sizeBytes);
    let opened = await volumes.open(id);
    const guest = {
      id,
      content,
      write: (at: number, length: number) => {
        for (let to = at; to < at + length; to += 512) content.writeUInt32LE(++serial, to);
        return cluster.ended(opened.volume.write(at, content, at, length));
      },
      trim: (at: number, length: number) => {
        content.fill(0, at, at + length);
        return cluster.ended(opened.volume.zero(at, length));
      },
      check: async (at: number, length: number) => {
        const data = Buffer.alloc(length, 0xee);
        const { volume } = opened;
        if (!volume.readNow(at, length, data, 0)) await volume.read(at, length, data, 0);
        expect(data.equals(content.subarray(at, at + length)), `data at ${at}`).toBe(true);
      },
      /** With two requests in flight. */
      scan: async (from: number, until: number, length = long) => {
        for (let at = from; at < until; at += 2 * length)
          await Promise.all([guest.check(at, length), guest.check(at + length, length)]);
      },
      reopen: async (meanwhile?: () => Promise<unknown>) => {
        opened.release();
        await cluster.ended(volumes.routerParts.held.end(id));
        await meanwhile?.();
        opened = await volumes.open(id);
      },
      stats: () => opened.volume.stats(),
    };
    await guest.write(0, sizeBytes);
    await guest.reopen();
    io.reads = 0;
    return guest;
  };
  return { cluster, volumes, random, io, create, longReads: fetcher.longReads };
}

test('a scan reads each segment once, ahead of the guest, and keeps nothing', async () => {
  const { create, io, longReads } = await start();
  const guest = await create();
  await guest.scan(0, sizeBytes / 2);
  expect(longReads.bytes).toBe(readAheadBytes);
  await guest.scan(sizeBytes / 2, sizeBytes);
  expect(io).toMatchObject({ reads: 4, streams: 20, lent: 0 });
  expect(longReads.bytes).toBe(0);
});

test('random, short and slow readers start no long read', async () => {
  const { cluster, create, io, random } = await start();
  const guest = await create();
  for (let turn = 0; turn < 100; turn++)
    await guest.check(random.below(sizeBytes / page) * page, page);
  await guest.scan(sizeBytes / 2, sizeBytes / 2 + segmentBytes, page);
  for (let at = 0; at < 2 * long; at += 16 * page) {
    await guest.check(at, 16 * page);
    await cluster.clock.advance(1000);
  }
  expect(io.streams).toBe(0);
});

test('volumes share one limit, and what they abandon expires', async () => {
  const { cluster, create, io } = await start();
  const guests = [];
  for (let count = 0; count < 6; count++) guests.push(await create());
  for (const guest of guests) await guest.scan(0, sizeBytes / 2);
  expect(io.lent).toBeGreaterThan(3 * readAheadBytes);
  expect(io.lent).toBeLessThan(4 * readAheadBytes);
  await cluster.clock.advance(longReadKeptMs + 1);
  expect(io.lent).toBe(0);
  for (const guest of guests) await guest.scan(sizeBytes / 2, sizeBytes);
});

test.each<[string, (stored: Buffer) => Buffer]>([
  ['is corrupt', (stored) => stored.fill(1, 70_000, 70_010)],
  ['is short', (stored) => stored.subarray(0, 150_000)],
  [
    'fails',
    () => {
      throw new Failure('unreachable', 'no-quorum', 'Too few devices answered');
    },
  ],
])('a guest reads for itself if a long read %s', async (_, spoil) => {
  const { create, io, longReads } = await start();
  io.spoil = spoil;
  await (await create()).scan(0, sizeBytes);
  expect([io.streams, io.lent, longReads.bytes]).toEqual([20, 0, 0]);
});

test.each([
  { length: long, more: {} },
  { length: 8 * page, more: { encryption: { keyId: 'k', cipher: 'aes-256-xts' as const } } },
])('a scan sees overwrites, trims, cleaning and reverts ahead of it: %o', async (row) => {
  const { cluster, volumes, create, io, random, longReads } = await start();
  const guest = await create(row.more);
  const half = sizeBytes / 2;
  const scatter = async (change: typeof guest.write) => {
    for (let turn = 0; turn < 4; turn++)
      await change(half + random.below(2048) * 512, (1 + random.below(200)) * 512);
  };
  const during = async (change: () => Promise<void>) => {
    await guest.reopen();
    await cluster.ended(guest.scan(0, half, row.length));
    expect(longReads.bytes).toBeGreaterThan(0);
    await change();
    await cluster.ended(guest.scan(half, sizeBytes, row.length));
  };
  io.delayMs = 400;
  await during(() => scatter(guest.write));
  await during(() => scatter(guest.trim));
  await during(async () => {
    for (let at = half; at < sizeBytes; at += segmentBytes) await guest.trim(at, 44 * page);
    await cluster.clock.advance(7000);
    expect((await guest.stats()).rewrittenBytes).toBeGreaterThan(0);
  });
  await cluster.ended(volumes.snapshot(guest.id, { id: 's' }));
  const before = Buffer.from(guest.content);
  await guest.write(half, half);
  await during(async () => {
    await guest.reopen(() => volumes.revert(guest.id, { snapshot: 's' }));
    before.copy(guest.content);
  });
  await during(async () => {});
  await cluster.clock.advance(2 * longReadKeptMs);
  expect([io.lent, longReads.bytes]).toEqual([0, 0]);
});
