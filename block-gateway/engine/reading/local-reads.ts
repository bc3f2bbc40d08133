/** Reads a segment's data synchronously, if a store of this thread has it in the page cache. */
import { isFailure } from '#common';
import type { Blobs } from '#quorum';
import { decodeBlock, locateBlock } from '../segments/segment-format.ts';
import type { Segment } from '../segments/segments.ts';
import { cacheBlockBytes, sectorBytes } from '../units.ts';
import { inStoredOrder, isPlain, type Miss, positionOf } from './read-plan.ts';

/** With the device's blocks around them, this many blocks fit into the CPU cache. */
const blocksMax = 8;
/** The device verifies whole blocks, so a read for each side of such a gap would cost more. */
const gapBytesMax = 32 * 1024;

/**
 * Copies the misses that are in the local page cache, and returns the other misses. Sorts `misses`,
 * so that the pieces of a segment share a read even if overwrites lie between them.
 */
export function readLocally(blobs: Blobs, misses: Miss[], target: Buffer): Miss[] {
  const rest: Miss[] = [];
  let run: Miss[] = [];
  for (const miss of misses.sort(inStoredOrder)) {
    if (!isPlain(miss.segment, miss.block, miss.block)) rest.push(miss);
    else if (continues(run, miss)) run.push(miss);
    else {
      if (!copyRun(blobs, run, target)) rest.push(...run);
      run = [miss];
    }
  }
  if (!copyRun(blobs, run, target)) rest.push(...run);
  return rest;
}

function continues(run: readonly Miss[], miss: Miss): boolean {
  const [head, tail] = [run[0], run.at(-1)];
  if (head === undefined || tail === undefined) return true;
  if (miss.segment !== head.segment || miss.block >= head.block + blocksMax) return false;
  return positionOf(miss) - positionOf(tail) - tail.length <= gapBytesMax;
}

/** Whether the start of the miss can be read locally. Its neighbours are then likely to be, too. */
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
  const start = positionOf(head);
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
