/** Reads a segment's data synchronously, if a store of this thread has it in the page cache. */
import { isFailure } from '#common';
import type { Blobs } from '#quorum';
import { decodeBlock, locateBlock } from '../segments/segment-format.ts';
import type { Segment } from '../segments/segments.ts';
import { cacheBlockBytes, sectorBytes } from '../units.ts';
import { isPlain, type Miss } from './read-plan.ts';

/** With the device's blocks around them, these fit into the CPU cache. */
const blocksMax = 7;

/** Copies misses that follow each other in one segment's data. Returns how many it has copied. */
export function readLocally(blobs: Blobs, misses: readonly Miss[], target: Buffer): number {
  let count = 0;
  while (count < misses.length && copyRun(blobs, misses.slice(count, count + blocksMax), target))
    count += blocksMax;
  return Math.min(count, misses.length);
}

/** Whether the start of the miss can be read so. Its neighbours are then likely to be, too. */
export function isAtHand(blobs: Blobs, { segment, block, from }: Miss): boolean {
  if (!isPlain(segment, block, block)) return false;
  return (
    storedOf(blobs, segment, locateBlock(segment, block).offset + from, sectorBytes) !== undefined
  );
}

function storedOf(blobs: Blobs, segment: Segment, offset: number, length: number) {
  segment.local ??= blobs.local?.(segment.blobId);
  return segment.local?.readNow(offset, length);
}

function copyRun(blobs: Blobs, run: readonly Miss[], target: Buffer): boolean {
  const [head, tail] = [run[0], run.at(-1)];
  if (head === undefined || tail === undefined) return true;
  const { segment } = head;
  if (!isPlain(segment, head.block, tail.block)) return false;
  const start = locateBlock(segment, head.block).offset + head.from;
  const last = locateBlock(segment, tail.block);
  const end = last.offset + (isWhole(tail) ? last.storedBytes : tail.from + tail.length);
  const stored = storedOf(blobs, segment, start, end - start);
  if (stored === undefined) return false;
  for (const miss of run) {
    const location = locateBlock(segment, miss.block);
    const at = location.offset + miss.from - start;
    try {
      // A whole block has its trailer, which also proves that it belongs here.
      if (isWhole(miss)) decodeBlock(stored.subarray(at), location, segment, miss.block);
    } catch (error) {
      // The ordinary read meets the same damage, and reports it.
      if (isFailure(error, 'corrupt')) return false;
      throw error;
    }
    if (stored.copy(target, miss.at, at, at + miss.length) !== miss.length) return false;
  }
  return true;
}

const isWhole = ({ length }: Miss): boolean => length === cacheBlockBytes;
