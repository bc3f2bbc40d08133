/**
 * Moves stored data by rewriting it as ordinary writes. Checking that a sector has not moved and
 * appending its copy are one synchronous step, so the copy needs no special ordering (DESIGN.md).
 */
import { alignedPool, giveBack, inParallel, isFailure } from '#common';
import type { EngineContext } from '../context.ts';
import { movedEntry } from '../map/entries.ts';
import type { Reader, VolumeState } from '../reading/reader.ts';
import { Births, type BirthTable } from '../segments/births.ts';
import type { SegmentQueue } from '../segments/segment-queue.ts';
import type { Segment } from '../segments/segments.ts';
import { sectorBytes, sectorsPerBlock } from '../units.ts';
import type { Writer } from '../writer.ts';
import { batchesOf, livePartsOf, livePiecesOf, type Piece } from './survey.ts';

export interface MoverOptions {
  readonly context: EngineContext;
  readonly volumeId: string;
  readonly state: VolumeState;
  readonly reader: Reader;
  readonly writer: Writer;
  readonly queue: SegmentQueue;
}

export interface MoveHooks {
  readonly signal: AbortSignal;
  /** Called when a batch has been read, in the same turn as its first append. */
  readonly beforeAppend?: () => void;
  /** Called after the last append of a batch. */
  readonly afterAppend?: () => void;
  /** Called if no buffer is available. Returns false to give up. */
  readonly waitForBuffer: () => Promise<boolean>;
  /**
   * Called for a segment that is corrupt or missing. If it returns, the other segments are still
   * moved.
   */
  readonly onDamaged: (segment: Segment, error: unknown) => void;
}

/** A piece with the position of its copy in the batch's buffer. */
interface Copy extends Piece {
  readonly at: number;
}

/** This is low, so that a guest's reads do not queue behind a batch's reads. */
const segmentsAtOnce = 4;

export class Mover {
  private readonly options: MoverOptions;
  private readonly births: Births;
  rewrittenBytes = 0;

  constructor(options: MoverOptions) {
    this.options = options;
    this.births = new Births(options.context.blobs, options.volumeId);
  }

  /** Moves the segment's live data into the open segment. False if the mover ran out of buffers. */
  async empty(segment: Segment, signal: AbortSignal): Promise<boolean> {
    const hooks: MoveHooks = {
      signal,
      waitForBuffer: async () => false,
      onDamaged: (_segment, error) => {
        throw error;
      },
    };
    return await this.move(await this.piecesOf(segment, hooks), hooks);
  }

  /** The live data of a stored segment. */
  async piecesOf(segment: Segment, hooks: MoveHooks): Promise<Piece[]> {
    const entries = await this.reading(segment, hooks, () => this.births.entriesOf(segment));
    if (entries === undefined) return [];
    this.births.note(segment, entries);
    return livePiecesOf(this.options.state, segment, entries);
  }

  /** Appends what is still live of these pieces of stored segments. False if the mover gave up. */
  async move(pieces: readonly Piece[], hooks: MoveHooks): Promise<boolean> {
    const { segmentBytes } = this.options.context.settings;
    for (const batch of batchesOf(pieces, segmentBytes)) {
      const buffer = alignedPool.take(segmentBytes);
      try {
        if (!(await this.moveBatch(batch, buffer, hooks))) return false;
      } finally {
        giveBack(buffer);
      }
    }
    return true;
  }

  /** Frees what was remembered about segments. */
  rest(): void {
    this.births.clear();
  }

  private async moveBatch(
    pieces: readonly Piece[],
    buffer: Buffer,
    hooks: MoveHooks,
  ): Promise<boolean> {
    let end = 0;
    const copies = pieces.map(({ start, sectors, segment, offset }): Copy => {
      end += sectors * sectorBytes;
      return { start, sectors, segment, offset, at: end - sectors * sectorBytes };
    });
    const tables = await this.read(copies, buffer, hooks);
    if (this.isOver(hooks)) return false;
    hooks.beforeAppend?.();
    for (const copy of copies) {
      const table = tables.get(copy.segment);
      while (table !== undefined && !this.append(copy, buffer, table))
        if (!(await hooks.waitForBuffer()) || this.isOver(hooks)) return false;
    }
    hooks.afterAppend?.();
    return true;
  }

  private isOver({ signal }: MoveHooks): boolean {
    return signal.aborted || this.options.queue.failure !== undefined;
  }

  /** Returns the births of the segments that were read. No read outlasts the call. */
  private async read(
    copies: readonly Copy[],
    buffer: Buffer,
    hooks: MoveHooks,
  ): Promise<ReadonlyMap<Segment, BirthTable>> {
    const tables = new Map<Segment, BirthTable>();
    const errors: unknown[] = [];
    const bySegment = [...Map.groupBy(copies, ({ segment }) => segment)];
    await inParallel(bySegment, segmentsAtOnce, async ([segment, ranges]) => {
      if (errors.length > 0 || this.isOver(hooks)) return;
      await this.reading(segment, hooks, async () => {
        const table = await this.births.of(segment);
        await this.options.reader.readStored(segment, ranges, buffer);
        tables.set(segment, table);
      }).catch((error: unknown) => errors.push(error));
    });
    if (errors.length > 0) throw errors[0];
    return tables;
  }

  /** Keeps the segment from being deleted meanwhile. Undefined if it is dead or damaged. */
  private async reading<T>(
    segment: Segment,
    hooks: MoveHooks,
    read: () => Promise<T>,
  ): Promise<T | undefined> {
    if (segment.liveSectors === 0) return undefined;
    segment.readers++;
    try {
      return await read();
    } catch (error) {
      if (!isFailure(error, 'corrupt') && !isFailure(error, 'missing')) throw error;
      hooks.onDamaged(segment, error);
      return undefined;
    } finally {
      segment.readers--;
    }
  }

  /** False if no buffer is available. A repeated call appends the rest. */
  private append(copy: Copy, buffer: Buffer, table: BirthTable): boolean {
    const { state, writer } = this.options;
    // No await from here to the append, so the map cannot change in between.
    for (const part of livePartsOf(state, copy))
      for (let done = 0; done < part.sectors;) {
        const sectorsMax = Math.min(sectorsPerBlock, part.sectors - done);
        const { birth, sectors } = table.at(part.offset + done, sectorsMax);
        const [offset, length] = [(part.start + done) * sectorBytes, sectors * sectorBytes];
        const from = copy.at + offset - copy.start * sectorBytes;
        if (!writer.writeNow(offset, buffer, from, length, movedEntry(birth))) return false;
        this.rewrittenBytes += length;
        done += sectors;
      }
    return true;
  }
}
