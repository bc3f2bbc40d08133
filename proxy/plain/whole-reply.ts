/** Ordinary answers as the bytes that go over the wire: all of one whose body is at hand, the head of one whose body comes in pieces. */
import { Buffer } from 'node:buffer';
import { STATUS_CODES } from 'node:http';
import type { Reply } from '../exchange.ts';
import { lowerName } from './header-names.ts';

export interface ReplyFrame {
  readonly method: string;
  /** Header lines about the connection, each with its end. */
  readonly connection: string;
  /** The value of `Date`. */
  readonly date: string;
}

/** Larger ones are not worth copying. */
const bodyBytesMax = 65_536;
/** What may stand in a value, as Node has it: no control characters, so nobody ends a line. */
const value = /^[\t\x20-\x7e\x80-\xff]*$/;
/** Node has something to say on these itself. */
const unusual = new Set([
  ...['connection', 'keep-alive', 'transfer-encoding', 'trailer', 'upgrade', 'date'],
]);

/** Undefined when Node's own writer is to send it, or to refuse it. */
export function wholeReply(reply: Reply, frame: ReplyFrame): Buffer | undefined {
  const { status, body = '' } = reply;
  if (!(typeof body === 'string' || Buffer.isBuffer(body))) return undefined;
  const bytes = typeof body === 'string' ? Buffer.byteLength(body) : body.length;
  const head = bytes > bodyBytesMax ? undefined : headOf(reply, frame, bytes);
  if (head === undefined) return undefined;
  const sent = frame.method === 'HEAD' || isBodiless(status) ? 0 : bytes;
  const whole = Buffer.allocUnsafe(head.length + sent);
  whole.write(head, 'latin1');
  if (sent > 0 && typeof body === 'string') whole.write(body, head.length);
  else if (sent > 0 && typeof body !== 'string') body.copy(whole, head.length);
  return whole;
}

/** The same for the head of an answer whose body is a stream. */
export function streamHead(reply: Reply, frame: ReplyFrame): string | undefined {
  return frame.method === 'HEAD' || isBodiless(reply.status) ? undefined : headOf(reply, frame);
}

/** `bytes`: the body's length, where it is known apart from the headers. */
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

function isBodiless(status: number): boolean {
  return status === 204 || status === 304;
}
