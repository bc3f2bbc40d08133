/** Reads MessagePack from a file that may be damaged. Its depth and size are bounded. */
import { textOfHeader } from '#common/http/header-text';

const depthMax = 16;
/** A version of 10,000 parts has about 50,000 values. */
const valuesMax = 500_000;

/** The reason why a file of MinIO cannot be decoded. It never quotes the content. */
export class Malformed extends Error {}

export class MessagePack {
  private readonly bytes: Buffer;
  private at = 0;
  private values = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  get rest(): Buffer {
    return this.bytes.subarray(this.at);
  }

  /** A map becomes a `Map`, an integer of 64 bits a `bigint`, and an extension a `Buffer`. */
  next(depth = 0): unknown {
    if (depth > depthMax) throw new Malformed('its values are nested too deeply');
    if (++this.values > valuesMax) throw new Malformed('it has too many values');
    const type = this.unsigned(1);
    if (type < 0x80) return type;
    if (type < 0x90) return this.map(type - 0x80, depth);
    if (type < 0xa0) return this.array(type - 0x90, depth);
    if (type < 0xc0) return this.text(type - 0xa0);
    if (type >= 0xe0) return type - 0x100;
    if (type >= 0xde) return this.map(this.unsigned(2 << (type - 0xde)), depth);
    if (type >= 0xdc) return this.array(this.unsigned(2 << (type - 0xdc)), depth);
    if (type >= 0xd9) return this.text(this.unsigned(1 << (type - 0xd9)));
    if (type >= 0xd4) return this.take(1 + (1 << (type - 0xd4)));
    if (type >= 0xca) return this.number(type);
    if (type >= 0xc7) return this.take(1 + this.unsigned(1 << (type - 0xc7)));
    if (type >= 0xc4) return this.take(this.unsigned(1 << (type - 0xc4)));
    if (type === 0xc1) throw new Malformed('it has a value of an unknown type');
    return type === 0xc0 ? undefined : type === 0xc3;
  }

  /** Go's strings hold the bytes of headers, which need not be UTF-8. */
  private text(length: number): string {
    return textOfHeader(this.take(length).toString('latin1'));
  }

  private number(type: number): number | bigint {
    if (type === 0xca) return this.take(4).readFloatBE();
    if (type === 0xcb) return this.take(8).readDoubleBE();
    if (type === 0xcf) return this.take(8).readBigUInt64BE();
    if (type === 0xd3) return this.take(8).readBigInt64BE();
    if (type < 0xcf) return this.unsigned(1 << (type - 0xcc));
    const length = 1 << (type - 0xd0);
    return this.take(length).readIntBE(0, length);
  }

  private array(length: number, depth: number): unknown[] {
    const items: unknown[] = [];
    while (items.length < length) items.push(this.next(depth + 1));
    return items;
  }

  private map(size: number, depth: number): ReadonlyMap<unknown, unknown> {
    if (size === 0) return emptyMap;
    const entries = new Map<unknown, unknown>();
    for (let left = size; left > 0; left--) entries.set(this.next(depth + 1), this.next(depth + 1));
    return entries;
  }

  private unsigned(length: number): number {
    return this.take(length).readUIntBE(0, length);
  }

  private take(length: number): Buffer {
    if (length > this.bytes.length - this.at) throw new Malformed('it ends too early');
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }
}

const emptyMap: ReadonlyMap<unknown, unknown> = new Map();
const unexpected = (what: string) => new Malformed(`its ${what} has an unexpected value`);

/** Go writes an empty map, list or byte string as nil. */
export function asMap(value: unknown, what: string): ReadonlyMap<unknown, unknown> {
  if (value instanceof Map || value === undefined) return value ?? emptyMap;
  throw unexpected(what);
}

export function asList(value: unknown, what: string): readonly unknown[] {
  if (Array.isArray(value) || value === undefined) return value ?? [];
  throw unexpected(what);
}

export function asBytes(value: unknown, what: string): Buffer {
  if (Buffer.isBuffer(value) || value === undefined) return value ?? Buffer.alloc(0);
  throw unexpected(what);
}

export function asCount(value: unknown, what: string): number {
  const count = typeof value === 'bigint' ? Number(value) : value;
  if (typeof count === 'number' && Number.isSafeInteger(count) && count >= 0) return count;
  throw unexpected(what);
}
