/** Counts a volume's dead data, and ranks the segments that are worth emptying. Pure. */
import { never, type PinSet } from '../points/pin-set.ts';
import type { Segment } from '../segments/segments.ts';
import { sectorBytes } from '../units.ts';

/** Stored segments that still have live data. */
export interface SegmentClass {
  deadBytes: number;
  /** The dead data of the candidates. */
  gainBytes: number;
  /** The candidates, by their live data in hundredths. */
  readonly ranks: Segment[][];
}

export interface Census {
  /** Excludes the data that is borrowed from a clone's source or an image. */
  readonly liveBytes: number;
  /** Dead segments that the next checkpoint deletes. */
  readonly freeableBytes: number;
  /**
   * `freeableBytes` plus the dead segments that are pinned. Until a checkpoint records their death,
   * new pins hold them too.
   */
  readonly newlyDeadBytes: number;
  readonly exclusive: SegmentClass;
  /**
   * The segments that pins or retention hold. Such a segment is freed only after they release it.
   */
  readonly shared: SegmentClass;
}

export interface CensusView {
  readonly segments: Iterable<Segment>;
  readonly pins: PinSet;
  /** The boundaries of the last checkpoint, and of a checkpoint that would begin now. */
  readonly checkpointed: number;
  readonly next: number;
  /** The live share below which a segment of each class is a candidate. */
  readonly liveShareMax: { readonly exclusive: number; readonly shared: number };
  readonly damaged: ReadonlySet<Segment>;
}

export const isShared = (pins: PinSet, { number }: Segment): boolean =>
  pins.needsSegment(number, never);

export function takeCensus(view: CensusView): Census {
  const { pins, checkpointed, next, liveShareMax, damaged } = view;
  const exclusive: SegmentClass = { deadBytes: 0, gainBytes: 0, ranks: [] };
  const shared: SegmentClass = { deadBytes: 0, gainBytes: 0, ranks: [] };
  let [liveBytes, freeableBytes, newlyDeadBytes] = [0, 0, 0];
  for (const segment of view.segments) {
    const { owner, durable, number, death, dataBytes } = segment;
    if (owner !== undefined) continue;
    const live = segment.liveSectors * sectorBytes;
    liveBytes += live;
    if (!durable) continue;
    if (live === 0) {
      if (death > 0 && death <= checkpointed) continue;
      newlyDeadBytes += dataBytes;
      if (!pins.needsSegment(number, death || next)) freeableBytes += dataBytes;
      continue;
    }
    const kind = isShared(pins, segment) ? shared : exclusive;
    kind.deadBytes += dataBytes - live;
    const shareMax = kind === shared ? liveShareMax.shared : liveShareMax.exclusive;
    if (live >= dataBytes * shareMax || damaged.has(segment)) continue;
    kind.gainBytes += dataBytes - live;
    const rank = Math.floor((100 * live) / dataBytes);
    kind.ranks[rank] ??= [];
    kind.ranks[rank].push(segment);
  }
  return { liveBytes, freeableBytes, newlyDeadBytes, exclusive, shared };
}

/** The dead data beyond the limit that emptying segments can remove, and the class that has it. */
export function excessOf(
  { exclusive, shared }: Census,
  deadBytesMax: number,
): { readonly bytes: number; readonly of: SegmentClass } {
  const own = Math.min(exclusive.deadBytes - deadBytesMax, exclusive.gainBytes);
  const held = Math.min(exclusive.deadBytes + shared.deadBytes - deadBytesMax, shared.gainBytes);
  return own >= held ? { bytes: own, of: exclusive } : { bytes: held, of: shared };
}

/** The emptiest segments, until they have `liveBytes` of live data. */
export function emptiestOf({ ranks }: SegmentClass, liveBytes: number): Segment[] {
  const chosen: Segment[] = [];
  let left = liveBytes;
  for (const rank of ranks)
    for (const segment of rank ?? []) {
      if (left <= 0) return chosen;
      if (segment.liveSectors > 0) chosen.push(segment);
      left -= segment.liveSectors * sectorBytes;
    }
  return chosen;
}
