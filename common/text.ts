/** Decodes text from users. It fails with the cause, and never substitutes a character. */
import { isUtf8 } from 'node:buffer';
import { Failure } from './failure.ts';

export interface TextOptions {
  /**
   * `keep`, the default, is for formats whose parser deals with line ends (JSON, XML) and for
   * content that is passed on. `lf` turns CRLF and CR into LF: use it before parsing YAML, whose
   * parser does not end a line at a bare CR.
   */
  readonly lineEnds?: 'keep' | 'lf';
}

/**
 * Decodes UTF-8 and UTF-16, with or without a byte order mark, and drops the mark. Single-byte
 * encodings cannot be told apart, so they are refused. `name` begins the message ("settings.yaml",
 * "The request body"), which quotes no content.
 */
export function decodeText(bytes: Uint8Array, name: string, options: TextOptions = {}): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const encoding = encodingOf(buffer);
  if (encoding === 'utf-32') throw unreadable(`${name} is UTF-32: save it as UTF-8`);
  const decoded =
    encoding === 'utf-8' ? decodeUtf8(buffer, name) : decodeUtf16(buffer, name, encoding);
  if (decoded.includes('\0'))
    throw unreadable(`${name} contains NUL bytes, so it is not a text file in UTF-8 or UTF-16`);
  const text = decoded.startsWith('\ufeff') ? decoded.slice(1) : decoded;
  return options.lineEnds === 'lf' ? withLineFeeds(text) : text;
}

/**
 * Turns CRLF and CR into LF. CR CR LF, which converting CRLF a second time leaves, is one line end.
 * Unicode's line ends (NEL, LS, PS) count in a text that has no other line end before its last
 * character; elsewhere they are content.
 */
export function withLineFeeds(text: string): string {
  const fed = text.replace(/\r\r\n|\r\n?/g, '\n');
  return fed.slice(0, -1).includes('\n') ? fed : fed.replace(/[\u0085\u2028\u2029]/g, '\n');
}

/** Without a mark, the zero bytes of the first character decide, as in YAML 1.2, 5.2. */
function encodingOf(bytes: Buffer): 'utf-8' | 'utf-16le' | 'utf-16be' | 'utf-32' {
  if (bytes[0] !== 0 && bytes[1] !== 0 && (bytes[0] ?? 0) < 0xfe) return 'utf-8';
  const start = bytes.toString('hex', 0, 4);
  if (/^(fffe0000|0000feff|(?!00)..000000|000000(?!00)..)$/.test(start)) return 'utf-32';
  if (/^(fffe|(?!00)..00)/.test(start)) return 'utf-16le';
  return /^(feff|00(?!00)..)/.test(start) ? 'utf-16be' : 'utf-8';
}

function decodeUtf8(bytes: Buffer, name: string): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  throw unreadable(
    `${name} is not UTF-8 (line ${firstInvalidLine(bytes)}); it may be Windows-1252 or Latin-1: save it as UTF-8`,
  );
}

function decodeUtf16(bytes: Buffer, name: string, encoding: string): string {
  try {
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (error) {
    throw unreadable(`${name} begins like UTF-16 but is not valid UTF-16: save it as UTF-8`, error);
  }
}

/** A line feed is never part of a longer UTF-8 sequence, so lines can be checked one at a time. */
function firstInvalidLine(bytes: Buffer): number {
  let hasHighByte = false;
  let line = 1;
  for (let at = 0, start = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0;
    hasHighByte ||= byte > 0x7f;
    if (byte !== 0x0a) continue;
    if (hasHighByte && !isUtf8(bytes.subarray(start, at))) break;
    hasHighByte = false;
    start = at + 1;
    line++;
  }
  return line;
}

/** Undefined if the text is not JSON. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

const unreadable = (message: string, cause?: unknown): Failure =>
  new Failure('invalid', 'unreadable-text', message, { cause });
