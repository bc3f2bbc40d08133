/**
 * The deletion queue. It deletes the blobs of replaced and deleted objects, after a delay for
 * running reads and a quorum check that no row refers to them. A journal stores the entries across
 * restarts, and takes the entries that overflow memory or fail.
 */

import {
  assert,
  type Clock,
  Failure,
  inParallel,
  isFailure,
  type JobTracker,
  type Logger,
  messageOf,
  type Random,
  randomHex,
  sumOf,
  trackJob,
  type WorkObservers,
} from '#common';
import type { WorkFolder } from '#common/work/line-file';
import type { Blobs, RowRef, StoredRow, Tables } from '#quorum';
import type { ContainerName } from '../containers/container-name.ts';
import type { SoleCoordinator } from '../containers/sole-coordinator.ts';
import { storedLengthOf } from '../rows/blob-entries.ts';
import { listAll } from '../rows/list-all.ts';
import {
  type BodyBlob,
  blobsOf,
  decodeObjectRow,
  holdsObject,
  noEpoch,
  soleInOf,
} from '../rows/object-row.ts';
import { claimLifeUs, objectTable, partTable, uploadOf, versionTable } from '../rows/tables.ts';
import type { ObjectSettings } from '../settings.ts';
import { supersedeCompletions } from '../supersede-completions.ts';
import { partBlobs } from '../uploads/part-blobs.ts';
import { type BlobHolds, localHolds } from './blob-holds.ts';
import { BlobShares, claimOf, sharesInFlightMax } from './blob-shares.ts';
import { DelayQueue } from './delay-queue.ts';
import { type DeletionEntry, parseEntry, storedRef } from './deletion-entry.ts';
import { DeletionJournal, processDigits } from './deletion-journal.ts';
import { isLeased } from './read-leases.ts';

interface Origin {
  readonly own?: boolean;
  readonly claim?: string | undefined;
  readonly uploadId?: string | undefined;
  readonly container?: ContainerName;
}

export interface DeletionQueueOptions {
  readonly tables: Tables;
  readonly blobs: Blobs;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly settings: Pick<ObjectSettings, 'blobDeleteDelayMs' | 'blobDeletesMax'>;
  readonly sole: Pick<SoleCoordinator, 'isActive'>;
  /** Active if no other process uses these rows, so `holds` is complete. Defaults to `sole`. */
  readonly soleProcess?: Pick<SoleCoordinator, 'isActive'> | undefined;
  readonly holds?: BlobHolds | undefined;
  readonly lossEpoch: () => number;
  /** The journal's folder; needs `random`. Without it, lost entries are garbage collected. */
  readonly deletions?: WorkFolder | undefined;
  readonly random?: Random;
  readonly workers?:
    | { readonly threads: { readonly self: number }; readonly processId: string }
    | undefined;
}

interface Waiting {
  readonly entry: DeletionEntry;
  /** Marks the entry as done in the journal. */
  readonly done: () => void;
}

/** Covers a local request that has read the row but does not hold its blobs yet. */
const soonMsMax = 2_000;
/** With the default delay, an outage of an hour loses no entry. */
const failuresMax = 60;

export class DeletionQueue {
  private readonly options: DeletionQueueOptions;
  private readonly shares: BlobShares;
  private readonly soon: DelayQueue<Waiting>;
  private readonly late: DelayQueue<Waiting>;
  /** Entries of ended uploads, which another process may still be completing. */
  private readonly ended: DelayQueue<Waiting>;
  private readonly journal: DeletionJournal | undefined;
  private readonly job: JobTracker;
  private readonly held: BlobHolds;
  private closed = false;
  /** The blobs of replaced and deleted objects that wait in memory for their first check. */
  private freeingBytes = 0;
  /** Entries handled since the queue was last empty. */
  private handled = 0;
  /** Entries that did not fit and were left to garbage collection. */
  overflowed = 0;

  constructor(options: DeletionQueueOptions) {
    this.options = options;
    this.held = options.holds ?? localHolds();
    this.shares = new BlobShares(options.tables);
    this.job = trackJob(options.observers, { name: 'deletion queue' });
    const delayMs = options.settings.blobDeleteDelayMs;
    this.late = this.openQueue(delayMs);
    this.soon = this.openQueue(Math.min(delayMs, soonMsMax));
    this.ended = this.openQueue(Math.max(delayMs, claimLifeUs / 1000));
    this.journal = this.openJournal();
  }

  /** Entries in memory. */
  get length(): number {
    return this.soon.length + this.late.length + this.ended.length;
  }

  get isEmpty(): boolean {
    return this.length === 0 && (this.journal?.backlogLength ?? 0) === 0;
  }

  /**
   * - `refs`: the rows that may refer to the blobs; empty if none ever did.
   * - `own`: only one row and its put used the blobs, so a sole coordinator needs only a short
   *   delay.
   * - `claim`: the claim of the first of `refs`. Without a claim, shared blobs are left alone.
   * - `uploadId`: the blobs were parts, and stay while that upload can be completed.
   * - `container`: the upload's container.
   */
  add(
    refs: RowRef | readonly RowRef[] | undefined,
    blobs: readonly BodyBlob[],
    { own, claim, uploadId, container }: Origin = {},
  ): void {
    const soleIn = soleInOf(blobs);
    if (blobs.length === 0 || (soleIn === noEpoch && claim === undefined)) return;
    // Invariant: several rows refer to an upload's blobs, so they never get the short delay.
    assert(own !== true || uploadId === undefined, 'no single row owns the blobs of an upload');
    const rows = (refs === undefined ? [] : 'table' in refs ? [refs] : refs).map(storedRef);
    const [object] = rows;
    const entry: DeletionEntry = { blobs: blobs.map(idOf), refs: rows, isShared: own !== true };
    if (soleIn !== 0) entry.soleIn = soleIn;
    if (claim !== undefined) entry.claim = claim;
    if (object !== undefined && uploadId !== undefined)
      entry.upload = {
        row: storedRef(uploadOf(object, uploadId)),
        object,
        hasEnded: false,
        ...(container && { container: { account: container.account, name: container.name } }),
      };
    const isFreed = object !== undefined && soleIn === this.options.lossEpoch();
    const bytes = isFreed ? sumOf(blobs.map(storedLengthOf)) : 0;
    this.queue(own === true && this.isSoleProcess ? this.soon : this.late, entry, bytes);
    this.reportProgress();
  }

  /** Devices do not know of queued blobs, so they may report a passing shortage as permanent. */
  explainFull(error: unknown, wantedBytes = 0): unknown {
    if (!isFailure(error) || error.code !== 'device-full' || this.freeingBytes <= wantedBytes)
      return error;
    const message = 'The devices are full, and deleted objects are about to be freed. Retry later';
    const facts = { ...error.facts, isReclaiming: true };
    return new Failure(error.kind, error.code, message, { facts, cause: error });
  }

  /** Keeps this process from deleting the blobs until the returned function is called. */
  hold(blobs: readonly BodyBlob[]): () => void {
    const id = blobs[0]?.id;
    if (id === undefined) return nothing;
    this.held.add(id, 1);
    return () => this.held.add(id, -1);
  }

  async close(): Promise<void> {
    this.closed = true;
    const queues = [this.soon, this.late, this.ended];
    await Promise.all([...queues.map((queue) => queue.close()), this.journal?.stop()]);
    await this.journal?.close();
    this.job.close();
  }

  private get isSoleProcess(): boolean {
    return (this.options.soleProcess ?? this.options.sole).isActive;
  }

  private openQueue(delayMs: number): DelayQueue<Waiting> {
    const queue = new DelayQueue<Waiting>(this.options.clock, delayMs, async ({ entry, done }) => {
      await this.handle(queue, entry);
      done();
    });
    return queue;
  }

  private openJournal(): DeletionJournal | undefined {
    const { deletions: folder, random, clock, log, observers, workers } = this.options;
    if (folder === undefined || random === undefined) return undefined;
    return new DeletionJournal({
      folder,
      clock,
      log,
      observers,
      worker: workers?.threads.self ?? 0,
      startId: (workers?.processId.slice(0, processDigits) ?? '')
        .concat(randomHex(random, 8))
        .slice(0, 16),
      // No download of a sole process survives its restart.
      recoveryDelayMs: () => (this.isSoleProcess ? this.soon : this.late).delayMs,
      handle: async (line, isRecovered) => {
        const entry = parseEntry(line, isRecovered);
        if (entry !== undefined) await this.handle(this.late, entry);
        else log.warn('an invalid entry of the deletion queue is left to garbage collection');
      },
      onBacklog: () => this.reportProgress(),
    });
  }

  private queue(queue: DelayQueue<Waiting>, entry: DeletionEntry, bytes = 0): void {
    if (this.closed || this.length >= this.options.settings.blobDeletesMax) {
      this.defer(entry, queue.delayMs);
      return;
    }
    const recorded = this.journal?.record(JSON.stringify(entry));
    this.freeingBytes += bytes;
    const done = () => {
      this.freeingBytes -= bytes;
      recorded?.();
    };
    queue.add({ entry, done });
  }

  private defer(entry: DeletionEntry, delayMs: number): void {
    if (this.journal?.defer(JSON.stringify(entry), delayMs) !== true) this.overflowed += 1;
  }

  private async handle(queue: DelayQueue<Waiting>, entry: DeletionEntry): Promise<void> {
    try {
      if (await this.isInUse(entry)) this.queue(queue, entry);
      // The upload is checked first, because a completion writes the object's row before it ends.
      else if (await this.endCompletions(entry)) await this.deleteBlobs(entry);
    } catch (error) {
      const failures = (entry.failures ?? 0) + 1;
      const mayPass = isFailure(error, 'unreachable') || isFailure(error, 'busy') || this.closed;
      if (mayPass && failures < failuresMax && this.journal !== undefined)
        this.defer({ ...entry, failures }, this.ended.delayMs);
      else if (isFailure(error, 'bug'))
        this.options.log.error({ err: error }, 'blobs left to garbage collection');
      else this.options.log.info({ reason: messageOf(error) }, 'blobs left to garbage collection');
    }
    this.handled += 1;
    this.reportProgress();
  }

  /** No other process can be reading blobs that no row ever referred to. */
  private async isInUse({ blobs: [first = ''], refs }: DeletionEntry): Promise<boolean> {
    if (this.held.has(first)) return true;
    return !this.isSoleProcess && refs.length > 0 && (await isLeased(this.options, first));
  }

  private async deleteBlobs(entry: DeletionEntry): Promise<void> {
    const { held, referred } = await this.referredTo(entry);
    const { claim, refs, soleIn = 0 } = entry;
    const holder = refs[0] && claim !== undefined ? { ...refs[0], claim } : undefined;
    const release = async (id: string) => {
      if (held.has(id)) return;
      const lastIn = await this.shares.release(id, holder, soleIn);
      const lossEpoch = this.options.lossEpoch();
      assert(lossEpoch !== noEpoch, 'the loss epoch differs from the mark of a shared blob');
      if (lastIn === lossEpoch && !referred.has(id)) await this.options.blobs.delete(id);
    };
    for (let at = 0; at < entry.blobs.length; at += sharesInFlightMax) {
      // An object may have 10,000 parts, and a stop does not wait for them.
      if (this.closed && this.journal !== undefined)
        return this.defer({ ...entry, blobs: entry.blobs.slice(at) }, 0);
      const ids = new Set(entry.blobs.slice(at, at + sharesInFlightMax));
      await inParallel([...ids], sharesInFlightMax, release);
    }
  }

  /**
   * True when no completion of the upload can refer to the blobs any more. Another process may be
   * completing it just as its row is deleted, so the entry waits once more. A completion that
   * reached only one replica is then superseded.
   */
  private async endCompletions(entry: DeletionEntry): Promise<boolean> {
    const { tables, sole } = this.options;
    const { upload } = entry;
    if (upload === undefined) return true;
    if (!upload.hasEnded) {
      if ((await tables.get(upload.row)) !== undefined) return false;
      if (!sole.isActive) {
        this.queue(this.ended, { ...entry, upload: { ...upload, hasEnded: true } });
        return false;
      }
    }
    await supersedeCompletions(this.options, upload.object, upload.container);
    return true;
  }

  /**
   * Noncurrent versions are read last, so a version that becomes noncurrent meanwhile is seen twice
   * rather than missed. A recovered entry may name a live version that becomes current meanwhile,
   * so its rows are read again. `held` is the part of `referred` that has the entry's claim.
   */
  private async referredTo(
    entry: DeletionEntry,
  ): Promise<Record<'held' | 'referred', Set<string>>> {
    const { tables } = this.options;
    const { refs, isShared } = entry;
    const [held, referred] = [new Set<string>(), new Set<string>()];
    const note = (table: string, row: StoredRow | undefined) => {
      if (row === undefined) return;
      const isPart = table === partTable;
      const object = !isPart && holdsObject(row) ? decodeObjectRow(row) : undefined;
      const isCopy = object && entry.claim !== undefined && claimOf(object) !== entry.claim;
      const ofCopy = new Set(isCopy ? object.blobs.map(idOf) : []);
      for (const { id } of isPart ? partBlobs(row.meta) : blobsOf(row)) {
        referred.add(id);
        if (!ofCopy.has(id)) held.add(id);
      }
    };
    const readRefs = () =>
      Promise.all(refs.map(async (ref) => note(ref.table, await tables.get(ref))));
    await readRefs();
    const objects = isShared ? refs.filter(({ table }) => table === objectTable) : [];
    for (const { partition, sort } of objects) {
      const versions = { table: versionTable, partition, prefix: `${sort}\0` };
      for await (const row of listAll(tables, versions)) note(versionTable, row);
    }
    if (entry.isRecovered === true) await readRefs();
    return { held, referred };
  }

  private reportProgress(): void {
    const left = this.length + (this.journal?.backlogLength ?? 0);
    if (left === 0) this.handled = 0;
    const { handled: done } = this;
    this.job.report(left === 0 ? undefined : { done, total: done + left, unit: 'objects' });
  }
}

const idOf = ({ id }: BodyBlob): string => id;

const nothing = (): void => undefined;
