/**
 * Deletes the blobs of replaced and deleted objects, after a delay for running reads and a quorum check that the row no longer refers to them.
 * Overflow, failures and entries pending at shutdown are left to garbage collection.
 */
import type { Blobs, RowRef, StoredRow, Tables } from '#cluster';
import { type Clock, type Logger, messageOf } from '#common';
import type { SoleCoordinator } from '../containers/sole-coordinator.ts';
import { listAll } from '../rows/list-all.ts';
import { type BodyBlob, blobsOf } from '../rows/object-row.ts';
import { claimLifeUs, objectTable, uploadOf, versionTable } from '../rows/tables.ts';
import { writeAgain } from '../rows/write-again.ts';
import type { ObjectSettings } from '../settings.ts';
import { type BlobHolds, localHolds } from './blob-holds.ts';
import { BlobShares } from './blob-shares.ts';
import { DelayQueue } from './delay-queue.ts';

interface Waiting {
  readonly refs: readonly RowRef[];
  /** Other rows than those may refer to them: any version of the same objects. */
  readonly isShared: boolean;
  readonly blobs: readonly BodyBlob[];
  /** The row that had borrowed them. */
  readonly borrower: RowRef | undefined;
  /** The upload that they came from. */
  readonly upload: FromUpload | undefined;
}

interface FromUpload {
  readonly row: RowRef;
  /** The row that its completions write. */
  readonly object: RowRef;
  /** Its row was gone so long ago that no completion is under way any more. */
  readonly hasEnded: boolean;
}

interface Origin {
  readonly own?: boolean;
  readonly borrower?: RowRef;
  readonly uploadId?: string | undefined;
}

export interface BlobGarbageOptions {
  readonly tables: Tables;
  readonly blobs: Blobs;
  readonly clock: Clock;
  readonly log: Logger;
  readonly settings: Pick<ObjectSettings, 'blobDeleteDelayMs' | 'blobDeletesMax'>;
  readonly sole: Pick<SoleCoordinator, 'isActive'>;
  /** No other process writes or reads these rows: then `holds` knows of everybody who uses a blob. By default `sole`. */
  readonly soleProcess?: Pick<SoleCoordinator, 'isActive'>;
  readonly holds?: BlobHolds | undefined;
}

/** For a request of this very process that has read the row and not yet begun to read its blobs. */
const soonMsMax = 2_000;

export class BlobGarbage {
  private readonly options: BlobGarbageOptions;
  private readonly shares: BlobShares;
  private readonly soon: DelayQueue<Waiting>;
  private readonly late: DelayQueue<Waiting>;
  /** Of uploads whose rows have gone, while another process may still be completing them. */
  private readonly ended: DelayQueue<Waiting>;
  private closed = false;
  private readonly held: BlobHolds;
  /** Entries that did not fit and were left to reclaim. */
  overflowed = 0;

  constructor(options: BlobGarbageOptions) {
    this.options = options;
    this.held = options.holds ?? localHolds();
    this.shares = new BlobShares(options.tables);
    const { clock, settings } = options;
    const soonMs = Math.min(settings.blobDeleteDelayMs, soonMsMax);
    this.late = new DelayQueue(clock, settings.blobDeleteDelayMs, (entry) =>
      this.handle(this.late, entry),
    );
    this.soon = new DelayQueue(clock, soonMs, (entry) => this.handle(this.soon, entry));
    const endedMs = Math.max(settings.blobDeleteDelayMs, claimLifeUs / 1000);
    this.ended = new DelayQueue(clock, endedMs, (entry) => this.handle(this.ended, entry));
  }

  get length(): number {
    return this.soon.length + this.late.length + this.ended.length;
  }

  /**
   * `refs`: the rows that may refer to the blobs; empty if none ever did. `own`: only that row and its put knew them, so a sole coordinator needs only a short delay.
   * `borrower`: the row shared them from another object. `uploadId`: they were parts, and stay while that upload can still be completed.
   */
  add(
    refs: RowRef | readonly RowRef[] | undefined,
    blobs: readonly BodyBlob[],
    options: Origin = {},
  ): void {
    if (blobs.length === 0) return;
    const { sole, soleProcess = sole } = this.options;
    const isSoon = options.own === true && soleProcess.isActive;
    const rows = refs === undefined ? [] : 'table' in refs ? [refs] : refs;
    const isShared = options.own !== true;
    const { borrower, uploadId } = options;
    const [object] = rows;
    const upload =
      object === undefined || uploadId === undefined
        ? undefined
        : { row: uploadOf(object, uploadId), object, hasEnded: false };
    const entry = { refs: rows, isShared, blobs, borrower, upload };
    this.queue(isSoon ? this.soon : this.late, entry);
  }

  /** Keeps blobs from being deleted by this process while they are read, or written into a row. Returns how to end that. */
  hold(blobs: readonly BodyBlob[]): () => void {
    const id = blobs[0]?.id;
    if (id === undefined) return nothing;
    this.held.add(id, 1);
    return () => this.held.add(id, -1);
  }

  async close(): Promise<void> {
    this.closed = true;
    await Promise.all([this.soon.close(), this.late.close(), this.ended.close()]);
  }

  private queue(queue: DelayQueue<Waiting>, entry: Waiting): void {
    if (this.closed || this.length >= this.options.settings.blobDeletesMax) this.overflowed += 1;
    else queue.add(entry);
  }

  private async handle(queue: DelayQueue<Waiting>, entry: Waiting): Promise<void> {
    if (this.held.has(entry.blobs[0]?.id ?? '')) {
      this.queue(queue, entry);
      return;
    }
    try {
      // Before the object's rows, which a completion writes first.
      if (entry.upload !== undefined && !(await this.endCompletions(entry, entry.upload))) return;
      const live = await this.referredTo(entry);
      for (const blob of entry.blobs)
        if (!live.has(blob.id) && (await this.shares.giveUp(blob.id, entry.borrower)))
          await this.options.blobs.delete(blob.id);
    } catch (error) {
      this.options.log.info({ reason: messageOf(error) }, 'blobs left to garbage collection');
    }
  }

  /**
   * True when no completion of the upload can come to refer to the blobs any more. Another process may still be at one when the upload's row has just gone:
   * the entry waits once more for it. What a completion left on a single replica is outvoted.
   */
  private async endCompletions(entry: Waiting, upload: FromUpload): Promise<boolean> {
    const { tables, sole } = this.options;
    if (!upload.hasEnded) {
      if ((await tables.get(upload.row)) !== undefined) return false;
      if (!sole.isActive) {
        this.queue(this.ended, { ...entry, upload: { ...upload, hasEnded: true } });
        return false;
      }
    }
    await writeAgain(tables, upload.object);
    return true;
  }

  /** The older versions come last: what is current may become one of them meanwhile, and is then seen twice. */
  private async referredTo({ refs, isShared }: Waiting): Promise<ReadonlySet<string>> {
    const { tables } = this.options;
    const rows = await Promise.all(refs.map((ref) => tables.get(ref)));
    const live = new Set(rows.flatMap((row) => (row === undefined ? [] : blobIdsOf(row))));
    const objects = isShared ? refs.filter(({ table }) => table === objectTable) : [];
    for (const { partition, sort } of objects) {
      const versions = { table: versionTable, partition, prefix: `${sort}\0` };
      for await (const row of listAll(tables, versions))
        for (const id of blobIdsOf(row)) live.add(id);
    }
    return live;
  }
}

const blobIdsOf = (row: StoredRow) => blobsOf(row).map(({ id }) => id);

const nothing = (): void => undefined;
