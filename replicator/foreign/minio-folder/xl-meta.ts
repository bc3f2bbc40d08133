/** Decodes `xl.meta`, the file in which MinIO keeps the versions of one key (DESIGN.md). */
import xxhash from 'xxhash-wasm';
import type { Fields } from '#objects';
import { asBytes, asCount, asList, asMap, Malformed, MessagePack } from './message-pack.ts';

export interface XlVersion {
  /** A UUID, or `null`. */
  readonly id: string;
  readonly modifiedUs: number;
  /** Undefined for a delete marker. */
  readonly object?: XlObject;
}

export interface XlObject {
  readonly size: number;
  /** The folder of the part files, beside `xl.meta`. */
  readonly dataFolder: string;
  /** Each block of a part follows a hash of its own. */
  readonly blockBytes: number;
  readonly parts: readonly { readonly number: number; readonly size: number }[];
  /** The content of the only part's file, if `xl.meta` holds it. */
  readonly inline: Buffer | undefined;
  /** The ETag, headers, user metadata, tags and locks. Names are in lower case. */
  readonly fields: Fields;
  /** MinIO's own entries. Names are in lower case. */
  readonly internal: ReadonlyMap<string, Buffer>;
}

const hashedPieceBytes = 2 ** 16;
const { create64 } = await xxhash();

const versionsMax = 100_000;
const blockBytesMax = 16 * 2 ** 20;
const [objectType, markerType, legacyType] = [1, 2, 3];

/** Newest first. Throws `Malformed`. */
export function decodeXlMeta(file: Buffer): XlVersion[] {
  if (file.length < 8 || file.toString('latin1', 0, 4) !== 'XL2 ')
    throw new Malformed('it does not begin with XL2');
  const [major, minor] = [file.readUInt16LE(4), file.readUInt16LE(6)];
  if (major !== 1 || minor !== 3)
    throw new Malformed(`it has the format ${major}.${minor}, and only 1.3 is read`);
  const outer = new MessagePack(file.subarray(8));
  const index = asBytes(outer.next(), 'index');
  if (outer.next() !== checksumOf(index)) throw new Malformed('its checksum is wrong');
  const inline = inlineData(outer.rest);
  const entries = new MessagePack(index);
  const [headerFormat, entryFormat] = [entries.next(), entries.next()];
  if (asCount(headerFormat, 'format') > 3 || asCount(entryFormat, 'format') > 3)
    throw new Malformed('it was written by a newer MinIO');
  const count = asCount(entries.next(), 'number of versions');
  if (count > versionsMax) throw new Malformed(`it has more than ${versionsMax} versions`);
  const versions: XlVersion[] = [];
  for (let left = count; left > 0; left--) {
    // The header repeats some fields of the entry.
    entries.next();
    const entry = new MessagePack(asBytes(entries.next(), 'version')).next();
    const version = versionOf(asMap(entry, 'version'), inline);
    if (version !== undefined) versions.push(version);
  }
  if (new Set(versions.map(({ id }) => id)).size < versions.length)
    throw new Malformed('it has two versions with one ID');
  return versions;
}

/** Hashes in pieces, because the memory of WebAssembly never shrinks. */
export function checksumOf(index: Buffer): number {
  const hash = create64();
  for (let at = 0; at < index.length; at += hashedPieceBytes)
    hash.update(index.subarray(at, at + hashedPieceBytes));
  return Number(hash.digest() & 0xffff_ffffn);
}

function inlineData(bytes: Buffer): ReadonlyMap<unknown, unknown> {
  if (bytes.length > 0 && bytes[0] !== 1) throw new Malformed('its data has an unknown format');
  return asMap(bytes.length > 1 ? new MessagePack(bytes.subarray(1)).next() : undefined, 'data');
}

/**
 * Undefined for a version that was deleted, and is kept until a tier or a replica has deleted it
 * too.
 */
function versionOf(
  entry: ReadonlyMap<unknown, unknown>,
  inline: ReadonlyMap<unknown, unknown>,
): XlVersion | undefined {
  const type = entry.get('Type');
  if (type === legacyType) throw new Malformed('it has a version in the format of before 2020');
  if (type !== objectType && type !== markerType)
    throw new Malformed('it has a version of an unknown type');
  const record = asMap(entry.get(type === objectType ? 'V2Obj' : 'DelObj'), 'version');
  const id = uuidOf(record.get('ID')).replace(/^[0-]+$/, 'null');
  const ns = record.get('MTime');
  const modifiedUs = asCount(typeof ns === 'bigint' ? ns / 1_000n : undefined, 'time');
  const internal = new Map(
    lowerCased(record.get('MetaSys')).map(([name, value]) => [name, asBytes(value, 'metadata')]),
  );
  if (internal.has('x-minio-internal-free-version')) return undefined;
  if (internal.get('x-minio-internal-purgestatus')?.length) return undefined;
  if (type === markerType) return { id, modifiedUs };
  const data = inline.get(id);
  const object = {
    ...layoutOf(record),
    inline: data === undefined ? undefined : asBytes(data, 'data'),
    fields: Object.fromEntries(lowerCased(record.get('MetaUsr')).map(([n, v]) => [n, textOf(v)])),
    internal,
  };
  return { id, modifiedUs, object };
}

function layoutOf(record: ReadonlyMap<unknown, unknown>) {
  if (record.get('EcM') !== 1 || record.get('EcN') !== 0)
    throw new Malformed('it describes a fragment of an object on several drives');
  const sizes = asList(record.get('PartSizes'), 'list of parts');
  const parts = asList(record.get('PartNums'), 'list of parts').map((number, at) => ({
    number: asCount(number, 'part number'),
    size: asCount(sizes[at], 'part size'),
  }));
  const size = asCount(record.get('Size'), 'size');
  if (parts.reduce((sum, part) => sum + part.size, 0) !== size)
    throw new Malformed('its parts do not add up to its size');
  const blockBytes = asCount(record.get('EcBSize'), 'block size');
  if (blockBytes < 4_096 || blockBytes > blockBytesMax)
    throw new Malformed('its block size has an unexpected value');
  return { size, parts, blockBytes, dataFolder: uuidOf(record.get('DDir')) };
}

const lowerCased = (map: unknown) =>
  [...asMap(map, 'metadata')].map(([name, value]) => [textOf(name).toLowerCase(), value] as const);

function textOf(value: unknown): string {
  if (typeof value === 'string') return value;
  throw new Malformed('its metadata is not text');
}

function uuidOf(value: unknown): string {
  const bytes = asBytes(value, 'ID');
  if (bytes.length !== 16) throw new Malformed('it has an ID of the wrong length');
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
