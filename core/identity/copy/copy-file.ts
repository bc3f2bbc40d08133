/** The file format of the data plane's identity copy (docs/formats/identity-copy.md). */
import { hkdfSync } from 'node:crypto';
import {
  crc32c,
  type DiskFile,
  decryptGcm,
  encryptGcm,
  Failure,
  gcmNonceBytes,
  gcmTagBytes,
  type Random,
} from '#common';
import type { FactEntry } from '../facts/facts.ts';

/**
 * A reader uses its memory for at most this long after checking the file. A write is therefore in
 * force after this long in every reader, even a reader that was frozen and missed the notification.
 */
export const leaseMs = 100;

export interface CopyHeader {
  /** Random, and new for each rewrite of the file. */
  readonly fileId: Buffer;
  /** The end of the last complete change. Later bytes are ignored. */
  readonly end: number;
}

export const headerBytes = 40;
export const fileIdBytes = 16;
const magic = Buffer.from('PILEUSID');
const version = 1;
const prefixBytes = 4 + gcmNonceBytes + gcmTagBytes;
/** Bounded, because a reader parses a record without yielding. */
const entriesPerRecord = 500;

export function encodeHeader({ fileId, end }: CopyHeader): Buffer {
  const bytes = Buffer.alloc(headerBytes);
  magic.copy(bytes);
  bytes.writeUInt32BE(version, 8);
  fileId.copy(bytes, 12);
  bytes.writeBigUInt64BE(BigInt(end), 28);
  bytes.writeUInt32BE(crc32c(bytes.subarray(0, 36)), 36);
  return bytes;
}

export async function readHeader(file: DiskFile): Promise<CopyHeader> {
  const bytes = await readExactly(file, 0, headerBytes);
  if (!bytes.subarray(0, 8).equals(magic)) throw damaged(file, 'its magic number is wrong');
  if (bytes.readUInt32BE(8) !== version)
    throw damaged(file, `it has version ${bytes.readUInt32BE(8)}, not ${version}`);
  if (bytes.readUInt32BE(36) !== crc32c(bytes.subarray(0, 36)))
    throw damaged(file, 'the checksum of its header is wrong');
  const end = Number(bytes.readBigUInt64BE(28));
  if (end < headerBytes || end > (await file.size())) throw damaged(file, 'it is truncated');
  return { fileId: bytes.subarray(12, 28), end };
}

/** Encodes `entries` as records to be written at the offset `after.end`. */
export function encodeRecords(
  entries: readonly FactEntry[],
  after: CopyHeader,
  { sealingKey, random }: { readonly sealingKey: Uint8Array; readonly random: Random },
): Buffer {
  const key = fileKey(sealingKey, after);
  const parts: Buffer[] = [];
  let offset = after.end;
  for (let at = 0; at < entries.length; at += entriesPerRecord) {
    const nonce = random.bytes(gcmNonceBytes);
    const text = JSON.stringify(entries.slice(at, at + entriesPerRecord));
    const message = encryptGcm(key, text, { nonce, aad: positionOf(offset) });
    const length = Buffer.alloc(4);
    length.writeUInt32BE(Buffer.byteLength(text));
    parts.push(length, message);
    offset += length.length + message.length;
  }
  return Buffer.concat(parts);
}

/**
 * Reads from `from` to the header's end. Later entries replace earlier entries with the same key.
 */
export async function readEntries(
  file: DiskFile,
  header: CopyHeader,
  { sealingKey, from }: { readonly sealingKey: Uint8Array; readonly from: number },
): Promise<FactEntry[]> {
  const key = fileKey(sealingKey, header);
  const records: FactEntry[][] = [];
  for (let offset = from; offset < header.end;) {
    const prefix = await readExactly(file, offset, prefixBytes);
    const length = prefix.readUInt32BE(0);
    const next = offset + prefixBytes + length;
    if (next > header.end) throw damaged(file, `the record at ${offset} is too long`);
    const encrypted = await readExactly(file, offset + prefixBytes, length);
    const text = decryptGcm(
      key,
      Buffer.concat([prefix.subarray(4), encrypted]),
      positionOf(offset),
    );
    if (text === undefined)
      throw damaged(file, `the record at ${offset} cannot be decrypted with sealing.key`);
    // The record is authenticated, so a writer of this version produced it.
    records.push(JSON.parse(text.toString('utf8')));
    offset = next;
  }
  return records.flat();
}

/** A canonical form of the entries, independent of row order. */
export function contentOf(entries: readonly FactEntry[]): Map<string, string> {
  const content = new Map<string, string>();
  for (const [kind, key, rows] of entries) {
    const texts = rows.map((row) => JSON.stringify(row)).sort();
    if (rows.length === 0) content.delete(`${kind} ${key}`);
    else content.set(`${kind} ${key}`, texts.join());
  }
  return content;
}

export async function withFile<T>(
  opening: Promise<DiskFile>,
  work: (file: DiskFile) => Promise<T>,
) {
  const file = await opening;
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}

export async function readExactly(
  file: DiskFile,
  position: number,
  length: number,
): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  if ((await file.read(bytes, position)) < length) throw damaged(file, 'it is truncated');
  return bytes;
}

const fileKey = (sealingKey: Uint8Array, { fileId }: CopyHeader) =>
  Buffer.from(hkdfSync('sha256', sealingKey, fileId, 'pileus identity copy', 32));

function positionOf(offset: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(offset));
  return bytes;
}

const damaged = ({ path }: DiskFile, why: string) =>
  new Failure(
    'corrupt',
    'identity-copy-damaged',
    `The copy of identity is unusable: ${why}. The control plane rewrites it; check that it is running`,
    {
      facts: { path },
    },
  );
