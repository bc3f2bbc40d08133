/** The envelope of packs, indexes and tables, and their names (docs/formats/volume-backup.md). */
import { createHmac, hash } from 'node:crypto';
import { zstdDecompressSync } from 'node:zlib';
import { decryptGcm, encryptGcm, gcmNonceBytes } from '#common';
import { corruptFormat } from '../../../engine/encoding.ts';
import type { Compress } from '../../../engine/segments/compression.ts';

const magic = 0x4b425650; // "PVBK"
const version = 2;
const headerBytes = 12;
const contentBytesMax = 16 * 1024 * 1024;
/** One half encrypts, and the other derives nonces. */
export const backupKeyBytes = 64;

/** Equal content gives equal bytes, by which a resumed backup recognizes its objects. */
export async function encodeObject(content: Buffer, compress: Compress, key?: Buffer) {
  const header = Buffer.alloc(headerBytes);
  header.writeUInt32LE(magic, 0);
  header.writeUInt16LE(version, 4);
  header.writeUInt8(key === undefined ? 0 : 1, 6);
  header.writeUInt32LE(content.length, 8);
  const packed = await compress(content);
  if (key === undefined) return Buffer.concat([header, packed]);
  const tag = createHmac('sha256', key.subarray(32)).update(packed).digest();
  const nonce = tag.subarray(0, gcmNonceBytes);
  return Buffer.concat([header, encryptGcm(key.subarray(0, 32), packed, { nonce, aad: header })]);
}

export function decodeObject(stored: Buffer, key?: Buffer, bytesMax = contentBytesMax): Buffer {
  const [header, body] = [stored.subarray(0, headerBytes), stored.subarray(headerBytes)];
  if (body.length === 0 || header.readUInt32LE(0) !== magic) throw corruptFormat('backup-magic');
  if (header.readUInt16LE(4) !== version) throw corruptFormat('backup-version');
  const bytes = header.readUInt32LE(8);
  if (bytes > bytesMax) throw corruptFormat('backup-length');
  const packed = key === undefined ? body : decryptGcm(key.subarray(0, 32), body, header);
  if (packed === undefined) throw corruptFormat('backup-sealed');
  try {
    return zstdDecompressSync(packed, { maxOutputLength: bytes, chunkSize: bytes + 64 });
  } catch (error) {
    throw corruptFormat('backup-compression', { why: String(error) });
  }
}

export const runLength = 16;

/** A run is one upload, with its resumptions. No other run writes this name. */
export const nameOf = (run: string, stored: Buffer): string =>
  `${run}-${hash('sha256', stored)}-${stored.length}`;

export const runOf = (name: string): string => name.slice(0, runLength);
export const sizeOf = (name: string): number => Number(name.split('-')[2]);

/** Also true for the temporary file of an object in a folder. */
export const beginsLikeObject = (name: string): boolean => /^[\da-f]{16}-[\da-f]{64}-\d/.test(name);

/** The backup store is untrusted, so names are checked before use. */
export function checkedName(name: string): string {
  if (/^[\da-f]{16}-[\da-f]{64}-\d{1,8}$/.test(name)) return name;
  throw corruptFormat('backup-name');
}
