/**
 * A row's index value: packed numbers and metadata, in base64 (docs/formats/device-index.md).
 * Strings leave LevelDB at a fifth of the cost of buffers. Values are padded to multiples of three
 * bytes, so that many can be concatenated and decoded in one call.
 */
import { Buffer } from 'node:buffer';
import { epochOf, inEpoch, type Row } from '#wire';
import { rowKeyOf } from '../../index/keys.ts';
import { finishMix, mix, mixText, murmur1, murmur2 } from '../../mixing.ts';
import type { RowState } from './row-state.ts';

/** In most tables, larger metadata stays only in the log, as LevelDB often rewrites values. */
export const indexedMetaBytesMax = 4096;
/** Enough for an object of 10,000 parts. */
const listedMetaBytesMax = 1024 * 1024;
const settingsBodyBytesMax = 16 * 1024;

/**
 * Rows of these tables are few, and each affects many objects or a whole volume. The index holds
 * their whole content, so that the log and the index are two copies even on a single device.
 */
const settingsTables: ReadonlySet<string> = new Set([
  'account',
  'bucket-name',
  'container',
  'container-fence',
  'container-shards',
  'control-record',
  'dialect-record',
  'object-key',
  'volume',
  'volume-attach',
  'volume-content',
  'volume-index',
  'volume-pin',
]);

/** A listing cannot pass a row whose metadata is lost, and repair needs it to check a copy. */
const listedTables = settingsTables.union(
  new Set(['object', 'object-version', 'upload', 'upload-part']),
);

export const isBodyIndexed = (table: string, bodyLength: number): boolean =>
  bodyLength > 0 && bodyLength <= settingsBodyBytesMax && settingsTables.has(table);

const isMetaIndexed = (key: string, { length }: Buffer): boolean =>
  length <= indexedMetaBytesMax ||
  (length <= listedMetaBytesMax && listedTables.has(rowKeyOf(key).table));

const flagDeleted = 1;
const flagLost = 2;
const flagMetaInLog = 4;
const flagEpoch = 8;
const flagBody = 16;

const atTime = 4;
const atCoordinator = 12;
const atBytes = 16;
const atFile = 24;
const atOffset = 28;
const atMetaCrc = 32;
const atBodyCrc = 36;
const atMetaLength = 40;
const atBodyLength = 44;
const atHeadBytes = 48;
const atFlags = 50;
const fixedBytes = 51;
const epochBytes = 4;

const seed = 0x2545f491;
const scratch = Buffer.alloc(
  fixedBytes + epochBytes + listedMetaBytesMax + settingsBodyBytesMax + 3,
);
const scratchView = viewOf(scratch);

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** The checksum covers the key, to detect misplaced entries. `before` continues a prefix's sum. */
export function sumOfKey(text: string, before = seed): number {
  return mixText(before, text);
}

function sumOf(keySum: number, view: DataView, start: number, end: number): number {
  let sum = keySum;
  let at = start + 4;
  for (; at + 4 <= end; at += 4) sum = mix(sum, view.getInt32(at, true), murmur1, murmur2);
  for (; at < end; at++) sum = mix(sum, view.getUint8(at), murmur1, murmur2);
  return finishMix(sum, end - start);
}

export function encodeRowState(key: string, state: RowState): string {
  const { meta, body, version } = state;
  const inLog = meta === undefined || !isMetaIndexed(key, meta);
  const hasBody = !inLog && body !== undefined && isBodyIndexed(rowKeyOf(key).table, body.length);
  const view = scratchView;
  view.setFloat64(atTime, version.timeUs, true);
  view.setUint32(atCoordinator, version.coordinator, true);
  view.setFloat64(atBytes, state.bytes, true);
  view.setUint32(atFile, state.file, true);
  view.setUint32(atOffset, state.offset, true);
  view.setUint32(atMetaCrc, state.metaCrc, true);
  view.setUint32(atBodyCrc, state.bodyCrc, true);
  view.setUint32(atMetaLength, state.metaLength, true);
  view.setUint32(atBodyLength, state.bodyLength, true);
  view.setUint16(atHeadBytes, state.headBytes, true);
  const flags =
    (state.deleted ? flagDeleted : 0) | (state.lost ? flagLost : 0) | (hasBody ? flagBody : 0);
  const epoch = epochOf(version);
  view.setUint8(atFlags, flags | (inLog ? flagMetaInLog : 0) | (epoch > 0 ? flagEpoch : 0));
  let end = fixedBytes;
  if (epoch > 0) {
    view.setUint32(end, epoch, true);
    end += epochBytes;
  }
  if (!inLog) {
    scratch.set(meta, end);
    end += meta.length;
  }
  if (hasBody) {
    scratch.set(body, end);
    end += body.length;
  }
  for (; end % 3 !== 0; end++) scratch[end] = 0;
  view.setUint32(0, sumOf(sumOfKey(key), view, 0, end), true);
  return scratch.toString('base64', 0, end);
}

/** Undefined if the entry fails its checksum. */
export function decodeRowState(key: string, text: string): RowState | undefined {
  return new RowEntries([text]).state(0, sumOfKey(key));
}

/** The decoded values of several rows. Retaining one row's metadata retains the whole buffer. */
export class RowEntries {
  private readonly bytes: Buffer;
  private readonly view: DataView;
  private readonly ends: number[] = [];

  constructor(texts: readonly string[]) {
    let end = 0;
    for (const text of texts) {
      end += bytesOf(text);
      this.ends.push(end);
    }
    const joined = texts.length === 1 ? (texts[0] ?? '') : texts.join('');
    const bytes = Buffer.from(joined, 'base64');
    // Invalid base64 shifts all later values, so each is then decoded separately.
    this.bytes = bytes.length === end ? bytes : Buffer.concat(texts.map(decodeAlone));
    this.view = viewOf(this.bytes);
  }

  /** Undefined if the entry fails its checksum. */
  state(index: number, keySum: number): RowState | undefined {
    const { view } = this;
    const start = this.startOf(index);
    if (!this.isGood(index, keySum)) return undefined;
    const flags = view.getUint8(start + atFlags);
    return {
      version: this.versionAt(start),
      deleted: (flags & flagDeleted) !== 0,
      lost: (flags & flagLost) !== 0,
      bytes: view.getFloat64(start + atBytes, true),
      file: view.getUint32(start + atFile, true),
      offset: view.getUint32(start + atOffset, true),
      headBytes: view.getUint16(start + atHeadBytes, true),
      metaLength: view.getUint32(start + atMetaLength, true),
      metaCrc: view.getUint32(start + atMetaCrc, true),
      bodyLength: view.getUint32(start + atBodyLength, true),
      bodyCrc: view.getUint32(start + atBodyCrc, true),
      meta: this.metaAt(start),
      body: (flags & flagBody) === 0 ? undefined : this.bodyAt(start),
    };
  }

  /** The fast path of scans. Undefined if the entry is corrupt or its metadata is in the log. */
  row(index: number, keySum: number, sort: string): Row | undefined {
    if (!this.isGood(index, keySum)) return undefined;
    const start = this.startOf(index);
    const meta = this.metaAt(start);
    if (meta === undefined) return undefined;
    return {
      sort,
      version: this.versionAt(start),
      deleted: (this.view.getUint8(start + atFlags) & flagDeleted) !== 0,
      meta,
      bytes: this.view.getFloat64(start + atBytes, true),
      bodyLength: this.view.getUint32(start + atBodyLength, true),
    };
  }

  private startOf(index: number): number {
    return index === 0 ? 0 : (this.ends[index - 1] ?? 0);
  }

  private isGood(index: number, keySum: number): boolean {
    const start = this.startOf(index);
    const end = this.ends[index] ?? start;
    if (end - start < fixedBytes) return false;
    return sumOf(keySum, this.view, start, end) === this.view.getUint32(start, true);
  }

  private versionAt(start: number): Row['version'] {
    const version = {
      timeUs: this.view.getFloat64(start + atTime, true),
      coordinator: this.view.getUint32(start + atCoordinator, true),
    };
    return this.hasEpoch(start)
      ? inEpoch(version, this.view.getUint32(start + fixedBytes, true))
      : version;
  }

  private hasEpoch(start: number): boolean {
    return (this.view.getUint8(start + atFlags) & flagEpoch) !== 0;
  }

  private metaAt(start: number): Buffer | undefined {
    if ((this.view.getUint8(start + atFlags) & flagMetaInLog) !== 0) return undefined;
    const from = this.contentAt(start);
    return this.bytes.subarray(from, from + this.view.getUint32(start + atMetaLength, true));
  }

  private bodyAt(start: number): Buffer {
    const from = this.contentAt(start) + this.view.getUint32(start + atMetaLength, true);
    return this.bytes.subarray(from, from + this.view.getUint32(start + atBodyLength, true));
  }

  private contentAt(start: number): number {
    return start + fixedBytes + (this.hasEpoch(start) ? epochBytes : 0);
  }
}

function bytesOf(text: string): number {
  return (text.length >>> 2) * 3;
}

/** Returns zeroes for invalid base64, which then fail the checksum. */
function decodeAlone(text: string): Buffer {
  const bytes = Buffer.from(text, 'base64');
  const isWhole = text.length % 4 === 0 && bytes.length === bytesOf(text);
  return isWhole ? bytes : Buffer.alloc(bytesOf(text));
}
