/** Finds the pieces of a range or a segment that can be moved, and what that would gain. Pure. */
import { type EntryList, holdsData } from '../map/entries.ts';
import type { ExtentLookup } from '../map/extent-map.ts';
import type { VolumeState } from '../reading/reader.ts';
import type { Segment } from '../segments/segments.ts';
import { sectorBytes, sectorsPerBlock } from '../units.ts';

/** Sectors of the volume from `start` on, which are at `offset` in the segment's data. */
export interface Piece {
  readonly start: number;
  readonly sectors: number;
  readonly segment: Segment;
  readonly offset: number;
}

export interface Survey {
  /** The movable pieces in address order, and their size. */
  readonly pieces: readonly Piece[];
  readonly bytes: number;
  /** All data of the range, movable or not. */
  readonly liveBytes: number;
  /** The part of `liveBytes` that the volume has written itself. */
  readonly ownBytes: number;
  readonly extents: number;
  /** The extents that rewriting the pieces removes from the map. */
  readonly joins: number;
  /** The reads that rewriting saves, or the overwrites that it absorbs, whichever is more. */
  readonly fragments: number;
}

export function surveyRange(
  { map, segments }: VolumeState,
  range: { readonly start: number; readonly end: number },
  isMovable: (segment: Segment) => boolean,
): Survey {
  const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
  const pieces: Piece[] = [];
  /** Where the last piece in each segment ends. */
  const ends = new Map<number, number>();
  let [moved, live, own, extents, joins, reads, lastEnd] = [0, 0, 0, 0, 0, 0, -1];
  for (let start = range.start; start < range.end; start += extent.sectors) {
    map.locate(start, extent);
    const { slot, offset } = extent;
    if (slot < 0) continue;
    const sectors = Math.min(extent.sectors, range.end - start);
    const segment = segments.get(slot);
    live += sectors;
    if (segment.owner === undefined) own += sectors;
    extents++;
    if (!isMovable(segment)) continue;
    const gap = offset - (ends.get(slot) ?? Number.POSITIVE_INFINITY);
    if (gap < 0 || gap > sectorsPerBlock) reads++;
    if (start === lastEnd) joins++;
    ends.set(slot, offset + sectors);
    lastEnd = start + sectors;
    moved += sectors;
    pieces.push({ start, sectors, segment, offset });
  }
  // An overwrite inside an extent adds two extents.
  const fragments = Math.max(reads - 1, joins / 2);
  const [bytes, liveBytes, ownBytes] = [moved * sectorBytes, live * sectorBytes, own * sectorBytes];
  return { pieces, bytes, liveBytes, ownBytes, extents, joins, fragments };
}

/** The segments whose pieces are at least a quarter of the range's data. */
export function bulkOf({ pieces, liveBytes }: Survey): ReadonlySet<Segment> {
  const bulk = new Set<Segment>();
  for (const [segment, own] of Map.groupBy(pieces, (piece) => piece.segment))
    if (own.reduce((sum, { sectors }) => sum + sectors, 0) * sectorBytes >= liveBytes / 4)
      bulk.add(segment);
  return bulk;
}

/** The parts of a piece that the map still has in the same place. */
export function livePartsOf({ map }: VolumeState, piece: Piece): Piece[] {
  const { segment } = piece;
  // A dead segment may have been deleted, and its slot reused.
  if (segment.liveSectors === 0) return [];
  const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
  const parts: Piece[] = [];
  for (let done = 0; done < piece.sectors; done += extent.sectors) {
    const [start, offset] = [piece.start + done, piece.offset + done];
    map.locate(start, extent);
    if (extent.slot !== segment.slot || extent.offset !== offset) continue;
    parts.push({ start, sectors: Math.min(extent.sectors, piece.sectors - done), segment, offset });
  }
  return parts;
}

/** The live data of a segment with these entries. */
export function livePiecesOf(state: VolumeState, segment: Segment, entries: EntryList): Piece[] {
  const pieces: Piece[] = [];
  for (let at = 0, offset = 0; at < entries.count; at++) {
    if (!holdsData(entries.kind(at))) continue;
    const [start, sectors] = [entries.start(at), entries.sectors(at)];
    for (const part of livePartsOf(state, { start, sectors, segment, offset })) pieces.push(part);
    offset += sectors;
  }
  return pieces;
}

/** Divides pieces into batches of at most `bytesMax`, cutting the pieces that cross a boundary. */
export function batchesOf(pieces: readonly Piece[], bytesMax: number): Piece[][] {
  const batches: Piece[][] = [];
  let room = 0;
  for (const { start, sectors, segment, offset } of pieces)
    for (let done = 0; done < sectors;) {
      if (room === 0) batches.push([]);
      room ||= bytesMax / sectorBytes;
      const count = Math.min(room, sectors - done);
      batches.at(-1)?.push({ start: start + done, sectors: count, segment, offset: offset + done });
      room -= count;
      done += count;
    }
  return batches;
}
