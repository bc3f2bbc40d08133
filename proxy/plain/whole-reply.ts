/** Serializes ordinary responses: whole if the body is buffered, otherwise only the head. */
import { Buffer } from 'node:buffer';
import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { giveBack } from '#common';
import type { Reply } from '../exchange.ts';
import { writeLent } from '../send-stream.ts';
import { lowerName } from './header-names.ts';

export interface ReplyFrame {
  readonly method: string;
  readonly connection: string;
  readonly date: string;
}

export interface WholeReply {
  readonly head: string;
  readonly body: string | Buffer;
}

/** Larger bodies go through Node's writer. */
const bodyBytesMax = 65_536;
/** Up to this size, one string of head and body is cheaper than a vectored write. */
const copiedBytesMax = 8_192;
/** Node's rule for header values. Excluding control characters prevents header injection. */
const value = /^[\t\x20-\x7e\x80-\xff]*$/;
/** Headers that Node's writer handles specially. */
const unusual = new Set([
  ...['connection', 'keep-alive', 'transfer-encoding', 'trailer', 'upgrade', 'date'],
]);

/** Undefined if Node's writer must send or reject the response. */
export function wholeReply(reply: Reply, frame: ReplyFrame): WholeReply | undefined {
  const { status, body = '' } = reply;
  if (!(typeof body === 'string' || Buffer.isBuffer(body))) return undefined;
  const bytes = typeof body === 'string' ? Buffer.byteLength(body) : body.length;
  const head = bytes > bodyBytesMax ? undefined : headOf(reply, frame, bytes);
  if (head === undefined) return undefined;
  return { head, body: frame.method === 'HEAD' || isBodiless(status) ? '' : body };
}

/** A lent body is released once the kernel has accepted it. */
export function writeWhole(socket: Socket, { head, body }: WholeReply): void {
  if (body.length === 0) {
    socket.write(head, 'latin1');
    return;
  }
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  if (bytes.length > copiedBytesMax) {
    writeLent(socket, head, bytes);
    return;
  }
  socket.write(head + bytes.toString('latin1'), 'latin1');
  giveBack(bytes);
}

/** The head of a streamed response; undefined as for `wholeReply`. */
export function streamHead(reply: Reply, frame: ReplyFrame): string | undefined {
  return frame.method === 'HEAD' || isBodiless(reply.status) ? undefined : headOf(reply, frame);
}

/** `bytes` is the body's length, if it is known without the headers. */
function headOf({ status, headers }: Reply, frame: ReplyFrame, bytes?: number): string | undefined {
  if (status < 200) return undefined;
  let hasLength = isBodiless(status);
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? 'unknown'}\r\n`;
  for (const name in headers) {
    const lower = lowerName(name);
    const text = `${headers[name]}`;
    if (lower === undefined || unusual.has(lower) || !value.test(text)) return undefined;
    if (lower === 'content-length') hasLength = true;
    head += `${name}: ${text}\r\n`;
  }
  if (!hasLength && bytes === undefined) return undefined;
  if (!hasLength) head += `Content-Length: ${bytes}\r\n`;
  return `${head}Date: ${frame.date}\r\n${frame.connection}\r\n`;
}

export function isBodiless(status: number): boolean {
  return status === 204 || status === 304 || status < 200;
}
