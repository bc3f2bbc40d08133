/** Reads and verifies blob blocks. Data in the page cache is read synchronously and checksummed while it is in the CPU cache, which halves the cost. The rest goes to a thread. */
import type { DiskFile, Gate } from '#common';
import { blockBytes, blocksMatch } from './block-sums.ts';

export interface Blocks {
  /** The blob's checksums. */
  readonly table: Buffer;
  /** The first block, and where it is stored in the file. */
  readonly first: number;
  readonly position: number;
  /** Read what the disk holds, past the page cache. */
  readonly isDirect?: boolean;
}

const pieceBytes = 4 * blockBytes;

/** Reads from the cache never wait, so a long download to a quick client would keep the thread to itself. */
const turnBytesMax = 2 * 1024 * 1024;

export class BlockReader {
  private readonly gate: Gate;
  private sinceTurnBytes = 0;

  /** `gate` bounds what is asked of the disk at once. */
  constructor(gate: Gate) {
    this.gate = gate;
  }

  /** Counts bytes that are about to be verified; returns what to wait for when it is the turn of others. */
  pace(bytes: number): Promise<unknown> | undefined {
    this.sinceTurnBytes += bytes;
    if (this.sinceTurnBytes <= turnBytesMax) return undefined;
    this.sinceTurnBytes = bytes;
    return new Promise(setImmediate);
  }

  /** False when the file is too short, or the bytes are not what the table says. */
  async read(file: DiskFile, blocks: Blocks, target: Buffer): Promise<boolean> {
    const { table, first, position, isDirect = false } = blocks;
    const turn = this.pace(target.length);
    if (turn !== undefined) await turn;
    let at = 0;
    for (; at < target.length && !isDirect; at += pieceBytes) {
      const piece = target.subarray(at, at + pieceBytes);
      if (file.readCached(piece, position + at) < piece.length) break;
      if (!blocksMatch(table, first + at / blockBytes, piece)) return false;
    }
    if (at >= target.length) return true;
    const rest = target.subarray(at);
    const got = await this.gate.within(() => file.read(rest, position + at, { isDirect }));
    return got === rest.length && blocksMatch(table, first + at / blockBytes, rest);
  }
}
