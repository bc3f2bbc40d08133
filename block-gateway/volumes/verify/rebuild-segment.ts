/**
 * Rebuilds a lost segment from the sectors that a copy of the volume has. Whatever the devices can
 * still read of it is kept. Sectors that nothing refers to become zeros.
 *
 * Invariant: the result has the layout that the maps record, and no needed sector is made up.
 */
import { constants, zstdCompressSync } from 'node:zlib';
import type { Blobs } from '#quorum';
import { dataEntry, EntryList, entriesMax, timeEntry } from '../../engine/map/entries.ts';
import {
  blockEndsOf,
  decodeBlock,
  decodeSegmentHeader,
  encodeBlocks,
  encodeSegmentHeader,
  locateBlock,
  segmentHeaderBytes,
} from '../../engine/segments/segment-format.ts';
import type { Segment } from '../../engine/segments/segments.ts';
import { readHeaderBytes, segmentChunks } from '../../engine/segments/spare-header.ts';
import {
  blockTrailerBytes,
  cacheBlockBytes,
  sectorBytes,
  sectorsPerBlock,
  volumeBytesMax,
} from '../../engine/units.ts';
import { unlessDamaged } from '../backups/changed-ranges.ts';

/** Returns the data of ranges of one snapshot, concatenated. */
export type ReadRanges = (
  ranges: readonly (readonly [offset: number, length: number])[],
) => Promise<Buffer>;

/** Sectors of a volume from `start` on, which are at `offset` in a segment's data. */
export interface Placed {
  readonly start: number;
  readonly offset: number;
  readonly sectors: number;
}

export interface LostSegment {
  /** The segment with its cipher. */
  readonly segment: Segment;
  readonly owner: string;
  /** For each sector of the segment's data, 1 if a stored state may refer to it. */
  readonly needed: Uint8Array;
  /** A manifest replays the segment's entries, so no other header will do. */
  readonly isReplayed: boolean;
  readonly copies: readonly { readonly read: ReadRanges; readonly extents: readonly Placed[] }[];
}

const skippableMagic = 0x184d2a50;
const skippableHeaderBytes = 8;

/** Undefined if the copies lack something that the segment needs. */
export async function rebuildSegment(
  blobs: Blobs,
  lost: LostSegment,
): Promise<Buffer[] | undefined> {
  const { segment } = lost;
  const read = (offset: number, length: number) => blobs.read(segment.blobId, offset, length);
  const kept = await unlessDamaged(
    readHeaderBytes(blobs, segment.blobId).then((source) => {
      const header = decodeSegmentHeader(source);
      return { bytes: source.subarray(0, header.headerBytes), ...header };
    }),
  );
  if (kept === undefined && lost.isReplayed) return undefined;
  const blocks: (Buffer | undefined)[] = [];
  const layout = kept ?? (segment.packed ? undefined : segment);
  for (let block = 0; block * cacheBlockBytes < segment.dataBytes; block++) {
    const place = layout && locateBlock(layout, block);
    // A device refuses the last byte of a corrupt blob. The last byte of every trailer is 0.
    const reading =
      place &&
      read(place.offset, place.storedBytes - 1).then((most) => {
        const stored = Buffer.concat([most], place.storedBytes);
        decodeBlock(stored, place, segment, block);
        return stored;
      });
    blocks.push(reading && (await unlessDamaged(reading)));
  }
  const data = await fetchData(lost, (sector) => !blocks[Math.floor(sector / sectorsPerBlock)]);
  if (data === undefined) return undefined;
  const plain = blocks.map((_, at) =>
    data.subarray(at * cacheBlockBytes, (at + 1) * cacheBlockBytes),
  );
  const fitted = plain.map((bytes, at) =>
    kept === undefined || blocks[at] !== undefined
      ? bytes
      : shrunk(bytes, locateBlock(kept, at).storedBytes - blockTrailerBytes),
  );
  const header = kept?.bytes ?? newHeader(lost, segment.packed ? blockEndsOf(plain) : undefined);
  if (header === undefined || !fitted.every((bytes) => bytes !== undefined)) return undefined;
  const encoded = encodeBlocks(fitted, segment, segment.cipher);
  const all = blocks.flatMap((stored, at) => stored ?? encoded.slice(2 * at, 2 * at + 2));
  return segmentChunks(blobs, header, all);
}

/** Takes all that the copies have, since every later state of the volume refers to less. */
async function fetchData(
  { segment, needed, copies }: LostSegment,
  isMissing: (sector: number) => boolean,
): Promise<Buffer | undefined> {
  const isTaken = new Uint8Array(needed.length);
  const plans = copies.map(({ read, extents }) => {
    const runs: { start: number; offset: number; sectors: number }[] = [];
    for (const { start, offset, sectors } of extents)
      for (let at = offset, run: (typeof runs)[number] | undefined; at < offset + sectors; at++) {
        if (isTaken[at] === 1 || !isMissing(at)) continue;
        isTaken[at] = 1;
        if (run !== undefined && run.offset + run.sectors === at) run.sectors += 1;
        else {
          run = { start: start + at - offset, offset: at, sectors: 1 };
          runs.push(run);
        }
      }
    return { read, runs };
  });
  if (needed.some((isNeeded, at) => isNeeded === 1 && isTaken[at] === 0 && isMissing(at)))
    return undefined;
  const data = Buffer.alloc(segment.dataBytes);
  for (const { read, runs } of plans.filter((plan) => plan.runs.length > 0)) {
    const bytes = await read(
      runs.map((run) => [run.start * sectorBytes, run.sectors * sectorBytes]),
    );
    let from = 0;
    for (const { offset, sectors } of runs)
      from += bytes.copy(data, offset * sectorBytes, from, from + sectors * sectorBytes);
    if (from !== runs.reduce((sum, { sectors }) => sum + sectors * sectorBytes, 0))
      return undefined;
  }
  return data;
}

/** Open volumes know the block's stored length, so a skippable frame (RFC 8878) fills it up. */
function shrunk(plain: Buffer, length: number): Buffer | undefined {
  if (plain.length === length) return plain;
  for (const level of [3, 19]) {
    const frame = zstdCompressSync(plain, {
      params: { [constants.ZSTD_c_compressionLevel]: level },
    });
    if (frame.length === length) return frame;
    if (frame.length + skippableHeaderBytes > length) continue;
    const filler = Buffer.alloc(length - frame.length);
    filler.writeUInt32LE(skippableMagic, 0);
    filler.writeUInt32LE(filler.length - skippableHeaderBytes, 4);
    return Buffer.concat([frame, filler]);
  }
  return undefined;
}

/**
 * The cleaner finds live data by comparing the entries with the map. An entry may therefore reach
 * over dead sectors, and the sectors before the first extent get an entry beyond the end of every
 * volume.
 */
function newHeader({ segment, owner, copies }: LostSegment, blockEnds: Uint32Array | undefined) {
  const { number, epoch, dataBytes, headerBytes } = segment;
  const starts = [{ start: volumeBytesMax / sectorBytes, offset: 0 }];
  for (const one of copies.flatMap(({ extents }) => extents).sort((a, b) => a.offset - b.offset)) {
    const last = starts.at(-1);
    if (last === undefined || one.start - one.offset !== last.start - last.offset) starts.push(one);
  }
  const entries = new EntryList();
  for (const [at, { start, offset }] of starts.entries()) {
    const sectors = (starts[at + 1]?.offset ?? dataBytes / sectorBytes) - offset;
    if (sectors > 0) entries.add(start, sectors, dataEntry);
  }
  const length = () => segmentHeaderBytes(entries.count, blockEnds ? dataBytes : 0);
  while (length() < headerBytes) entries.add(0, 1, timeEntry);
  if (length() !== headerBytes || entries.count > entriesMax) return undefined;
  const alone = { previous: { entries: 0, dataBytes: 0 }, together: 0 };
  return encodeSegmentHeader({
    ...alone,
    volumeId: owner,
    number,
    epoch,
    dataBytes,
    entries,
    blockEnds,
  });
}
