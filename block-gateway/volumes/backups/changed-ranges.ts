/**
 * Finds the ranges that changed between two snapshots from their extent maps. An extent with a new
 * location was written, or moved by the cleaner. Moved data records the segment in which it
 * was first written: its birth. Equal births prove equal data only within one lineage. A segment
 * can hold two writes of a sector, and a point in time may include just the first, as does every
 * state that descends from it. Across lineages, data with equal births is read and compared.
 * What is corrupt or missing in the earlier snapshot counts as changed.
 */
import { isFailure } from '#common';
import type { Blobs } from '#quorum';
import { differenceOf } from '../../engine/map/difference.ts';
import type { ExtentLookup } from '../../engine/map/extent-map.ts';
import type { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import { Births } from '../../engine/segments/births.ts';
import type { Segment } from '../../engine/segments/segments.ts';
import { sectorBytes } from '../../engine/units.ts';
import { checkNotCancelled } from './failures.ts';

export interface ChangedRange {
  readonly offset: number;
  readonly length: number;
  /** The range is unallocated in the newer snapshot. */
  readonly hole: boolean;
}

export interface ChangedParts {
  readonly blobs: Blobs;
  readonly volumeId: string;
  readonly now: ReadOnlyVolume;
  /** If undefined, all allocated ranges count as changed. */
  readonly before: ReadOnlyVolume | undefined;
  /** Whether the volume was only written between the two snapshots. */
  readonly isOneLineage: boolean;
  readonly signal: AbortSignal | undefined;
}

const windowBytes = 64 * 1024 * 1024;
const runsMax = 4096;
const comparedBytesMax = 1024 * 1024;

export async function* changedRanges(parts: ChangedParts): AsyncIterable<ChangedRange> {
  const { now, before } = parts;
  const comparison = new Comparison(parts);
  for (let at = 0; at < now.sizeBytes;) {
    const range = { offset: at, length: Math.min(windowBytes, now.sizeBytes - at), runsMax };
    if (before === undefined) {
      for (const { bytes, hole } of now.allocation(range.offset, range.length, runsMax)) {
        if (!hole) yield { offset: at, length: bytes, hole: false };
        at += bytes;
      }
      continue;
    }
    for (const { bytes, differs } of differenceOf(now.state, before.state, range)) {
      if (differs) yield* comparison.changed(before, at, bytes);
      at += bytes;
    }
  }
}

class Comparison {
  private readonly parts: ChangedParts;
  private readonly births: Births;

  constructor(parts: ChangedParts) {
    this.parts = parts;
    this.births = new Births(parts.blobs, parts.volumeId);
  }

  /** The parts of a range that were written, as opposed to only moved. */
  async *changed(
    earlier: ReadOnlyVolume,
    offset: number,
    length: number,
  ): AsyncIterable<ChangedRange> {
    const [now, before] = [this.parts.now.state, earlier.state];
    const a: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
    const b: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
    for (let at = offset; at < offset + length;) {
      now.map.locate(at / sectorBytes, a);
      before.map.locate(at / sectorBytes, b);
      const most = (offset + length - at) / sectorBytes;
      const sectors = Math.min(a.sectors, b.sectors, most);
      const mine = a.slot < 0 ? undefined : { segment: now.segments.get(a.slot), at: a.offset };
      const theirs =
        b.slot < 0 ? undefined : { segment: before.segments.get(b.slot), at: b.offset };
      const part = await this.compareBirths(mine, theirs, sectors);
      const bytes = part.sectors * sectorBytes;
      if (!part.same) yield { offset: at, length: bytes, hole: mine === undefined };
      else if (!this.parts.isOneLineage) yield* this.compareData(earlier, at, bytes);
      at += bytes;
    }
  }

  private async *compareData(
    before: ReadOnlyVolume,
    from: number,
    bytes: number,
  ): AsyncIterable<ChangedRange> {
    for (let offset = from; offset < from + bytes; offset += comparedBytesMax) {
      checkNotCancelled(this.parts.signal);
      const length = Math.min(comparedBytesMax, from + bytes - offset);
      const [mine, theirs] = [Buffer.alloc(length), Buffer.alloc(length)];
      await this.parts.now.read(offset, length, mine, 0);
      const isSame = await unlessDamaged(
        before.read(offset, length, theirs, 0).then(() => mine.equals(theirs)),
      );
      if (isSame !== true) yield { offset, length, hole: false };
    }
  }

  private async compareBirths(
    mine: Location | undefined,
    theirs: Location | undefined,
    sectors: number,
  ): Promise<{ readonly same: boolean; readonly sectors: number }> {
    if (mine === undefined || theirs === undefined || mine.segment.raw === true)
      return { same: false, sectors };
    const a = (await this.births.of(mine.segment)).at(mine.at, sectors);
    const isMoved = a.birth !== mine.segment.number;
    if (!isMoved || theirs.segment.raw === true) return { same: false, sectors: a.sectors };
    const b = (await unlessDamaged(this.births.of(theirs.segment)))?.at(theirs.at, a.sectors);
    if (b === undefined) return { same: false, sectors: a.sectors };
    return { same: a.birth === b.birth, sectors: b.sectors };
  }
}

interface Location {
  readonly segment: Segment;
  readonly at: number;
}

export async function unlessDamaged<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (isFailure(error, 'corrupt') || isFailure(error, 'missing')) return undefined;
    throw error;
  }
}
