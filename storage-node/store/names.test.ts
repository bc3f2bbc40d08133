/**
 * Rows with any name survive a restart, and are found by reads, writes, listings and replication.
 */
// @slow

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  systemClock,
  systemDisk,
} from '#common';
import type { DeviceService, RowKey, RowWrite } from '#wire';
import { createMemoryDevice } from '../memory/memory-device.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from './device-store.ts';
import { openDevice } from './open-device.ts';

/**
 * Code point ranges: one to four bytes of UTF-8, joiners, combining marks, and both sides of the
 * surrogates.
 */
const scripts: readonly (readonly [number, number])[] = [
  [0x20, 0x7e],
  [0xc0, 0x17f],
  [0x300, 0x36f],
  [0x410, 0x44f],
  [0x620, 0x64a],
  [0xe01, 0xe3a],
  [0x4e00, 0x9fff],
  [0xd7f0, 0xd7ff],
  [0xe000, 0xe010],
  [0xfff0, 0xffff],
  [0x10000, 0x10010],
  [0x1f300, 0x1f64f],
  [0x10fff0, 0x10ffff],
];

/** Returns text of exactly `bytes` bytes of UTF-8. */
function textOf(random: Random, bytes: number): string {
  const [first, last] = scripts[random.below(scripts.length)] ?? [0x20, 0x7e];
  let text = '';
  for (let left = bytes; left > 0;) {
    const isPlain = random.below(12) === 0;
    const point = isPlain ? 0x61 : first + random.below(last - first + 1);
    const character = String.fromCodePoint(point);
    const size = Buffer.byteLength(character);
    // Pad the remainder with single-byte characters.
    text += size <= left ? character : 'x';
    left -= size <= left ? size : 1;
  }
  return text;
}

const partitions = ['plain', 'отчёты', '報告書'.repeat(30), '🚀'.repeat(200)];

function keysOf(random: Random): RowKey[] {
  const lengths = Array.from({ length: 240 }, (_, at) => at + 1);
  for (let at = 300; at < 2048; at += 40 + random.below(40)) lengths.push(at);
  return [...lengths, 2047, 2048].map((bytes, at) => {
    const hash = at % partitions.length;
    return {
      table: 'objects',
      partition: partitions[hash] ?? '',
      hash,
      sort: textOf(random, bytes),
    };
  });
}

function writeOf(key: RowKey, timeUs: number): RowWrite {
  const meta = Buffer.from(`${key.sort.length}`);
  const version = { timeUs, coordinator: 1 };
  return { key, version, deleted: false, meta, bytes: timeUs, body: Buffer.from('body') };
}

function shuffled<T>(items: readonly T[], random: Random): T[] {
  return items
    .map((item) => ({ item, at: random.below(1e9) }))
    .sort((a, b) => a.at - b.at)
    .map(({ item }) => item);
}

type Ask = (device: DeviceService) => Promise<unknown>;

async function expectSame(devices: readonly DeviceService[], ask: Ask): Promise<void> {
  const [given, expected] = await Promise.all(devices.map(ask));
  expect(given).toEqual(expected);
}

test.each([1, 2, 3])(
  'rows with names in all scripts are found after restarts, seed %i',
  async (seed) => {
    const folder = await mkdtemp(join(tmpdir(), 'pileus-names-'));
    const random = seededRandom(seed);
    const open = (): Promise<DeviceStore> =>
      openDevice({
        folder,
        settings: defaultsOf(storageNodeSettings),
        disk: systemDisk,
        random,
        clock: systemClock,
        log: silentLogger,
        observers: noObservers,
        metrics: createMetrics(),
      });
    const keys = keysOf(random);
    const twin = createMemoryDevice();
    let timeUs = 10;
    try {
      for (let life = 0; life < 4; life++) {
        const device = await open();
        const both = [device, twin];
        for (const key of life === 0 ? [] : shuffled(keys, random))
          await expectSame(both, (one) => one.readRow(key, { body: true }));
        // Overwrite half of the rows, which needs a lookup, and prepare half of the others.
        timeUs += 10;
        const older = { timeUs: timeUs - 11, coordinator: 0 };
        const some = life === 0 ? keys : keys.filter(() => random.below(2) === 0);
        await expectSame(both, (one) =>
          Promise.all(some.map((key) => one.acceptRow(writeOf(key, timeUs)))),
        );
        await expectSame(both, (one) => Promise.all(keys.map((key) => one.prepareRow(key, older))));
        const promised = some.filter((_, at) => at % 2 === life % 2);
        const ballot = { timeUs: timeUs + 5, coordinator: 2 };
        await expectSame(both, (one) =>
          Promise.all(promised.map((key) => one.prepareRow(key, ballot))),
        );
        for (const [hash, partition] of partitions.entries()) {
          const of = { table: 'objects', partition, hash };
          await expectSame(both, (one) => one.scanRows({ ...of, limit: 1000 }));
          await expectSame(both, (one) => one.aggregate('objects', partition, hash));
          await expectSame(both, (one) => one.survey({ what: 'versions', of, limit: 1000 }));
        }
        expect((await device.status()).rows).toBe((await twin.status()).rows);
        await device.close();
      }
    } finally {
      await rm(folder, { recursive: true });
    }
  },
);
