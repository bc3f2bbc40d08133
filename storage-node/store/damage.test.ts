/** Flipped bits, a deleted index, a full disk, and the folder of another device. */
import { randomBytes } from 'node:crypto';
import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  isFailure,
  type Logger,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { BlobKey, RowKey, RowWrite } from '#wire';
import { MemoryIndex } from '../index/memory-index.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from './device-store.ts';
import { openDevice } from './open-device.ts';

const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 128 * 1024,
  logAheadBytes: 8192,
  groupBytesMax: 64 * 1024,
  ownFileBytesMin: 20_000,
  reserveBytes: 0,
};

interface World {
  readonly disk: MemoryDisk;
  readonly index: MemoryIndex;
  readonly clock: VirtualClock;
  readonly log?: Logger;
  readonly hasPeers?: boolean;
}

function newWorld(): World {
  return { disk: new MemoryDisk(), index: new MemoryIndex(), clock: new VirtualClock() };
}

function open(world: World, more: Partial<typeof settings> = {}): Promise<DeviceStore> {
  return openDevice({
    folder: '/device',
    settings: { ...settings, ...more },
    random: seededRandom(7),
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
    ...world,
  });
}

const keyOf = (i: number): RowKey => ({ table: 't', partition: 'p', sort: `row ${i}`, hash: 1 });
const blobOf = (i: number): BlobKey => ({ id: String(i).padStart(32, '0'), hash: i });

function writeOf(i: number, timeUs = 1): RowWrite {
  const random = seededRandom(i);
  return {
    key: keyOf(i),
    version: { timeUs, coordinator: 1 },
    deleted: false,
    meta: random.bytes(i === 3 ? 6000 : 100),
    bytes: 1,
    body: random.bytes(2000),
  };
}

const rowCount = 20;
const blobSizes = [3000, 50_000, 15_000, 70_000];
const contentOf = (i: number) => seededRandom(100 + i).bytes(blobSizes[i] ?? 0);

async function fill(device: DeviceStore): Promise<void> {
  for (let i = 0; i < rowCount; i++) await device.acceptRow(writeOf(i));
  for (const i of blobSizes.keys()) await device.putBlob(blobOf(i), [contentOf(i)], {});
}

async function flip(disk: MemoryDisk, path: string, at: number): Promise<void> {
  const file = await disk.open(path, 'write');
  const byte = Buffer.alloc(1);
  await file.read(byte, at);
  byte[0] = (byte[0] ?? 0) ^ 0x10;
  await file.write([byte], at);
  await file.sync();
  await file.close();
}

async function filesUnder(disk: MemoryDisk, folder: string): Promise<string[]> {
  const found: string[] = [];
  for (const entry of await disk.list(folder)) {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory) found.push(...(await filesUnder(disk, path)));
    else found.push(path);
  }
  return found;
}

async function sizeOf(disk: MemoryDisk, path: string): Promise<number> {
  const file = await disk.open(path, 'read');
  const size = await file.size();
  await file.close();
  return size;
}

/** Every read must be correct or fail as corrupt. Returns the number of corrupt ones. */
async function inspect(device: DeviceStore): Promise<number> {
  let corrupt = 0;
  const judge = async (work: Promise<boolean>): Promise<void> => {
    const isRight = await work.catch((error: unknown) => {
      if (!isFailure(error, 'corrupt')) throw error;
      corrupt++;
      return true;
    });
    expect(isRight).toBe(true);
  };
  for (let i = 0; i < rowCount; i++) {
    const write = writeOf(i);
    const read = device.readRow(write.key, { body: true });
    await judge(
      read.then((row) => !!row?.meta.equals(write.meta) && !!row.body?.equals(write.body)),
    );
  }
  for (const i of blobSizes.keys()) {
    const read = device.readBlob(blobOf(i), 0, 1_000_000);
    await judge(read.then((bytes) => bytes.equals(contentOf(i))));
  }
  return corrupt;
}

test('a flipped bit anywhere is never served, and is repaired by writing again', async () => {
  const random = seededRandom(11);
  for (let round = 0; round < 25; round++) {
    const world = newWorld();
    const first = await open(world);
    await fill(first);
    await first.close();
    const files = await filesUnder(world.disk, '/device');
    const data = files.filter((path) => !path.endsWith('.json'));
    const path = data[random.below(data.length)] ?? '';
    const size = await sizeOf(world.disk, path);
    if (size === 0) continue;
    await flip(world.disk, path, random.below(size));
    const device = await open(world, { rowCacheBytes: 0 });
    const corrupt = await inspect(device);
    expect((await device.status()).quarantined).toBe(corrupt);
    expect((await device.survey({ what: 'quarantined', limit: 100 })).quarantined.length).toBe(
      corrupt,
    );
    await fill(device);
    expect(await inspect(device)).toBe(0);
    const { quarantined, healed = 0 } = await device.status();
    expect({ quarantined, healed }).toEqual({ quarantined: 0, healed: corrupt });
    await device.close();
  }
});

test('a corrupt body never reads as missing, across restart, compaction and an index rebuild', async () => {
  const world = newWorld();
  let device = await open(world);
  await fill(device);
  await device.close();
  await flip(world.disk, '/device/log/00000001.log', 64 + 72 + 120 + 500);
  device = await open(world, { rowCacheBytes: 0 });
  await expect(device.readRow(keyOf(0), { body: true })).rejects.toMatchObject({ kind: 'corrupt' });
  await expect(device.prepareRow(keyOf(0), { timeUs: 9, coordinator: 1 })).rejects.toMatchObject({
    code: 'row-corrupt',
  });
  for (let i = 1; i < rowCount; i++) await device.acceptRow(writeOf(i, 2));
  for (let round = 3; round < 8; round++)
    for (let i = 1; i < rowCount; i++) await device.acceptRow(writeOf(i, round));
  await device.compactNow();
  expect(await world.disk.exists('/device/log/00000001.log')).toBe(false);
  await device.close();
  await world.index.wipe();
  device = await open(world);
  await expect(device.readRow(keyOf(0), { body: false })).rejects.toMatchObject({
    kind: 'corrupt',
  });
  expect(await device.acceptRow(writeOf(0))).toMatchObject({ outcome: 'ok' });
  expect((await device.readRow(keyOf(0), { body: true }))?.body).toEqual(writeOf(0).body);
  await device.close();
});

test('a lost index is logged, and the first index of a new device is not', async () => {
  const told: unknown[] = [];
  const write = (line: string) => void told.push(JSON.parse(line));
  const log = pino({ level: 'warn' }, { write });
  const world = newWorld();
  const device = await open({ ...world, log });
  await fill(device);
  await device.close();
  expect(told).toEqual([]);
  await world.index.wipe();
  await (await open({ ...world, log })).close();
  expect(told).toMatchObject([{ msg: expect.stringContaining('rebuilding it from the log') }]);
});

test('a deleted index is rebuilt from the log', async () => {
  const world = newWorld();
  let device = await open(world);
  await fill(device);
  await device.raiseFence({ scope: 'v', epoch: 9 });
  await device.prepareRow(keyOf(0), { timeUs: 50, coordinator: 1 });
  await device.deleteBlob(blobOf(1));
  await device.deleteBlob(blobOf(0));
  const before = await device.status();
  const aggregate = await device.aggregate('t', 'p', 1);
  await device.close();
  await world.index.wipe();
  device = await open(world);
  const { rows, blobs, deadBytes } = await device.status();
  expect({ rows, blobs }).toEqual({ rows: before.rows, blobs: before.blobs });
  expect(deadBytes).toBeLessThanOrEqual(before.deadBytes + settings.logAheadBytes);
  expect(await device.aggregate('t', 'p', 1)).toEqual(aggregate);
  expect(await device.raiseFence({ scope: 'v', epoch: 1 })).toBe(9);
  expect((await device.acceptRow(writeOf(0, 49))).outcome).toBe('superseded');
  expect(await device.statBlob(blobOf(1))).toBeUndefined();
  await device.close();
});

test('compaction reclaims overwritten and deleted data, and keeps the rest', async () => {
  const world = newWorld();
  const device = await open(world);
  await fill(device);
  for (let round = 2; round < 30; round++)
    for (let i = 4; i < rowCount; i++) await device.acceptRow(writeOf(i, round));
  const before = await device.status();
  await device.compactNow();
  const after = await device.status();
  expect(after.usedBytes).toBeLessThan(before.usedBytes / 2);
  expect(await inspect(device)).toBe(0);
  await device.close();
});

test('a full device rejects writes, accepts deletions, and recovers', async () => {
  const world = newWorld();
  const device = await open(world, { reserveBytes: 100_000 });
  await fill(device);
  const { usedBytes } = await device.status();
  world.disk.faults.capacityBytes = usedBytes + 150_000;
  await world.clock.advance(2000);
  let refused: unknown;
  for (let i = 100; i < 1000 && refused === undefined; i++) {
    await world.clock.advance(100);
    await device.acceptRow(writeOf(i)).catch((error: unknown) => {
      refused = error;
    });
  }
  expect(refused).toMatchObject({ kind: 'busy', code: 'device-full' });
  expect((await device.status()).state).toBe('full');
  await device.deleteBlob(blobOf(3));
  expect(await inspectRow(device, 5)).toBe(true);
  world.disk.faults.capacityBytes = 10_000_000;
  expect((await device.acceptRow(writeOf(2000))).outcome).toBe('ok');
  expect((await device.status()).state).toBe('ok');
  await device.close();
});

test('a full device grants its reserve by class of write, and keeps the last part for tombstones', async () => {
  const world = newWorld();
  const device = await open(world, { reserveBytes: 100_000 });
  await fill(device);
  const leave = async (freeBytes: number) => {
    const space = await world.disk.space();
    world.disk.faults.capacityBytes = space.totalBytes - space.freeBytes + freeBytes;
    expect((await device.status()).state).toBe('full');
  };
  const first = writeOf(5);
  const again = (turn: number, moreBytes: number) => ({
    ...first,
    version: { ...first.version, timeUs: first.version.timeUs + turn },
    meta: Buffer.concat([first.meta, Buffer.alloc(moreBytes)]),
  });
  const full = { kind: 'busy', code: 'device-full' };
  await device.compactNow();
  await leave(90_000);
  await expect(device.acceptRow(again(1, 65))).rejects.toMatchObject(full);
  await expect(device.acceptRow(writeOf(2000))).rejects.toMatchObject(full);
  expect((await device.acceptRow(again(2, 64))).outcome).toBe('ok');
  const frees = { frees: true };
  const blob = [Buffer.alloc(1000)];
  await expect(device.putBlob(blobOf(900), blob, {})).rejects.toMatchObject(full);
  await leave(49_000);
  await expect(device.acceptRow(again(3, 0))).rejects.toMatchObject(full);
  await device.putBlob(blobOf(900), blob, frees);
  const tooLarge = device.putBlob(blobOf(901), [Buffer.alloc(20_000)], frees);
  await expect(tooLarge).rejects.toMatchObject(full);
  await leave(37_000);
  await expect(device.putBlob(blobOf(901), blob, frees)).rejects.toMatchObject(full);
  expect((await device.acceptRow({ ...writeOf(2000), ...frees })).outcome).toBe('ok');
  await leave(24_000);
  await expect(device.acceptRow({ ...writeOf(2001), ...frees })).rejects.toMatchObject(full);
  const nothing = Buffer.alloc(0);
  const tombstone = { ...again(4, 0), deleted: true, meta: nothing, body: nothing, bytes: 0 };
  expect((await device.acceptRow(tombstone)).outcome).toBe('ok');
  await device.close();
});

test('a full device reclaims deleted data from the tail of its log', async () => {
  const world = newWorld();
  const device = await open(world, { reserveBytes: 1_000_000, logFileBytes: 4_000_000 });
  const content = [Buffer.alloc(3000, 1)];
  for (let i = 0; i < 100; i++) await device.putBlob(blobOf(i), content, {});
  await device.acceptRow(writeOf(5));
  const { totalBytes, freeBytes } = await world.disk.space();
  world.disk.faults.capacityBytes = totalBytes - freeBytes + 1_000_000;
  expect((await device.status()).state).toBe('full');
  for (let i = 0; i < 50; i++) await device.deleteBlob(blobOf(i));
  for (let i = 100; i < 130; i++) await device.putBlob(blobOf(i), content, {});
  await device.close();
  const again = await open(world);
  expect(await again.listBlobs({ limit: 1000 })).toHaveLength(80);
  expect(await inspectRow(again, 5)).toBe(true);
  await again.close();
});

test.each([
  ['small blobs in a row', 5000, 'put', false],
  ['large blobs at once', 30_000, 'put', true],
  ['streams of unknown length at once', 30_000, 'stream', true],
] as const)('new data stays out of the reserve: %s', async (_name, length, how, isAtOnce) => {
  const world = newWorld();
  world.disk.faults.capacityBytes = 1_200_000;
  const device = await open(world, { reserveBytes: 1_000_000 });
  const store = async (i: number) => {
    const chunks = [Buffer.alloc(length, i)];
    if (how === 'put') return await device.putBlob(blobOf(i), chunks, {});
    const writer = await device.openBlob(blobOf(i), {});
    await writer.append(chunks);
    await writer.commit();
  };
  const stored: Promise<boolean>[] = [];
  for (let i = 0; i < 60; i++) {
    stored.push(
      store(i)
        .then(() => true)
        .catch((error) => error.code !== 'device-full'),
    );
    if (!isAtOnce) await stored.at(-1);
  }
  expect(new Set(await Promise.all(stored))).toEqual(new Set([true, false]));
  expect((await world.disk.space()).freeBytes).toBeGreaterThan(900_000);
  await device.close();
});

test('a streamed blob that lost a part to a full disk is not committed when space returns', async () => {
  const world = newWorld();
  world.disk.faults.capacityBytes = 1_100_000;
  const device = await open(world, { reserveBytes: 1_000_000 });
  const writer = await device.openBlob(blobOf(1), {});
  const full = { code: 'device-full' };
  await expect(writer.append([Buffer.alloc(200_000)])).rejects.toMatchObject(full);
  await expect(writer.append([Buffer.alloc(10)])).rejects.toMatchObject(full);
  await expect(writer.commit()).rejects.toMatchObject(full);
  await writer.abort();
  expect(await device.statBlob(blobOf(1))).toBeUndefined();
  await device.close();
});

async function inspectRow(device: DeviceStore, i: number): Promise<boolean> {
  const row = await device.readRow(keyOf(i), { body: true });
  return row?.body?.equals(writeOf(i).body) === true;
}

test('a read-only or failed disk is reported, and the device recovers with it', async () => {
  for (const [code, state, answer] of [
    ['disk-read-only', 'read-only', { kind: 'busy', code: 'device-read-only' }],
    ['disk-error', 'failed', { kind: 'unreachable', code: 'disk-error' }],
    ['disk-full', 'full', { kind: 'busy', code: 'device-full' }],
  ] as const) {
    const world = newWorld();
    const device = await open(world);
    await fill(device);
    const kind = code === 'disk-error' ? 'unreachable' : 'busy';
    world.disk.faults.before = (operation) => {
      if (operation !== 'read') throw new Failure(kind, code, 'injected');
    };
    const writes = [50, 51, 52].map((i) => device.acceptRow(writeOf(i)));
    for (const write of writes) await expect(write).rejects.toMatchObject(answer);
    if (code !== 'disk-full') expect((await device.status()).state).toBe(state);
    expect(await inspectRow(device, 5)).toBe(true);
    expect(await device.readRow(keyOf(50), { body: false })).toBeUndefined();
    world.disk.faults.before = () => {};
    await world.clock.advance(1500);
    expect((await device.acceptRow(writeOf(50))).outcome).toBe('ok');
    expect((await device.status()).state).toBe('ok');
    await device.close();
  }
});

test('a full disk in a background write fails the streamed blob and marks the device full', async () => {
  for (const [code, kind, known] of [
    ['disk-full', 'busy', 'device-full'],
    ['disk-error', 'unreachable', 'disk-error'],
  ] as const) {
    const world = newWorld();
    const device = await open(world, { gatherBytes: 20_000 });
    const writer = await device.openBlob(blobOf(3), { lengthHint: 80_000 });
    await writer.append([Buffer.alloc(20_000)]);
    await world.clock.advance(10);
    world.disk.faults.before = (operation) => {
      if (operation === 'write') throw new Failure(kind, code, 'injected');
    };
    await writer.append([Buffer.alloc(20_000)]);
    // Let the background write fail before the next call.
    await world.clock.advance(10);
    await expect(writer.append([Buffer.alloc(20_000)])).rejects.toMatchObject({
      kind,
      code: known,
    });
    await expect(writer.commit()).rejects.toMatchObject({ kind, code: known });
    await writer.abort();
    world.disk.faults.before = () => {};
    await world.clock.advance(2000);
    await device.putBlob(blobOf(3), [contentOf(3)], {});
    expect((await device.readBlob(blobOf(3), 0, 1_000_000)).equals(contentOf(3))).toBe(true);
    await device.close();
  }
});

test('a device that cannot checkpoint at close still releases all resources', async () => {
  const world = newWorld();
  const device = await open(world);
  await fill(device);
  world.index.faults.apply = new Failure('busy', 'disk-full', 'injected');
  await expect(device.close()).rejects.toMatchObject({ code: 'disk-full' });
  expect(world.index.isClosed).toBe(true);
  world.index.faults.apply = undefined;
  const again = await open(world);
  expect(await inspect(again)).toBe(0);
  await again.close();
});

test('writes beyond the queue limit fail as busy', async () => {
  const device = await open(newWorld(), { waitingBytesMax: 64 * 1024 });
  const writes = Array.from({ length: 100 }, (_, i) => device.acceptRow(writeOf(i)));
  const results = await Promise.allSettled(writes);
  const refused = results.filter((result) => result.status === 'rejected');
  expect(refused.length).toBeGreaterThan(0);
  for (const { reason } of refused)
    expect(reason).toMatchObject({ kind: 'busy', code: 'too-many-waiting' });
  await device.close();
  await expect(device.readRow(keyOf(0), { body: false })).rejects.toMatchObject({ kind: 'closed' });
});

test('a folder of a newer version, or of another device, is refused', async () => {
  const world = newWorld();
  await (await open(world)).close();
  await expect(
    openDevice({
      folder: '/device',
      settings,
      random: seededRandom(1),
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
      deviceId: randomBytes(16).toString('hex'),
      ...world,
    }),
  ).rejects.toMatchObject({ kind: 'conflict', code: 'other-device' });
  const file = await world.disk.open('/device/device.json', 'write');
  const newer = Buffer.from(JSON.stringify({ format: 4, device: 'x', cluster: '' }));
  await file.truncate(0);
  await file.write([newer], 0);
  await expect(open(world)).rejects.toMatchObject({ kind: 'invalid', code: 'newer-format' });
});

test('the scrub finds damage in the log, and checks the index until it is known to be harmless', async () => {
  const world = newWorld();
  const first = await open(world);
  for (let i = 0; i < rowCount; i++) await first.acceptRow(writeOf(i));
  await first.acceptRow(writeOf(0, 2));
  await first.close();
  const path = '/device/log/00000001.log';
  const file = await world.disk.open(path, 'read');
  const bytes = Buffer.alloc(await file.size());
  await file.read(bytes, 0);
  await file.close();
  const record = (i: number) => bytes.indexOf(`row ${i}`, 64) - 'tp'.length - 72;
  // Corrupt the headers of a dead and a live record, and the content of another.
  await flip(world.disk, path, record(0) + 24);
  await flip(world.disk, path, record(5) + 24);
  await flip(world.disk, path, record(7) + 500);

  const device = await open(world, { rowCacheBytes: 0 });
  const scan = vi.spyOn(world.index, 'scan');
  const pass = async () => {
    scan.mockClear();
    let [after, bad]: [string | undefined, number] = [undefined, 0];
    do {
      const where = after === undefined ? {} : { after };
      const reply = await device.survey({ what: 'scrub', bytesMax: 10_000, ...where });
      [after, bad] = [reply.next, bad + reply.bad];
    } while (after !== undefined);
    return { bad, readsRows: scan.mock.calls.some(([range]) => range.from.startsWith('r')) };
  };
  expect(await pass()).toEqual({ bad: 2, readsRows: true });
  const { quarantined } = await device.survey({ what: 'quarantined', limit: 9 });
  expect(quarantined).toMatchObject([{ row: expect.anything() }]);
  expect(await pass()).toEqual({ bad: 0, readsRows: true });
  expect(await pass()).toEqual({ bad: 0, readsRows: false });
  await device.acceptRow(writeOf(7));
  // The damaged file is mostly live, but is compacted once it is no longer the tail.
  await device.compactNow();
  expect((await world.disk.list('/device/log')).map(({ name }) => name)).not.toContain(
    '00000001.log',
  );
  await device.close();
  // An index rebuild therefore finds no gap, and starts no refill.
  const again = await open({ ...world, index: new MemoryIndex(), hasPeers: true });
  expect((await again.status()).refilling).toBeUndefined();
  for (let i = 1; i < rowCount; i++)
    expect((await again.readRow(keyOf(i), { body: true }))?.body).toEqual(writeOf(i).body);
  await again.close();
});

test.each([20_000, 2 ** 20])(
  'a corrupt blob serves its intact blocks but not its end, with files from %i bytes',
  async (ownFileBytesMin) => {
    const world = newWorld();
    const device = await open(world, {
      ownFileBytesMin,
      groupBytesMax: 2 ** 20,
      logFileBytes: 2 ** 22,
    });
    const content = seededRandom(1).bytes(4 * 65_536);
    await device.putBlob(blobOf(1), [content], {});
    for (const path of await filesUnder(world.disk, '/device'))
      if ((await sizeOf(world.disk, path)) > content.length) await flip(world.disk, path, 110_000);
    const read = (offset: number, length: number) => device.readBlob(blobOf(1), offset, length);
    await expect(read(0, content.length)).rejects.toMatchObject({ code: 'blob-corrupt' });
    await world.clock.advance(10);
    expect((await device.status()).quarantined).toBe(1);
    expect((await read(0, 65_536)).equals(content.subarray(0, 65_536))).toBe(true);
    for (const offset of [100_000, content.length - 1])
      await expect(read(offset, 1)).rejects.toMatchObject({ code: 'blob-corrupt' });
    await device.close();
  },
);

test('compaction keeps the intact blocks of a corrupt blob', async () => {
  const world = newWorld();
  const sizes = { ownFileBytesMin: 2 ** 20, groupBytesMax: 2 ** 20, logFileBytes: 2 ** 19 };
  const device = await open(world, sizes);
  const content = seededRandom(1).bytes(2 * 65_536);
  await device.putBlob(blobOf(1), [content], {});
  await flip(world.disk, '/device/log/00000001.log', 110_000);
  for (let round = 0; round < 8; round++) {
    await device.putBlob(blobOf(2), [content], {});
    await device.deleteBlob(blobOf(2));
  }
  await device.compactNow();
  expect(await world.disk.exists('/device/log/00000001.log')).toBe(false);
  expect((await device.status()).quarantined).toBe(1);
  const first = await device.readBlob(blobOf(1), 0, 65_536);
  expect(first.equals(content.subarray(0, 65_536))).toBe(true);
  await device.close();
});
