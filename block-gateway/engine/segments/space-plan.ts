/** What a checkpoint would free and store, and which segments are worth rewriting for it. Pure. */
import type { PendingSegment } from '../pending-segment.ts';
import type { PinSet } from '../points/pin-set.ts';
import { sectorBytes } from '../units.ts';
import type { Segment } from './segments.ts';

/** Segments with a larger live share are not rewritten while the cluster is full. */
export const fullLiveShare = 0.9;
/** The threshold for the rest of a compaction, once it has freed some space. */
export const sparseLiveShare = 0.75;

export interface VolumeView {
  readonly segments: Iterable<Segment>;
  readonly unstored: readonly PendingSegment[];
  readonly pins: PinSet;
  /** The number of the next segment. */
  readonly next: number;
  /** Whether the volume has retention, which needs dead segments too. */
  readonly timed: boolean;
}

export interface SpaceBalance {
  /** Stored segments that the checkpoint allows to be deleted. */
  readonly freedBytes: number;
  /** Unstored segments that must be stored before the checkpoint, which end at `storeThrough`. */
  readonly storeBytes: number;
  readonly storeThrough: number;
  /** The part of `storeBytes` that remains stored permanently. */
  readonly costBytes: number;
  /** Unstored segments after `storeThrough`: all dead, so the checkpoint replaces them. */
  readonly droppedBytes: number;
}

export function balanceOf(view: VolumeView): SpaceBalance {
  let freedBytes = 0;
  for (const segment of view.segments)
    if (segment.liveSectors === 0 && isDeletable(view, segment)) freedBytes += segment.dataBytes;
  // Segments are stored in order (see `uploadWindow`), so only the last segments can be left out.
  const end = view.unstored.findLastIndex(({ segment }) => view.timed || segment.liveSectors > 0);
  const [stored, dropped] = [view.unstored.slice(0, end + 1), view.unstored.slice(end + 1)];
  const droppedBytes = sum(dropped, ({ usedBytes }) => usedBytes);
  const firstDropped = droppedBytes > 0 ? dropped[0]?.segment.number : undefined;
  return {
    freedBytes,
    droppedBytes,
    storeThrough: (firstDropped ?? view.next) - 1,
    storeBytes: sum(stored, ({ usedBytes }) => usedBytes),
    costBytes: sum(stored, (pending) => costOf(pending, view.timed)),
  };
}

function costOf({ segment, usedBytes, replacesBlob }: PendingSegment, timed: boolean): number {
  if (replacesBlob) return 0;
  const liveBytes = segment.liveSectors * sectorBytes;
  // A sparse segment is rewritten by the compaction that follows.
  return !timed && liveBytes <= usedBytes * sparseLiveShare ? liveBytes : usedBytes;
}

export interface CompactionBatch {
  readonly segments: readonly Segment[];
  readonly liveBytes: number;
  readonly deadBytes: number;
}

export interface BatchLimits {
  readonly liveShareMax: number;
  /** A batch is complete once it has this much live data and this much dead data. */
  readonly liveBytesMin: number;
  readonly deadBytesMin: number;
  readonly liveBytesMax: number;
}

/** The emptiest segments first. */
export function chooseBatch(view: VolumeView, limits: BatchLimits): CompactionBatch {
  const shareOf = (segment: Segment) => (segment.liveSectors * sectorBytes) / segment.dataBytes;
  const sparse = [...view.segments]
    .filter((segment) => segment.liveSectors > 0 && shareOf(segment) <= limits.liveShareMax)
    .filter((segment) => isDeletable(view, segment))
    .sort((a, b) => shareOf(a) - shareOf(b));
  const batch = { segments: [] as Segment[], liveBytes: 0, deadBytes: 0 };
  for (const segment of sparse) {
    const liveBytes = segment.liveSectors * sectorBytes;
    if (batch.liveBytes >= limits.liveBytesMin && batch.deadBytes >= limits.deadBytesMin) break;
    if (batch.liveBytes + liveBytes > limits.liveBytesMax) break;
    batch.segments.push(segment);
    batch.liveBytes += liveBytes;
    batch.deadBytes += segment.dataBytes - liveBytes;
  }
  return batch;
}

/** Whether the segment's blob is deleted once the segment is dead and checkpointed. */
function isDeletable({ pins, next }: VolumeView, segment: Segment): boolean {
  if (!segment.durable || segment.owner !== undefined) return false;
  return !pins.needsSegment(segment.number, segment.death || next);
}

function sum<T>(items: readonly T[], bytesOf: (item: T) => number): number {
  return items.reduce((total, item) => total + bytesOf(item), 0);
}
