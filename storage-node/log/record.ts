/**
 * A log record: a header with the key, then metadata, then the body (docs/formats/device-log.md).
 * Each part has its own CRC32C, so a record with a corrupt body still identifies its row.
 */
import { crc32c } from '#common';
import { epochOf, inEpoch, readVersion, type Version, writeVersion } from '#wire';

export const recordTypes = {
  accept: 1,
  promise: 2,
  blobInline: 3,
  blobFile: 4,
  blobDelete: 5,
  fence: 6,
  rowForget: 7,
} as const;

export const flagDeleted = 1;
/** The content is corrupt. The header is kept, so that the row reads as corrupt, not missing. */
export const flagLost = 2;
/** With `flagLost`: the metadata is corrupt too, and was replaced by zeroes. */
export const flagMetaLost = 4;

export const recordMagic = 0x43524c50;
const recordVersion = 1;
export const fixedBytes = 72;
export const recordAlignment = 8;
/** Longest key: table 16, partition 1,024 and sort 2,048 bytes. */
export const keyBytesMax = 16 + 1024 + 2048;
export const recordMetaBytesMax = 4 * 1024 * 1024;
export const recordBodyBytesMax = 4 * 1024 * 1024;

/**
 * For a blob, `partition` is the ID. For a fence, it is the scope and `bytes` is the epoch. For a
 * purged row, `bytes` is the purge timestamp.
 */
export interface RecordFields {
  readonly type: number;
  readonly flags: number;
  readonly hash: number;
  readonly table: string;
  readonly partition: string;
  readonly sort: string;
  readonly version: Version;
  readonly bytes: number;
  readonly meta: Buffer;
  readonly body: readonly Buffer[];
  readonly bodyLength: number;
  readonly metaCrc?: number;
  readonly bodyCrc?: number;
}

export interface RecordHead
  extends Omit<RecordFields, 'meta' | 'body' | 'metaCrc' | 'bodyCrc'>,
    Encoded {
  readonly group: number;
  readonly ordinal: number;
  readonly metaLength: number;
}

export function padded(length: number): number {
  return (length + recordAlignment - 1) & ~(recordAlignment - 1);
}

export function headBytesOf(fields: Pick<RecordFields, 'table' | 'partition' | 'sort'>): number {
  const { table, partition, sort } = fields;
  return fixedBytes + table.length + Buffer.byteLength(partition) + Buffer.byteLength(sort);
}

export function lengthBound(fields: RecordFields): number {
  const keyBound = fields.table.length + 3 * (fields.partition.length + fields.sort.length);
  return padded(fixedBytes + keyBound + fields.meta.length + fields.bodyLength);
}

export interface Encoded {
  readonly length: number;
  readonly headBytes: number;
  readonly metaCrc: number;
  readonly bodyCrc: number;
}

/**
 * `seed` initializes the header's checksum and differs between devices. Client data and records of
 * other devices therefore never parse as records when recovery searches a damaged region.
 */
export interface Stamp {
  readonly group: number;
  /** The record's index within its group, from 0. */
  readonly ordinal: number;
  readonly seed: number;
}

/** The last encoded header. Replicas in one thread reuse it, and change only the stamp. */
const head = Buffer.alloc(fixedBytes + 3 * keyBytesMax);
const headView = new DataView(head.buffer, head.byteOffset, fixedBytes);
let last: EncodedHead | undefined;

interface EncodedHead extends Encoded {
  readonly fields: RecordFields;
  readonly bytes: Buffer;
  readonly summed: Buffer;
}

/** Writes the record at `at`, where the caller has reserved `lengthBound` bytes. */
export function encodeRecord(
  target: Buffer,
  at: number,
  stamp: Stamp,
  fields: RecordFields,
): Encoded {
  const encoded = last?.fields === fields ? last : encodeHead(fields);
  last = encoded;
  headView.setUint32(12, stamp.group, true);
  headView.setUint16(16, Math.floor(stamp.group / 2 ** 32), true);
  headView.setUint32(64, stamp.ordinal, true);
  headView.setUint32(4, crc32c(encoded.summed, stamp.seed), true);
  target.set(encoded.bytes, at);
  target.set(fields.meta, at + encoded.headBytes);
  let end = at + encoded.headBytes + fields.meta.length;
  for (const chunk of fields.body) {
    target.set(chunk, end);
    end += chunk.length;
  }
  while (end < at + encoded.length) target[end++] = 0;
  return encoded;
}

function encodeHead(fields: RecordFields): EncodedHead {
  // The buffer is left half overwritten if a number below is out of range.
  last = undefined;
  const { meta, body, bodyLength } = fields;
  const partitionAt = fixedBytes + head.write(fields.table, fixedBytes, 'latin1');
  const sortAt = partitionAt + head.write(fields.partition, partitionAt, 'utf8');
  const headBytes = sortAt + head.write(fields.sort, sortAt, 'utf8');
  const metaCrc = fields.metaCrc ?? sumOf(meta);
  const bodyCrc =
    bodyLength === 0 ? 0 : (fields.bodyCrc ?? body.reduce((sum, chunk) => crc32c(chunk, sum), 0));
  head.writeUInt32LE(recordMagic, 0);
  head[8] = recordVersion;
  head[9] = fields.type;
  head.writeUInt16LE(fields.flags, 10);
  head.writeUInt16LE(partitionAt - fixedBytes, 18);
  head.writeUInt16LE(sortAt - partitionAt, 20);
  head.writeUInt16LE(headBytes - sortAt, 22);
  head.writeUInt32LE(fields.hash, 24);
  writeVersion(head, 28, fields.version);
  head.writeUInt32LE(fields.bytes % 2 ** 32, 40);
  head.writeUInt32LE(Math.floor(fields.bytes / 2 ** 32), 44);
  head.writeUInt32LE(meta.length, 48);
  head.writeUInt32LE(bodyLength, 52);
  head.writeUInt32LE(metaCrc, 56);
  head.writeUInt32LE(bodyCrc, 60);
  head.writeUInt32LE(epochOf(fields.version), 68);
  const length = padded(headBytes + meta.length + bodyLength);
  const [bytes, summed] = [head.subarray(0, headBytes), head.subarray(8, headBytes)];
  return { length, headBytes, metaCrc, bodyCrc, fields, bytes, summed };
}

/** The length of the header at `at`, or 0 if no valid header fits within `source`. */
function headBytesAt(source: Buffer, at: number, seed: number): number {
  if (at + fixedBytes > source.length || source.readUInt32LE(at) !== recordMagic) return 0;
  const keyBytes =
    source.readUInt16LE(at + 18) + source.readUInt16LE(at + 20) + source.readUInt16LE(at + 22);
  const headBytes = fixedBytes + keyBytes;
  if (keyBytes > keyBytesMax || at + headBytes > source.length) return 0;
  if (crc32c(source.subarray(at + 8, at + headBytes), seed) !== source.readUInt32LE(at + 4))
    return 0;
  const isKnown = source[at + 8] === recordVersion;
  const isSmall =
    source.readUInt32LE(at + 48) <= recordMetaBytesMax &&
    source.readUInt32LE(at + 52) <= recordBodyBytesMax;
  return isKnown && isSmall ? headBytes : 0;
}

export function recordLengthAt(source: Buffer, at: number, seed: number): number {
  const headBytes = headBytesAt(source, at, seed);
  if (headBytes === 0) return 0;
  return padded(headBytes + source.readUInt32LE(at + 48) + source.readUInt32LE(at + 52));
}

/** Undefined if no valid header at `at` fits within `source`. */
export function parseHead(source: Buffer, at: number, seed: number): RecordHead | undefined {
  const headBytes = headBytesAt(source, at, seed);
  if (headBytes === 0) return undefined;
  const metaLength = source.readUInt32LE(at + 48);
  const bodyLength = source.readUInt32LE(at + 52);
  const tableAt = at + fixedBytes;
  const partitionAt = tableAt + source.readUInt16LE(at + 18);
  const sortAt = partitionAt + source.readUInt16LE(at + 20);
  return {
    type: source[at + 9] ?? 0,
    flags: source.readUInt16LE(at + 10),
    group: source.readUIntLE(at + 12, 6),
    ordinal: source.readUInt32LE(at + 64),
    hash: source.readUInt32LE(at + 24),
    table: source.toString('latin1', tableAt, partitionAt),
    partition: source.toString('utf8', partitionAt, sortAt),
    sort: source.toString('utf8', sortAt, at + headBytes),
    version: inEpoch(readVersion(source, at + 28), source.readUInt32LE(at + 68)),
    bytes: source.readUInt32LE(at + 40) + source.readUInt32LE(at + 44) * 2 ** 32,
    headBytes,
    metaLength,
    bodyLength,
    metaCrc: source.readUInt32LE(at + 56),
    bodyCrc: source.readUInt32LE(at + 60),
    length: padded(headBytes + metaLength + bodyLength),
  };
}

export function matches(bytes: Buffer, crc: number): boolean {
  return sumOf(bytes) === crc;
}

export function sumOf(bytes: Buffer): number {
  return bytes.length === 0 ? 0 : crc32c(bytes);
}
