/** Compresses bytes, and tells from samples whether that is worth trying. */
import { Buffer } from 'node:buffer';
import { constants, zstdCompressSync } from 'node:zlib';
import { sumOf } from '#common';

const params = { [constants.ZSTD_c_compressionLevel]: 1 };
/** Data that keeps more of its size is stored as it is. */
export const shareMax = 7 / 8;

const countedRuns = 16;
const countedRunBytes = 32;
/** Equal bytes are this much more frequent than by chance at 7.4 bits of entropy. */
const collisionRatioMin = 1.5;
const triedRuns = 4;
const triedRunBytes = { min: 1024, max: 4096 };

export const compress = (bytes: Buffer): Buffer =>
  zstdCompressSync(bytes, { params, pledgedSrcSize: bytes.length });

/** Counting bytes is far cheaper than the trial, and rejects most of what would fail the trial. */
export function shrinks(chunks: readonly Buffer[]): boolean {
  if (looksRandom(chunks)) return false;
  const share = Math.floor(lengthOf(chunks) / (64 * triedRuns));
  const runBytes = Math.min(triedRunBytes.max, Math.max(triedRunBytes.min, share));
  const runs: Buffer[] = [];
  visitRuns(chunks, { count: triedRuns, runBytes }, (chunk, from, to) => {
    runs.push(chunk.subarray(from, to));
  });
  const sample = Buffer.concat(runs);
  return compress(sample).length <= sample.length * shareMax;
}

const counts = new Uint16Array(256);

/** True if the values of the bytes are evenly spread, as in compressed or encrypted data. */
export function looksRandom(chunks: readonly Buffer[]): boolean {
  let [seen, collisions] = [0, 0];
  counts.fill(0);
  visitRuns(chunks, { count: countedRuns, runBytes: countedRunBytes }, (chunk, from, to) => {
    let equal = 0;
    for (let at = from; at < to; at++) {
      const value = chunk[at] ?? 0;
      const before = counts[value] ?? 0;
      counts[value] = before + 1;
      equal += before;
    }
    collisions += equal;
    seen += to - from;
  });
  return collisions <= (collisionRatioMin * seen * (seen - 1)) / 2 / counts.length;
}

export const lengthOf = (chunks: readonly Buffer[]): number =>
  sumOf(chunks.map(({ length }) => length));

/** The runs are spread over all of the chunks, since a file's header is unlike its content. */
function visitRuns(
  chunks: readonly Buffer[],
  { count, runBytes }: { readonly count: number; readonly runBytes: number },
  visit: (chunk: Buffer, from: number, to: number) => void,
): void {
  const length = lengthOf(chunks);
  // A stride that is a power of two would meet the same field of every block.
  const stride = Math.max(runBytes, Math.floor(length / (count + 0.37)));
  let run = Math.max(0, length - count * stride);
  let start = 0;
  for (const chunk of chunks) {
    const end = start + chunk.length;
    for (; run < end; run += stride) {
      visit(chunk, Math.max(run, start) - start, Math.min(run + runBytes, end) - start);
      if (run + runBytes > end) break;
    }
    start = end;
  }
}
