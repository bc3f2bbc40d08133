/**
 * Writes a dataset's rows and blobs into one store of a stopped cloud.
 *
 * Random keys would make LevelDB rewrite its tables many times, and one sorted run would leave
 * levels that do not overlap, in which a lookup is unusually cheap. So the keys are written in
 * three sorted passes of about 90, 9 and 1 %. Each covers the whole key range, as the levels of an
 * index do after random writes.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import {
  assert,
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { loadMap, viewOf } from '#membership/cluster-map';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { type Container, noFields } from '#objects';
import { KeyHasher, ringPlacement } from '#quorum';
import { type DeviceStore, openDevice, storageNodeSettings } from '#storage-node';
import { blobIdInSlice, inEpoch, type Row, sliceOfPartition } from '#wire';
import { decodeContainer } from '../../../objects/rows/container-row.ts';
import { encodeObjectRow } from '../../../objects/rows/object-row.ts';
import { containerRef, objectRef, objectTable } from '../../../objects/rows/tables.ts';
import {
  decodeShardRow,
  locateRow,
  partitionsOf,
  type ShardMap,
  shardMapRef,
  unshardedMap,
} from '../../../objects/shards/shard-map.ts';
import { keyOf, newestOf, noBytes } from '../../../quorum/rows/row-key.ts';
import { type BulkLoader, openLoader } from './bulk-loader.ts';
import {
  blobBody,
  bucketName,
  builtLogFileBytes,
  contentOf,
  devicesOf,
  hasOrphan,
  hasTombstone,
  isInBlob,
  nameOf,
  type StoreSpec,
} from './dataset.ts';

export interface Bucket {
  readonly container: Container;
  readonly map: ShardMap;
}

export interface BucketQuery {
  readonly data: string;
  readonly spec: StoreSpec;
  readonly account: string;
}

export interface StoreFillOptions extends Omit<BucketQuery, 'account'> {
  readonly buckets: readonly Bucket[];
  readonly device: number;
  /** A new device keeps slice n in store n. */
  readonly store: number;
  /** Object n is written n microseconds later. */
  readonly firstUs: number;
}

const groupsWaitingMax = 3;
const etags = new Map<Buffer, string>();
/** Avoids most compactions in the first pass. Later passes leave tables of the usual size. */
const largeWriteBufferBytes = 32 * 1024 * 1024;
const defaults = defaultsOf(storageNodeSettings);

export async function readBuckets({ data, spec, account }: BucketQuery): Promise<Bucket[]> {
  const folder = dataFolder(data);
  const hasher = hasherOf(folder);
  const stores = await Promise.all(
    Array.from({ length: devicesOf(spec) }, (_, device) => openFirstStore(folder, device)),
  );
  const find = async (ref: Parameters<typeof keyOf>[1]): Promise<Row | undefined> =>
    newestOf(
      await Promise.all(stores.map((store) => store.readRow(keyOf(hasher, ref), { body: false }))),
    );
  try {
    const buckets: Bucket[] = [];
    for (let bucket = 0; bucket < spec.buckets; bucket++) {
      const row = await find(containerRef(account, bucketName(bucket)));
      assert(row !== undefined, 'an acknowledged bucket is on a device');
      const container = decodeContainer(account, row);
      const shards = await find(shardMapRef(container.id));
      buckets.push({ container, map: shards ? decodeShardRow(shards).map : unshardedMap });
    }
    return buckets;
  } finally {
    for (const store of stores) await store.close();
  }
}

/** `onProgress` receives the number of objects processed since its last call. */
export async function fillStore(filling: StoreFillOptions, onProgress: (objects: number) => void) {
  const { spec, buckets, device, store } = filling;
  const below = store === 0 ? [] : ['stores', `${store}`];
  const folder = dataFolder(filling.data);
  for (let pass = 0; pass < 3; pass++) {
    const loader = await openLoader({
      folder: folder.path('devices', deviceName(device), ...below),
      logFileBytes: builtLogFileBytes,
      indexWriteBufferBytes: pass === 0 ? largeWriteBufferBytes : defaults.indexWriteBufferBytes,
      hasEpochs: buckets.some(({ map }) => map.rowEpochs === true),
    });
    const writer = new StoreWriter(filling, loader);
    for (const [at, bucket] of buckets.entries()) {
      const hasRows = writer.holdsShardOf(bucket);
      let objects = 0;
      for (let number = at; number < spec.objects; number += spec.buckets) {
        if (passOf(Math.floor(number / spec.buckets)) !== pass) continue;
        objects += 1;
        writer.writeBlobs(number);
        if (hasRows) writer.writeRows(bucket, number);
        if (loader.waiting > groupsWaitingMax) await loader.drain();
      }
      onProgress(objects);
    }
    await loader.close();
  }
}

const passOf = (position: number): number =>
  position % 101 === 0 ? 2 : position % 11 === 0 ? 1 : 0;

class StoreWriter {
  readonly #loader: BulkLoader;
  readonly #filling: StoreFillOptions;
  readonly #hasher: KeyHasher;
  readonly #isPrimary: (keyHash: number) => boolean;

  constructor(filling: StoreFillOptions, loader: BulkLoader) {
    const folder = dataFolder(filling.data);
    const map = loadMap(folder);
    assert(map !== undefined, 'a cloud that has started has a map');
    const placement = ringPlacement(viewOf(map));
    this.#loader = loader;
    this.#filling = filling;
    this.#hasher = hasherOf(folder);
    this.#isPrimary = (keyHash) => placement.primariesOf(keyHash).includes(filling.device);
  }

  holdsShardOf({ container, map }: Bucket): boolean {
    return partitionsOf(container.id, map.now).some((partition) => this.#holds(partition));
  }

  writeBlobs(number: number): void {
    if (isInBlob(this.#filling.spec, number)) this.#writeBlob('blob', number);
    if (hasOrphan(number)) this.#writeBlob('orphan', number);
  }

  writeRows(bucket: Bucket, number: number): void {
    const { key } = nameOf(this.#filling.spec, number);
    this.#writeRow(bucket, { name: key, number, deleted: false });
    if (hasTombstone(number)) this.#writeRow(bucket, { name: `${key}.old`, number, deleted: true });
  }

  #holds(partition: string): boolean {
    return (
      sliceOfPartition(objectTable, partition) === this.#filling.store &&
      this.#isPrimary(this.#hasher.ofPartition(objectTable, partition))
    );
  }

  #sliceOf(number: number): number {
    const { buckets, workers } = this.#filling.spec;
    return Math.floor(number / buckets / 10) % workers;
  }

  #blobId(kind: 'blob' | 'orphan', number: number): string {
    return blobIdInSlice(hash('md5', `${kind} ${number}`), this.#sliceOf(number));
  }

  #writeBlob(kind: 'blob' | 'orphan', number: number): void {
    if (this.#sliceOf(number) !== this.#filling.store) return;
    const id = this.#blobId(kind, number);
    const key = { id, hash: this.#hasher.ofBlob(id) };
    if (this.#isPrimary(key.hash)) this.#loader.addBlobFile(key, blobBody);
  }

  #writeRow(
    { container, map }: Bucket,
    { name, number, deleted }: { name: string; number: number; deleted: boolean },
  ): void {
    const ref = locateRow(objectRef(container, name), map);
    if (map.now.count > 1 && !this.#holds(ref.partition)) return;
    const timeUs = this.#filling.firstUs + number;
    const { meta, bytes, body } = deleted ? tombstone : this.#valueOf(name, number, timeUs);
    const version = inEpoch({ timeUs, coordinator: 1 }, ref.epoch ?? 0);
    const key = keyOf(this.#hasher, ref);
    this.#loader.addRow({ key, version, deleted, meta, bytes, body });
  }

  #valueOf(name: string, number: number, modifiedUs: number): typeof tombstone {
    const { spec } = this.#filling;
    const content = contentOf(spec, number);
    const size = content.length;
    const isBlob = isInBlob(spec, number);
    const meta = encodeObjectRow({
      info: {
        name,
        kind: 'plain',
        size,
        etag: etagOf(content),
        contentType: 'application/octet-stream',
        modifiedUs,
        metadata: noFields,
        headers: noFields,
        system: noFields,
        checksums: noFields,
      },
      blobs: isBlob ? [{ id: this.#blobId('blob', number), length: size }] : [],
    });
    return { meta, bytes: size, body: isBlob ? noBytes : content };
  }
}

function etagOf(content: Buffer): string {
  const etag = etags.get(content) ?? hash('md5', content);
  etags.set(content, etag);
  return etag;
}

const tombstone: { meta: Buffer; bytes: number; body: Buffer } = {
  meta: noBytes,
  bytes: 0,
  body: noBytes,
};

const hasherOf = (folder: DataFolder): KeyHasher =>
  new KeyHasher(Buffer.from(fs.readFileSync(folder.path('secrets', 'salt'), 'utf8').trim(), 'hex'));

function openFirstStore(folder: DataFolder, device: number): Promise<DeviceStore> {
  return openDevice({
    folder: folder.path('devices', deviceName(device)),
    settings: defaults,
    disk: systemDisk,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  });
}
