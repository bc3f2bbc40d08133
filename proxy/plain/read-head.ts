/**
 * Parses ordinary request heads. Any other head, valid or not, goes to Node's parser unchanged;
 * nothing is rejected or repaired here.
 *
 * An ordinary head is complete and has: one of five methods and a path in printable ASCII;
 * HTTP/1.1; CR LF line ends; distinct header names; a host; no `Expect` but `100-continue`; and no
 * body, a `Content-Length` in digits, or an `aws-chunked` body in the chunked transfer coding
 * without a length. Such a head is unambiguous, also for a proxy in front of this server.
 */
import type { Buffer } from 'node:buffer';
import type { IncomingHttpHeaders } from 'node:http';
import { lowerName } from './header-names.ts';

export interface PlainHead {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  /** Name, value, name, value … */
  readonly rawHeaders: readonly string[];
  /** The body's length; undefined for a chunked body. */
  readonly length: number | undefined;
  readonly expectsContinue: boolean;
  readonly bytes: number;
}

// Excludes `#`, which is invalid in a request target.
const requestLine = /^(GET|HEAD|PUT|POST|DELETE) (\/[!"$-~]*) HTTP\/1\.1\r\n/;
const ordinaryValue = /^[\t\x20-\x7e]*$/;
const lengthForm = /^\d{1,15}$/;
const carriageReturn = 0x0d;

/** Headers that affect the connection or the framing. */
const unusual = new Set([
  ...['upgrade', 'te', 'trailer'],
  ...['proxy-connection', 'http2-settings', 'set-cookie'],
]);

/** Undefined if Node's parser must read the head. */
export function readPlainHead(bytes: Buffer, bytesMax: number): PlainHead | undefined {
  const end = bytes.indexOf('\r\n\r\n', 0, 'latin1');
  if (end < 0 || end + 4 > bytesMax) return undefined;
  const text = bytes.toString('latin1', 0, end + 2);
  const [line = '', method = '', url = ''] = requestLine.exec(text) ?? [];
  if (line === '') return undefined;
  const headers: IncomingHttpHeaders = {};
  const rawHeaders: string[] = [];
  for (let at = line.length; at < text.length;) {
    const next = text.indexOf('\n', at) + 1;
    const colon = text.indexOf(':', at);
    if (colon < 0 || colon > next || text.charCodeAt(next - 2) !== carriageReturn) return undefined;
    const name = text.slice(at, colon);
    const value = text.slice(...withoutBlanks(text, colon + 1, next - 2));
    const lower = lowerName(name);
    if (lower === undefined || unusual.has(lower) || Object.hasOwn(headers, lower))
      return undefined;
    if (!ordinaryValue.test(value)) return undefined;
    headers[lower] = value;
    rawHeaders.push(name, value);
    at = next;
  }
  if (!isOrdinary(headers)) return undefined;
  const isChunked = headers['transfer-encoding'] !== undefined;
  const length = isChunked ? undefined : Number(headers['content-length'] ?? 0);
  const expectsContinue = headers.expect !== undefined;
  return { method, url, headers, rawHeaders, length, expectsContinue, bytes: end + 4 };
}

function isOrdinary(headers: IncomingHttpHeaders): boolean {
  const { host, connection, expect, 'content-length': length } = headers;
  const coding = headers['transfer-encoding'];
  if (host === undefined) return false;
  if (connection !== undefined && connection.toLowerCase() !== 'keep-alive') return false;
  if (expect !== undefined && expect.toLowerCase() !== '100-continue') return false;
  if (coding === undefined) return length === undefined || lengthForm.test(length);
  const isAwsChunked = headers['x-amz-decoded-content-length'] !== undefined;
  return coding === 'chunked' && length === undefined && isAwsChunked;
}

function withoutBlanks(text: string, from: number, to: number): [start: number, end: number] {
  let [start, end] = [from, to];
  while (start < end && isBlank(text.charCodeAt(start))) start += 1;
  while (end > start && isBlank(text.charCodeAt(end - 1))) end -= 1;
  return [start, end];
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09;
}
