/** The write-log format (docs/formats/volume-log.md): batches of a segment's new entries. */

import {
  corruptFormat,
  crc32c,
  headerCrc,
  readU64,
  unknownVersion,
  volumeIdBytes,
  writeU64,
} from '../encoding.ts';
import { EntryList, entriesMax, entryBytes } from '../map/entries.ts';
import type { SegmentCipher } from '../segment-cipher.ts';
import type { SegmentExtent } from '../segments/segment-format.ts';
import { bytesOf, pageBytes, roundUp, sectorBytes, segmentBytesMax } from '../units.ts';

const magic = 0x424c5650; // "PVLB"
/** In the log files and tail blobs of earlier releases, header and data are padded to pages. */
const fileVersion = 3;
/** In a journal nothing is padded. */
const journalVersion = 4;
const fixedBytes = 96;
const crcAt = 88;

/** Identifies the segment whose batches a log file holds. */
export interface LogLabel {
  /** The volume ID as 32 hexadecimal digits. */
  readonly volume: string;
  readonly number: number;
  readonly epoch: number;
}

export interface Batch {
  readonly volumeId: string;
  readonly number: number;
  readonly epoch: number;
  readonly index: number;
  readonly previous: SegmentExtent;
  /** The number of later segments in the same write group. */
  readonly together: number;
  readonly entries: EntryList;
  /** The batch has the entries [from, until). */
  readonly from: number;
  readonly until: number;
  /** The offset of the batch's data in the segment's data. */
  readonly dataOffset: number;
  readonly data: readonly Buffer[];
}

/** Copies the data, which a slow replica may read after the segment's buffer is reused. */
export function encodeJournalRecord(batch: Batch): Buffer {
  const headerBytes = fixedBytes + (batch.until - batch.from) * entryBytes;
  const record = Buffer.allocUnsafe(headerBytes + bytesOf(batch.data));
  writeHeader(record.subarray(0, headerBytes).fill(0), batch);
  let at = headerBytes;
  for (const chunk of batch.data) at += chunk.copy(record, at);
  return record;
}

/** `target` must be zero-filled. */
function writeHeader(target: Buffer, batch: Batch): void {
  const count = batch.until - batch.from;
  target.writeUInt32LE(magic, 0);
  target.writeUInt16LE(journalVersion, 4);
  target.writeUInt16LE(batch.together, 6);
  target.writeUInt32LE(target.length, 8);
  target.writeUInt32LE(bytesOf(batch.data), 12);
  volumeIdBytes(batch.volumeId).copy(target, 16);
  writeU64(target, batch.number, 32);
  writeU64(target, batch.epoch, 40);
  target.writeUInt32LE(batch.index, 48);
  target.writeUInt32LE(batch.from, 52);
  target.writeUInt32LE(count, 56);
  target.writeUInt32LE(batch.dataOffset, 60);
  target.writeUInt32LE(batch.previous.entries, 64);
  target.writeUInt32LE(batch.previous.dataBytes, 68);
  target.writeUInt32LE(
    batch.data.reduce((sum, chunk) => crc32c(chunk, sum), 0),
    72,
  );
  batch.entries.encode(target, fixedBytes, batch.from, batch.until);
  target.writeUInt32LE(crc32c(target), crcAt);
}

/** The logged part of a segment: its batches from the first up to the first gap. */
export interface LoggedSegment {
  readonly label: LogLabel;
  readonly previous: SegmentExtent;
  readonly together: number;
  readonly entries: EntryList;
  readonly data: Buffer;
}

/** Undefined without a batch header. `source` needs only the first page. */
export function peekLabel(source: Buffer): LogLabel | undefined {
  if (source.length < fixedBytes || source.readUInt32LE(0) !== magic) return undefined;
  const its = source.readUInt16LE(4);
  if (its !== fileVersion && its !== journalVersion) throw unknownVersion('log', its);
  return {
    volume: source.toString('hex', 16, 32),
    number: readU64(source, 32),
    epoch: readU64(source, 40),
  };
}

/** Decodes a log file up to a torn or stale batch. Undefined if that is the first batch. */
export function decodeLog(source: Buffer, cipher?: SegmentCipher): LoggedSegment | undefined {
  const entries = new EntryList();
  const pieces: Buffer[] = [];
  let label: LogLabel | undefined;
  let previous: SegmentExtent = { entries: 0, dataBytes: 0 };
  let together = 0;
  let dataBytes = 0;
  for (let at = 0, index = 0; ; index++) {
    const header = wholeHeader(source, at);
    if (header === undefined || header.readUInt32LE(48) !== index) break;
    const its = peekLabel(header);
    if (its === undefined || (label !== undefined && !sameLabel(label, its))) break;
    const data = source.subarray(at + header.length, at + header.length + header.readUInt32LE(12));
    const follows =
      header.readUInt32LE(52) === entries.count && header.readUInt32LE(60) === dataBytes;
    if (!follows || !wholeData(header, data)) break;
    const sectors = entries.decode(header, fixedBytes, header.readUInt32LE(56));
    if (sectors * sectorBytes !== data.length) throw corruptFormat('log-data-length');
    label ??= its;
    previous = { entries: header.readUInt32LE(64), dataBytes: header.readUInt32LE(68) };
    together = Math.max(together, header.readUInt16LE(6));
    const sector = dataBytes / sectorBytes;
    pieces.push(cipher === undefined ? data : cipher.decryptBatch(data, its, sector));
    dataBytes += data.length;
    at += header.length + roundUp(data.length, alignmentOf(source, at));
  }
  if (label === undefined) return undefined;
  return { label, previous, together, entries, data: Buffer.concat(pieces) };
}

function sameLabel(a: LogLabel, b: LogLabel): boolean {
  return a.volume === b.volume && a.number === b.number && a.epoch === b.epoch;
}

function alignmentOf(source: Buffer, at: number): number {
  return source.readUInt16LE(at + 4) === journalVersion ? 1 : pageBytes;
}

function wholeHeader(source: Buffer, at: number): Buffer | undefined {
  if (at + fixedBytes > source.length || source.readUInt32LE(at) !== magic) return undefined;
  const headerBytes = source.readUInt32LE(at + 8);
  const count = source.readUInt32LE(at + 56);
  const expectedBytes = roundUp(fixedBytes + count * entryBytes, alignmentOf(source, at));
  if (count > entriesMax || headerBytes !== expectedBytes) return undefined;
  if (at + headerBytes > source.length) return undefined;
  const header = source.subarray(at, at + headerBytes);
  return headerCrc(header, crcAt) === header.readUInt32LE(crcAt) ? header : undefined;
}

function wholeData(header: Buffer, data: Buffer): boolean {
  const length = header.readUInt32LE(12);
  if (length > segmentBytesMax || data.length !== length) return false;
  return crc32c(data) === header.readUInt32LE(72);
}
