/**
 * Memory for writes past the page cache, which must begin where a block does: WebAssembly's is sure to, and nothing else that Node has. There is one for all
 * devices of a process; it takes space as it is used, what was given back last first.
 */

import { wasmMemory } from '#common/webassembly';

export const pieceBytes = 256 * 1024;
/** Four segments of a volume on their way, and as much of objects. */
const piecesMax = 288;

let free: Buffer[] | undefined;
let takenCount = 0;

/** Pieces for so many bytes, with anything in them; undefined when there are not enough. */
export function takePieces(bytes: number): Buffer[] | undefined {
  free ??= makePieces();
  const count = Math.ceil(bytes / pieceBytes);
  if (count > free.length) return undefined;
  takenCount += count;
  return free.splice(free.length - count);
}

/** Nothing reads or writes them any more. */
export function givePieces(pieces: readonly Buffer[]): void {
  takenCount -= pieces.length;
  free?.push(...pieces);
}

/** For a process that has become idle: the memory is left to the collector, unless somebody holds some of it. */
export function dropAlignedMemory(): void {
  if (takenCount === 0) free = undefined;
}

function makePieces(): Buffer[] {
  let buffer: ArrayBuffer;
  try {
    ({ buffer } = wasmMemory(piecesMax * pieceBytes));
  } catch (error) {
    // No room among the addresses that this process may have. Writes go the ordinary way then.
    if (error instanceof RangeError) return [];
    throw error;
  }
  return Array.from({ length: piecesMax }, (_, at) =>
    Buffer.from(buffer, at * pieceBytes, pieceBytes),
  );
}
