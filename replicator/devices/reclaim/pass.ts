/**
 * One pass of garbage collection, from its start or from its last checkpoint.
 *
 * 1. `list`: the blobs of all devices go into an external sort. Later blobs are not judged.
 * 2. `mark`: all rows are read, and their references go into the same sort. Tombstones are queued.
 * 3. `follow`: the rows that references move to are read again, in the order of those moves.
 * 4. `judge`: one merge finds the unreferenced blobs, and compares them with the earlier suspects.
 * 5. `sweep`: the blobs that are due and the rows without an owner are deleted.
 *
 * A pass that can condemn or delete a blob first raises the reference fence. Other passes skip step
 * 3. `PROOF.md` proves that no reference is missed.
 *
 * Invariant: what was read counts only once a checkpoint has found all devices healthy and the ring
 * unchanged. Rows keep their order in every ring, so the rest may be read under another ring.
 */

import { assert, type Clock, Failure, isFailure, type Logger, type WorkObservers } from '#common';
import type { MovingRows, Referrers, RowSweep } from '#quorum';
import type { BlobKey } from '#wire';
import type { ReplicatorSettings } from '../../settings.ts';
import type { Layout } from '../layout.ts';
import type { RepairCounters } from '../repair-counters.ts';
import { beginOrResume } from './begin-pass.ts';
import { listBlobs, primaryCopies } from './blob-listing.ts';
import { checkDevices, checkPrimaries, ringChanged } from './devices.ts';
import { LineSorter, mergeLines } from './line-sorter.ts';
import { findDeletedOwners, ownerKeyOf, ownerNotes } from './orphan-rows.ts';
import { type Marker, markReferences, readRoots } from './roots.ts';
import type { Scratch } from './scratch.ts';
import type { PassState } from './state.ts';
import { blobIdPattern, type DueBlob, findOrphanBlobs, parseDue } from './suspects.ts';
import { Tombstones } from './tombstones.ts';

export interface PassParts {
  readonly layout: Layout;
  readonly clock: Clock;
  readonly tally: RepairCounters;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly settings: ReplicatorSettings;
  readonly referrers: Referrers;
  readonly movingRows: MovingRows | undefined;
  readonly stillNeeded: (blobId: string, fenceUs: number) => Promise<boolean>;
  readonly orphanRows: RowSweep | undefined;
  readonly scratch: Scratch;
  readonly rest: () => Promise<void>;
}

export interface PassOutcome {
  readonly startedMs: number;
  /** Why the blobs that are due were not deleted. */
  readonly refusal: Failure | undefined;
  /** Absent unless this process ran all of the pass, and saw all tombstones. */
  readonly rest?: Rest | undefined;
}

/** Another pass would find the same, until a device changes or a period ends. */
export interface Rest {
  readonly marks: string;
  /** When the oldest tombstone that was too young can be purged. */
  readonly ripeUs: number;
}

/** Yields after each checkpoint. */
type Steps<Result = void> = AsyncGenerator<void, Result>;

/** Up to this many blobs are deleted regardless of `reclaimShareMax`. */
const dueAlways = 1000;
const reportedMax = 100;
/** Concurrent deletions share the devices' syncs. */
const deletesAtOnce = 32;
const checkpointEveryMs = { min: 1000, max: 60_000 };

export async function* runPass(parts: PassParts): Steps<PassOutcome> {
  const { generation } = parts.layout;
  const rest = async () => {
    await parts.rest();
    if (parts.layout.generation !== generation) throw ringChanged();
  };
  checkPrimaries(parts.layout);
  const { pass, unfenced, marks } = await beginOrResume(parts);
  const running = new Pass({ ...parts, rest }, pass);
  const { startedMs, refusal = unfenced } = yield* running.run();
  const mayRest = marks !== undefined && refusal === undefined && pass.queuesTombstones;
  const { ripeUs } = running.tombstones;
  return { startedMs, refusal, rest: mayRest ? { marks, ripeUs } : undefined };
}

class Pass {
  readonly tombstones: Tombstones;
  private readonly parts: PassParts;
  private readonly pass: PassState;
  private readonly blobs: LineSorter;
  private readonly owners: LineSorter;
  private readonly scopes: LineSorter;
  private readonly marker: Marker;
  private savedMs: number;

  constructor(parts: PassParts, pass: PassState) {
    this.parts = parts;
    this.pass = pass;
    const linesMax = parts.settings.reclaimCandidatesMax;
    this.blobs = new LineSorter({ ...parts, linesMax, runs: pass.blobRuns });
    this.owners = new LineSorter({ ...parts, linesMax, runs: pass.ownerRuns });
    pass.scopeRuns ??= [];
    this.scopes = new LineSorter({ ...parts, linesMax, runs: pass.scopeRuns });
    this.marker = {
      referrers: parts.referrers,
      found: (id) => {
        if (blobIdPattern.test(id)) this.blobs.add(id);
      },
      drain: async () => {
        if (this.blobs.isFull) await this.blobs.spill();
      },
    };
    this.tombstones = new Tombstones(parts);
    this.savedMs = parts.clock.monotonicMs();
  }

  async *run(): Steps<PassOutcome> {
    const { pass } = this;
    const { scratch, settings, rest } = this.parts;
    if (pass.phase === 'list') yield* this.list();
    if (pass.phase === 'mark') yield* this.mark();
    if (pass.phase === 'follow') yield* this.follow();
    if (pass.phase === 'judge') {
      await findOrphanBlobs({ ...this.parts, onRestored: (some) => this.noteRestored(some) }, pass);
      await findDeletedOwners(scratch, pass, rest);
      pass.phase = 'sweep';
      yield* this.checkpoint();
    }
    const refusal = settings.reclaim === 'on' ? this.checkShare() : await this.report();
    if (settings.reclaim === 'on' && refusal === undefined) {
      yield* this.sweepBlobs();
      yield* this.sweepOwners();
      delete scratch.state.due;
    }
    delete scratch.state.pass;
    await scratch.save();
    return { startedMs: pass.startedMs, refusal };
  }

  private async *list(): Steps {
    const { pass } = this;
    const { layout, scratch } = this.parts;
    for await (const { lines, copies, last } of listBlobs(layout, pass.blobAfter)) {
      for (const line of lines) this.blobs.add(line);
      pass.blobAfter = last;
      pass.done += copies / layout.primariesOf(0).length;
      if (await this.restAndCheckDue()) yield* this.checkpoint();
    }
    if (scratch.state.tombstones.length > 0) yield* this.checkpoint();
    pass.queuesTombstones = scratch.state.tombstones.length === 0;
    pass.phase = 'mark';
  }

  private async *mark(): Steps {
    const { pass, marker } = this;
    const { layout, orphanRows, settings } = this.parts;
    const movingRows = pass.fenceUs === undefined ? undefined : this.parts.movingRows;
    const notes = ownerNotes(this.owners);
    const isPurging = pass.queuesTombstones && settings.reclaim === 'on';
    for await (const page of readRoots(layout, pass.rowAfter)) {
      const { position, live } = page;
      const { table, partition } = position;
      for (const { sort, meta } of live) {
        const row = { table, partition, sort, meta };
        const marking = markReferences(marker, row);
        if (marking !== undefined) await marking;
        orphanRows?.see(row, notes);
        const scope = movingRows?.scopeOf(row);
        if (scope !== undefined) this.scopes.add(encodeURIComponent(scope));
      }
      if (isPurging && page.tombstones.length > 0) await this.tombstones.note(page);
      pass.rowAfter = position;
      pass.done += live.length;
      if (await this.restAndCheckDue()) yield* this.checkpoint();
    }
    pass.phase = movingRows === undefined ? 'judge' : 'follow';
    yield* this.checkpoint();
  }

  private async *follow(): Steps {
    const { pass } = this;
    const { scratch, movingRows } = this.parts;
    assert(movingRows !== undefined, 'a pass that has noted scopes can read them');
    const runs = (pass.scopeRuns ?? []).map(({ file }) => scratch.read(file));
    for await (const scopes of mergeLines(runs))
      for (const scope of scopes) {
        const { scope: last = '', cursor } = pass.scopeAfter ?? {};
        if (scope < last || (scope === last && cursor === undefined)) continue;
        const from = scope === last ? cursor : undefined;
        for await (const page of movingRows.read(decodeURIComponent(scope), from)) {
          for (const row of page.rows) await markReferences(this.marker, row);
          pass.scopeAfter = { scope, cursor: page.cursor };
          pass.done += page.rows.length;
          if (await this.restAndCheckDue()) yield* this.checkpoint();
        }
        pass.scopeAfter = { scope };
      }
    Object.assign(pass, { phase: 'judge', scopeRuns: [] });
    yield* this.checkpoint();
  }

  /** Condemned blobs stay where they are, so a blob that is needed after all is still readable. */
  private noteRestored(blobs: readonly BlobKey[]): void {
    const { tally, log } = this.parts;
    tally.restoredBlobs += blobs.length;
    const ids = blobs.slice(0, reportedMax).map(({ id }) => id);
    log.warn({ count: blobs.length, ids }, 'condemned blobs are referenced again, and are kept');
  }

  private async *sweepBlobs(): Steps {
    const { scratch } = this.parts;
    for await (const lines of scratch.read(scratch.state.due, this.pass.sweptBlobs))
      for (let at = 0; at < lines.length; at += deletesAtOnce) {
        const some = lines.slice(at, at + deletesAtOnce);
        await this.freeAll(some.map(parseDue));
        this.pass.sweptBlobs += some.length;
        if (await this.restAndCheckDue()) yield* this.checkpoint();
      }
  }

  private async *sweepOwners(): Steps {
    const { scratch, orphanRows, rest } = this.parts;
    for await (const lines of scratch.read(this.pass.goneOwners, this.pass.sweptOwners))
      for (const line of lines) {
        await orphanRows?.sweep(ownerKeyOf(line), rest);
        this.pass.sweptOwners += 1;
        if (await this.restAndCheckDue()) yield* this.checkpoint();
      }
  }

  /** A device may admit fewer calls than this, so the refused calls are repeated one at a time. */
  private async freeAll(blobs: readonly DueBlob[]): Promise<void> {
    const refused: DueBlob[] = [];
    const tryFree = (blob: DueBlob) =>
      this.free(blob).catch((error: unknown) => {
        if (!isFailure(error, 'busy')) throw error;
        refused.push(blob);
      });
    await Promise.all(blobs.map(tryFree));
    for (const blob of refused) await this.free(blob);
  }

  private async free(blob: DueBlob): Promise<void> {
    const { layout, tally, stillNeeded, scratch } = this.parts;
    const { fenceUs, phase } = this.pass;
    assert(fenceUs !== undefined, 'only a pass behind a reference fence deletes blobs');
    assert(phase === 'sweep', 'blobs are deleted only after all rows were read');
    assert(scratch.state.isDryRun !== true, 'a dry run, which raises no fence, deletes no blob');
    if (await stillNeeded(blob.id, fenceUs)) return;
    const copies = [...primaryCopies(layout, blob), ...blob.strays];
    let isFreed = false;
    for (const { device, id } of copies)
      for (const peer of layout.peersOf([device])) {
        const key = { id, hash: blob.hash };
        const info = await peer.call((service) => service.statBlob(key));
        if (info === undefined) continue;
        await peer.call((service) => service.deleteBlob(key));
        tally.freedBytes += info.length;
        isFreed = true;
      }
    if (isFreed) tally.freedBlobs += 1;
  }

  private async restAndCheckDue(): Promise<boolean> {
    const { clock, settings, rest } = this.parts;
    await rest();
    const { min, max } = checkpointEveryMs;
    const everyMs = Math.min(Math.max(settings.reclaimEveryMs, min), max);
    const isFull = this.spilled.some((held) => held.isFull);
    return isFull || clock.monotonicMs() - this.savedMs >= everyMs;
  }

  private get spilled(): readonly (LineSorter | Tombstones)[] {
    return [this.blobs, this.owners, this.scopes, this.tombstones];
  }

  /** Saves the position, and then purges the tombstones that have settled. */
  private async *checkpoint(): Steps {
    const { layout, scratch, clock, settings, rest } = this.parts;
    for (const held of this.spilled) await held.spill();
    // A device that left or was replaced meanwhile may have taken a reference with it.
    await checkDevices(layout);
    do {
      await rest();
      await scratch.save();
      yield;
      await rest();
    } while (settings.reclaim === 'on' && (await this.tombstones.purgeOldest()));
    this.savedMs = clock.monotonicMs();
  }

  private async report(): Promise<undefined> {
    const { scratch, log } = this.parts;
    const { due } = scratch.state;
    const { value: lines } = await scratch.read(due).next();
    const ids = lines?.slice(0, reportedMax).map((line) => parseDue(line).id);
    if (due !== undefined) log.info({ count: due.lines, ids }, 'unreferenced blobs');
    return undefined;
  }

  /**
   * So much garbage at once is more likely a bug. A journal counts as one blob, since one missed
   * trim orphans thousands of records.
   */
  private checkShare(): Failure | undefined {
    const { reclaimShareMax } = this.parts.settings;
    const { dueCount: due, judgedCount: lookedAt } = this.pass;
    if (due <= dueAlways || due * 100 <= lookedAt * reclaimShareMax) return undefined;
    const message =
      'Too large a share of all blobs would be deleted. If that is intended, raise replicator.reclaimShareMax';
    const facts = { due, lookedAt, reclaimShareMax };
    return new Failure('busy', 'reclaim-share', message, { facts });
  }
}
