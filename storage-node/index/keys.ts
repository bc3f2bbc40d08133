/** The keys of the index, as listed in docs/formats/device-index.md. */
import type { BlobKey, PartitionName, RowKey } from '#wire';

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}

const hexBytes = Array.from({ length: 256 }, (_, byte) => hex(byte, 2));

/** Equals `hex(value, 8)`, which V8 computes in floating point from 2^31 on. */
function hex32(value: number): string {
  return `${hexBytes[value >>> 24]}${hexBytes[(value >>> 16) & 255]}${hexBytes[(value >>> 8) & 255]}${hexBytes[value & 255]}`;
}

export const formatKey = 'i';
export const indexFormat = '3';
/** This format has the same layout, but its statistics may be wrong. See `store/recount.ts`. */
export const miscountedFormat = '2';
/** The last batch that is known to be durable. */
export const checkpointKey = 'c';
/** Written by a clean close, and deleted at the next start. */
export const cleanKey = 'd';

/** The key prefix of a partition key's rows. It starts with the hash, to sort by partition. */
export function partitionPrefix(table: string, partition: string, hash: number): string {
  return `r${hex32(hash)}${table}\u0000${hex(partition.length, 4)}${partition}`;
}

export function aggregateKey(prefix: string): string {
  return `a${prefix}`;
}

/** A lower bound for the keys with at least this hash, which may be 2^32. */
export function hashFloor(hash: number): string {
  return hash >= 2 ** 32 ? 'g' : hex(hash, 8);
}

/** Parses the partition key at `start`. `end` is where a row's sort key begins. */
function nameAt(text: string, start: number): PartitionName & { readonly end: number } {
  const tableEnd = text.indexOf('\u0000', start);
  const partitionAt = tableEnd + 5;
  const end = partitionAt + Number.parseInt(text.slice(tableEnd + 1, partitionAt), 16);
  return {
    hash: Number.parseInt(text.slice(start, start + 8), 16),
    table: text.slice(start + 8, tableEnd),
    partition: text.slice(partitionAt, end),
    end,
  };
}

export function nameOfAggregate(text: string): PartitionName {
  const { table, partition, hash } = nameAt(text, 2);
  return { table, partition, hash };
}

export function rowKeyOf(text: string): RowKey {
  const { table, partition, hash, end } = nameAt(text, 1);
  return { table, partition, hash, sort: text.slice(end) };
}

export function promiseKey(rowKey: string): string {
  return `p${rowKey}`;
}

export function quarantineKey(name: string): string {
  return `q${name}`;
}

/** A write asks several times in a row, and each new string would be flattened and hashed again. */
let lastBlob: { readonly key: BlobKey; readonly text: string } | undefined;

export function blobKeyText(key: BlobKey): string {
  if (lastBlob?.key !== key) lastBlob = { key, text: `b${hex32(key.hash)}${key.id}` };
  return lastBlob.text;
}

export function blobKeyOf(text: string): BlobKey {
  return { hash: Number.parseInt(text.slice(1, 9), 16), id: text.slice(9) };
}

export function fenceKey(scope: string): string {
  return `e${scope}`;
}

export function fileKey(number: number): string {
  return `f${hex32(number)}`;
}

/** The batch chain: one consecutively numbered entry for each batch since the checkpoint. */
export function chainKey(batch: number): string {
  return `n${hex(batch, 12)}`;
}

export function isChainKey(text: string): boolean {
  return text.startsWith('n');
}

export function chainNumber(text: string): number {
  return Number.parseInt(text.slice(1), 16);
}

export const feedKey = 't';

export function feedEntryKey(position: { readonly file: number; readonly offset: number }): string {
  return `u${hex(position.file, 8)}${hex(position.offset, 8)}`;
}
