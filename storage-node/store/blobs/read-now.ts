/**
 * Reads a blob's bytes from the page cache and verifies them, in one synchronous step.
 *
 * Invariant: the blob's state and its file are looked up in the same step as the read, so no read
 * outlasts a deletion, a quarantine or the reuse of a slot. Whatever is amiss is left to the
 * asynchronous read, which alone reports and quarantines.
 */
import { type DiskFile, isFailure } from '#common';
import type { BlobKey } from '#wire';
import { blockBytes, blocksMatch } from '../../blobs/block-sums.ts';
import { pagedReadBytesMax } from '../../blobs/page-sums.ts';
import { type BlobState, startOf } from './blob-state.ts';
import type { BlobsOptions } from './blobs-options.ts';

/** More would leave the CPU cache before it is verified and copied. */
const memoryBytes = 640 * 1024;

/** Shared by all stores of the thread. */
let memory: Buffer | undefined;

/** The blobs that such a read has missed. Their ranges belong in the page cache when read again. */
export const wantedInPageCache = new WeakSet<BlobState>();

export function readBlobNow(
  { blobStates, slots, log, readCache }: BlobsOptions,
  key: BlobKey,
  offset: number,
  length: number,
): Buffer | undefined {
  const state = blobStates.cached(key);
  const end = offset + length;
  if (state === undefined || state.lost || offset < 0 || end > state.length) return undefined;
  const file = state.slot === 0 ? log.find(state.file)?.file : slots.findOpen(state.slot);
  const isSmall = length <= pagedReadBytesMax && state.length > blockBytes;
  const pageSums = isSmall ? readCache?.pageSums : undefined;
  const summed = { id: key.id, table: state.table };
  const pages = pageSums?.find(summed, offset, end);
  const from = pages?.from ?? offset - (offset % blockBytes);
  const until = Math.min(pages?.until ?? Math.ceil(end / blockBytes) * blockBytes, state.length);
  const bytes = file && readAll(file, startOf(state) + from, until - from);
  if (bytes === undefined) {
    wantedInPageCache.add(state);
    return undefined;
  }
  if (pages !== undefined) return pages.verify(bytes);
  if (!blocksMatch(state.table, from / blockBytes, bytes)) return undefined;
  pageSums?.learn(summed, from, bytes);
  return bytes.subarray(offset - from, end - from);
}

function readAll(file: DiskFile, position: number, length: number): Buffer | undefined {
  if (length > memoryBytes) return undefined;
  memory ??= Buffer.alloc(memoryBytes);
  const bytes = memory.subarray(0, length);
  try {
    return file.readCached(bytes, position) === length ? bytes : undefined;
  } catch (error) {
    // The file was deleted behind the store's back.
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}
