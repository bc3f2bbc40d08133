/**
 * Reads and verifies blob blocks. Data in the page cache is read synchronously and checksummed
 * while it is in the CPU cache, which halves the cost. The rest goes to a thread.
 */
import type { DiskFile, Gate } from '#common';
import { blockBytes, blocksMatch } from './block-sums.ts';

export interface Blocks {
  readonly table: Buffer;
  /** The first block's number, and its offset in the file. */
  readonly first: number;
  readonly position: number;
  readonly bytes: number;
  /** Skips the lookup in the page cache. */
  readonly isCold?: boolean;
  /** What is read from the disk bypasses the page cache, if the target ends on a whole page. */
  readonly isDirect?: boolean;
}

const pieceBytes = 4 * blockBytes;

/** Cached reads never wait, so a fast download would otherwise monopolize the thread. */
const turnBytesMax = 2 * 1024 * 1024;

export class BlockReader {
  private readonly gate: Gate;
  private sinceTurnBytes = 0;

  constructor(gate: Gate) {
    this.gate = gate;
  }

  /** Counts bytes that are about to be verified. Returns a promise when it is time to yield. */
  pace(bytes: number): Promise<unknown> | undefined {
    this.sinceTurnBytes += bytes;
    if (this.sinceTurnBytes <= turnBytesMax) return undefined;
    this.sinceTurnBytes = bytes;
    return new Promise(setImmediate);
  }

  /** Does not verify. False if the file is too short. */
  async readRaw(file: DiskFile, position: number, target: Buffer): Promise<boolean> {
    if (file.readCached(target, position) === target.length) return true;
    return (await this.gate.within(() => file.read(target, position))) === target.length;
  }

  /**
   * False if the file is too short or a checksum does not match. The blocks follow `lead` bytes of
   * `memory`, which align a direct read.
   */
  async read(file: DiskFile, blocks: Blocks, memory: Buffer, lead = 0): Promise<boolean> {
    const target = memory.subarray(lead);
    const { table, first, position, bytes, isCold = false, isDirect = false } = blocks;
    const turn = isCold ? undefined : this.pace(bytes);
    if (turn !== undefined) await turn;
    let at = 0;
    for (; at < bytes && !isCold; at += pieceBytes) {
      const piece = target.subarray(at, Math.min(bytes, at + pieceBytes));
      if (file.readCached(piece, position + at) < piece.length) break;
      if (!blocksMatch(table, first + at / blockBytes, piece)) return false;
    }
    if (at >= bytes) return true;
    // Only the first read includes the lead, which would later overwrite verified bytes.
    const from = at === 0 ? -lead : at;
    const rest = memory.subarray(lead + from);
    const got = await this.gate.within(() => file.read(rest, position + from, { isDirect }));
    if (got < bytes - from) return false;
    return blocksMatch(table, first + at / blockBytes, target.subarray(at, bytes));
  }
}
