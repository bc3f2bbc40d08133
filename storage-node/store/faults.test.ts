/**
 * A disk that is temporarily full or failing, in any call: the device reports it, loses nothing,
 * and recovers.
 */
// @slow
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isFailure, type Random, seededRandom } from '#common';
import type { RowKey } from '#wire';
import { seedsOf } from '../../common/testing/cases.ts';
import { act, check, Model } from '../testing/history.ts';
import { SimulatedDevice } from '../testing/simulated-device.ts';
import type { DeviceStore } from './device-store.ts';

const kinds = ['busy', 'unreachable', 'closed'] as const;

async function writesAgain(device: DeviceStore, timeUs: number): Promise<void> {
  const key = { table: 'probe', partition: 'p', sort: 's', hash: 1 };
  const nothing = Buffer.alloc(0);
  const version = { timeUs, coordinator: 0 };
  const write = { key, version, deleted: true, meta: nothing, bytes: 0, body: nothing };
  expect(await device.acceptRow(write)).toMatchObject({ outcome: 'ok' });
}

const guests = Array.from({ length: 40 }, (_, at) => ({
  table: 'guests',
  partition: 'p',
  sort: `row-${at}`,
  hash: 2,
}));

async function giveBack(device: DeviceStore, keys: readonly RowKey[]): Promise<void> {
  for (const key of keys) {
    const row = await device.readRow(key, { body: false });
    if (row !== undefined)
      await device.survey({ what: 'forget', rows: [{ key, version: row.version }] });
  }
}

/** Writes and purges rows outside the model, as on a handoff device. */
async function standIn(device: DeviceStore, random: Random): Promise<void> {
  const keys = guests.filter(() => random.below(8) === 0);
  const row = { deleted: false, meta: Buffer.alloc(500), bytes: 0, body: Buffer.alloc(0) };
  for (const key of keys)
    await device.acceptRow({ key, version: { timeUs: 1, coordinator: 0 }, ...row, copied: true });
  await giveBack(device, keys);
}

async function checkAlone(device: DeviceStore, model: Model): Promise<void> {
  await giveBack(device, guests);
  await check(device, model);
}

async function story(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const model = new Model();
  let world = new SimulatedDevice();
  let spells = 0;
  for (let life = 0; life < 3; life++) {
    const device = await world.open(random);
    await checkAlone(device, model);
    for (let spell = 0; spell < 4; spell++) {
      await world.trouble(random);
      if (seed % 3 === 0) world.refuseDirectAtTimes(random);
      for (let round = random.below(8); round >= 0; round--) {
        const acts = Array.from({ length: 1 + random.below(8) }, () => act(device, model, random));
        for (const result of await Promise.allSettled([...acts, standIn(device, random)])) {
          if (result.status === 'fulfilled') continue;
          const isTold = kinds.some((kind) => isFailure(result.reason, kind));
          if (!isTold) throw result.reason;
        }
        await world.clock.advance(random.below(3000));
      }
      // Sometimes the process exits before the disk recovers.
      if (spell === 3 && random.below(2) === 0) break;
      world.calm();
      await world.clock.advance(2000);
      await writesAgain(device, ++spells);
      await checkAlone(device, model);
    }
    if (random.below(2) === 0) world.crash(random);
    await device.close().catch((error: unknown) => expect(isFailure(error, 'bug')).toBe(false));
    world = world.next();
  }
  const device = await world.open(random);
  await checkAlone(device, model);
  await world.expectCountedRight(device, random);
}

test.each(seedsOf({ usual: 15, all: 60 }))(
  'disk faults lose no acknowledged write, seed %i',
  (seed) => story(seed),
);

test.each([0, 1, 2, 3, 5, 8])(
  'an index failure after %i reads fails the compaction, not the process',
  async (reads) => {
    const unhandled = vi.fn();
    process.on('unhandledRejection', unhandled);
    onTestFinished(() => void process.off('unhandledRejection', unhandled));
    const world = new SimulatedDevice();
    const device = await world.open(seededRandom(1), {
      logFileBytes: 8192,
      rowCacheBytes: 0,
      indexBatchEntries: 1,
    });
    const write = async (at: number) => {
      const key = { table: 't', partition: 'p', sort: `row-${at}`, hash: 1 };
      const version = { timeUs: at + 1, coordinator: 0 };
      const content = { deleted: false, meta: Buffer.alloc(300), bytes: 0, body: Buffer.alloc(0) };
      await device.acceptRow({ key, version, ...content });
      return { key, version };
    };
    // Live rows keep the first file, so that purge records are carried forward.
    for (let at = 0; at < 100; at++) {
      const row = await write(at);
      if (at >= 30 && at % 5 > 0) await device.survey({ what: 'forget', rows: [row] });
    }
    await world.clock.advance(0);

    world.closeIndexAfter(reads);
    await expect(device.compactNow()).rejects.toMatchObject({ code: 'disk-error' });
    await turn();
    expect(unhandled).not.toHaveBeenCalled();

    world.calm();
    await world.clock.advance(2000);
    await device.compactNow();
    expect((await device.status()).rows).toBe(44);
    await device.close();
  },
);

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'the log resumes after a complete record when a full disk cut off the last %i bytes',
  async (lacking) => {
    const random = seededRandom(1);
    const more = { logAheadBytes: 0, directLog: false };
    const write = (device: DeviceStore, sort: string) =>
      device.acceptRow({
        key: { table: 't', partition: 'p', sort, hash: 1 },
        deleted: false,
        bytes: 0,
        version: { timeUs: 1, coordinator: 0 },
        meta: Buffer.from('m'),
        body: Buffer.alloc(0),
      });
    const first = new SimulatedDevice();
    const full = await first.open(random, more);
    await write(full, 'a');
    const before = await first.usedBytes();
    await write(full, 'b');
    const usedBytes = await first.usedBytes();
    first.fillAt(usedBytes + (usedBytes - before) - lacking);
    await expect(write(full, 'c')).rejects.toMatchObject({ kind: 'busy' });
    await full.close();
    const second = first.next();
    const device = await second.open(random, more);
    for (const sort of ['d', 'e']) await write(device, sort);

    await device.close();
    await second.loseIndex();
    const again = await second.open(random, more);
    const { rows } = await again.scanRows({ table: 't', partition: 'p', hash: 1, limit: 10 });
    expect(rows.map(({ sort }) => sort)).toEqual(['a', 'b', 'd', 'e']);
    await again.close();
  },
);
