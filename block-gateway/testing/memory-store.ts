/** In-memory rows and blobs for tests, with a hook before and after each effect. */

import { compareUtf8, Failure } from '#common';
import type {
  BlobOptions,
  BlobRef,
  Blobs,
  ChunkRelease,
  ListPage,
  ListRequest,
  RowRef,
  RowValue,
  StoredRow,
  Tables,
} from '#quorum';
import { noVersion } from '#wire';
import { findWrongDeletion, journalRecordId, journalRecords } from './deletion-check.ts';

export type StoreHook = (operation: string) => Promise<void>;

interface Entry {
  readonly ref: RowRef;
  readonly row: StoredRow;
}

export class MemoryStore {
  rows = new Map<string, Entry>();
  contents = new Map<string, Buffer>();
  fences = new Map<string, number>();
  hook: StoreHook = () => Promise.resolve();
  /** The value that `put` passes to `onReleased`. */
  release: ChunkRelease = 'free';
  /** An unhandled rejection fails the test, whereas the engine would log a thrown error. */
  onWrongDeletion: (error: Error) => void = (error) => void Promise.reject(error);
  private time = 1;

  survivors(): MemoryStore {
    const copy = new MemoryStore();
    copy.rows = new Map(this.rows);
    copy.contents = new Map(this.contents);
    copy.fences = new Map(this.fences);
    copy.time = this.time;
    if (this.blobs.isSingleCopy === true) copy.keepOneReplica();
    return copy;
  }

  keepOneReplica(): void {
    Object.assign(this.blobs, { isSingleCopy: true });
  }

  readonly tables: Tables = {
    get: (ref) => this.around('get', () => this.rows.get(keyOf(ref))?.row),
    lookUp: async (ref) => ({ row: await this.tables.get(ref), deletedAs: undefined }),
    put: (ref, value) => this.around('put-row', () => this.set(ref, value)),
    delete: (ref) => this.around('delete-row', () => this.remove(ref)),
    update: (ref, change) =>
      this.around('update', () => {
        const previous = this.rows.get(keyOf(ref))?.row;
        const next = change(previous, undefined, noVersion);
        if (next === 'keep') return { version: previous?.version, changed: false, previous };
        const { version } = typeof next === 'string' ? this.remove(ref) : this.set(ref, next);
        return { version, changed: true, previous };
      }),
    list: (request) => this.around('list', () => this.page(request)),
    totals: (table, partition) =>
      this.around('totals', () => {
        const rows = this.partition(table, partition);
        return { rows: rows.length, bytes: rows.reduce((sum, row) => sum + row.bytes, 0) };
      }),
    putAt: () => Promise.reject(new Failure('bug', 'not-here', 'Volumes choose no row versions')),
    checkHandoffs: async () => undefined,
    carry: () => Promise.reject(new Failure('bug', 'not-here', 'Volumes have no rows that move')),
    raiseFence: () => Promise.reject(new Failure('bug', 'not-here', 'Volumes fence no rows')),
  };

  readonly blobs: Blobs = {
    put: async (chunks, options) => {
      try {
        return await this.around('put-blob', () => this.store(Buffer.concat(chunks), options));
      } finally {
        options?.onReleased?.(this.release);
      }
    },
    open: async (options) => {
      const pieces: Buffer[] = [];
      return {
        id: idOf(options),
        append: async (chunks) => {
          pieces.push(...chunks.map((chunk) => Buffer.from(chunk)));
        },
        commit: () => this.around('commit', () => this.store(Buffer.concat(pieces), options)),
        abort: async () => {},
      };
    },
    read: (id, offset, length) =>
      this.around('read', () => this.content(id).subarray(offset, offset + length)),
    stream: (id, offset, length) => this.stream(id, offset, length),
    stat: (id) =>
      this.around('stat', () => {
        const content = this.contents.get(id);
        return content === undefined ? undefined : { id, length: content.length };
      }),
    delete: (id) => this.around('delete-blob', () => this.deleteBlob(id)),
    raiseFence: ({ scope, epoch }) =>
      this.around('raise-fence', () => {
        const inForce = this.fences.get(scope) ?? 0;
        if (inForce > epoch)
          throw new Failure('denied', 'fenced', 'A newer epoch is in force', {
            facts: { scope, epoch, inForce },
          });
        this.fences.set(scope, epoch);
      }),
    fenced: {
      exists: (id) => this.around('stat', () => this.contents.has(id)),
      append: async (journal, index, record, fence) => {
        await this.blobs.put([record], { id: journalRecordId(journal, index), fence });
      },
      readJournal: (journal) =>
        this.around('read', () => {
          const records = journalRecords(journal, this.contents).map((id) => this.content(id));
          const hasGap = this.contents.has(journalRecordId(journal, records.length + 1));
          return { records, isCut: hasGap && this.blobs.isSingleCopy === true };
        }),
      journalBlobs: (journal) => this.around('stat', () => journalRecords(journal, this.contents)),
      trim: (journal) =>
        this.around('delete-blob', () => {
          for (const id of journalRecords(journal, this.contents)) this.deleteBlob(id);
        }),
    },
  };

  /** Every deletion is checked. A test that loses a blob on purpose removes it from `contents`. */
  deleteBlob(id: string): void {
    const { contents } = this;
    if (!contents.has(id)) return;
    const rows = [...this.rows.values()].map(({ ref, row }) => ({
      table: ref.table,
      meta: row.meta,
    }));
    const error = findWrongDeletion(id, { rows, contents });
    if (error !== undefined) this.onWrongDeletion(error);
    contents.delete(id);
  }

  private async around<T>(operation: string, effect: () => T): Promise<T> {
    await this.hook(operation);
    const result = effect();
    await this.hook(operation);
    return result;
  }

  private store(content: Buffer, options: BlobOptions | undefined): BlobRef {
    const id = idOf(options);
    const fence = options?.fence;
    if (fence !== undefined && (this.fences.get(fence.scope) ?? 0) > fence.epoch)
      throw new Failure('denied', 'fenced', 'A newer epoch was raised', { facts: { ...fence } });
    const present = this.contents.get(id);
    if (present !== undefined && !present.equals(content))
      throw new Failure('conflict', 'blob-exists', 'There is another blob of this id');
    this.contents.set(id, content);
    return { id, length: content.length };
  }

  private content(id: string): Buffer {
    const content = this.contents.get(id);
    if (content !== undefined) return content;
    throw new Failure('missing', 'blob-missing', 'There is no such blob', { facts: { id } });
  }

  private async *stream(id: string, offset: number, length: number): AsyncIterable<Buffer> {
    const step = 256 * 1024;
    for (let at = offset; at < offset + length; at += step) {
      const piece = await this.blobs.read(id, at, Math.min(step, offset + length - at));
      if (piece.length === 0) return;
      yield piece;
    }
  }

  private set(ref: RowRef, value: RowValue) {
    const previous = this.rows.get(keyOf(ref))?.row;
    const version = { timeUs: this.time++, coordinator: 1 };
    const { meta, bytes, body } = value;
    const row = { sort: ref.sort, version, meta, bytes, bodyLength: body.length, body };
    this.rows.set(keyOf(ref), { ref, row });
    return { version, previous };
  }

  private remove(ref: RowRef) {
    const previous = this.rows.get(keyOf(ref))?.row;
    this.rows.delete(keyOf(ref));
    return { version: { timeUs: this.time++, coordinator: 1 }, previous };
  }

  private partition(table: string, partition: string): StoredRow[] {
    return [...this.rows.values()]
      .filter(({ ref }) => ref.table === table && ref.partition === partition)
      .map(({ row }) => row)
      .sort((a, b) => compareUtf8(a.sort, b.sort));
  }

  /** Supports neither delimiters nor reverse order, which volumes do not use. */
  private page(request: ListRequest): ListPage {
    const { marker, prefix, limit } = request;
    const rows = this.partition(request.table, request.partition).filter(
      (row) =>
        (prefix === undefined || row.sort.startsWith(prefix)) &&
        (marker === undefined || compareUtf8(row.sort, marker) > 0),
    );
    const entries = rows.slice(0, limit).map((row) => ({ row }));
    return { entries, more: rows.length > limit };
  }
}

/** The table names that storage nodes accept. */
const tableName = /^[a-z][a-z0-9-]{0,15}$/;

function keyOf(ref: RowRef): string {
  if (!tableName.test(ref.table)) throw new Error(`${ref.table} is no table`);
  return JSON.stringify([ref.table, ref.partition, ref.sort]);
}

let lastId = 0;

function idOf(options: BlobOptions | undefined): string {
  return options?.id ?? (++lastId).toString(16).padStart(32, '0');
}
