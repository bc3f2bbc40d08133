/** Combines stores into a device. A call for one key goes to its slice's store, others to all. */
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
import { type SliceMap, storeOfSlice, storesIn } from './slice-map.ts';

export interface SlicedDeviceParts {
  readonly map: SliceMap;
  readonly workers: number;
  store(number: number): DeviceService;
  /** Durably records the slice in the store that `storeOfSlice` names. */
  record(slice: number): Promise<void>;
}

export function slicedDevice({ map, workers, store, record }: SlicedDeviceParts): DeviceService {
  const stores = new Map(storesIn(map).map((number) => [number, store(number)]));
  const first = store(0);
  const bySlice = map.map((_, slice) => stores.get(storeOfSlice(map, slice, workers)));
  const isRecorded = map.map((number) => number !== undefined);
  const rowSlice = ({ table, partition }: PartitionName) => sliceOfPartition(table, partition);
  const ofRow = (name: PartitionName) => bySlice[rowSlice(name)] ?? first;
  const ofBlob = ({ id }: BlobKey) => bySlice[sliceOfBlob(id)] ?? first;
  const recorded = async (slice: number) => {
    await record(slice);
    isRecorded[slice] = true;
    return bySlice[slice] ?? first;
  };
  const write = <T>(slice: number, run: (store: DeviceService) => Promise<T>) =>
    isRecorded[slice] ? run(bySlice[slice] ?? first) : recorded(slice).then(run);
  const all = <T>(run: (store: DeviceService) => Promise<T>) =>
    Promise.all([...stores.values()].map(run));
  const raiseFence = async (fence: Fence): Promise<number> => {
    const epochs = await all((one) => one.raiseFence(fence));
    const epoch = Math.max(...epochs);
    // A higher fence that reached only some stores must first be raised on all.
    return epochs.every((one) => one === epoch) ? epoch : await raiseFence({ ...fence, epoch });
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
    statBlob: (key) => ofBlob(key).statBlob(key),
    deleteBlob: (key) => ofBlob(key).deleteBlob(key),
    listBlobs: async (request) =>
      mergeBlobs(await all((one) => one.listBlobs(request))).slice(0, request.limit),
    raiseFence,
    status: async () => (await all((one) => one.status())).reduce(addStatus),
    // A scrub's cursor may name a store of the disk that this one has replaced.
    survey: (request) =>
      stores.size === 1 && request.what !== 'scrub'
        ? first.survey(request)
        : scanStores({ stores, ofRow }, request),
  };
}

const byKey = (a: BlobInfo, b: BlobInfo): number => a.hash - b.hash || (a.id < b.id ? -1 : 1);

/** An older blob that was written again is in two stores (`older-blobs.ts`). */
function mergeBlobs(pages: readonly (readonly BlobInfo[])[]): BlobInfo[] {
  const sorted = pages.flat().sort(byKey);
  return sorted.filter(({ id }, at) => id !== sorted[at - 1]?.id);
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
    rows: a.rows + b.rows,
    blobs: a.blobs + b.blobs,
    quarantined: a.quarantined + b.quarantined,
    ...(healed > 0 && { healed }),
    ...((a.refilling === true || b.refilling === true) && { refilling: true }),
  };
}
