/** The checkpoint format (docs/formats/volume-checkpoint.md): segment rows, then extents. */

import {
  corruptFormat,
  crc32c,
  headerCrc,
  readU64,
  unknownVersion,
  volumeIdBytes,
  volumeIdText,
  writeU64,
} from '../encoding.ts';
import type { SegmentCipher } from '../segment-cipher.ts';
import type { Segment, SegmentName, SegmentTable } from '../segments/segments.ts';
import { sectorBytes } from '../units.ts';
import type { ExtentMap, MapSnapshot } from './extent-map.ts';
import { regionSectors } from './extent-region.ts';
import type { Leaf } from './leaf.ts';

const magic = 0x4b435650; // "PVCK"
const version = 3;
const fixedBytes = 64;
const crcAt = 60;
const sectionBytes = 16;
const segmentRowBytes = 64;
const extentWords = 3;
const extentBytes = extentWords * Uint32Array.BYTES_PER_ELEMENT;
/** The owner of a raw segment: all bits set. */
const rawOwner = 0xff;
/** A flag in the field of `dataBytes`, which is at most 2^25. */
const packedMark = 2 ** 31;
const segmentSection = 1;
const extentSection = 2;
/** A part is closed when it reaches this size. */
const partBytes = 8 * 1024 * 1024;
export const checkpointPartBytesMax = 2 * partBytes;

export interface SegmentRow
  extends Omit<SegmentName, 'cipher'>,
    Pick<Segment, 'slot' | 'death' | 'headerBytes' | 'dataBytes'> {
  readonly packed?: Segment['packed'];
}

export interface CheckpointIdentity {
  readonly volumeId: string;
  readonly epoch: number;
  readonly serial: number;
}

export interface CheckpointContent {
  readonly segments: readonly SegmentRow[];
  readonly map: MapSnapshot;
}

/** The size of a checkpoint, without its section headers. */
export function checkpointBytesOf(counts: { segments: number; extents: number }): number {
  return fixedBytes + counts.segments * segmentRowBytes + counts.extents * extentBytes;
}

/** Yields one part at a time, so that a large map is never in memory twice. */
export function* encodeCheckpoint(
  identity: CheckpointIdentity,
  content: CheckpointContent,
): Generator<Buffer[]> {
  let part = 0;
  let chunks: Buffer[] = [];
  let bytes = 0;
  for (const section of sections(content)) {
    chunks.push(...section);
    bytes += section.reduce((sum, chunk) => sum + chunk.length, 0);
    if (bytes < partBytes) continue;
    yield [partHeader(identity, part++, chunks, bytes), ...chunks];
    chunks = [];
    bytes = 0;
  }
  yield [partHeader(identity, part, chunks, bytes), ...chunks];
}

function* sections(content: CheckpointContent): Generator<Buffer[]> {
  const rowsPerSection = 8192;
  for (let at = 0; at < content.segments.length; at += rowsPerSection) {
    const rows = content.segments.slice(at, at + rowsPerSection);
    yield [sectionHeader(segmentSection, rows.length, 0), ...rows.map(encodeSegmentRow)];
  }
  for (const [region, leaves] of content.map.regions) {
    const leavesPerSection = 256;
    for (let at = 0; at < leaves.length; at += leavesPerSection)
      yield extentsOf(region, leaves.slice(at, at + leavesPerSection));
  }
}

function extentsOf(region: number, leaves: readonly Leaf[]): Buffer[] {
  const count = leaves.reduce((sum, leaf) => sum + leaf.count, 0);
  return [
    sectionHeader(extentSection, count, region),
    ...leaves.map((leaf) => Buffer.from(leaf.bytes())),
  ];
}

function sectionHeader(kind: number, count: number, region: number): Buffer {
  const header = Buffer.alloc(sectionBytes);
  header.writeUInt32LE(kind, 0);
  header.writeUInt32LE(count, 4);
  header.writeUInt32LE(region, 8);
  return header;
}

function encodeSegmentRow(row: SegmentRow): Buffer {
  const target = Buffer.alloc(segmentRowBytes);
  target.writeUInt32LE(row.slot, 0);
  target.writeUInt32LE(row.death, 4);
  writeU64(target, row.number, 8);
  writeU64(target, row.epoch, 16);
  target.write(row.blobId, 24, 'hex');
  target.writeUInt32LE(row.headerBytes, 40);
  target.writeUInt32LE(row.dataBytes + (row.packed === true ? packedMark : 0), 44);
  if (row.raw === true) target.fill(rawOwner, 48, 64);
  else if (row.owner !== undefined) volumeIdBytes(row.owner).copy(target, 48);
  return target;
}

function partHeader(
  identity: CheckpointIdentity,
  part: number,
  payload: readonly Buffer[],
  payloadBytes: number,
): Buffer {
  const target = Buffer.alloc(fixedBytes);
  target.writeUInt32LE(magic, 0);
  target.writeUInt16LE(version, 4);
  target.writeUInt32LE(fixedBytes, 8);
  target.writeUInt32LE(payloadBytes, 12);
  volumeIdBytes(identity.volumeId).copy(target, 16);
  writeU64(target, identity.epoch, 32);
  writeU64(target, identity.serial, 40);
  target.writeUInt32LE(part, 48);
  target.writeUInt32LE(
    payload.reduce((crc, chunk) => crc32c(chunk, crc), 0),
    52,
  );
  target.writeUInt32LE(headerCrc(target, crcAt), crcAt);
  return target;
}

export interface CheckpointTarget {
  readonly segments: SegmentTable;
  readonly map: ExtentMap;
  readonly sizeBytes: number;
  /** The volume being loaded. Segments of other volumes get an `owner`. */
  readonly volumeId: string;
  readonly cipherOf?: (owner: string) => SegmentCipher | undefined;
}

/**
 * Counts the live sectors of each slot while a checkpoint is decoded. In a large volume, touching
 * each extent's segment would miss the processor's cache, and take most of the time.
 */
export class LiveTally {
  private readonly segments: SegmentTable;
  private counts: Uint32Array | undefined;

  constructor(segments: SegmentTable) {
    this.segments = segments;
  }

  /**
   * For each slot, its segment's sectors and the live sectors. All segments must be in the table.
   */
  get pairs(): Uint32Array {
    if (this.counts !== undefined) return this.counts;
    this.counts = new Uint32Array(2 * this.segments.slotCount);
    for (const { slot, dataBytes } of this.segments.all())
      this.counts[2 * slot] = dataBytes / sectorBytes;
    return this.counts;
  }

  /** Adds the counts to the segments. */
  end(): void {
    const { counts, segments } = this;
    if (counts === undefined) return;
    for (const segment of segments.all()) {
      const live = counts[2 * segment.slot + 1] ?? 0;
      segment.liveSectors += live;
      segments.liveSectors += live;
    }
    this.counts = undefined;
  }
}

/**
 * Adds a part to the segment table and the map. Parts must be decoded in order. They may share a
 * tally, which the caller then ends.
 */
export function decodeCheckpointPart(
  source: Buffer,
  identity: CheckpointIdentity,
  part: number,
  into: CheckpointTarget & { readonly tally?: LiveTally },
): void {
  const tally = into.tally ?? new LiveTally(into.segments);
  for (const { kind, region, rows } of sectionsOf(openPart(source, identity, part), part)) {
    if (kind === segmentSection) decodeSegmentRows(rows, identity.volumeId, into);
    else decodeExtents(rows, region, { ...into, tally });
  }
  if (into.tally === undefined) tally.end();
}

/** The blobs of all segments that a part lists, including those of other volumes. */
export function segmentBlobsOf(
  source: Buffer,
  identity: CheckpointIdentity,
  part: number,
): string[] {
  const ids: string[] = [];
  for (const { kind, rows } of sectionsOf(openPart(source, identity, part), part)) {
    if (kind !== segmentSection) continue;
    for (let at = 0; at < rows.length; at += segmentRowBytes)
      ids.push(rows.toString('hex', at + 24, at + 40));
  }
  return ids;
}

function* sectionsOf(payload: Buffer, part: number) {
  for (let at = 0; at < payload.length;) {
    if (at + sectionBytes > payload.length) throw corruptFormat('checkpoint-section', { part, at });
    const kind = payload.readUInt32LE(at);
    const count = payload.readUInt32LE(at + 4);
    const region = payload.readUInt32LE(at + 8);
    at += sectionBytes;
    const length = count * (kind === segmentSection ? segmentRowBytes : extentBytes);
    if (at + length > payload.length) throw corruptFormat('checkpoint-section', { part, at });
    if (kind !== segmentSection && kind !== extentSection)
      throw corruptFormat('checkpoint-section-kind', { kind });
    yield { kind, region, rows: payload.subarray(at, at + length) };
    at += length;
  }
}

function openPart(source: Buffer, identity: CheckpointIdentity, part: number): Buffer {
  if (source.length < fixedBytes || source.readUInt32LE(0) !== magic)
    throw corruptFormat('checkpoint-magic');
  const its = source.readUInt16LE(4);
  if (its !== version) throw unknownVersion('checkpoint', its);
  const header = source.subarray(0, fixedBytes);
  if (headerCrc(header, crcAt) !== header.readUInt32LE(crcAt))
    throw corruptFormat('checkpoint-header-checksum');
  const belongs =
    header.subarray(16, 32).equals(volumeIdBytes(identity.volumeId)) &&
    readU64(header, 32) === identity.epoch &&
    readU64(header, 40) === identity.serial &&
    header.readUInt32LE(48) === part;
  if (!belongs) throw corruptFormat('checkpoint-identity', { part });
  const payload = source.subarray(fixedBytes);
  if (payload.length !== header.readUInt32LE(12))
    throw corruptFormat('checkpoint-length', { part });
  if (crc32c(payload) !== header.readUInt32LE(52))
    throw corruptFormat('checkpoint-checksum', { part });
  return payload;
}

function decodeSegmentRows(section: Buffer, writer: string, into: CheckpointTarget): void {
  const { segments } = into;
  for (let at = 0; at < section.length; at += segmentRowBytes) {
    const named = {
      ...ownerOf(section.subarray(at + 48, at + 64), writer, into),
      number: readU64(section, at + 8),
      epoch: readU64(section, at + 16),
      blobId: section.toString('hex', at + 24, at + 40),
    };
    const headerBytes = section.readUInt32LE(at + 40);
    const segment = segments.addAt(section.readUInt32LE(at), named, headerBytes);
    // Only a segment's owner tracks its death and deletes it.
    if (segment.owner === undefined) segment.death = section.readUInt32LE(at + 4);
    const dataBytes = section.readUInt32LE(at + 44);
    segment.packed = dataBytes >= packedMark;
    segment.dataBytes = dataBytes % packedMark;
    segment.durable = true;
    segments.dataSectors += segment.dataBytes / sectorBytes;
  }
}

const zeroOwner = Buffer.alloc(16);
const rawOwnerBytes = Buffer.alloc(16, rawOwner);

/** Zeros stand for `writer`, the volume that wrote the checkpoint. */
function ownerOf(bytes: Buffer, writer: string, into: CheckpointTarget): Partial<SegmentName> {
  if (bytes.equals(rawOwnerBytes)) return { raw: true, owner: writer };
  const owner = bytes.equals(zeroOwner) ? writer : volumeIdText(bytes);
  const cipher = into.cipherOf?.(owner);
  return {
    ...(owner === into.volumeId ? {} : { owner }),
    ...(cipher === undefined ? {} : { cipher }),
  };
}

/** Rows have the layout of leaves, so tens of millions are validated without conversion. */
function decodeExtents(
  section: Buffer,
  region: number,
  into: CheckpointTarget & { readonly tally: LiveTally },
): void {
  const { map } = into;
  const { pairs } = into.tally;
  const words = new Uint32Array(section.length / Uint32Array.BYTES_PER_ELEMENT);
  new Uint8Array(words.buffer).set(section);
  const toEnd = into.sizeBytes / sectorBytes - region * regionSectors;
  const sectorsMax = Math.min(regionSectors, toEnd);
  let end = map.endOf(region);
  for (let at = 0; at < words.length; at += extentWords) {
    const start = words[at] ?? 0;
    const packed = words[at + 1] ?? 0;
    const pair = 2 * (words[at + 2] ?? 0);
    const sectors = (packed >>> 16) + 1;
    const last = (packed & 0xffff) + sectors;
    if (start < end || start + sectors > sectorsMax || last > (pairs[pair] ?? 0))
      throw corruptFormat('checkpoint-extent', { region, start });
    pairs[pair + 1] = (pairs[pair + 1] ?? 0) + sectors;
    end = start + sectors;
  }
  map.append(region, words);
}
