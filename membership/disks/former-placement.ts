/**
 * The first master key salts the placement of rows and blobs, so another key would not find them.
 * Each device stores the hash with the name, however. This file collects the hashes that differ,
 * and moves no data. Rows that only their own key can decrypt are left out: each key has its own
 * set of them.
 */
import { Failure, ifThere, isFailure, replaceWhole } from '#common';
import { FormerHashes, KeyHasher } from '#quorum';
import { bulkHashOf } from '#ring';
import type { BlobKey, DeviceService, PartitionName } from '#wire';
import type { ClusterMap } from '../cluster-map.ts';
import { formerHashesPath } from '../folder/data-disk-markers.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { exposureOf } from '../ring/ring-exposure.ts';

export interface PlacementSearch {
  readonly map: ClusterMap;
  readonly devices: ReadonlyMap<number, DeviceService>;
  /** The first master key. */
  readonly salt: Buffer;
  /** The operator has supplied the key, so something must be placed by that key. */
  readonly isKeyKnown: boolean;
}

const pageMax = 2_000;
const retryMs = 500;
const keyBound =
  /^(object-key\/|control-record\/(database-log|volume-key|operator-key|region|master-key)$|dialect-record\/(iam-|key-use |notification-target |backup cloud$))/;

export async function findFormerPlacement(
  folder: DataFolder,
  { map, devices, salt, isKeyKnown }: PlacementSearch,
): Promise<void> {
  const [hasher, former] = [new KeyHasher(salt), new FormerHashes()];
  const unread = new Set<number>();
  const scanAll = (scan: (device: DeviceService) => Promise<void>) =>
    Promise.all(
      [...devices].map(async ([id, device]) => {
        if (!(await onceOpen(folder, device, scan))) unread.add(id);
      }),
    );
  const used = new Set<'this key' | 'another key'>();
  await scanAll(async (device) => {
    for await (const { table, partition, hash } of partitionsOf(device)) {
      const isOwn = hasher.ofPartition(table, partition) === hash;
      used.add(isOwn ? 'this key' : 'another key');
      if (!isOwn && !keyBound.test(`${table}/${partition}`))
        former.add(hasher.digestOfPartition(table, partition), hash);
    }
  });
  // Every key that has run leaves rows. Blobs tell nothing, since journals borrow their hash.
  if (!used.has('another key')) return;
  if (isKeyKnown && !used.has('this key')) {
    const message = `The master key is not that of the disks. Remove ${folder.root}, and start with the key of their cloud`;
    throw new Failure('denied', 'wrong-key', message);
  }
  await scanAll(async (device) => {
    for await (const { id, hash } of blobsOf(device)) {
      // The fragments of a blob are placed by its stem.
      const stem = id.slice(0, 32);
      const own = hasher.ofBlob(stem);
      if (own !== hash && bulkHashOf(own) !== hash) former.add(hasher.digestOfBlob(stem), hash);
    }
  });
  if (exposureOf(map.ring).withSeveralOn(unread) > 0) {
    const message = `Some data is only on the devices ${[...unread].map(deviceName).join(', ')}, which cannot be read. Mount their disks, and start again with a --device for each`;
    throw new Failure('missing', 'device-files-lost', message);
  }
  loaded.delete(folder);
  await replaceWhole(folder.disk, formerHashesPath(folder), former.encode());
}

const loaded = new WeakMap<DataFolder, FormerHashes | undefined>();

export function loadFormerHashes(folder: DataFolder): FormerHashes | undefined {
  if (loaded.has(folder)) return loaded.get(folder);
  const file = ifThere(() => folder.files.readFileSync(formerHashesPath(folder)));
  const former = file && FormerHashes.decode(file);
  if (file !== undefined && former === undefined) {
    const message = `${formerHashesPath(folder)} is corrupt. Export the master key, and start from the data disks in a new folder, with \`pileus up --master-key FILE --data FOLDER --device …\``;
    throw new Failure('corrupt', 'data-damaged', message);
  }
  loaded.set(folder, former);
  return former;
}

/**
 * Waits for a device that rebuilds its index. False if the device has failed, or has lost its data.
 */
async function onceOpen(
  { clock }: DataFolder,
  device: DeviceService,
  scan: (device: DeviceService) => Promise<void>,
): Promise<boolean> {
  for (; ; await clock.sleep(retryMs))
    try {
      const { state, refilling } = await device.status();
      if (state === 'failed' || refilling === true) return false;
      await scan(device);
      return true;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      if (error.kind !== 'busy' && error.code !== 'device-opening') return false;
    }
}

async function* partitionsOf(device: DeviceService): AsyncIterable<PartitionName> {
  for (let after: PartitionName | undefined; ;) {
    const range = {
      from: after?.hash ?? 0,
      until: 2 ** 32,
      limit: pageMax,
      ...(after && { after }),
    };
    const { partitions, next } = await device.survey({ what: 'partitions', ...range });
    yield* partitions;
    after = partitions.at(-1);
    if (next === undefined || after === undefined) return;
  }
}

async function* blobsOf(device: DeviceService): AsyncIterable<BlobKey> {
  for (let after: BlobKey | undefined; ;) {
    const blobs = await device.listBlobs({ limit: pageMax, ...(after && { after }) });
    yield* blobs;
    after = blobs.at(-1);
    if (after === undefined) return;
  }
}
