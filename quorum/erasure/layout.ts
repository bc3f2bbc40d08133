/**
 * Maps a blob's bytes to its fragments.
 *
 * The blob is split into segments of 1 MiB, and each segment into k equal runs, zero-padded at the
 * blob's end. Data fragment j concatenates run j of every segment. Parity is computed bytewise
 * across the data fragments. All fragments therefore have the same length, any range can be
 * reconstructed by itself, and a range read touches only the runs that contain it.
 */
import type { Code } from './code.ts';

export const segmentBytes = 1024 * 1024;
const alignment = 16;

export function runBytes({ k }: Pick<Code, 'k'>, length: number): number {
  return Math.ceil(length / k / alignment) * alignment;
}

/** The length of each fragment, without its trailer. */
export function fragmentDataBytes(code: Code, blobLength: number): number {
  const whole = Math.floor(blobLength / segmentBytes);
  return whole * runBytes(code, segmentBytes) + runBytes(code, blobLength - whole * segmentBytes);
}

/** The part of a blob range that is in one data fragment. */
export interface Run {
  readonly index: number;
  /** Within the fragment. */
  readonly offset: number;
  readonly length: number;
}

/** The runs that make up a range, in order. The range must be within one segment. */
export function runsWithin(
  code: Code,
  blobLength: number,
  offset: number,
  length: number,
): readonly Run[] {
  const segment = Math.floor(offset / segmentBytes);
  const begin = segment * segmentBytes;
  const bytes = runBytes(code, Math.min(segmentBytes, blobLength - begin));
  const base = segment * runBytes(code, segmentBytes);
  const runs: Run[] = [];
  const end = offset + length - begin;
  for (let at = offset - begin; at < end;) {
    const index = Math.floor(at / bytes);
    const within = at - index * bytes;
    const take = Math.min(bytes - within, end - at);
    runs.push({ index, offset: base + within, length: take });
    at += take;
  }
  return runs;
}

/** The runs of `count` whole segments from `offset` on: one for each data fragment. */
export function runsOfSegments(code: Code, offset: number, count: number): readonly Run[] {
  const bytes = runBytes(code, segmentBytes);
  const within = { offset: (offset / segmentBytes) * bytes, length: count * bytes };
  return Array.from({ length: code.k }, (_, index) => ({ index, ...within }));
}

/** Bytes from `offset` up to the end of its segment, or of the range. */
export function bytesToSegmentEnd(offset: number, end: number): number {
  return Math.min(end - offset, segmentBytes - (offset % segmentBytes));
}
