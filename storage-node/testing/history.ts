/** Checks random operations against a model in which writes are atomic and durable. */
import { expect } from 'vitest';
import { alignedPool, defaultsOf, giveBack, type Random, seededRandom } from '#common';
import {
  type BlobKey,
  blobIdInSlice,
  type DeviceService,
  partitionInSlice,
  type RowKey,
  type RowWrite,
  type Version,
} from '#wire';
import { createMemoryDevice } from '../memory/memory-device.ts';
import { storageNodeSettings } from '../settings.ts';
import type { DeviceStore } from '../store/device-store.ts';

export const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 64 * 1024,
  logAheadBytes: 8192,
  groupBytesMax: 64 * 1024,
  ownFileBytesMin: 20_000,
  gatherBytes: 16_384,
  directBytesMin: 40_000,
  indexBatchEntries: 12,
  checkpointBytes: 64 * 1024,
  rowCacheBytes: 20_000,
  reserveBytes: 0,
  freeSlotsMax: 2,
};

export type ModelledDevice = DeviceService & Pick<DeviceStore, 'compactNow' | 'close'>;

interface BlobModel {
  /** Content seed and length, or undefined for none. */
  acked: string | undefined;
  /** Other allowed values, from interrupted operations. */
  maybe: (string | undefined)[];
  busy: boolean;
}

export class Model {
  readonly issued = new Map<string, RowWrite>();
  readonly accepted = new Map<RowKey, Version>();
  readonly promised = new Map<RowKey, number>();
  readonly keys: readonly RowKey[];
  readonly blobs = new Map<BlobKey, BlobModel>();
  fence = 0;

  /** Keys are assigned to the slices round-robin. */
  constructor(slices: readonly number[] = [0]) {
    const sliceOf = (i: number) => slices[i % slices.length] ?? 0;
    this.keys = Array.from({ length: 12 }, (_, i) => ({
      table: slices.length > 1 ? 'object' : 'objects',
      partition: partitionInSlice(i % 3 === 0 ? 'p' : 'q', sliceOf(i)),
      sort: `row-${i}`,
      hash: 5,
    }));
    for (let i = 0; i < 6; i++) {
      const id = blobIdInSlice(String(i).padStart(32, '0'), sliceOf(2 * i));
      this.blobs.set({ id, hash: i }, { acked: undefined, maybe: [], busy: false });
    }
  }
}

function contentOf(name: string): Buffer {
  const [seed = 0, length = 0] = name.split(':').map(Number);
  return seededRandom(seed).bytes(length);
}

/** Writes get timestamps slightly before this. */
let clockUs = 10;

export async function act(device: ModelledDevice, model: Model, random: Random): Promise<void> {
  const choice = random.below(100);
  const [keys, blobs] = [model.keys, [...model.blobs.keys()]];
  const key = keys[random.below(keys.length)];
  const blob = blobs[random.below(blobs.length)];
  if (key === undefined || blob === undefined) return;
  if (choice < 55) await accept(device, model, { key, random });
  else if (choice < 63) await promise(device, model, key);
  else if (choice < 80) await put(device, model, { blob, random });
  else if (choice < 92) await remove(device, model, blob);
  else if (choice < 96) {
    const epoch = ++clockUs;
    const inForce = await device.raiseFence({ scope: 'v', epoch });
    model.fence = Math.max(model.fence, inForce);
  } else await device.compactNow();
}

async function accept(
  device: ModelledDevice,
  model: Model,
  how: { key: RowKey; random: Random },
): Promise<void> {
  const { key, random } = how;
  const version = { timeUs: ++clockUs - random.below(4), coordinator: random.below(1000) };
  const deleted = random.below(5) === 0;
  const write: RowWrite = {
    key,
    version,
    deleted,
    meta: random.bytes(deleted ? 0 : random.below(random.below(10) === 0 ? 9000 : 200)),
    bytes: deleted ? 0 : random.below(1000),
    body: random.bytes(
      deleted ? 0 : random.below(3) * random.below(random.below(10) === 0 ? 32_768 : 3000),
    ),
  };
  // A coordinator never uses one version for two values.
  if (model.issued.has(nameOf(key, version))) return;
  model.issued.set(nameOf(key, version), write);
  const outcome = await device.acceptRow(write);
  if (outcome.outcome === 'ok') {
    const before = model.accepted.get(key);
    if (before === undefined || isNewer(version, before)) model.accepted.set(key, version);
  }
}

async function promise(device: ModelledDevice, model: Model, key: RowKey): Promise<void> {
  const timeUs = ++clockUs;
  const outcome = await device.prepareRow(key, { timeUs, coordinator: 0 });
  if (outcome.outcome === 'promised')
    model.promised.set(key, Math.max(timeUs, model.promised.get(key) ?? 0));
}

async function put(
  device: ModelledDevice,
  model: Model,
  how: { blob: BlobKey; random: Random },
): Promise<void> {
  const { blob, random } = how;
  const state = model.blobs.get(blob);
  if (state === undefined || state.busy || state.acked !== undefined) return;
  state.busy = true;
  const length = random.below(2) === 0 ? random.below(3000) : 20_000 + random.below(60_000);
  const name = `${random.below(1e9)}:${length}`;
  state.maybe = [name];
  const content = alignedPool.take(length);
  contentOf(name).copy(content);
  const step = random.below(2) === 0 ? 8192 : 9000;
  if (random.below(2) === 0) await device.putBlob(blob, [content], {});
  else {
    const writer = await device.openBlob(blob, {});
    for (let at = 0; at < content.length; at += step)
      await writer.append([content.subarray(at, at + step)]);
    await writer.commit();
  }
  giveBack(content);
  Object.assign(state, { acked: name, maybe: [], busy: false });
}

async function remove(device: ModelledDevice, model: Model, blob: BlobKey): Promise<void> {
  const state = model.blobs.get(blob);
  if (state === undefined || state.busy) return;
  state.busy = true;
  state.maybe = [undefined];
  await device.deleteBlob(blob);
  Object.assign(state, { acked: undefined, maybe: [], busy: false });
}

function nameOf(key: RowKey, version: Version): string {
  return `${key.sort}@${version.timeUs}.${version.coordinator}`;
}

function isNewer(a: Version, b: Version): boolean {
  return a.timeUs > b.timeUs || (a.timeUs === b.timeUs && a.coordinator > b.coordinator);
}

/** Reads everything, and treats the results as acknowledged from then on. */
export async function check(device: ModelledDevice, model: Model): Promise<void> {
  const twin = createMemoryDevice();
  for (const key of model.keys) {
    const row = await device.readRow(key, { body: true });
    const acked = model.accepted.get(key);
    if (row === undefined) {
      expect(acked, `${key.sort} was acknowledged`).toBeUndefined();
      continue;
    }
    const write = model.issued.get(nameOf(key, row.version));
    if (write === undefined) throw new Error(`${key.sort}: a version nobody wrote`);
    if (acked !== undefined) expect(isNewer(acked, row.version)).toBe(false);
    expect(row.meta.equals(write.meta) && row.body?.equals(write.body)).toBe(true);
    expect([row.deleted, row.bytes]).toEqual([write.deleted, write.bytes]);
    if (row.body !== undefined) giveBack(row.body);
    model.accepted.set(key, row.version);
    await twin.acceptRow(write);
    await checkPromise(device, model, key);
  }
  for (const [partition, table] of new Map(model.keys.map((key) => [key.partition, key.table]))) {
    const request = { table, partition, hash: 5, limit: 100 };
    expect(await device.scanRows(request)).toEqual(await twin.scanRows(request));
    expect(await device.aggregate(table, partition, 5)).toEqual(
      await twin.aggregate(table, partition, 5),
    );
  }
  await checkBlobs(device, model);
  const status = await device.status();
  expect(status.rows).toBe((await twin.status()).rows);
  expect(status.quarantined).toBe(0);
  const inForce = await device.raiseFence({ scope: 'v', epoch: 0 });
  expect(inForce).toBeGreaterThanOrEqual(model.fence);
  model.fence = inForce;
}

async function checkPromise(device: ModelledDevice, model: Model, key: RowKey): Promise<void> {
  const ballot = model.promised.get(key);
  if (ballot === undefined) return;
  const older = { timeUs: ballot - 1, coordinator: 999 };
  expect((await device.prepareRow(key, older)).outcome).toBe('superseded');
}

async function checkBlobs(device: ModelledDevice, model: Model): Promise<void> {
  let there = 0;
  for (const [key, state] of model.blobs) {
    const info = await device.statBlob(key);
    const candidates = [state.acked, ...state.maybe];
    if (info === undefined) {
      expect(candidates).toContain(undefined);
      Object.assign(state, { acked: undefined, maybe: [], busy: false });
      continue;
    }
    there++;
    const content = await device.readBlob(key, 0, 1024 * 1024);
    const match = candidates.find((name) => name !== undefined && contentOf(name).equals(content));
    expect(match, `blob ${key.id} holds something else`).toBeDefined();
    giveBack(content);
    Object.assign(state, { acked: match, maybe: [], busy: false });
  }
  expect((await device.status()).blobs).toBe(there);
}
