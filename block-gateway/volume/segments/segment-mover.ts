/**
 * Empties a segment by rewriting its live data as ordinary writes. Checking that a sector has not moved and appending its copy
 * are one synchronous step, so the copy needs no special ordering (decision 5).
 */
import type { EngineContext } from '../context.ts';
import { birthOf, type EntryList, holdsData, movedEntry } from '../map/entries.ts';
import type { Found } from '../map/extent-map.ts';
import type { Reader, VolumeState } from '../reading/reader.ts';
import { lineBytes, sectorBytes, sectorsPerLine } from '../units.ts';
import { decodeSegmentHeader, segmentHeaderBytesMax } from './segment-format.ts';
import type { Segment } from './segments.ts';

/** Lines fetched at once, of which some are dead: the store answers one read of a MiB sooner than a few small ones in a row. */
const linesAhead = 16;

export interface SegmentMoverOptions {
  readonly context: EngineContext;
  readonly volumeId: string;
  readonly state: VolumeState;
  readonly reader: Reader;
  /** False when there is no memory for it. */
  readonly write: (move: Move) => boolean;
  /** Waits for memory; false gives the segment up. */
  readonly room: () => Promise<boolean>;
}

/** Data to be written again; `kind` says in which segment it was written first. */
export interface Move {
  readonly offset: number;
  readonly data: Buffer;
  readonly from: number;
  readonly length: number;
  readonly kind: number;
}

interface Piece {
  readonly start: number;
  readonly sectors: number;
  readonly offset: number;
  readonly kind: number;
}

/** One segment at a time. */
export class SegmentMover {
  private readonly options: SegmentMoverOptions;
  private scratch: Buffer | undefined;
  rewrittenBytes = 0;
  /** Lines of the segment in hand that are here or on their way. */
  private fetchedLines = 0;

  constructor(options: SegmentMoverOptions) {
    this.options = options;
  }

  /** False when it was given up. */
  async empty(segment: Segment, signal: AbortSignal): Promise<boolean> {
    if (segment.liveSectors === 0) return true;
    const header = await this.headerOf(segment);
    this.fetchedLines = 0;
    for (const piece of pieces(header.entries, segment.number)) {
      if (segment.liveSectors === 0) break;
      if (signal.aborted || !(await this.move(segment, piece))) return false;
    }
    return true;
  }

  private async headerOf(segment: Segment): Promise<{ readonly entries: EntryList }> {
    const { context, volumeId } = this.options;
    const length = Math.min(segment.headerBytes, segmentHeaderBytesMax);
    return decodeSegmentHeader(await context.blobs.read(segment.blobId, 0, length), volumeId);
  }

  /** Writes again what of the range [start, start + sectors) still is at `offset` of the segment. */
  private async move(segment: Segment, piece: Piece): Promise<boolean> {
    const { start, sectors, offset, kind } = piece;
    const { state, reader, write, room } = this.options;
    const found: Found = { slot: -1, offset: 0, sectors: 0 };
    this.scratch ??= Buffer.alloc(lineBytes);
    for (let done = 0; done < sectors; ) {
      const count = Math.min(sectorsPerLine, sectors - done);
      const at = start + done;
      if (!this.anyLive(segment, at, count, offset + done)) {
        done += count;
        continue;
      }
      this.fetch(segment, offset + done + count);
      await reader.read(at * sectorBytes, count * sectorBytes, this.scratch, 0);
      let moved = 0;
      while (moved < count) {
        // From here to the append nothing waits: what the map says now is what the copy replaces.
        // A dead segment may have been deleted, and its slot given to another.
        if (segment.liveSectors === 0) return true;
        state.map.locate(at + moved, found);
        const run = Math.min(found.sectors, count - moved);
        const lives = found.slot === segment.slot && found.offset === offset + done + moved;
        const move = {
          offset: (at + moved) * sectorBytes,
          data: this.scratch,
          from: moved * sectorBytes,
          length: run * sectorBytes,
          kind,
        };
        if (lives && !write(move)) {
          if (!(await room())) return false;
          continue;
        }
        if (lives) this.rewrittenBytes += run * sectorBytes;
        moved += run;
      }
      done += count;
    }
    return true;
  }

  private fetch(segment: Segment, untilSector: number): void {
    const lastLine = Math.floor((untilSector * sectorBytes - 1) / lineBytes);
    if (lastLine < this.fetchedLines) return;
    const until = Math.min(lastLine + linesAhead, Math.ceil(segment.dataBytes / lineBytes));
    this.options.context.fetcher.ahead(segment, Math.max(this.fetchedLines, lastLine - 1), until);
    this.fetchedLines = until;
  }

  private anyLive(segment: Segment, start: number, sectors: number, offset: number): boolean {
    const found: Found = { slot: -1, offset: 0, sectors: 0 };
    for (let done = 0; done < sectors; done += found.sectors) {
      this.options.state.map.locate(start + done, found);
      if (found.slot === segment.slot && found.offset === offset + done) return true;
    }
    return false;
  }
}

/** Data entries with their place in the segment's data; zero entries have none. */
function* pieces(entries: EntryList, number: number): Iterable<Piece> {
  let offset = 0;
  for (let at = 0; at < entries.count; at++) {
    if (!holdsData(entries.kind(at))) continue;
    const sectors = entries.sectors(at);
    const kind = movedEntry(birthOf(entries.kind(at), number));
    yield { start: entries.start(at), sectors, offset, kind };
    offset += sectors;
  }
}
