/** Converts header values between UTF-8 text and Node's one character per byte (latin1). */
import { Buffer, isUtf8 } from 'node:buffer';

// biome-ignore lint/suspicious/noControlCharactersInRegex: bytes beyond ASCII and the rest.
const ascii = /^[\x00-\x7f]*$/;
/** The first lone surrogate that escapes a byte. */
const escapes = 0xdc00;

/** `trim()` would take byte A0 for a no-break space, and so cut `à` (C3 A0) in half. */
export function trimBlanks(value: string): string {
  let start = 0;
  let end = value.length;
  while (start < end && isBlank(value.charCodeAt(start))) start++;
  while (end > start && isBlank(value.charCodeAt(end - 1))) end--;
  return value.slice(start, end);
}

function isBlank(byte: number): boolean {
  return byte === 0x20 || (byte >= 0x09 && byte <= 0x0d);
}

/** Invalid UTF-8 becomes lone surrogates, as with Python's `surrogateescape`, and round-trips. */
export function textOfHeader(value: string): string {
  if (ascii.test(value)) return value;
  const bytes = Buffer.from(value, 'latin1');
  if (isUtf8(bytes)) return bytes.toString('utf8');
  let text = '';
  for (let at = 0; at < bytes.length;) {
    const length = letterBytes(bytes, at);
    text +=
      length === 0
        ? String.fromCharCode(escapes + (bytes[at] ?? 0))
        : bytes.toString('utf8', at, at + length);
    at += Math.max(1, length);
  }
  return text;
}

/** The length of the UTF-8 sequence at `at`; 0 if it is invalid. */
function letterBytes(bytes: Buffer, at: number): number {
  for (let length = 1; length <= 4 && at + length <= bytes.length; length++)
    if (isUtf8(bytes.subarray(at, at + length))) return length;
  return 0;
}

export function headerOfText(text: string): string {
  if (ascii.test(text)) return text;
  if (!/[\udc80-\udcff]/.test(text)) return Buffer.from(text, 'utf8').toString('latin1');
  let value = '';
  for (const letter of text) {
    const code = letter.codePointAt(0) ?? 0;
    value +=
      code >= escapes + 0x80 && code <= escapes + 0xff
        ? String.fromCharCode(code - escapes)
        : Buffer.from(letter, 'utf8').toString('latin1');
  }
  return value;
}
