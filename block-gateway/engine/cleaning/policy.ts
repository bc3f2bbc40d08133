/**
 * Chooses what the cleaner moves next (DESIGN.md), in this order:
 *   1. The emptiest segments, while the dead data exceeds the limit for a busy volume.
 *   2. The ranges with the most extents, while the map exceeds its limit.
 *   3. Heavily fragmented ranges, in a lap that advances with the guest's writes.
 *   4. Fragmented ranges that the guest has read in order.
 *   5. Once the guest is quiet, all fragmented ranges in one lap.
 *   6. Under short-lived pins, fragmented ranges in a lap that advances with the guest's writes.
 *   7. Once the guest is quiet, the fragments that this lap has left, without the data around them.
 *   8. What a deleted parent lends, on request.
 *   9. Once the guest is quiet, the emptiest segments.
 * Of these, 3, 5 and 9 wait for the budget, which 1 and 2 may overdraw.
 */
import { sumOf } from '#common';
import type { EngineContext } from '../context.ts';
import type { SharedCopies } from '../head/head.ts';
import type { HeadWriter } from '../head/head-writer.ts';
import type { PinSet } from '../points/pin-set.ts';
import type { VolumeState } from '../reading/reader.ts';
import type { Segment } from '../segments/segments.ts';
import { pageBytes, sectorBytes } from '../units.ts';
import type { Writer } from '../writer.ts';
import { Budget } from './budget.ts';
import { type Census, type CensusView, emptiestOf, excessOf, isShared } from './census.ts';
import type { GuestActivity } from './guest-activity.ts';
import { GuestDebt } from './guest-debt.ts';
import { Lap, type RangeRule } from './lap.ts';
import type { Piece, Survey } from './survey.ts';
import { Turnover } from './turnover.ts';

export interface PolicyOptions {
  readonly context: EngineContext;
  readonly state: VolumeState;
  readonly pins: PinSet;
  readonly headWriter: HeadWriter;
  readonly guest: GuestActivity;
  readonly writer: Writer;
}

/** `later`: there is work, but it waits for the guest. A stretch may have no pieces. */
export type Task =
  | { readonly kind: 'empty'; readonly segments: readonly Segment[] }
  | { readonly kind: 'order'; readonly pieces: readonly Piece[]; readonly isGathering?: boolean }
  | { readonly kind: 'later' | 'none' };

const kib = 1024;
/** How many bytes may be rewritten to remove one fragment. Scans of a range add up. */
const worthBytes = {
  busy: 10 * kib,
  gathering: 32 * kib,
  eachScan: 32 * kib,
  scansMax: 128 * kib,
  quiet: 256 * kib,
};
/** A range has to gain one fragment for this much of its size, and at least two. */
const rangeBytesPerFragment = 512 * kib;
/** A lap's writes, and a busy volume's limit beyond a quiet volume's dead data, per live byte. */
const [lapWrites, busyDead] = [0.43, 0.5];
/** The most that is duplicated, as a share of the live data, to put shared data in order. */
const sharedCopyShare = 1 / 4;
/** Gathering has an allowance of its own, or gathering and ordering would starve each other. */
const gatheredShare = 1 / 10;
/** Under pins with a longer life, ordering leaves more fragments than that allowance. */
const gatherLife = 0.05;
/** Fragments are gathered again when the guest has written this share of the live data. */
const gatherWrites = 1 / 64;
/** Pinned segments are always emptied below this share of the limit for unpinned segments. */
const sharedFactor = 0.4;
/** A few pieces among pinned data stay scattered, and the next pin may hold their originals. */
const movableShareMin = 1 / 8;
/** Under pins with a longer life (`turnover.ts`), laps would take more space than they free. */
const shortLife = 0.1;
/** With the segment table, this keeps a map below 256 MiB for each TiB. */
export const extentsPerTib = 12 * 2 ** 20;
/** Cleaning for the map's sake begins at this share of its limit. */
const mapStart = 3 / 4;
/** Order is not worth slowing a guest to the lowest rate. */
const lapPressureMax = 0.9;

export class CleaningPolicy {
  /** Segments that could not be read. They are tried again in the next quiet lap. */
  readonly damaged = new Set<Segment>();
  private readonly options: PolicyOptions;
  readonly turnover: Turnover;
  private readonly debt: GuestDebt;
  /** Unknown until the first census if the last holder has not recorded the budget. */
  private budget: Budget | undefined;
  /** The batches of copied shared data, oldest first. The head has only their sum. */
  private copies: readonly (SharedCopies & { readonly isGathered?: boolean })[];
  private readonly lap: Lap;
  /** Laps that move data which the other laps skip must not share their position. */
  private readonly ownLaps: Partial<Record<keyof typeof this.due, Lap>>;
  /** The live data that each kind of lap has yet to pass. */
  private readonly due = { busy: 0, quiet: 0, map: 0, rolling: 0, gathering: 0, borrowed: 0 };
  /**
   * The guest's writes since the last quiet lap began. An earlier holder's writes are estimated.
   */
  private agedBytes: number | undefined;
  /** The guest's writes since the last gathering began. */
  private ungatheredBytes = 0;
  /** The number of extents after the last lap for the map. */
  private lappedExtents = 0;
  /**
   * The fewest extents since the volume was opened. An earlier release may have left far too many.
   */
  private fewestExtents = Number.POSITIVE_INFINITY;
  /** Whether the last step for the map found anything. If not, slowing the guest cannot help. */
  private isMapShrinking = false;

  constructor(options: PolicyOptions) {
    const { state, context, headWriter } = options;
    this.options = options;
    const lap = () => new Lap(state, context.settings.segmentBytes, () => headWriter.now.sizeBytes);
    this.lap = lap();
    this.ownLaps = { rolling: lap(), gathering: lap(), borrowed: lap() };
    this.turnover = new Turnover(options);
    const { sharedCopies, space, epoch } = headWriter.now;
    if (space?.epoch === epoch - 1 && space.cleaningBytes !== undefined)
      this.budget = new Budget(space.cleaningBytes, space.liveBytes);
    this.copies = sharedCopies === undefined ? [] : [sharedCopies];
    this.debt = new GuestDebt(options.writer);
  }

  private get segmentBytes(): number {
    return this.options.context.settings.segmentBytes;
  }

  private get liveBytes(): number {
    return this.options.state.segments.liveSectors * sectorBytes;
  }

  /** The dead data of a quiet volume for each live byte. */
  private get quietDead(): number {
    const { reclaimDeadShare } = this.options.context.settings;
    return reclaimDeadShare / (1 - reclaimDeadShare);
  }

  private get extentsMax(): number {
    const { context, headWriter } = this.options;
    return context.extentsPerTib * Math.max(1, headWriter.now.sizeBytes / 2 ** 40);
  }

  private get lapDebtMax(): number {
    return Math.max(12 * this.segmentBytes, this.liveBytes / 16);
  }

  /** Ordering needs space before it frees any, and competes with a sequential reader. */
  private get mayOrder(): boolean {
    return !this.options.context.storeSpace.wasFullLately && !this.options.guest.isScanning;
  }

  private deadBytesMax({ liveBytes }: Census, extra: number): number {
    return (this.quietDead + extra) * liveBytes + this.segmentBytes / 2;
  }

  /** What is left of the budget, for the next holder. */
  get budgetBytes(): number | undefined {
    return this.budget && Math.max(0, Math.floor(this.budget.totalBytes));
  }

  /** Records stored data of the guest. */
  noteWritten(bytes: number, scatteredBytes: number): void {
    const { budget } = this;
    budget?.noteWritten(bytes, scatteredBytes);
    const debt = this.due.busy + scatteredBytes / (this.quietDead + lapWrites);
    this.due.busy = budget?.hasSurplus === true ? Math.min(debt, this.lapDebtMax) : 0;
    if (this.agedBytes !== undefined) this.agedBytes += scatteredBytes;
    this.ungatheredBytes += bytes;
    // Twice the pace of quiet laps, since the rolling lap cannot catch up at once.
    const rolling = this.due.rolling + (2 * bytes) / Math.max(this.quietDead, shortLife);
    this.due.rolling = this.turnover.life <= shortLife ? Math.min(rolling, this.liveBytes) : 0;
  }

  /** `overdueBytes` wait for a checkpoint. */
  noteCensus(census: Census, overdueBytes: number): void {
    const excessBytes = excessOf(census, this.deadBytesMax(census, busyDead)).bytes;
    this.debt.note(census, { excessBytes, overdueBytes });
  }

  /** The limit for pinned segments approximates the limit that takes least space (DESIGN.md). */
  get liveShareMax(): CensusView['liveShareMax'] {
    const exclusive = this.options.context.settings.reclaimLiveShare;
    const best = this.mayCopyShared() ? (1 + Math.sqrt(this.turnover.life)) ** -2 : 0;
    return { exclusive, shared: Math.min(exclusive, Math.max(best, exclusive * sharedFactor)) };
  }

  /** Begins a lap that copies all borrowed data, except an image's. */
  copyBorrowed(): void {
    this.due.borrowed = this.liveBytes;
  }

  get isCopyingBorrowed(): boolean {
    return this.due.borrowed > 0 && !this.options.context.storeSpace.wasFullLately;
  }

  /** How far cleaning is behind the guest, from 0 to 1. */
  pressure(census: Census): number {
    const space = this.debt.bytes / (census.liveBytes / 8 + 3 * this.segmentBytes);
    const lap = this.mayOrder ? (lapPressureMax * this.due.busy) / this.lapDebtMax : 0;
    return Math.min(1, Math.max(space, this.mapPressure(), lap));
  }

  /** What a lap under short-lived pins leaves undone stays pinned, however idle the guest gets. */
  isRollingLate(census: Census): boolean {
    return (
      this.turnover.life <= shortLife && census.shared.deadBytes > this.deadBytesMax(census, 0)
    );
  }

  private mapPressure(): number {
    if (this.due.map <= 0 || !this.isMapShrinking) return 0;
    const { extentsMax } = this;
    const grown =
      this.options.state.map.extents - Math.max(mapStart * extentsMax, this.fewestExtents);
    return grown / ((1 - mapStart) * extentsMax);
  }

  next(census: Census): Task {
    const { guest, context } = this.options;
    const budget = this.budgetAt(census);
    const paid = (task: Task) => {
      budget.spend(Math.min(bytesOf(task), this.segmentBytes), task.kind === 'empty');
      return task;
    };
    this.beginLaps(census);
    const urgent = this.emptiest(census, busyDead);
    if (urgent !== undefined) return paid(urgent);
    if (this.due.map > 0) return paid(this.forMap());
    const { due, mayOrder } = this;
    const isBusyDue = due.busy >= this.segmentBytes;
    if (mayOrder && isBusyDue) return paid(this.advance('busy', this.rule(worthBytes.busy)));
    const isQuietDue = due.quiet > 0 && budget.bytes >= this.segmentBytes;
    if (mayOrder && guest.isQuiet && isQuietDue)
      return paid(this.advance('quiet', this.rule(worthBytes.quiet)));
    if (mayOrder && guest.scanned.size > 0) return this.forScans();
    const isRollingDue =
      due.rolling >= this.segmentBytes && this.turnover.life <= shortLife && this.mayCopyShared();
    if (mayOrder && isRollingDue) return this.advance('rolling', this.rule(worthBytes.quiet, true));
    const isGatheringDue = due.gathering > 0 && this.mayGather();
    if (mayOrder && guest.isQuiet && isGatheringDue) return this.forGathering();
    if (mayOrder && due.borrowed > 0) return this.forBorrowed();
    const isLapDue = isBusyDue || isRollingDue || isGatheringDue || isQuietDue || due.borrowed > 0;
    const isOrderDue = isLapDue || guest.scanned.size > 0;
    if (isOrderDue && !context.storeSpace.wasFullLately) return { kind: 'later' };
    const rest = this.emptiest(census, 0);
    const canPay = budget.totalBytes >= this.segmentBytes;
    if (rest === undefined || !(canPay || isCheap(rest))) return { kind: 'none' };
    return guest.isQuiet && !guest.isScanning ? paid(rest) : { kind: 'later' };
  }

  private budgetAt({ exclusive, shared }: Census): Budget {
    if (this.budget === undefined) {
      // Each dead byte was overwritten once.
      this.budget = new Budget(exclusive.deadBytes, this.liveBytes);
      this.budget.noteWritten(shared.deadBytes, 0);
    }
    this.budget.noteCensus(this.liveBytes, exclusive.deadBytes + shared.deadBytes);
    return this.budget;
  }

  private beginLaps({ exclusive }: Census): void {
    const { state, guest, context } = this.options;
    const { due, liveBytes } = this;
    const { extents } = state.map;
    if (liveBytes === 0)
      Object.assign(due, { busy: 0, quiet: 0, map: 0, rolling: 0, gathering: 0, borrowed: 0 });
    this.agedBytes ??= Math.max(exclusive.deadBytes, extents * pageBytes);
    const isAged = this.agedBytes > Math.max(this.quietDead * liveBytes, this.segmentBytes);
    // Half a lap frees almost nothing, so a smaller budget is left to emptying.
    if (isAged && this.budget?.coversLap === true) {
      due.quiet = liveBytes;
      if (guest.isQuiet) this.agedBytes = 0;
      if (guest.isQuiet) this.damaged.clear();
    }
    if (this.ungatheredBytes > gatherWrites * liveBytes) {
      due.gathering = liveBytes;
      if (guest.isQuiet) this.ungatheredBytes = 0;
    }
    this.fewestExtents = Math.min(this.fewestExtents, extents);
    this.lappedExtents = Math.min(this.lappedExtents, extents);
    if (extents <= mapStart * this.extentsMax || context.storeSpace.wasFullLately) due.map = 0;
    // A lap that could not shrink the map is repeated only after the map has grown.
    else if (due.map <= 0 && extents > this.lappedExtents + this.extentsMax / 64)
      due.map = liveBytes;
  }

  private emptiest(census: Census, extra: number): Task | undefined {
    const excess = excessOf(census, this.deadBytesMax(census, extra));
    if (excess.bytes <= 0) return undefined;
    return { kind: 'empty', segments: emptiestOf(excess.of, this.segmentBytes) };
  }

  private advance(lap: keyof typeof this.due, rule: RangeRule): Task & { kind: 'order' } {
    const { pieces, passedBytes } = (this.ownLaps[lap] ?? this.lap).advance(rule, this.due[lap]);
    this.due[lap] -= passedBytes;
    return { kind: 'order', pieces };
  }

  /** Some range is always denser than the average at which cleaning for the map begins. */
  private forMap(): Task {
    const bytesPerExtent = this.liveBytes / (mapStart * this.extentsMax);
    const task = this.advance('map', {
      isMovable: this.movable(this.mayCopyShared()),
      pays: ({ joins, bytes }) => joins > 0 && joins * bytesPerExtent >= bytes,
    });
    this.isMapShrinking = task.pieces.length > 0;
    this.lappedExtents = this.due.map > 0 ? 0 : this.options.state.map.extents;
    return task;
  }

  private forGathering(): Task {
    const task = this.advance('gathering', {
      isMovable: this.movable(true),
      sparesBulk: true,
      pays: (survey) =>
        this.isFragmented(survey) && survey.fragments * worthBytes.gathering >= survey.bytes,
    });
    return { ...task, isGathering: true };
  }

  private forBorrowed(): Task {
    return this.advance('borrowed', {
      isMovable: (segment) =>
        segment.owner !== undefined && segment.raw !== true && !this.damaged.has(segment),
      pays: () => true,
    });
  }

  private forScans(): Task {
    const { guest } = this.options;
    const pieces: Piece[] = [];
    let [roomBytes, ranges] = [this.segmentBytes, 0];
    for (const range of guest.scanned) {
      if (roomBytes === 0 || ranges++ >= 16) break;
      const scans = Math.round(guest.scansOf(range));
      const worth = Math.min(scans * worthBytes.eachScan, worthBytes.scansMax);
      const rule = this.rule(worth, this.mayCopyShared());
      const survey = this.lap.survey(range, rule);
      const pays = rule.pays(survey);
      if (pays && survey.bytes > roomBytes) break;
      guest.scanned.delete(range);
      if (pays || !this.isFragmented(survey)) guest.forget(range);
      if (!pays) continue;
      roomBytes -= survey.bytes;
      for (const piece of survey.pieces) pieces.push(piece);
    }
    return { kind: 'order', pieces };
  }

  private rule(worth: number, copiesShared = false): RangeRule {
    return {
      isMovable: this.movable(copiesShared),
      pays: (survey) =>
        this.isFragmented(survey) &&
        survey.fragments * worth >= survey.bytes &&
        survey.bytes >= movableShareMin * survey.ownBytes,
    };
  }

  private isFragmented({ fragments }: Survey): boolean {
    return fragments >= Math.max(2, this.segmentBytes / rangeBytesPerFragment);
  }

  /** What a clone or an image lends is not copied for the sake of order. */
  private movable(copiesShared: boolean): RangeRule['isMovable'] {
    const { pins } = this.options;
    return (segment) =>
      segment.durable &&
      segment.owner === undefined &&
      !this.damaged.has(segment) &&
      (copiesShared || !isShared(pins, segment));
  }

  private mayCopyShared(): boolean {
    const bytes = this.sharedCopyBytes() - this.gatheredBytes();
    return bytes + this.segmentBytes <= sharedCopyShare * this.liveBytes;
  }

  /** After a reopening, gathered copies count as ordered copies, so the sum has a limit too. */
  private mayGather(): boolean {
    const { liveBytes } = this;
    return (
      this.turnover.life <= gatherLife &&
      this.sharedCopyBytes() < (sharedCopyShare + gatheredShare) * liveBytes &&
      this.gatheredBytes() < gatheredShare * liveBytes
    );
  }

  private gatheredBytes(): number {
    return this.copies.reduce((sum, { bytes, isGathered }) => sum + (isGathered ? bytes : 0), 0);
  }

  /** The copies of shared data whose originals may still be held. */
  private sharedCopyBytes(): number {
    const { pins } = this.options;
    this.copies = this.copies.filter(({ border }) => pins.needsSegment(0, border));
    return this.copies.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Returns the record of the copies for the head row. */
  noteSharedCopies({ border, bytes }: SharedCopies, isGathered: boolean): SharedCopies {
    const last = this.copies.at(-1);
    // Joining batches bounds the list, and only delays their release.
    const joins = last?.isGathered === isGathered && last.bytes + bytes <= this.liveBytes / 64;
    const earlier = joins ? this.copies.slice(0, -1) : this.copies;
    this.copies = [...earlier, { border, bytes: bytes + (joins ? last.bytes : 0), isGathered }];
    return { border, bytes: this.sharedCopyBytes() };
  }
}

function bytesOf(task: Task): number {
  if (task.kind === 'order') return sumOf(task.pieces.map(({ sectors }) => sectors)) * sectorBytes;
  if (task.kind !== 'empty') return 0;
  return sumOf(task.segments.map(({ liveSectors }) => liveSectors)) * sectorBytes;
}

/**
 * A cheap task frees twice what it moves, so its cost is less than what the guest wrote to cause
 * it.
 */
const isCheap = (task: Task): boolean =>
  task.kind === 'empty' && 3 * bytesOf(task) <= sumOf(task.segments.map((one) => one.dataBytes));
