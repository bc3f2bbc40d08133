/** Aligned memory for direct I/O; in Node only WebAssembly memory is guaranteed to be aligned. All devices of a process share it, and regions are reused most recent first. */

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
    // No space among the addresses that this process may have. Writes go the ordinary way then.
    if (error instanceof RangeError) return [];
    throw error;
  }
  return Array.from({ length: piecesMax }, (_, at) =>
    Buffer.from(buffer, at * pieceBytes, pieceBytes),
  );
}
