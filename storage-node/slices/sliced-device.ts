/** Combines stores into a device. A call for one key goes to its slice's store, others to all. */
import { assert } from '#common';
import {
  type BlobInfo,
  type BlobKey,
  type DeviceService,
  type DeviceState,
  type DeviceStatus,
  type Fence,
  type PartitionName,
  sliceOfBlob,
  sliceOfPartition,
} from '#wire';
import { scanStores } from './scan-stores.ts';
import { type SliceMap, storesIn } from './slice-map.ts';

export interface SliceLayout {
  /** The stores that hold slices, by ascending number. */
  readonly stores: ReadonlyMap<number, DeviceService>;
  readonly first: DeviceService;
  /** Undefined for a slice that was never written, which is read from the first store. */
  readonly bySlice: readonly (DeviceService | undefined)[];
  readonly writable: SliceMap;
  /** Also new stores, which hold no slice yet. */
  readonly fenced: readonly DeviceService[];
}

export function layoutOf(
  { map, writable }: { readonly map: SliceMap; readonly writable: SliceMap },
  open: ReadonlyMap<number, DeviceService>,
): SliceLayout {
  const storeAt = (number: number) => {
    const store = open.get(number);
    assert(store !== undefined, 'a store is open before a slice is recorded in it');
    return store;
  };
  return {
    stores: new Map(storesIn(map).map((number) => [number, storeAt(number)])),
    first: storeAt(0),
    bySlice: map.map((number) => (number === undefined ? undefined : storeAt(number))),
    writable,
    fenced: [...open.values()],
  };
}

/** `record` resolves when `now.layout` has the slice as writable. */
export function slicedDevice(
  now: { readonly layout: SliceLayout },
  record: (slice: number) => Promise<void>,
): DeviceService {
  const ofSlice = (slice: number) => now.layout.bySlice[slice] ?? now.layout.first;
  const rowSlice = ({ table, partition }: PartitionName) => sliceOfPartition(table, partition);
  const ofRow = (name: PartitionName) => ofSlice(rowSlice(name));
  const ofBlob = ({ id }: BlobKey) => ofSlice(sliceOfBlob(id));
  const recording = new Map<number, Promise<void>>();
  const recorded = async (slice: number) => {
    if (!recording.has(slice))
      recording.set(
        slice,
        record(slice).finally(() => recording.delete(slice)),
      );
    await recording.get(slice);
    return ofSlice(slice);
  };
  const write = <T>(slice: number, run: (store: DeviceService) => Promise<T>) =>
    now.layout.writable[slice] === undefined ? recorded(slice).then(run) : run(ofSlice(slice));
  const all = <T>(run: (store: DeviceService) => Promise<T>) =>
    Promise.all([...now.layout.stores.values()].map(run));
  const raiseFence = async (fence: Fence): Promise<number> => {
    const { fenced } = now.layout;
    const epochs = await Promise.all(fenced.map((one) => one.raiseFence(fence)));
    const epoch = Math.max(...epochs);
    // A store that was added meanwhile may have copied the fences before this one was raised.
    const hasAll = now.layout.fenced.length === fenced.length;
    // A higher fence that reached only some stores must first be raised on all of them.
    if (hasAll && epochs.every((one) => one === epoch)) return epoch;
    return await raiseFence({ ...fence, epoch });
  };
  return {
    readRow: (key, want) => ofRow(key).readRow(key, want),
    acceptRow: (row) => write(rowSlice(row.key), (to) => to.acceptRow(row)),
    prepareRow: (key, ballot) => write(rowSlice(key), (to) => to.prepareRow(key, ballot)),
    scanRows: (request) => ofRow(request).scanRows(request),
    aggregate: (table, partition, hash, fence) =>
      ofRow({ table, partition, hash }).aggregate(table, partition, hash, fence),
    putBlob: (key, chunks, options) =>
      write(sliceOfBlob(key.id), (to) => to.putBlob(key, chunks, options)),
    openBlob: (key, options) => write(sliceOfBlob(key.id), (to) => to.openBlob(key, options)),
    readBlob: (key, offset, length) => ofBlob(key).readBlob(key, offset, length),
    readBlobNow: (key, offset, length) => ofBlob(key).readBlobNow?.(key, offset, length),
    statBlob: (key) => ofBlob(key).statBlob(key),
    deleteBlob: (key) => ofBlob(key).deleteBlob(key),
    listBlobs: async (request) =>
      mergeBlobs(await all((one) => one.listBlobs(request))).slice(0, request.limit),
    raiseFence,
    status: async () => (await all((one) => one.status())).reduce(addStatus),
    // A scrub's cursor may name a store of the disk that this one has replaced.
    survey: (request) => {
      const { stores, first } = now.layout;
      return stores.size === 1 && request.what !== 'scrub'
        ? first.survey(request)
        : scanStores({ stores, ofRow }, request);
    },
  };
}

const byKey = (a: BlobInfo, b: BlobInfo): number => a.hash - b.hash || (a.id < b.id ? -1 : 1);

/** An older blob that was written again is in two stores (`older-blobs.ts`). */
function mergeBlobs(pages: readonly (readonly BlobInfo[])[]): BlobInfo[] {
  const sorted = pages.flat().sort(byKey);
  return sorted.filter(
    ({ id, hash }, at) => id !== sorted[at - 1]?.id || hash !== sorted[at - 1]?.hash,
  );
}

const statesFromBest: readonly DeviceState[] = ['ok', 'full', 'read-only', 'failed', 'closed'];

/** The stores share one file system. */
function addStatus(a: DeviceStatus, b: DeviceStatus): DeviceStatus {
  const healed = (a.healed ?? 0) + (b.healed ?? 0);
  return {
    ...b,
    ...a,
    state: statesFromBest.indexOf(b.state) > statesFromBest.indexOf(a.state) ? b.state : a.state,
    freeBytes: Math.min(a.freeBytes, b.freeBytes),
    usedBytes: a.usedBytes + b.usedBytes,
    deadBytes: a.deadBytes + b.deadBytes,
    indexBytes: (a.indexBytes ?? 0) + (b.indexBytes ?? 0),
    ballastBytes: Math.max(a.ballastBytes ?? 0, b.ballastBytes ?? 0),
    changeMark: a.changeMark && b.changeMark ? a.changeMark + b.changeMark : 0,
    rows: a.rows + b.rows,
    blobs: a.blobs + b.blobs,
    quarantined: a.quarantined + b.quarantined,
    ...(healed > 0 && { healed }),
    ...((a.refilling === true || b.refilling === true) && { refilling: true }),
    ...((a.lacksFragments === true || b.lacksFragments === true) && { lacksFragments: true }),
  };
}
