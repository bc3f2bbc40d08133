/**
 * Decides when a FLUSH seals the open segment early, so that long writes are stored once instead
 * of being journaled first (DESIGN.md). Either choice is safe, and only the cost differs.
 */
import type { PendingSegment } from '../pending-segment.ts';
import { pageBytes, sectorBytes } from '../units.ts';
import { busyPressure } from './buffers.ts';
import type { SegmentTable } from './segments.ts';

/** With the default size, 256 KiB. The cleaner would merge shorter segments, and so write twice. */
const shareMin = 1 / 32;
/** A segment's header takes a page. */
const bytesMin = 3 * pageBytes;
/** The segments that a volume may have beyond the number that its data would fill. */
export const extraSegmentsMax = 2 ** 17;

interface Surroundings {
  readonly settings: { readonly segmentBytes: number };
  readonly buffers: { readonly pressure: number };
}

type Open = Pick<PendingSegment, 'usedBytes' | 'loggedBytes' | 'isInOrder'>;

export function hasLongData(
  { usedBytes, loggedBytes, isInOrder }: Open,
  segmentBytes: number,
): boolean {
  // The upload includes what is journaled, so the FLUSH waits for at most twice its own data.
  const newBytesMin = Math.max(bytesMin, shareMin * segmentBytes, loggedBytes);
  return isInOrder && usedBytes - loggedBytes >= newBytesMin;
}

export function isWorthSealing(
  open: Open,
  segments: Pick<SegmentTable, 'count' | 'dataSectors'>,
  { settings: { segmentBytes }, buffers }: Surroundings,
): boolean {
  return (
    hasLongData(open, segmentBytes) &&
    // Each short segment takes a whole buffer until its slowest replica has answered.
    buffers.pressure < busyPressure &&
    segments.count - (segments.dataSectors * sectorBytes) / segmentBytes < extraSegmentsMax
  );
}
