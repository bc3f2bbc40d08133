/**
 * The long blob reads that run ahead of fast sequential readers. Each is kept as it is stored,
 * without a copy, until it has been read or has expired. All volumes of a thread share the limit.
 *
 * Invariant: blocks are found by their blob, which never changes, and not by a volume's addresses.
 * A block is verified when it is used. If it is missing or corrupt, the caller reads it from the
 * store, and gets any error from that read.
 */
import { type Clock, Gate, giveBack, isFailure, type Timer } from '#common';
import { decodeBlock, locateBlock } from '../segments/segment-format.ts';
import type { Segment } from '../segments/segments.ts';
import { BlockCache } from './block-cache.ts';
import { type BlobRead, blockBytesOf, keyOf, type Miss } from './read-plan.ts';

export interface LongReadsOptions {
  readonly clock: Clock;
  readonly bytesMax: number;
  readonly readsMax: number;
  /** Adds the lent pieces of the read's stored blocks to `chunks`. */
  readonly load: (read: BlobRead, chunks: Buffer[]) => Promise<void>;
}

interface LongRead {
  readonly segment: Segment;
  readonly firstBlock: number;
  readonly bytes: number;
  /** By block, what readers are still expected to take. */
  readonly unread: Map<number, number>;
  readonly chunks: Buffer[];
  /** Undefined once the read has arrived. Never fails. */
  arrival?: Promise<void> | undefined;
  expiry?: Timer;
  decoded?: { readonly block: number; readonly data: Buffer };
}

/** Nothing is evicted earlier, so wrong guesses waste at most the limit in this time. */
export const longReadKeptMs = 10_000;

export class LongReads {
  private readonly options: LongReadsOptions;
  private readonly gate: Gate;
  private readonly byBlock = new Map<number, LongRead>();
  /** Includes the reads in flight. */
  bytes = 0;

  constructor(options: LongReadsOptions) {
    this.options = options;
    // Waiters are bounded by `bytesMax`.
    const waitingMax = Number.MAX_SAFE_INTEGER;
    this.gate = new Gate({ name: 'long-reads', inFlightMax: options.readsMax, waitingMax });
  }

  hasRoom(bytes: number): boolean {
    return this.bytes + bytes <= this.options.bytesMax;
  }

  has(miss: Miss): boolean {
    return this.byBlock.has(keyOf(miss));
  }

  /** Undefined unless the miss's block is being fetched. */
  arrivalOf(miss: Miss): Promise<void> | undefined {
    return this.byBlock.get(keyOf(miss))?.arrival;
  }

  /** Keeps the block until this miss has been read too. False if no read has the block. */
  expect(miss: Miss): boolean {
    const unread = this.byBlock.get(keyOf(miss))?.unread;
    unread?.set(miss.block, (unread.get(miss.block) ?? 0) + miss.length);
    return unread !== undefined;
  }

  /** Does nothing if the memory limit is reached. */
  start(plan: BlobRead): void {
    const { segment, block: firstBlock } = plan.first;
    const bytes = blockBytesOf(plan);
    // Two segments of an image may have the same blocks.
    if (!this.hasRoom(bytes) || plan.misses.some((miss) => this.has(miss))) return;
    const read: LongRead = { segment, firstBlock, bytes, unread: new Map(), chunks: [] };
    this.bytes += bytes;
    for (const miss of plan.misses) {
      this.byBlock.set(keyOf(miss), read);
      this.expect(miss);
    }
    segment.readers++;
    const arrived = (isLoaded: boolean) => {
      segment.readers--;
      read.arrival = undefined;
      if (isLoaded) read.expiry = this.options.clock.after(longReadKeptMs, () => this.drop(read));
      else this.drop(read);
    };
    read.arrival = this.gate
      .within(() => this.options.load(plan, read.chunks))
      .then(
        () => arrived(true),
        () => arrived(false),
      );
  }

  /**
   * Passes the miss's block to `use`, which must copy it, and counts `bytes` of it as read. False
   * if the block is not here, or is corrupt.
   */
  take(miss: Miss, bytes: number, use: (data: Buffer) => void): boolean {
    const { block } = miss;
    const read = this.byBlock.get(keyOf(miss));
    if (read === undefined || read.arrival !== undefined) return false;
    try {
      if (read.decoded?.block !== block) read.decoded = { block, data: blockOf(read, block) };
    } catch (error) {
      if (!isFailure(error, 'corrupt')) throw error;
      this.drop(read);
      return false;
    }
    use(read.decoded.data);
    const left = (read.unread.get(block) ?? 0) - bytes;
    if (left > 0) read.unread.set(block, left);
    else this.forget(read, block);
    return true;
  }

  private drop(read: LongRead): void {
    for (const block of read.unread.keys()) this.forget(read, block);
  }

  /** The memory is returned with the last block, when no reader can find it any more. */
  private forget(read: LongRead, block: number): void {
    this.byBlock.delete(BlockCache.key(read.segment.cacheId, block));
    read.unread.delete(block);
    if (read.unread.size > 0) return;
    read.expiry?.cancel();
    this.bytes -= read.bytes;
    for (const chunk of read.chunks.splice(0)) giveBack(chunk);
  }
}

function blockOf({ segment, firstBlock, chunks }: LongRead, block: number): Buffer {
  const location = locateBlock(segment, block);
  const parts: Buffer[] = [];
  let from = location.offset - locateBlock(segment, firstBlock).offset;
  for (const chunk of chunks) {
    const end = from + location.storedBytes;
    if (from < chunk.length && end > 0) parts.push(chunk.subarray(Math.max(0, from), end));
    from -= chunk.length;
  }
  const only = parts.length === 1 ? parts[0] : undefined;
  return decodeBlock(only ?? Buffer.concat(parts), location, segment, block);
}
