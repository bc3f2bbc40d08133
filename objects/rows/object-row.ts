/**
 * The metadata of an object row (docs/formats/object-row.md). A fixed part holds what listings
 * show, so that a page of 10,000 rows decodes without parsing. A JSON tail is optional.
 */
import { Buffer } from 'node:buffer';
import type { StoredRow } from '#quorum';
import type { ObjectSummary } from '../containers/container-service.ts';
import { objectFailure } from '../failures.ts';
import { type Fields, noFields } from '../fields.ts';
import type { ObjectInfo, ObjectKind, ObjectPart } from '../object-service.ts';
import {
  type BodyBlob,
  entryBytesOf,
  hasCodedId,
  isCompressed,
  readEntry,
  savingAt,
  writeEntry,
} from './blob-entries.ts';
import { ownerField } from './owner.ts';
import { storageClassAt, storageClassCode } from './storage-class.ts';
import {
  hasForeignId,
  hasOwnerFlag,
  isOrder,
  kindAt,
  type PastChange,
  publicVersionId,
  type RowVersion,
  readVersionBlock,
  setOwnerFlag,
  versionBlockBytes,
  writeVersionBlock,
} from './version-block.ts';

export type { BodyBlob };

export const noEpoch = -1;
/** The loss epoch of a cluster that has accepted no loss. */
export const firstLossEpoch = 1;

export function soleInOf(blobs: readonly BodyBlob[]): number {
  let lowest: number | undefined;
  for (const { soleIn = 0 } of blobs) lowest = Math.min(lowest ?? soleIn, soleIn);
  return lowest ?? 0;
}

/** A fully decoded object row. */
export interface ObjectRow {
  readonly info: ObjectInfo;
  readonly blobs: readonly BodyBlob[];
  /** The upload that created the object, so that a repeated completion is recognized. */
  readonly uploadId?: string;
  /** Absent if the container was never versioned. */
  readonly version?: RowVersion;
  /** In a head: the effect of its last change on other versions of the name. */
  readonly pending?: PendingChange | undefined;
  /** The past changes, oldest first. Only a name's top entry has them (`versions/history.ts`). */
  readonly past?: readonly PastChange[] | undefined;
}

export interface PendingChange {
  /** Orders of the versions that are deleted. */
  readonly deleted: readonly string[];
  /** A noncurrent version's new fields, encoded without parts and without unchanged blobs. */
  readonly replaced?: Buffer | undefined;
  /** If present, `replaced` is a whole new noncurrent version, and this is its inline body. */
  readonly insertedBody?: Buffer | undefined;
}

const magic = 0x6f;
const kinds: readonly ObjectKind[] = ['plain', 'multipart', 'slo', 'dlo', 'symlink'];

// Where the fixed fields begin.
const atVersion = 1;
const atKind = 2;
const atStorageClass = 3;
const atSize = 4;
const atModified = 10;
const atDeleteAt = 18;
const atEtag = 24;
const atEtagParts = 40;
const atContentType = 42;
const fixedBytesV1 = 44;
const fixedBytesV2 = fixedBytesV1 + versionBlockBytes;
const sloBytes = 22;
const partBytes = 24;

interface Tail {
  readonly m?: Fields;
  readonly h?: Fields;
  readonly s?: Fields;
  readonly c?: Fields;
  readonly u?: string;
  readonly d?: readonly string[];
  readonly r?: string;
  readonly i?: string;
  readonly v?: string | undefined;
  readonly o?: number | undefined;
  readonly t?: readonly PastChange[] | undefined;
}

function isEmpty(fields: Fields): boolean {
  for (const _ in fields) return false;
  return true;
}

function tailOf(row: ObjectRow): string {
  const { metadata, headers, system, checksums } = row.info;
  const soleIn = soleInOf(row.blobs);
  if (
    soleIn === 0 &&
    row.uploadId === undefined &&
    row.pending === undefined &&
    row.past === undefined &&
    row.version?.foreignId === undefined &&
    isEmpty(metadata) &&
    isEmpty(headers) &&
    isEmpty(system) &&
    isEmpty(checksums)
  )
    return '';
  const tail: Tail = {
    ...(isEmpty(metadata) ? {} : { m: metadata }),
    ...(isEmpty(headers) ? {} : { h: headers }),
    ...(isEmpty(system) ? {} : { s: system }),
    ...(isEmpty(checksums) ? {} : { c: checksums }),
    ...(row.uploadId === undefined ? {} : { u: row.uploadId }),
    ...(row.pending === undefined ? {} : { d: row.pending.deleted }),
    ...(row.pending?.replaced === undefined ? {} : { r: row.pending.replaced.toString('base64') }),
    ...(row.pending?.insertedBody && { i: row.pending.insertedBody.toString('base64') }),
    v: row.version?.foreignId,
    o: soleIn === 0 ? undefined : soleIn,
    t: row.past,
  };
  return JSON.stringify(tail);
}

/** The system fields with a static large object's total size and ETag. */
export const sloSizeField = 'slo-size';
export const sloEtagField = 'slo-etag';

export function encodeObjectRow(row: ObjectRow): Buffer {
  const { info, blobs } = row;
  const parts = info.parts ?? [];
  const tail = tailOf(row);
  const storageClass = storageClassCode(info.system);
  const isOthers = info.system[ownerField] !== undefined;
  const format = formatOf(row, storageClass === 0 && !isOthers);
  const isFirst = format === 1;
  const entryBytes = entryBytesOf(format);
  const fixedBytes = isFirst ? fixedBytesV1 : fixedBytesV2;
  const typeBytes = Buffer.byteLength(info.contentType);
  const tailBytes = Buffer.byteLength(tail);
  const slo = info.kind === 'slo';
  const total =
    fixedBytes +
    typeBytes +
    (slo ? sloBytes : 0) +
    8 +
    blobs.length * entryBytes +
    parts.length * partBytes +
    tailBytes;
  const meta = Buffer.allocUnsafe(total);
  meta[0] = magic;
  meta[atVersion] = format;
  meta[atKind] = kinds.indexOf(info.kind);
  meta[atStorageClass] = storageClass;
  meta.writeUIntBE(info.size, atSize, 6);
  meta.writeDoubleBE(info.modifiedUs, atModified);
  meta.writeUIntBE(info.deleteAtS ?? 0, atDeleteAt, 6);
  writeMd5(meta, atEtag, info.etag);
  meta.writeUInt16BE(info.etag.length > 33 ? Number(info.etag.slice(33)) : 0, atEtagParts);
  meta.writeUInt16BE(typeBytes, atContentType);
  if (!isFirst) writeVersionBlock(meta, fixedBytesV1, row.version);
  if (isOthers) setOwnerFlag(meta, fixedBytesV1);
  meta.write(info.contentType, fixedBytes);
  let at = fixedBytes + typeBytes;
  if (slo) {
    meta.writeUIntBE(Number(info.system[sloSizeField] ?? 0), at, 6);
    meta.fill(0, at + 6, at + sloBytes);
    meta.write(info.system[sloEtagField] ?? '', at + 6, 16, 'hex');
    at += sloBytes;
  }
  at = meta.writeUInt32BE(blobs.length, at);
  for (const blob of blobs) at = writeEntry(meta, at, entryBytes, blob);
  at = meta.writeUInt32BE(parts.length, at);
  for (const part of parts) {
    meta.writeUInt16BE(part.number, at);
    meta.writeUIntBE(part.size, at + 2, 6);
    writeMd5(meta, at + 8, part.etag);
    at += partBytes;
  }
  meta.write(tail, at);
  return meta;
}

/** The lowest version that can hold the row, so that earlier releases read what they can. */
function formatOf({ version, blobs }: ObjectRow, isStandard: boolean): number {
  const isDecided = version !== undefined && version.legacy !== true;
  if (blobs.some(isCompressed)) return isDecided ? 6 : 5;
  if (isDecided) return 4;
  if (blobs.some(hasCodedId)) return 3;
  return version === undefined && isStandard ? 1 : 2;
}

/** The buffer is not cleared, and a text that is not hexadecimal would fill only a part of it. */
function writeMd5(meta: Buffer, at: number, hex: string): void {
  const written = meta.write(hex, at, 16, 'hex');
  if (written < 16) meta.fill(0, at + written, at + 16);
}

const blobBytesOf = (meta: Buffer): number => entryBytesOf(meta[atVersion] ?? 0);

function malformed(row: StoredRow, why: string, cause?: unknown): Error {
  const message = 'An object row cannot be decoded. Check that all nodes run compatible releases';
  return objectFailure('row-malformed', message, { facts: { name: row.sort, why }, cause });
}

function check(row: StoredRow): Buffer {
  const { meta } = row;
  if (meta.length < fixedBytesV1) throw malformed(row, 'too short');
  if (meta[0] !== magic) throw malformed(row, 'magic');
  const version = meta[atVersion] ?? 0;
  if (version < 1 || version > 6) throw malformed(row, `version ${version}`);
  if (fixedOf(meta) + meta.readUInt16BE(atContentType) + 8 > meta.length)
    throw malformed(row, 'too short');
  return meta;
}

function fixedOf(meta: Buffer): number {
  return meta[atVersion] === 1 ? fixedBytesV1 : fixedBytesV2;
}

/** The sort key of a noncurrent version is its name, a NUL and its order. */
function nameOf(sort: string): string {
  const cut = sort.indexOf('\0');
  return cut < 0 ? sort : sort.slice(0, cut);
}

function etagOf(meta: Buffer): string {
  const etag = meta.toString('hex', atEtag, atEtag + 16);
  const count = meta.readUInt16BE(atEtagParts);
  return count === 0 ? etag : `${etag}-${count}`;
}

// Content types repeat within a page, so the last string is reused if it matches.
let lastTypeBytes = Buffer.alloc(0);
let lastType = '';
function contentTypeOf(meta: Buffer): string {
  const start = fixedOf(meta);
  const length = meta.readUInt16BE(atContentType);
  const end = start + length;
  if (length === lastTypeBytes.length && holdsAt(meta, start, lastTypeBytes)) return lastType;
  lastTypeBytes = Buffer.from(meta.subarray(start, end));
  lastType = meta.toString('utf8', start, end);
  return lastType;
}

/** For a few bytes, a loop is faster than a native call. */
function holdsAt(meta: Buffer, at: number, bytes: Buffer): boolean {
  for (let next = 0; next < bytes.length; next++) if (meta[at + next] !== bytes[next]) return false;
  return true;
}

/** Decodes what a listing shows. Only symlink targets and foreign owners need the tail. */
export function decodeSummary(row: StoredRow): ObjectSummary {
  const meta = check(row);
  const summary = {
    name: nameOf(row.sort),
    size: meta.readUIntBE(atSize, 6),
    etag: etagOf(meta),
    contentType: contentTypeOf(meta),
    modifiedUs: meta.readDoubleBE(atModified),
    ...(meta[atStorageClass] === 0 ? {} : { storageClass: storageClassAt(meta[atStorageClass]) }),
    ...(meta[atVersion] === 1 ? {} : storedVersionId(row)),
    ...(meta[atVersion] === 1 || !hasOwnerFlag(meta, fixedBytesV1) ? {} : ownerOf(row)),
    ...checksumsOf(row, meta),
    ...((meta[atVersion] ?? 0) >= 5 && { savedBytes: savedBytesOf(meta) }),
  };
  if (meta[atKind] === 4) return { ...summary, link: decodeObjectRow(row).info.system };
  if (meta[atKind] !== 2) return summary;
  const at = fixedOf(meta) + meta.readUInt16BE(atContentType);
  return {
    ...summary,
    size: meta.readUIntBE(at, 6),
    sloEtag: meta.toString('hex', at + 6, at + sloBytes),
  };
}

const checksumsKey = Buffer.from('"c":{');
/** The tail of most S3 objects is one of these prefixes, a checksum, and `"}}`. */
const onlyChecksums = ['crc64nvme', 'crc32', 'crc32c', 'sha256', 'sha1'].map((algorithm) => ({
  algorithm,
  start: Buffer.from(`{"c":{"${algorithm}":"`),
}));
const onlyChecksumEnd = Buffer.from('"}}');
/** The end of such a tail for an object with blobs of its own. */
const soleChecksumEnd = Buffer.from(`"},"o":${firstLossEpoch}}`);
const plainSum = /^[A-Za-z0-9+/=-]*$/;

/** The tail is parsed as JSON only if it may hold more than one checksum. */
function checksumsOf(row: StoredRow, meta: Buffer): { readonly checksums?: Fields } {
  const at = tailStart(meta);
  if (at >= meta.length) return {};
  const only = onlyChecksumOf(meta, at) ?? onlyChecksumOf(meta, at, soleChecksumEnd);
  if (only !== undefined) return { checksums: only };
  if (meta.indexOf(checksumsKey, at) < 0) return {};
  const { c } = parseTail(row, meta.toString('utf8', at));
  return c === undefined || isEmpty(c) ? {} : { checksums: c };
}

function onlyChecksumOf(meta: Buffer, at: number, ending = onlyChecksumEnd): Fields | undefined {
  const known = onlyChecksums.find(({ start }) => holdsAt(meta, at, start));
  const end = meta.length - ending.length;
  if (known === undefined || !holdsAt(meta, end, ending)) return undefined;
  const sum = meta.toString('latin1', at + known.start.length, end);
  if (!plainSum.test(sum)) return undefined;
  const checksums: Record<string, string> = {};
  checksums[known.algorithm] = sum;
  return checksums;
}

const blobsStart = (meta: Buffer): number =>
  fixedOf(meta) + meta.readUInt16BE(atContentType) + (meta[atKind] === 2 ? sloBytes : 0);

function tailStart(meta: Buffer): number {
  const at = blobsStart(meta);
  const parts = at + 4 + meta.readUInt32BE(at) * blobBytesOf(meta);
  return parts + 4 + meta.readUInt32BE(parts) * partBytes;
}

function savedBytesOf(meta: Buffer): number {
  const [at, step] = [blobsStart(meta), blobBytesOf(meta)];
  let saved = 0;
  for (let n = 0, count = meta.readUInt32BE(at); n < count; n++)
    saved += savingAt(meta, at + 4 + n * step);
  return saved;
}

function ownerOf(row: StoredRow): { readonly owner?: string } {
  const owner = decodeObjectRow(row).info.system[ownerField];
  return owner === undefined ? {} : { owner };
}

function storedVersionId(row: StoredRow): { readonly versionId?: string } {
  const version = versionOf(row);
  return version === undefined || version.isNull ? {} : { versionId: publicVersionId(version) };
}

/** Only the version of a row, without decoding the rest. */
export function decodeRowVersion(row: StoredRow): RowVersion | undefined {
  check(row);
  return versionOf(row);
}

function versionOf(row: StoredRow): RowVersion | undefined {
  const { meta } = row;
  if (meta[atVersion] === 1) return undefined;
  const version = readVersionBlock(
    meta,
    fixedBytesV1,
    meta[atVersion] !== 4 && meta[atVersion] !== 6,
  );
  if (version === undefined || !hasForeignId(meta, fixedBytesV1)) return version;
  return { ...version, foreignId: parseTail(row, meta.toString('utf8', tailStart(meta))).v };
}

/** False for delete markers and other rows without bytes; decodes nothing. */
export function holdsObject({ meta }: StoredRow): boolean {
  return meta[atVersion] === 1 || kindAt(meta, fixedBytesV1) === 'object';
}

/** Every blob that the row refers to, those of a pending change included. */
export function blobsOf(row: StoredRow): readonly BodyBlob[] {
  const { blobs, pending } = decodeObjectRow(row);
  if (pending?.replaced === undefined) return blobs;
  return [...blobs, ...decodeObjectRow({ ...row, meta: pending.replaced }).blobs];
}

export function sameBlobs(some: readonly BodyBlob[], others: readonly BodyBlob[]): boolean {
  return some.length === others.length && some.every(({ id }, at) => id === others[at]?.id);
}

export function decodeObjectRow(row: StoredRow): ObjectRow {
  const meta = check(row);
  const kind = kinds[meta[atKind] ?? 255];
  if (kind === undefined) throw malformed(row, `kind ${meta[atKind]}`);
  const version = versionOf(row);
  let at = blobsStart(meta);
  if (at + 8 > meta.length) throw malformed(row, 'too short');
  const blobCount = meta.readUInt32BE(at);
  at += 4;
  const step = blobBytesOf(meta);
  if (at + blobCount * step + 4 > meta.length) throw malformed(row, 'blob count');
  const blobs: BodyBlob[] = [];
  for (let n = 0; n < blobCount; n++, at += step) blobs.push(readEntry(meta, at, step));
  const partCount = meta.readUInt32BE(at);
  at += 4;
  if (at + partCount * partBytes > meta.length) throw malformed(row, 'part count');
  const parts: ObjectPart[] = [];
  for (let n = 0; n < partCount; n++, at += partBytes)
    parts.push({
      number: meta.readUInt16BE(at),
      size: meta.readUIntBE(at + 2, 6),
      etag: meta.toString('hex', at + 8, at + 24),
    });
  const tail = readTail(row, at);
  const deleteAtS = meta.readUIntBE(atDeleteAt, 6);
  return {
    info: {
      name: nameOf(row.sort),
      kind,
      size: meta.readUIntBE(atSize, 6),
      etag: etagOf(meta),
      contentType: contentTypeOf(meta),
      modifiedUs: meta.readDoubleBE(atModified),
      metadata: tail.m ?? noFields,
      headers: tail.h ?? noFields,
      system: tail.s ?? noFields,
      checksums: tail.c ?? noFields,
      ...(partCount === 0 ? {} : { parts }),
      ...(deleteAtS === 0 ? {} : { deleteAtS }),
      ...(version === undefined ? {} : { versionId: publicVersionId(version) }),
    },
    blobs: tail.o === undefined ? blobs : blobs.map((blob) => ({ ...blob, soleIn: tail.o })),
    ...(tail.u === undefined ? {} : { uploadId: tail.u }),
    ...(version === undefined ? {} : { version }),
    ...(tail.d === undefined ? {} : { pending: pendingOf(tail.d, tail) }),
    ...(tail.t === undefined ? {} : { past: tail.t }),
  };
}

function pendingOf(deleted: readonly string[], { r, i }: Tail): PendingChange {
  if (r === undefined) return { deleted };
  const pending = { deleted, replaced: Buffer.from(r, 'base64') };
  return i === undefined ? pending : { ...pending, insertedBody: Buffer.from(i, 'base64') };
}

const noTail: Tail = Object.freeze({});

function readTail(row: StoredRow, at: number): Tail {
  const { meta } = row;
  if (at >= meta.length) return noTail;
  const c = onlyChecksumOf(meta, at);
  return c === undefined ? parseTail(row, meta.toString('utf8', at)) : { c };
}

function parseTail(row: StoredRow, text: string): Tail {
  let tail: unknown;
  try {
    tail = JSON.parse(text);
  } catch (cause) {
    throw malformed(row, 'tail', cause);
  }
  if (typeof tail !== 'object' || tail === null) throw malformed(row, 'tail');
  const { m, h, s, c, u, d, r, i, v, o, t }: { readonly [Name in keyof Tail]?: unknown } = tail;
  const fields = {
    m: fieldsOf(row, m),
    h: fieldsOf(row, h),
    s: fieldsOf(row, s),
    c: fieldsOf(row, c),
    v: typeof v === 'string' ? v : undefined,
    o: o === undefined || typeof o === 'number' ? o : noEpoch,
    t: Array.isArray(t) && t.every(isPastChange) ? t : undefined,
  };
  const known = typeof u === 'string' ? { ...fields, u } : fields;
  if (d === undefined) return known;
  if (!Array.isArray(d) || !d.every((order) => typeof order === 'string' && isOrder(order)))
    throw malformed(row, 'pending deletions');
  if (typeof r !== 'string') return { ...known, d };
  return typeof i === 'string' ? { ...known, d, r, i } : { ...known, d, r };
}

const isPastChange = (value: unknown): value is PastChange =>
  Array.isArray(value) && typeof value[0] === 'number' && typeof value[1] === 'string';

function isFields(value: object): value is Fields {
  for (const held of Object.values(value)) if (typeof held !== 'string') return false;
  return true;
}

function fieldsOf(row: StoredRow, value: unknown): Fields {
  if (value === undefined) return noFields;
  if (typeof value !== 'object' || value === null || !isFields(value))
    throw malformed(row, 'tail fields');
  return value;
}
