/** The references to blobs in an object row (docs/formats/object-row.md). */
import type { Buffer } from 'node:buffer';

export interface BodyBlob {
  readonly id: string;
  /** The number of the object's bytes that the blob holds. */
  readonly length: number;
  /** The length of a compressed blob as stored. Absent for other blobs. */
  readonly storedLength?: number;
  /** Not stored: since when this process has held the reference without a row's protection. */
  readonly heldSinceUs?: number;
  /**
   * The loss epoch in which this reference is known to be the blob's only reference, or `noEpoch`
   * if the blob is shared. A row stores the lowest epoch of its blobs. The default is 0, which is
   * no cluster's epoch: the rows of earlier releases state nothing.
   */
  readonly soleIn?: number | undefined;
}

export const isCompressed = ({ storedLength }: BodyBlob): boolean => storedLength !== undefined;

/** The length that `Blobs` knows. */
export const storedLengthOf = ({ length, storedLength }: BodyBlob): number =>
  storedLength ?? length;

/** What a reader needs, without the statements of a holder. */
export const contentOf = ({ id, length, storedLength }: BodyBlob): BodyBlob =>
  storedLength === undefined ? { id, length } : { id, length, storedLength };

const plainBytes = 20;
/** Since version 3, a blob ID has four more bytes: its erasure code, or zero. */
const codedBytes = 24;
/** Since version 5, the stored length follows. */
const compressedBytes = 28;
const idDigits = 32;
const codedIdDigits = 38;

export const hasCodedId = ({ id }: BodyBlob): boolean => id.length > idDigits;

export function entryBytesOf(version: number): number {
  if (version >= 5) return compressedBytes;
  return version >= 3 ? codedBytes : plainBytes;
}

export function writeEntry(meta: Buffer, at: number, entryBytes: number, blob: BodyBlob): number {
  meta.fill(0, at + 16, at + entryBytes);
  meta.write(blob.id, at, entryBytes === plainBytes ? 16 : codedIdDigits / 2, 'hex');
  meta.writeUInt32BE(blob.length, at + (entryBytes === plainBytes ? 16 : 20));
  if (blob.storedLength !== undefined) meta.writeUInt32BE(blob.storedLength, at + codedBytes);
  return at + entryBytes;
}

export function readEntry(meta: Buffer, at: number, entryBytes: number): BodyBlob {
  if (entryBytes === plainBytes)
    return { id: meta.toString('hex', at, at + 16), length: meta.readUInt32BE(at + 16) };
  const id = meta.toString('hex', at, at + (meta[at + 16] === 0 ? idDigits : codedIdDigits) / 2);
  const length = meta.readUInt32BE(at + 20);
  const storedLength = entryBytes === compressedBytes ? meta.readUInt32BE(at + codedBytes) : 0;
  return storedLength === 0 ? { id, length } : { id, length, storedLength };
}

/** What compression saves in the blob of an entry of version 5 or later. A listing needs no ID. */
export function savingAt(meta: Buffer, at: number): number {
  const storedLength = meta.readUInt32BE(at + codedBytes);
  return storedLength === 0 ? 0 : meta.readUInt32BE(at + 20) - storedLength;
}
