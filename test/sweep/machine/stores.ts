/** A machine's rows, blobs, disk, SQL and foreign stores in memory, behind `Faults`. */
import { crc32 } from 'node:zlib';
import type { BackupStore } from '#block-gateway';
import {
  assert,
  type Clock,
  type Disk,
  diskFailure,
  Failure,
  type MemoryDisk,
  type Random,
  readWhole,
} from '#common';
import type { BlobOptions, Blobs, RowRef, StoredRow, Tables } from '#quorum';
import { below, type FileStore } from '#replicator/backup/repository/file-store';
import type { Version } from '#wire';
import { findWrongDeletion } from '../../../block-gateway/testing/deletion-check.ts';
import { MemoryBackups } from '../../../block-gateway/testing/memory-backups.ts';
import { MemoryStore } from '../../../block-gateway/testing/memory-store.ts';
import { systemError } from '../../../common/errno.ts';
import { findLiveReference, type PlacedRow } from '../../../objects/testing/live-references.ts';
import {
  createMemoryCluster,
  type MemoryCluster,
} from '../../../objects/testing/memory-cluster.ts';
import { newBlobId } from '../../../quorum/blobs/blob-key.ts';
import { hasHint, withHint } from '../../../quorum/blobs/blob-places.ts';
import { codedId, codeOfId } from '../../../quorum/erasure/code.ts';
import { memoryFiles } from '../../../replicator/backup/testing/memory-files.ts';
import type { Call, Faults } from './faults.ts';
import { MemorySql, type SqlImage, sqlDigest } from './memory-sql.ts';

type RowFence = Parameters<Tables['raiseFence']>;

/** All that survives a machine's end. Rows and blobs never change, so images share them. */
export interface Image {
  readonly nowUs: number;
  /** By `TABLE/PARTITION`, and then by sort key. */
  readonly rows: ReadonlyMap<string, ReadonlyMap<string, StoredRow>>;
  readonly tombstones: ReadonlyMap<string, readonly [RowRef, Version]>;
  readonly rowFences: readonly RowFence[];
  readonly blobs: ReadonlyMap<string, Buffer>;
  readonly blobFences: ReadonlyMap<string, number>;
  readonly disk: MemoryDisk;
  readonly backups: ReadonlyMap<string, Buffer>;
  /** Absent until the volume API is used. */
  readonly sql?: SqlImage | undefined;
}

/** The backups of the whole cloud, which outlive what they hold. */
const cloudPrefix = 'cloud/';
const noQuorum = () => new Failure('unreachable', 'no-quorum', 'Too few devices answered');
const diskReads = ['exists', 'list', 'space', 'read', 'size'];
const diskWrites = ['open', 'makeDirectory', 'rename', 'remove', 'removeTree', 'syncDirectory'];
const fileWrites = ['write', 'writeSynced', 'writeDirect', 'sync', 'truncate', 'punchHole'];

export class Stores {
  readonly tables: Tables;
  readonly blobs: Blobs;
  readonly disk: Disk;
  readonly backups: BackupStore;
  readonly cloudBackups: FileStore;
  readonly cluster: MemoryCluster;
  sql: MemorySql | undefined;
  /** The volumes' fake has fences and journals, which the cluster's lacks. */
  readonly blobStore = new MemoryStore();
  /** The deletions of blobs that a live row named. */
  readonly losses: string[] = [];
  private readonly rawDisk: MemoryDisk;
  private readonly rawBackups = new MemoryBackups();
  private readonly written = new Map<string, RowRef>();
  private readonly rowFences: RowFence[];
  private readonly start: Image;
  private readonly faults: Faults;
  private readonly clock: Clock;

  static async open(image: Image, parts: { faults: Faults; clock: Clock; random: Random }) {
    const stores = new Stores(image, parts);
    const { tables, rows } = stores.cluster;
    assert(rows instanceof Map, 'the cluster exposes its own rows');
    for (const [key, partition] of image.rows) rows.set(key, new Map(partition));
    for (const [ref, version] of image.tombstones.values())
      await tables.putAt(ref, undefined, { version });
    for (const fence of image.rowFences) await tables.raiseFence(...fence);
    return stores;
  }

  private constructor(image: Image, parts: { faults: Faults; clock: Clock; random: Random }) {
    ({ faults: this.faults, clock: this.clock } = parts);
    this.start = image;
    this.cluster = createMemoryCluster(parts.random, parts.clock);
    this.rowFences = [...image.rowFences];
    this.blobStore.contents = new Map(image.blobs);
    this.blobStore.fences = new Map(image.blobFences);
    this.rawDisk = image.disk.survivors();
    for (const [name, bytes] of image.backups) this.rawBackups.objects.set(name, bytes);
    this.sql = image.sql && new MemorySql(image.sql, this.faults);
    this.tables = this.faultyTables();
    this.blobs = this.faultyBlobs(parts.random);
    this.disk = this.faultyDisk(this.rawDisk);
    this.backups = this.wrap(this.rawBackups, 'foreign', ['get', 'has', 'list'], ['put', 'delete']);
    const files = below(memoryFiles(this.rawBackups.objects), cloudPrefix);
    this.cloudBackups = this.wrap(files, 'foreign', ['get', 'has', 'list'], ['put', 'delete']);
  }

  /** With `random`, the disk is as after a power loss, and otherwise as after `kill -9`. */
  async image(random?: Random): Promise<Image> {
    const tombstones = new Map(this.start.tombstones);
    for (const [key, ref] of this.written) {
      const { deletedAs } = await this.cluster.tables.lookUp(ref);
      if (deletedAs === undefined) tombstones.delete(key);
      else tombstones.set(key, [ref, deletedAs]);
    }
    const rows = new Map<string, ReadonlyMap<string, StoredRow>>();
    for (const [key, partition] of this.cluster.rows)
      if (partition.size > 0) rows.set(key, new Map(partition));
    return {
      nowUs: this.clock.nowUs(),
      rows,
      tombstones,
      rowFences: [...this.rowFences],
      blobs: new Map(this.blobStore.contents),
      blobFences: new Map(this.blobStore.fences),
      disk: random === undefined ? this.rawDisk.survivors() : this.rawDisk.crash(random),
      backups: new Map(this.rawBackups.objects),
      sql: this.sql?.image(),
    };
  }

  get backupCount(): number {
    return [...this.rawBackups.objects.keys()].filter((name) => !name.startsWith(cloudPrefix))
      .length;
  }

  rows(): PlacedRow[] {
    const rows: PlacedRow[] = [];
    for (const [key, sorted] of this.cluster.rows) {
      const cut = key.indexOf('/');
      const [table, partition] = [key.slice(0, cut), key.slice(cut + 1)];
      for (const row of sorted.values()) rows.push({ table, partition, row });
    }
    return rows;
  }

  /** Routes the named methods through `Faults`. */
  wrap<T extends object>(
    target: T,
    store: Call['store'],
    reads: readonly string[],
    writes: readonly string[],
  ): T {
    const failure = () =>
      store === 'disk' ? diskFailure(systemError('EIO', 'write', '/'), '/') : noQuorum();
    const wrapped: Record<string, unknown> = {};
    for (const method of [...reads, ...writes]) {
      const original: unknown = Reflect.get(target, method);
      if (typeof original !== 'function') continue;
      const isWrite = writes.includes(method);
      wrapped[method] = (...args: { table?: string }[]) => {
        const name = `${method} ${args[0]?.table ?? (store === 'cluster' ? 'blob' : store)}`;
        const run = () => original.apply(target, args);
        return this.faults.call({ store, name, writes: isWrite }, { run, failure, outcomeOf });
      };
    }
    return Object.setPrototypeOf(wrapped, target);
  }

  private faultyTables(): Tables {
    const { tables } = this.cluster;
    const note = <Ref extends RowRef>(ref: Ref): Ref => {
      const { table, sort } = ref;
      const partition = ref.passage?.to ?? ref.partition;
      this.written.set(`${table}/${partition}/${sort}`, { table, partition, sort });
      return ref;
    };
    const noting: Tables = {
      ...tables,
      put: (ref, ...rest) => tables.put(note(ref), ...rest),
      putAt: (ref, ...rest) => tables.putAt(note(ref), ...rest),
      update: (ref, ...rest) => tables.update(note(ref), ...rest),
      delete: (ref, ...rest) => tables.delete(note(ref), ...rest),
      raiseFence: (...fence) => {
        this.rowFences.push(fence);
        return tables.raiseFence(...fence);
      },
    };
    const reads = ['get', 'lookUp', 'list', 'totals', 'checkHandoffs'];
    const writes = Object.keys(tables).filter((name) => !reads.includes(name));
    return { ...this.wrap(noting, 'cluster', reads, writes) };
  }

  private faultyBlobs(random: Random): Blobs {
    const raw = this.blobStore.blobs;
    // An ID records its erasure code, or its class of disks.
    const named = (options: BlobOptions = {}): BlobOptions => {
      const drawn = () => newBlobId({ random, blobSlice: () => 0 });
      const id = options.id ?? (options.disks === 'hdd' ? withHint(drawn()) : drawn());
      return { ...options, id: options.code === undefined ? id : codedId(id, options.code) };
    };
    const { fenced } = raw;
    const remove = (id: string) => {
      this.checkDeletion(id);
      return raw.delete(id);
    };
    const plain = { ...raw, delete: remove };
    const calls = this.wrap(
      plain,
      'cluster',
      ['read', 'stat', 'open'],
      ['put', 'delete', 'raiseFence'],
    );
    return {
      ...plain,
      ...calls,
      classes: {
        isInUse: true,
        classOf: (id) => (codeOfId(id) ? undefined : hasHint(id) ? 'hdd' : 'ssd'),
        admitsToRow: () => true,
      },
      fenced: this.wrap(
        fenced,
        'cluster',
        ['exists', 'readJournal', 'journalBlobs'],
        ['append', 'trim'],
      ),
      put: async (chunks, options) => {
        const { onReleased, ...rest } = named(options);
        try {
          return await calls.put(chunks, rest);
        } finally {
          onReleased?.('free');
        }
      },
      // Nothing is stored before the commit.
      open: async (options) =>
        this.wrap(await calls.open(named(options)), 'cluster', ['append'], ['commit']),
      async *stream(id, offset, length) {
        yield await calls.read(id, offset, length);
      },
    };
  }

  private checkDeletion(id: string): void {
    const { contents } = this.blobStore;
    if (!contents.has(id)) return;
    const rows = this.rows();
    const holder = findLiveReference(id, () => rows);
    const metas = rows.map(({ table, row }) => ({ table, meta: row.meta }));
    if (holder !== undefined) this.losses.push(`a blob of a live ${holder.split(' ')[0]} row`);
    else if (findWrongDeletion(id, { rows: metas, contents })) this.losses.push("a volume's blob");
  }

  private faultyDisk(raw: MemoryDisk): Disk {
    const disk = this.wrap(raw, 'disk', diskReads, diskWrites);
    const { open } = disk;
    disk.open = async (path, mode) =>
      this.wrap(await open(path, mode), 'disk', diskReads, fileWrites);
    return disk;
  }
}

function outcomeOf(result: unknown): string {
  if (typeof result !== 'object' || result === null) return String(result === undefined);
  if ('entries' in result && Array.isArray(result.entries))
    return String(result.entries.length > 0);
  if ('previous' in result)
    return `${result.previous === undefined} ${Reflect.get(result, 'changed')}`;
  return 'row' in result ? String(result.row === undefined) : '';
}

export interface Difference {
  /** Rows as `TABLE/PARTITION\0SORT`, and the IDs of blobs. */
  readonly keys: readonly string[];
  /** Equal for two images that differ from `before` in the same way, apart from row versions. */
  readonly digest: string;
}

export async function differenceOf(before: Image, after: Image): Promise<Difference> {
  const changes: [key: string, sum: number][] = [];
  const none = new Map<string, never>();
  const compare = <T>(
    prefix: string,
    [old, now]: ReadonlyMap<string, T>[],
    sumOf: (value: T) => number,
  ) => {
    for (const [key, value] of now ?? none)
      if (old?.get(key) !== value) changes.push([prefix + key, sumOf(value)]);
    for (const key of (old ?? none).keys()) if (!now?.has(key)) changes.push([prefix + key, -1]);
  };
  const ofRow = ({ meta, body }: StoredRow) => crc32(body ?? '', crc32(meta));
  for (const key of new Set([...before.rows.keys(), ...after.rows.keys()]))
    compare(`${key}\0`, [before.rows.get(key) ?? none, after.rows.get(key) ?? none], ofRow);
  compare('', [before.blobs, after.blobs], ({ length }) => length);
  const keys = changes.map(([key]) => key);
  compare('backup ', [before.backups, after.backups], ({ length }) => length);
  const disk = await diskDigest(after.disk, '/');
  return { keys, digest: `${changes.sort()} ${disk} ${sqlDigest(after.sql)}` };
}

async function diskDigest(disk: Disk, folder: string): Promise<string> {
  let digest = '';
  for (const { name, isDirectory } of await disk.list(folder)) {
    const path = `${folder === '/' ? '' : folder}/${name}`;
    digest += isDirectory
      ? await diskDigest(disk, path)
      : ` ${crc32(await readWhole(disk, path, 2 ** 24))}`;
  }
  return digest;
}
