/**
 * One pass of garbage collection, from its start or from its last checkpoint.
 *
 * 1. `list`: the blobs of all devices go into an external sort. Later blobs are not judged.
 * 2. `mark`: all rows are read, and their references go into the same sort. Tombstones are queued.
 * 3. `judge`: one merge finds the unreferenced blobs, and compares them with the earlier suspects.
 * 4. `sweep`: the blobs that are due and the rows without an owner are deleted.
 *
 * Invariant: what was read counts only once a checkpoint has found all devices healthy and the ring
 * unchanged. Rows keep their order in every ring, so the rest may be read under another one.
 */
import type { Referrers, RowSweep } from '#cluster';
import { type Clock, Failure, type Logger } from '#common';
import type { ReplicatorSettings } from '../../settings.ts';
import type { Layout } from '../layout.ts';
import type { RepairCounters } from '../repair-counters.ts';
import { listBlobs, primaryCopies } from './blob-listing.ts';
import { checkDevices, checkPrimaries, readEpoch, ringChanged, writeEpoch } from './devices.ts';
import { LineSorter } from './line-sorter.ts';
import { findDeletedOwners, ownerKeyOf, ownerNotes } from './orphan-rows.ts';
import { markReferences, readRoots } from './roots.ts';
import type { Scratch } from './scratch.ts';
import type { PassState } from './state.ts';
import { blobIdPattern, type DueBlob, findOrphanBlobs, parseDue } from './suspects.ts';
import { Tombstones } from './tombstones.ts';

export interface PassParts {
  readonly layout: Layout;
  readonly clock: Clock;
  readonly tally: RepairCounters;
  readonly log: Logger;
  readonly settings: ReplicatorSettings;
  readonly referrers: Referrers;
  readonly stillNeeded: (blobId: string) => Promise<boolean>;
  readonly orphanRows: RowSweep | undefined;
  readonly scratch: Scratch;
  readonly rest: () => Promise<void>;
}

export interface PassOutcome {
  readonly startedMs: number;
  /** Why the blobs that are due were not deleted. */
  readonly refusal: Failure | undefined;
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
  const state = await beginOrResume(parts);
  return yield* new Pass({ ...parts, rest }, state).run();
}

async function beginOrResume({ layout, scratch, clock, log }: PassParts): Promise<PassState> {
  const statuses = await checkDevices(layout);
  const { state } = scratch;
  if (state.pass !== undefined) return state.pass;
  state.epoch = Math.max(clock.nowUs(), state.epoch + 1, (await readEpoch(layout)) + 1);
  await writeEpoch(layout, state.epoch, log);
  const copies = statuses.reduce((sum, { rows, blobs }) => sum + rows + blobs, 0);
  state.pass = {
    phase: 'list',
    startedMs: scratch.runningMs(),
    markedMs: 0,
    done: 0,
    total: Math.ceil(copies / layout.primariesOf(0).length),
    queuesTombstones: true,
    blobRuns: [],
    ownerRuns: [],
    judgedCount: 0,
    dueCount: 0,
    sweptBlobs: 0,
    sweptOwners: 0,
  };
  await scratch.save();
  return state.pass;
}

class Pass {
  private readonly parts: PassParts;
  private readonly pass: PassState;
  private readonly blobs: LineSorter;
  private readonly owners: LineSorter;
  private readonly tombstones: Tombstones;
  private savedMs: number;

  constructor(parts: PassParts, pass: PassState) {
    this.parts = parts;
    this.pass = pass;
    const linesMax = parts.settings.reclaimCandidatesMax;
    this.blobs = new LineSorter({ ...parts, linesMax, runs: pass.blobRuns });
    this.owners = new LineSorter({ ...parts, linesMax, runs: pass.ownerRuns });
    this.tombstones = new Tombstones(parts);
    this.savedMs = parts.clock.monotonicMs();
  }

  async *run(): Steps<PassOutcome> {
    const { pass } = this;
    const { scratch, settings, rest } = this.parts;
    if (pass.phase === 'list') yield* this.list();
    if (pass.phase === 'mark') yield* this.mark();
    if (pass.phase === 'judge') {
      await findOrphanBlobs(scratch, pass, { graceMs: settings.orphanGraceMs, rest });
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
    pass.markedMs = scratch.runningMs();
  }

  private async *mark(): Steps {
    const { pass, blobs } = this;
    const { layout, referrers, orphanRows, settings } = this.parts;
    const notes = ownerNotes(this.owners);
    const marker = {
      referrers,
      found: (id: string) => {
        if (blobIdPattern.test(id)) blobs.add(id);
      },
      drain: async () => {
        if (blobs.isFull) await blobs.spill();
      },
    };
    const isPurging = pass.queuesTombstones && settings.reclaim === 'on';
    for await (const page of readRoots(layout, pass.rowAfter)) {
      const { position, live } = page;
      const { table, partition } = position;
      for (const { sort, meta } of live) {
        const row = { table, partition, sort, meta };
        const marking = markReferences(marker, row);
        if (marking !== undefined) await marking;
        orphanRows?.see(row, notes);
      }
      if (isPurging && page.tombstones.length > 0) await this.tombstones.note(page);
      pass.rowAfter = position;
      pass.done += live.length;
      if (await this.restAndCheckDue()) yield* this.checkpoint();
    }
    pass.phase = 'judge';
    yield* this.checkpoint();
  }

  private async *sweepBlobs(): Steps {
    const { scratch } = this.parts;
    for await (const lines of scratch.read(scratch.state.due, this.pass.sweptBlobs))
      for (let at = 0; at < lines.length; at += deletesAtOnce) {
        const some = lines.slice(at, at + deletesAtOnce);
        await Promise.all(some.map((line) => this.free(parseDue(line))));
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

  private async free(blob: DueBlob): Promise<void> {
    const { layout, tally, stillNeeded } = this.parts;
    if (await stillNeeded(blob.id)) return;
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
    const isFull = this.blobs.isFull || this.owners.isFull || this.tombstones.isFull;
    return isFull || clock.monotonicMs() - this.savedMs >= everyMs;
  }

  /** Saves the position, and then purges the tombstones that have settled. */
  private async *checkpoint(): Steps {
    const { layout, scratch, clock, settings, rest } = this.parts;
    for (const held of [this.blobs, this.owners, this.tombstones]) await held.spill();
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
