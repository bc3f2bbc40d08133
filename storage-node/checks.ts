/** Validation of device requests, which precedes any change. */
import {
  type BlobKey,
  type BlobListRequest,
  type BlobWriteOptions,
  blobBytesMax,
  blobIdPattern,
  type Fence,
  localBlobReadBytesMax,
  type RowKey,
  type RowWrite,
  rowBodyBytesMax,
  rowMetaBytesMax,
  type ScanRequest,
  scanRowsMax,
  type Version,
} from '#wire';
import { badRequest } from './failures.ts';

export const partitionBytesMax = 1024;
export const sortBytesMax = 2048;
export const fenceScopeBytesMax = 64;
export const blobListMax = 10_000;
/** A scan page ends early once its metadata exceeds this size, whatever its row limit. */
export const scanBytesMax = 8 * 1024 * 1024;

const tablePattern = /^[a-z][a-z0-9-]{0,15}$/;

function checkUint32(value: number, name: string): void {
  if (!Number.isInteger(value) || value < 0 || value > 0xffffffff)
    throw badRequest(`Parameter ${name} must be an unsigned 32-bit integer`, { name, value });
}

function checkCount(value: number, name: string): void {
  if (!Number.isSafeInteger(value) || value < 0)
    throw badRequest(`Parameter ${name} must be an integer from 0 to 2^53 - 1`, { name, value });
}

function checkText(text: string, bytesMax: number, name: string): void {
  // A UTF-16 unit is at most three bytes of UTF-8, so short texts need no counting.
  const fits = text.length * 3 <= bytesMax || Buffer.byteLength(text) <= bytesMax;
  if (!fits || !text.isWellFormed())
    throw badRequest('A key must be valid Unicode within its length limit', {
      name,
      length: text.length,
      bytesMax,
    });
}

export function checkPartition(table: string, partition: string, hash: number): void {
  if (!tablePattern.test(table))
    throw badRequest('A table name must match [a-z][a-z0-9-]{0,15}', { table });
  checkText(partition, partitionBytesMax, 'partition');
  checkUint32(hash, 'hash');
}

export function checkRowKey(key: RowKey): void {
  checkPartition(key.table, key.partition, key.hash);
  checkText(key.sort, sortBytesMax, 'sort');
  if (key.fence !== undefined) checkFence(key.fence);
}

export function checkVersion(version: Version): void {
  checkCount(version.timeUs, 'timeUs');
  checkUint32(version.coordinator, 'coordinator');
  if (version.epoch !== undefined) checkUint32(version.epoch, 'epoch');
}

export function checkRowWrite(write: RowWrite): void {
  checkRowKey(write.key);
  checkVersion(write.version);
  if (write.source !== undefined) checkVersion(write.source);
  if (write.expected !== undefined) checkVersion(write.expected);
  checkCount(write.bytes, 'bytes');
  if (write.heldSinceUs !== undefined) checkCount(write.heldSinceUs, 'heldSinceUs');
  if (write.meta.length > rowMetaBytesMax)
    throw badRequest("The row's metadata exceeds the size limit", { metaBytes: write.meta.length });
  if (write.body.length > rowBodyBytesMax)
    throw badRequest('The inline body is too large. Store it as a blob', {
      bodyBytes: write.body.length,
    });
  if (write.deleted && write.meta.length + write.body.length + write.bytes > 0)
    throw badRequest('A tombstone must have no content', { sort: write.key.sort });
}

export function checkScan(request: ScanRequest): void {
  checkPartition(request.table, request.partition, request.hash);
  if (request.fence !== undefined) checkFence(request.fence);
  if (request.from !== undefined) checkText(request.from, sortBytesMax, 'from');
  if (request.until !== undefined) checkText(request.until, sortBytesMax, 'until');
  if (!Number.isInteger(request.limit) || request.limit < 1 || request.limit > scanRowsMax)
    throw badRequest(`The scan limit must be 1 to ${scanRowsMax}`, { limit: request.limit });
  if (request.sparse === undefined) return;
  // A text that is longer than any key merely matches nothing.
  checkText(request.sparse.prefix, scanBytesMax, 'prefix');
  checkText(request.sparse.delimiter, scanBytesMax, 'delimiter');
  checkUint32(request.sparse.tombstonesMax, 'tombstonesMax');
}

export function checkBlobKey(key: BlobKey): void {
  if (!blobIdPattern.test(key.id))
    throw badRequest('A blob ID must be 32 or 40 hex digits', { id: key.id });
  checkUint32(key.hash, 'hash');
}

export function checkFence(fence: Fence): void {
  checkText(fence.scope, fenceScopeBytesMax, 'scope');
  checkCount(fence.epoch, 'epoch');
}

export function checkBlobWrite(key: BlobKey, options: BlobWriteOptions): void {
  checkBlobKey(key);
  if (options.fence !== undefined) checkFence(options.fence);
  if (options.lengthHint !== undefined) checkCount(options.lengthHint, 'length');
}

export function checkBlobLength(length: number): void {
  checkCount(length, 'length');
  if (length > blobBytesMax) throw badRequest('The blob is too large. Split it', { length });
}

export function checkBlobRead(key: BlobKey, offset: number, length: number): void {
  checkBlobKey(key);
  checkCount(offset, 'offset');
  checkCount(length, 'length');
  if (length > localBlobReadBytesMax)
    throw badRequest('The blob read is too long. Split it', { length });
}

export function checkBlobList({ after, until = 2 ** 32, limit }: BlobListRequest): void {
  if (after !== undefined) checkBlobKey(after);
  if (!Number.isInteger(until) || until < 0 || until > 2 ** 32)
    throw badRequest('The end hash of the blob listing is out of range', { until });
  if (!Number.isInteger(limit) || limit < 1 || limit > blobListMax)
    throw badRequest(`The blob listing limit must be 1 to ${blobListMax}`, { limit });
}

export function totalLength(chunks: readonly Uint8Array[]): number {
  let total = 0;
  for (const chunk of chunks) total += chunk.length;
  return total;
}
