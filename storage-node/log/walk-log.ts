/** Iterates over a log file's records with direct I/O, so that it sees the disk, not the cache. */
import { alignedPool, type DiskFile, directBlockBytes, giveBack } from '#common';
import { wholeBlocks } from './group-buffer.ts';
import { parseHead, type RecordHead, recordAlignment, recordLengthAt } from './record.ts';

const scanChunkBytes = 1024 * 1024;
const headBytesMax = 4096;
/**
 * Between dead records of this length, reading only the headers costs less than reading the whole
 * records.
 */
const skippedBytesMin = 256 * 1024;
/** Covers the short records between two long ones. */
const afterSkipBytes = 32 * 1024;

/** A record, or a gap in which no record can be parsed. */
export type LogItem =
  | {
      readonly kind: 'record';
      readonly offset: number;
      readonly head: RecordHead;
      /** The whole record; valid until the next step. Shorter than `head.length` at a torn end. */
      readonly bytes: Buffer;
    }
  | { readonly kind: 'gap'; readonly offset: number; readonly length: number };

export interface WalkRange {
  readonly from: number;
  readonly end: number;
  readonly isDead?: (offset: number) => boolean;
  readonly pieceBytes?: number;
  /** For a caller that knows how far it will walk. */
  readonly firstPieceBytes?: number;
}

/** Yields the records of the range, and resynchronizes at the next valid header after a gap. */
export async function* walkLog(
  file: Pick<DiskFile, 'read'>,
  range: WalkRange,
  seed: number,
): AsyncGenerator<LogItem> {
  const { from, isDead, pieceBytes = scanChunkBytes } = range;
  let { end } = range;
  let memory: Buffer = Buffer.alloc(0);
  let window = memory;
  let windowAt = from;
  /** The end of the last long dead record. */
  let skippedUntil = Number.NEGATIVE_INFINITY;
  const load = async (at: number, bytes: number): Promise<void> => {
    windowAt = at - (at % directBlockBytes);
    const aheadBytes = at === from ? (range.firstPieceBytes ?? pieceBytes) : pieceBytes;
    const isNearSkip = at - skippedUntil < skippedBytesMin;
    const wantedBytes = Math.max(at - windowAt + bytes, isNearSkip ? afterSkipBytes : aheadBytes);
    const readBytes = Math.min(wantedBytes, end - windowAt);
    if (memory.length < readBytes) {
      giveBack(memory);
      memory = alignedPool.take(wholeBlocks(Math.max(readBytes, pieceBytes)));
    }
    const blocks = memory.subarray(0, wholeBlocks(readBytes));
    const got = await file.read(blocks, windowAt, { isDirect: true });
    window = memory.subarray(0, Math.min(got, readBytes));
    // The file is truncated.
    if (got < readBytes) end = windowAt + got;
  };
  try {
    let gapAt: number | undefined;
    let at = from;
    while (at < end) {
      // Load enough for the largest header, so that none is missed at the window's edge.
      if (at < windowAt || at + headBytesMax > windowAt + window.length) {
        if (windowAt + window.length < end || at < windowAt) await load(at, headBytesMax);
      }
      const deadBytes = isDead?.(at) === true ? recordLengthAt(window, at - windowAt, seed) : 0;
      const head = deadBytes > 0 ? undefined : parseHead(window, at - windowAt, seed);
      if (head === undefined && deadBytes === 0) {
        gapAt ??= at;
        at = nextMagic(window, at + recordAlignment - windowAt) + windowAt;
        continue;
      }
      if (gapAt !== undefined) {
        yield { kind: 'gap', offset: gapAt, length: at - gapAt };
        gapAt = undefined;
      }
      if (head === undefined) {
        at += deadBytes;
        if (deadBytes >= skippedBytesMin) skippedUntil = at;
        continue;
      }
      if (at + head.length > windowAt + window.length && windowAt + window.length < end)
        await load(at, head.length);
      const start = at - windowAt;
      yield {
        kind: 'record',
        offset: at,
        head,
        bytes: window.subarray(start, start + head.length),
      };
      at += head.length;
    }
    const offset = gapAt ?? at;
    if (offset < range.end) yield { kind: 'gap', offset, length: range.end - offset };
  } finally {
    giveBack(memory);
  }
}

function nextMagic(window: Buffer, from: number): number {
  let at = from;
  while (at + 4 <= window.length) {
    const index = window.indexOf('PLRC', at, 'latin1');
    if (index < 0) break;
    if (index % recordAlignment === 0) return index;
    at = index + 1;
  }
  return Math.max(from, window.length & ~(recordAlignment - 1));
}
