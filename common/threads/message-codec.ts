/**
 * Plain data as bytes, between threads of one process. V8's own serializer costs several times as
 * much for a small message, and copies all the memory behind a view.
 */
import { Buffer } from 'node:buffer';
import { Failure } from '../failure.ts';

/** Larger buffers travel beside the message. */
export const inlineBufferBytesMax = 16 * 1024;

const tags = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  integer: 4,
  number: 5,
  latin1: 6,
  utf16: 7,
  buffer: 8,
  attached: 9,
  array: 10,
  object: 11,
} as const;

const retainedBytes = 256 * 1024;
/** Below this, a loop is faster than a call into Node. */
const shortChars = 64;
const newKey = 255;

export class MessageEncoder {
  /** The last message is its first `length` bytes. */
  bytes = Buffer.alloc(0);
  length = 0;
  /** The buffers that the last message refers to, but does not contain. */
  readonly attached: Buffer[] = [];
  readonly copied: Buffer[] = [];
  private readonly keys: string[] = [];

  encode(value: unknown): void {
    if (this.bytes.length > retainedBytes) this.bytes = Buffer.alloc(0);
    this.length = 0;
    for (const list of [this.attached, this.copied, this.keys])
      if (list.length > 0) list.length = 0;
    this.value(value);
  }

  private value(value: unknown): void {
    if (typeof value === 'string') this.text(value);
    else if (typeof value === 'number') this.number(value);
    else if (typeof value === 'boolean') this.tag(value ? tags.true : tags.false);
    else if (value === undefined) this.tag(tags.undefined);
    else if (value === null) this.tag(tags.null);
    else if (Array.isArray(value)) {
      this.head(tags.array, value.length);
      for (const item of value) this.value(item);
    } else if (Buffer.isBuffer(value)) this.buffer(value);
    else if (typeof value === 'object' && Object.getPrototypeOf(value) === Object.prototype)
      this.object(value);
    else throw notPlain(value);
  }

  private number(value: number): void {
    if (Object.is(value, value | 0)) {
      this.head(tags.integer, value);
      return;
    }
    this.tag(tags.number, 8);
    this.length = this.bytes.writeDoubleLE(value, this.length);
  }

  private text(text: string): void {
    const start = this.length;
    this.head(tags.latin1, text.length, 2 * text.length);
    const { bytes, length } = this;
    let bits = 0;
    if (text.length < shortChars)
      for (let at = 0; at < text.length; at++) {
        const code = text.charCodeAt(at);
        bytes[length + at] = code;
        bits |= code;
      }
    else if (Buffer.byteLength(text) === text.length) bytes.write(text, length, 'latin1');
    else bits = 256;
    this.length += text.length;
    if (bits < 256) return;
    // Unlike UTF-8, UTF-16 keeps lone surrogates, which the receiver must see in order to refuse
    // them.
    bytes[start] = tags.utf16;
    this.length = length + bytes.write(text, length, 'utf16le');
  }

  private buffer(buffer: Buffer): void {
    if (buffer.length > inlineBufferBytesMax) {
      this.head(tags.attached, this.attached.push(buffer) - 1);
      return;
    }
    this.head(tags.buffer, buffer.length, buffer.length);
    this.bytes.set(buffer, this.length);
    this.length += buffer.length;
    this.copied.push(buffer);
  }

  /** A key is spelled out once in a message, and then named by its number. */
  private object(object: object): void {
    const keys = Object.keys(object);
    this.head(tags.object, keys.length);
    for (const key of keys) {
      const known = this.keys.indexOf(key);
      this.tag(known < 0 ? newKey : known);
      if (known < 0) this.text(key);
      if (known < 0 && this.keys.length < newKey) this.keys.push(key);
      this.value(Reflect.get(object, key));
    }
  }

  private head(tag: number, count: number, followingBytes = 0): void {
    this.tag(tag, 4 + followingBytes);
    this.length = this.bytes.writeInt32LE(count, this.length);
  }

  private tag(tag: number, followingBytes = 0): void {
    const needed = this.length + 1 + followingBytes;
    if (needed > this.bytes.length) {
      const larger = Buffer.allocUnsafeSlow(2 * needed);
      this.bytes.copy(larger, 0, 0, this.length);
      this.bytes = larger;
    }
    this.bytes[this.length++] = tag;
  }
}

const nothing = Buffer.alloc(0);
const none: readonly Buffer[] = [];

export class MessageDecoder {
  private bytes: Buffer = nothing;
  private at = 0;
  private attached = none;
  private readonly keys: string[] = [];

  get end(): number {
    return this.at;
  }

  /** The result does not refer to `bytes`. */
  decode(bytes: Buffer, at: number, attached = none): unknown {
    this.bytes = bytes;
    this.at = at;
    this.attached = attached;
    if (this.keys.length > 0) this.keys.length = 0;
    const value = this.value();
    this.attached = none;
    return value;
  }

  private value(): unknown {
    const { bytes } = this;
    const tag = bytes[this.at++];
    if (tag === tags.undefined) return undefined;
    if (tag === tags.null) return null;
    if (tag === tags.false || tag === tags.true) return tag === tags.true;
    if (tag === tags.number) return bytes.readDoubleLE(this.skip(8));
    const count = bytes.readInt32LE(this.skip(4));
    switch (tag) {
      case tags.integer:
        return count;
      case tags.latin1:
        return bytes.toString('latin1', this.skip(count), this.at);
      case tags.utf16:
        return bytes.toString('utf16le', this.skip(2 * count), this.at);
      case tags.buffer:
        return this.buffer(count);
      case tags.attached:
        return this.attached[count];
      case tags.array:
        return this.array(count);
      default:
        return this.object(count);
    }
  }

  private buffer(length: number): Buffer {
    if (length === 0) return nothing;
    const buffer = Buffer.allocUnsafe(length);
    this.bytes.copy(buffer, 0, this.skip(length), this.at);
    return buffer;
  }

  private array(length: number): unknown[] {
    const array: unknown[] = [];
    while (array.length < length) array.push(this.value());
    return array;
  }

  private object(count: number): object {
    const object: Record<string, unknown> = {};
    for (let left = count; left > 0; left--) {
      const key = this.keys[this.bytes[this.at++] ?? newKey] ?? this.newKey();
      const value = this.value();
      if (key !== '__proto__') object[key] = value;
      else Object.defineProperty(object, key, { value, enumerable: true });
    }
    return object;
  }

  private newKey(): string {
    const key = String(this.value());
    if (this.keys.length < newKey) this.keys.push(key);
    return key;
  }

  /** Returns where the skipped bytes start. */
  private skip(bytes: number): number {
    this.at += bytes;
    return this.at - bytes;
  }
}

function notPlain(value: unknown): Failure {
  const message = 'Only plain data can be sent to another worker. Report this as a bug';
  const facts = { type: Object.prototype.toString.call(value) };
  return new Failure('bug', 'not-transferable', message, { facts });
}
