/** Flips one byte in each kind of device file, both while it runs and while it is closed. */
// @slow

import * as fs from 'node:fs';
import * as os from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  isFailure,
  noObservers,
  seededRandom,
  silentLogger,
  systemDisk,
  VirtualClock,
} from '#common';
import { until } from '#common/testing/until';
import type { BlobKey, RowKey, RowWrite } from '#wire';
import { casesOf } from '../../common/testing/cases.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from './device-store.ts';
import { openDevice } from './open-device.ts';

const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 512 * 1024,
  logAheadBytes: 8192,
  checkpointBytes: 256 * 1024,
  indexWriteBufferBytes: 64 * 1024,
  ownFileBytesMin: 20_000,
  reserveBytes: 0,
  // A cache would hide the damage on disk.
  rowCacheBytes: 0,
  blobCacheMax: 1,
};

/** The device's background workers: maintenance and the index check. */
const workerCount = 2;

/**
 * Stops during background steps. Workers pause in proportion to a step's duration, so a slow read
 * on a busy host would otherwise postpone the index check for hours.
 */
class PatientClock extends VirtualClock {
  private sleeping = 0;

  override async sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    this.sleeping += 1;
    try {
      await super.sleep(delayMs, signal);
    } finally {
      this.sleeping -= 1;
    }
  }

  async pass(ms: number): Promise<void> {
    const untilMs = this.monotonicMs() + ms;
    do {
      await new Promise((resolve) => setImmediate(resolve));
      await until(() => this.sleeping >= workerCount);
    } while (this.step(untilMs - this.monotonicMs()));
    await this.advance(untilMs - this.monotonicMs());
  }
}

const clock = new PatientClock();
const rowCount = 300;
const blobSizes = [3000, 50_000, 15_000, 70_000];

const keyOf = (i: number): RowKey => ({ table: 't', partition: 'p', sort: `row ${i}`, hash: 1 });
const blobOf = (i: number): BlobKey => ({ id: String(i).padStart(32, '0'), hash: i });
const contentOf = (i: number) => seededRandom(1000 + i).bytes(blobSizes[i] ?? 0);
const scopeOf = (i: number) => `volume ${i}`;

function writeOf(i: number): RowWrite {
  const random = seededRandom(i);
  const key = keyOf(i);
  const version = { timeUs: 1, coordinator: 1 };
  return {
    key,
    version,
    deleted: false,
    meta: random.bytes(200),
    bytes: 1,
    body: random.bytes(1500),
  };
}

function open(folder: string): Promise<DeviceStore> {
  const around = {
    disk: systemDisk,
    clock,
    random: seededRandom(7),
    log: silentLogger,
    observers: noObservers,
  };
  return openDevice({ folder, settings, ...around, metrics: createMetrics(), hasPeers: true });
}

async function store(device: DeviceStore): Promise<void> {
  // Marked as replication: a device that is being refilled rejects other rows of this age.
  const copyOf = (i: number) => ({ ...writeOf(i), copied: true });
  await Promise.all(Array.from({ length: rowCount }, (_, i) => device.acceptRow(copyOf(i))));
  for (const i of blobSizes.keys()) await device.putBlob(blobOf(i), [contentOf(i)], {});
  for (let i = 0; i < 5; i++) await device.raiseFence({ scope: scopeOf(i), epoch: 10 + i });
}

async function fill(device: DeviceStore): Promise<void> {
  await store(device);
  const ballot = { timeUs: 50, coordinator: 1 };
  for (let i = 0; i < 5; i++) await device.prepareRow(keyOf(rowCount + i), ballot);
}

/** True if the read is rejected, false if it is correct. A wrong result fails the test. */
async function refuses<T>(work: Promise<T>, isRight: (found: T) => boolean): Promise<boolean> {
  try {
    expect(isRight(await work)).toBe(true);
    return false;
  } catch (error) {
    if (isFailure(error, 'corrupt') || isFailure(error, 'busy')) return true;
    throw error;
  }
}

async function inspect(device: DeviceStore): Promise<number> {
  let refused = 0;
  for (let i = 0; i < rowCount; i++) {
    const { key, meta, body } = writeOf(i);
    const isRight = (row: Awaited<ReturnType<DeviceStore['readRow']>>) =>
      row?.meta.equals(meta) === true && row.body?.equals(body) === true;
    refused += Number(await refuses(device.readRow(key, { body: true }), isRight));
  }
  for (const i of blobSizes.keys()) {
    const read = device.readBlob(blobOf(i), 0, 1_000_000);
    refused += Number(await refuses(read, (bytes) => bytes.equals(contentOf(i))));
  }
  for (let i = 0; i < 5; i++) {
    const raised = device.raiseFence({ scope: scopeOf(i), epoch: 3 });
    refused += Number(await refuses(raised, (epoch) => epoch === 10 + i));
    const prepared = device.prepareRow(keyOf(rowCount + i), { timeUs: 20, coordinator: 1 });
    refused += Number(await refuses(prepared, ({ outcome }) => outcome === 'superseded'));
  }
  return refused;
}

/** Acts as the replicator: scrubs the device and restores what it lacks. */
async function keepWhole(device: DeviceStore): Promise<void> {
  try {
    let after: string | undefined;
    do {
      const where = after === undefined ? {} : { after };
      const reply = await device.survey({ what: 'scrub', bytesMax: 1_000_000, ...where });
      after = reply.next;
    } while (after !== undefined);
    const { quarantined, refilling } = await device.status();
    if (quarantined > 0 || refilling === true) await store(device);
    if (refilling === true) await device.survey({ what: 'refilled' });
  } catch (error) {
    if (!isFailure(error, 'busy')) throw error;
  }
}

async function settle(device: DeviceStore): Promise<void> {
  for (let times = 0; times < 3; times++) {
    await clock.pass(20_000);
    await keepWhole(device);
  }
}

function filesBelow(folder: string): string[] {
  return fs
    .readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => fs.statSync(join(folder, name)).isFile());
}

const kinds = {
  'the log': /^log\//,
  'a blob file': /^blobs\//,
  'a table of the index': /^index\/.*(ldb|sst)$/,
  'the log of the index': /^index\/\d+\.log$/,
  'the list of tables': /^index\/MANIFEST/,
  'the name of that list': /^index\/CURRENT$/,
};

function flip(folder: string, kind: RegExp, random: ReturnType<typeof seededRandom>): string {
  const names = filesBelow(folder).filter(
    (name) => kind.test(name) && fs.statSync(join(folder, name)).size > 0,
  );
  const name = names[random.below(names.length)] ?? '';
  const path = join(folder, name);
  const at = random.below(fs.statSync(path).size);
  const file = fs.openSync(path, 'r+');
  const byte = Buffer.alloc(1);
  fs.readSync(file, byte, 0, 1, at);
  byte[0] = (byte[0] ?? 0) ^ (1 << random.below(8));
  fs.writeSync(file, byte, 0, 1, at);
  fs.closeSync(file);
  return `${name} at ${at}`;
}

// Each round flips one byte while the device runs and one before it opens.
const rounds = casesOf({ usual: 2, all: 20 });

test.each(Object.entries(kinds))(
  'a flipped byte in %s',
  {
    timeout: 600_000,
  },
  async (_, kind) => {
    const root = fs.mkdtempSync(join(os.tmpdir(), 'pileus-flip-'));
    try {
      const good = join(root, 'good');
      const first = await open(good);
      await fill(first);
      await first.close();
      for (let round = 0; round < rounds; round++) {
        const random = seededRandom(round);
        const folder = join(root, String(round));
        fs.cpSync(good, folder, { recursive: true });
        const isRunning = round % 2 === 0;
        const before = isRunning ? undefined : flip(folder, kind, random);
        let device = await open(folder);
        const where = before ?? flip(folder, kind, random);
        if (!isRunning) await inspect(device);
        await settle(device);
        expect(await inspect(device), `${where}, ${isRunning ? 'running' : 'opened'}`).toBe(0);
        await device.close();
        // The log alone must restore everything that the index held.
        fs.rmSync(join(folder, 'index'), { recursive: true });
        device = await open(folder);
        await settle(device);
        expect(await inspect(device), `${where}, with a new index`).toBe(0);
        await device.close();
      }
    } finally {
      fs.rmSync(root, { recursive: true });
    }
  },
);
