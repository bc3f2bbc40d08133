/** An in-memory cluster client with a single replica, for tests of the layers above it. */

import { Buffer } from 'node:buffer';
import { type Clock, compareUtf8, Failure, type Random, randomHex, systemRandom } from '#common';
import type {
  BlobRef,
  Blobs,
  ListEntry,
  ListPage,
  ListRequest,
  RowLookup,
  RowRef,
  RowValue,
  StoredRow,
  Tables,
} from '#quorum';
import { compareVersions, epochOf, type Fence, inEpoch, type Version } from '#wire';
import { findLiveReference, type PlacedRow } from './live-references.ts';
import { MemoryFeed } from './memory-feed.ts';

export interface MemoryCluster {
  readonly tables: Tables;
  readonly blobs: Blobs;
  readonly openFeed: MemoryFeed['open'];
  readonly rows: ReadonlyMap<string, ReadonlyMap<string, StoredRow>>;
  readonly stored: ReadonlyMap<string, Buffer>;
  /** The blobs that a reader outside the rows needs, as a volume does, by the name of its pin. */
  readonly pinned: Map<string, readonly BlobRef[]>;
  /** Removes a blob as a failure of its disks would, although rows name it. */
  lose(id: string): void;
  /**
   * Called when a blob is deleted that a live row or a pin names. By default it fails the test run
   * with an uncaught error, since the deletion queue would only log one that is thrown to it.
   */
  onLoss: (message: string) => void;
  /** Called before each operation; throws to make it fail. */
  fault: Fault;
}

type Partition = Map<string, StoredRow>;

/** Row versions follow `clock`; without one they count up from a fixed time. */
export function createMemoryCluster(random: Random = systemRandom, clock?: Clock): MemoryCluster {
  const partitions = new Map<string, Partition>();
  const stored = new Map<string, Buffer>();
  const feed = new MemoryFeed();
  const cluster: MemoryCluster = {
    openFeed: feed.open,
    tables: createTables(
      partitions,
      (operation, what) => cluster.fault(operation, what),
      feed,
      clock,
    ),
    blobs: createBlobs(stored, random, (operation, what) => {
      cluster.fault(operation, what);
      if (operation === 'delete-blob' && stored.has(what)) checkUnreferenced(cluster, what);
    }),
    rows: partitions,
    stored,
    pinned: new Map(),
    lose: (id) => stored.delete(id),
    onLoss: (message) =>
      queueMicrotask(() => {
        throw new Error(message);
      }),
    fault: () => undefined,
  };
  return cluster;
}

function checkUnreferenced(cluster: MemoryCluster, id: string): void {
  function* rows(): Iterable<PlacedRow> {
    for (const [key, partition] of cluster.rows) {
      const cut = key.indexOf('/');
      const place = { table: key.slice(0, cut), partition: key.slice(cut + 1) };
      for (const row of partition.values()) yield { ...place, row };
    }
  }
  const pin = [...cluster.pinned].find(([, blobs]) => blobs.some((blob) => blob.id === id));
  const holder = pin === undefined ? findLiveReference(id, rows) : `the pin ${pin[0]}`;
  if (holder !== undefined) cluster.onLoss(`Blob ${id} was deleted while ${holder} names it`);
}

type Fault = (operation: string, what: string) => void;

function createTables(
  partitions: Map<string, Partition>,
  fault: Fault,
  feed: MemoryFeed,
  clock?: Clock,
): Tables {
  let clockUs = clock === undefined ? 1_700_000_000_000_000 : 0;
  const fences = new Map<string, number>();
  const checkFence = (fence: Fence | undefined): void => {
    if (fence !== undefined && fence.epoch < (fences.get(fence.scope) ?? 0))
      throw new Failure('denied', 'row-fenced', 'The request was fenced by a newer epoch');
  };
  const nextVersion = (ref: RowRef): Version => {
    const { row, deletedAs } = find(ref, undefined);
    const epoch = Math.max(ref.epoch ?? 0, epochOf(row?.version ?? deletedAs));
    clockUs = Math.max(clockUs + 1, clock?.nowUs() ?? 0);
    return inEpoch({ timeUs: clockUs, coordinator: 1 }, epoch);
  };
  const partitionOf = (table: string, partition: string): Partition => {
    const key = `${table}/${partition}`;
    let found = partitions.get(key);
    if (found === undefined) {
      found = new Map();
      partitions.set(key, found);
    }
    return found;
  };
  const withoutBody = (row: StoredRow | undefined): StoredRow | undefined => {
    if (row?.body === undefined) return row;
    const { body: _, ...rest } = row;
    return rest;
  };
  const write = (ref: RowRef, value: RowValue, version: Version): StoredRow => {
    feed.add(ref);
    const row: StoredRow = {
      sort: ref.sort,
      version,
      meta: Buffer.from(value.meta),
      bytes: value.bytes,
      bodyLength: value.body.length,
      ...(value.body.length > 0 ? { body: Buffer.from(value.body) } : {}),
    };
    partitionOf(ref.table, ref.partition).set(ref.sort, row);
    return row;
  };
  const tombstones = new Map<string, StoredRow['version']>();
  const remove = (ref: RowRef, version: Version) => {
    feed.add(ref);
    partitionOf(ref.table, ref.partition).delete(ref.sort);
    tombstones.set(describe(ref), version);
    return version;
  };
  const describe = (ref: RowRef) => `${ref.table}/${ref.partition}/${ref.sort}`;
  const move = (table: string, sort: string, from: string, to: string): boolean => {
    const before = partitionOf(table, from);
    const row = before.get(sort);
    if (row === undefined) return false;
    before.delete(sort);
    partitionOf(table, to).set(sort, row);
    return true;
  };
  /** With a single replica, a row that is being resharded moves at its first access. */
  const arrived = (ref: RowRef): RowRef => {
    checkFence(ref.fence);
    if (ref.passage === undefined) return ref;
    const { table, partition, sort, passage } = ref;
    move(table, sort, partition, passage.to);
    return { table, partition: passage.to, sort, epoch: passage.epoch };
  };
  const find = (ref: RowRef, readOptions: { readonly body?: boolean } | undefined): RowLookup => {
    const row = partitionOf(ref.table, ref.partition).get(ref.sort);
    const deletedAs = row === undefined ? tombstones.get(describe(ref)) : undefined;
    return { row: readOptions?.body === true ? row : withoutBody(row), deletedAs };
  };
  return {
    get: async (request, readOptions) => {
      fault('get', describe(request));
      return find(arrived(request), readOptions).row;
    },
    lookUp: async (request, readOptions) => {
      fault('get', describe(request));
      return find(arrived(request), readOptions);
    },
    putAt: async (ref, value, { version, allow }) => {
      fault(value === undefined ? 'delete' : 'put', describe(ref));
      if (ref.passage !== undefined) return false;
      checkFence(ref.fence);
      allow?.();
      const { row, deletedAs } = find(ref, undefined);
      const held = row?.version ?? deletedAs;
      const order = held === undefined ? 1 : compareVersions(version, held);
      if (order > 0 && value === undefined) remove(ref, version);
      if (order > 0 && value !== undefined) write(ref, value, version);
      return order >= 0;
    },
    put: async (request, value, options) => {
      fault('put', describe(request));
      const ref = arrived(request);
      const previous = withoutBody(partitionOf(ref.table, ref.partition).get(ref.sort));
      const version = nextVersion(ref);
      options?.allow?.(version);
      return { version: write(ref, value, version).version, previous };
    },
    delete: async (request, options) => {
      fault('delete', describe(request));
      const ref = arrived(request);
      const partition = partitionOf(ref.table, ref.partition);
      const previous = withoutBody(partition.get(ref.sort));
      const version = nextVersion(ref);
      options?.allow?.(version);
      return { version: remove(ref, version), previous };
    },
    update: async (request, change) => {
      fault('update', describe(request));
      const ref = arrived(request);
      const { row: present, deletedAs } = find(ref, { body: true });
      const ballot = nextVersion(ref);
      const next = change(present, deletedAs, ballot);
      const previous = withoutBody(present);
      if (next === 'keep') return { version: present?.version, changed: false, previous };
      if (next === 'delete' || next === 'delete-again') {
        if (present !== undefined || next === 'delete-again') remove(ref, ballot);
        return { version: undefined, changed: true, previous };
      }
      return { version: write(ref, next, ballot).version, changed: true, previous };
    },
    list: async (request) => {
      fault('list', `${request.table}/${request.partition}`);
      checkFence(request.fence);
      const { table, partition, spread } = request;
      if (spread === undefined) return listPartition(partitionOf(table, partition), request);
      const all = [...spread.partitions, ...(spread.leaving?.partitions ?? [])];
      const rows = all.flatMap((one) => [...partitionOf(table, one)]);
      return listPartition(new Map(rows), request);
    },
    raiseFence: async ({ scope, epoch }) => {
      fault('fence', scope);
      fences.set(scope, Math.max(epoch, fences.get(scope) ?? 0));
      return { isComplete: Promise.resolve(true) };
    },
    checkHandoffs: async () => undefined,
    totals: async (table, partition, fence) => {
      checkFence(fence);
      fault('totals', `${table}/${partition}`);
      let bytes = 0;
      const rows = partitionOf(table, partition);
      for (const row of rows.values()) bytes += row.bytes;
      return { rows: rows.size, bytes };
    },
    carry: async ({ table, leaving, after, limit, place }) => {
      fault('carry', table);
      const names = leaving.flatMap((one) => [...partitionOf(table, one).keys()]);
      const next = names.filter((name) => compareUtf8(name, after) > 0).sort(compareUtf8);
      const due = next.slice(0, limit);
      const moved = due.filter((name) => move(table, name, place(name).from, place(name).to));
      const last = next.length > limit ? due.at(-1) : undefined;
      return { rows: moved.length, ...(last === undefined ? {} : { after: last }) };
    },
  };
}

/** A reference implementation of listings, written for clarity rather than speed. */
function listPartition(rows: Partition, request: ListRequest): ListPage {
  const { prefix = '', delimiter, marker, from, endMarker, reverse = false } = request;
  const sign = reverse ? -1 : 1;
  const names = [...rows.keys()]
    .filter((name) => name.startsWith(prefix))
    .filter((name) => marker === undefined || sign * compareUtf8(name, marker) > 0)
    .filter((name) => from === undefined || sign * compareUtf8(name, from) >= 0)
    .filter((name) => endMarker === undefined || sign * compareUtf8(name, endMarker) < 0)
    .sort((a, b) => sign * compareUtf8(a, b));
  const entries: ListEntry[] = [];
  let last: string | undefined;
  for (const name of names) {
    const row = rows.get(name);
    if (row === undefined || request.skip?.(row) === true) continue;
    const cut = delimiter === undefined ? -1 : name.indexOf(delimiter, prefix.length);
    if (cut >= 0 && delimiter !== undefined && name.lastIndexOf('\0', cut) < 0) {
      const collapsed = name.slice(0, cut + delimiter.length);
      if (collapsed !== last) entries.push({ prefix: collapsed });
      last = collapsed;
      continue;
    }
    const { body: _, ...rest } = row;
    entries.push({ row: rest });
  }
  return { entries: entries.slice(0, request.limit), more: entries.length > request.limit };
}

function createBlobs(stored: Map<string, Buffer>, random: Random, fault: Fault): Blobs {
  const take = (id: string, bytes: Buffer): BlobRef => {
    stored.set(id, bytes);
    return { id, length: bytes.length };
  };
  const read = async (id: string, offset: number, length: number): Promise<Buffer> => {
    fault('read', id);
    const bytes = stored.get(id);
    if (bytes === undefined) throw new Failure('missing', 'blob-missing', 'There is no such blob');
    return bytes.subarray(offset, offset + length);
  };
  return {
    put: async (chunks, options) => {
      const id = options?.id ?? randomHex(random, 16);
      fault('put-blob', id);
      const bytes = Buffer.concat(chunks);
      options?.onReleased?.('free');
      return take(id, bytes);
    },
    open: async (options) => {
      const id = options?.id ?? randomHex(random, 16);
      fault('open-blob', id);
      const held: Buffer[] = [];
      return {
        id,
        append: async (chunks, onReleased) => {
          fault('append', id);
          for (const chunk of chunks) held.push(Buffer.from(chunk));
          onReleased?.();
        },
        commit: async () => {
          fault('commit', id);
          return take(id, Buffer.concat(held));
        },
        abort: async () => {
          held.length = 0;
        },
      };
    },
    read,
    stream: async function* (id, offset, length) {
      const stepBytes = 256 * 1024;
      for (let at = 0; at < length; at += stepBytes)
        yield await read(id, offset + at, Math.min(stepBytes, length - at));
    },
    stat: async (id) => {
      const bytes = stored.get(id);
      return bytes === undefined ? undefined : { id, length: bytes.length };
    },
    delete: async (id) => {
      fault('delete-blob', id);
      stored.delete(id);
    },
    raiseFence: async () => undefined,
    fenced: {
      exists: unfenced,
      append: unfenced,
      readJournal: unfenced,
      journalBlobs: unfenced,
      trim: unfenced,
    },
  };
}

function unfenced(): never {
  throw new Error('objects store no fenced blobs');
}
