/** Sends a response: a buffered body in one write, and a stream with backpressure. */

import { Buffer } from 'node:buffer';
import type { ServerResponse } from 'node:http';
import type { Clock } from '#common';
import { type Reply, singleChunk } from './exchange.ts';
import { isBodiless } from './plain/whole-reply.ts';
import { discardBody, sendStream, writeLent } from './send-stream.ts';
import type { WireBody } from './wire-body.ts';

export interface SendOptions {
  readonly method: string | undefined;
  /** The request's `Connection` header. */
  readonly connection: string | undefined;
  readonly response: ServerResponse;
  /** The request's body. */
  readonly body: WireBody;
  readonly clock: Clock;
  readonly idleMs: number;
  /** How long the connection may be idle afterwards. */
  readonly keepAliveMs: number;
}

/** A larger body keeps its request's memory until it is sent, and so needs the idle timeout. */
const wholeBytesMax = 65_536;
/** An unread rest of the body up to this size is drained. A larger rest closes the connection. */
const drainBytesMax = 262_144;
/** The idle and total time limits for draining a client that is still sending. */
const lingerIdleMs = 2_000;
const lingerMs = 10_000;

/** Returns the body bytes sent. Throws if the client disconnects or stalls, or the stream fails. */
export async function sendReply(options: SendOptions, reply: Reply): Promise<number> {
  const { response, method, body } = options;
  if (response.destroyed) return discardBody(reply.body).then(() => 0);
  const isLong = (body.length ?? drainBytesMax + 1) > drainBytesMax;
  const unread = !body.isDone && (isLong || body.isAwaited);
  // A late body would be mistaken for the next request, so the connection must close. The header
  // must be explicit: without it, Node forgets that a half-close made this the last response.
  const ends = unread || body.isAwaited || Reflect.get(response, '_last') === true;
  if (ends) response.setHeader('connection', 'close');
  const headers = { ...reply.headers, ...(ends ? {} : implicitKeepAlive(options)) };
  const content = reply.body ?? '';
  if (typeof content === 'string' || Buffer.isBuffer(content)) {
    const bytes = typeof content === 'string' ? Buffer.byteLength(content) : content.length;
    const plain = hasLength(reply) || isBodiless(reply.status);
    response.writeHead(reply.status, plain ? headers : { ...headers, 'Content-Length': bytes });
    const sends = method !== 'HEAD' && bytes > 0;
    if (unread) await linger(options, sends ? content : '');
    else if (sends && bytes > wholeBytesMax) {
      const whole = typeof content === 'string' ? Buffer.from(content) : content;
      await stream(options, singleChunk(whole));
    } else if (sends && typeof content !== 'string') {
      writeLent(response, undefined, content);
      response.end();
    } else if (sends) response.end(content);
    else response.end();
    return sends ? bytes : 0;
  }
  response.writeHead(reply.status, headers);
  if (method === 'HEAD') {
    response.end();
    return 0;
  }
  return await stream(options, content);
}

async function stream(
  { response, clock, idleMs, body }: SendOptions,
  content: AsyncIterable<Buffer>,
): Promise<number> {
  const sent = await sendStream({ to: response, clock, idleMs, meter: body }, content);
  response.end();
  return sent;
}

/** Persistence is the default (RFC 9112 §9.3), so only its timeout has to be advertised. */
function implicitKeepAlive({
  connection,
  response,
  keepAliveMs,
}: SendOptions): Record<string, string> {
  if (connection !== undefined || !response.shouldKeepAlive) return {};
  response.removeHeader('connection');
  return { 'Keep-Alive': `timeout=${Math.floor(keepAliveMs / 1000)}` };
}

function hasLength({ headers }: Reply): boolean {
  return headers['Content-Length'] !== undefined || headers['content-length'] !== undefined;
}

/** Drains a client that is still sending, since a reset on close would lose the response. */
async function linger(options: SendOptions, content: string | Buffer): Promise<void> {
  const { response, clock, body } = options;
  if (content.length > 0) response.write(content);
  else response.flushHeaders();
  body.abandon();
  let progressMs = clock.monotonicMs();
  const endMs = progressMs + lingerMs;
  await new Promise<void>((resolve) => {
    const check = () => {
      const nowMs = clock.monotonicMs();
      const leftMs = Math.min(progressMs + lingerIdleMs, endMs) - nowMs;
      if (leftMs > 0) timer = clock.after(leftMs, check);
      else resolve();
    };
    let timer = clock.after(lingerIdleMs, check);
    const over = () => {
      timer.cancel();
      resolve();
    };
    const onProgress = () => {
      progressMs = clock.monotonicMs();
    };
    body.listen(onProgress, over);
  });
  response.end();
}
