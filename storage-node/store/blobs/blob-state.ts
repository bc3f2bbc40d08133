/** The state of a stored blob, and its encoding in the index. */

import { crc32c } from '#common';
import { blobHeaderBytes } from '../../blobs/blob-file.ts';
import { blockBytes } from '../../blobs/block-sums.ts';
import { append, begin, finish, numberAt } from '../../index/text-numbers.ts';

export interface BlobState {
  readonly length: number;
  readonly lost: boolean;
  /** The blob's file, or 0 if the blob is inline in its log record. */
  readonly slot: number;
  readonly recordLength: number;
  /** The offset of an inline blob's data within its record. */
  readonly bodyAt: number;
  /**
   * The blocks' CRC32Cs. The table is cached, so it should not pin a slab of Node's buffer pool.
   */
  readonly table: Buffer;
  file: number;
  offset: number;
}

const crcUnits = 5;
const fixedUnits = 29;

export function encodeBlobState(key: string, state: BlobState): string {
  begin();
  append(state.length, 4);
  append(state.lost ? 1 : 0, 1);
  append(state.slot, 6);
  append(state.recordLength, 4);
  append(state.bodyAt, 4);
  append(state.file, 5);
  append(state.offset, 5);
  for (let at = 0; at < state.table.length; at += 4) append(state.table.readUInt32LE(at), 5);
  const value = finish();
  begin();
  append(crc32c(key + value), crcUnits);
  return finish() + value;
}

/** Undefined if the entry fails its checksum. */
export function decodeBlobState(key: string, text: string): BlobState | undefined {
  const value = text.slice(crcUnits);
  if (value.length < fixedUnits || numberAt(text, 0, crcUnits) !== crc32c(key + value))
    return undefined;
  const blocks = (value.length - fixedUnits) / 5;
  const table = Buffer.alloc(blocks * 4);
  for (let block = 0; block < blocks; block++)
    table.writeUInt32LE(numberAt(value, fixedUnits + block * 5, 5), block * 4);
  return {
    length: numberAt(value, 0, 4),
    lost: numberAt(value, 4, 1) !== 0,
    slot: numberAt(value, 5, 6),
    recordLength: numberAt(value, 11, 4),
    bodyAt: numberAt(value, 15, 4),
    file: numberAt(value, 19, 5),
    offset: numberAt(value, 24, 5),
    table,
  };
}

/** Decodes only the length, for listings. */
export function lengthOf(text: string): number {
  return numberAt(text, crcUnits, 4);
}

/** Decodes only the quarantine flag, for digests. */
export function isLostText(text: string): boolean {
  return numberAt(text, crcUnits + 4, 1) !== 0;
}

/** The metadata of a blob's log record: block size, length, slot and checksum table. */
export function encodeDescriptor(length: number, slot: number, table: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(16 + table.length);
  bytes.writeUInt32LE(blockBytes, 0);
  bytes.writeUInt32LE(length, 4);
  bytes.writeUIntLE(slot, 8, 6);
  bytes.writeUInt16LE(0, 14);
  table.copy(bytes, 16);
  return bytes;
}

export function decodeDescriptor(
  meta: Buffer,
): { length: number; slot: number; table: Buffer } | undefined {
  if (meta.length < 16 || meta.length % 4 !== 0 || meta.readUInt32LE(0) !== blockBytes)
    return undefined;
  const length = meta.readUInt32LE(4);
  if (Math.ceil(length / blockBytes) * 4 !== meta.length - 16) return undefined;
  return { length, slot: meta.readUIntLE(8, 6), table: Buffer.from(meta.subarray(16)) };
}

/** The position of a blob's data in its file. */
export const startOf = ({ slot, offset, bodyAt }: BlobState): number =>
  slot === 0 ? offset + bodyAt : blobHeaderBytes;

/**
 * The approximate order on disk: the sectors of the log come first, and then the slots, which are
 * first filled in the order of their numbers.
 */
export const positionOf = ({ slot, file, offset }: BlobState): number =>
  slot === 0 ? file * 2 ** 21 + (offset >>> 9) : 2 ** 48 + slot;
