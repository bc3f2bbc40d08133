/** Sends a reply: headers and body in one write where the body is at hand; a stream as fast as the client takes it. */
import { Buffer } from 'node:buffer';
import type { ServerResponse } from 'node:http';
import type { Clock } from '#common';
import type { Reply } from './exchange.ts';
import { sendStream, writeLent } from './send-stream.ts';
import type { WireBody } from './wire-body.ts';

export interface SendOptions {
  /** Of the request. */
  readonly method: string | undefined;
  /** What it said of the connection. */
  readonly connection: string | undefined;
  readonly response: ServerResponse;
  /** The request's. */
  readonly body: WireBody;
  readonly clock: Clock;
  readonly idleMs: number;
  /** How long the connection may be idle afterwards. */
  readonly keepAliveMs: number;
}

/** What is left of a body that is this small is read and dropped; beyond it the connection ends. */
const drainBytesMax = 262_144;
/** How long a client that is still sending is listened to: at most so long without a byte, and so long at all. */
const lingerIdleMs = 2_000;
const lingerMs = 10_000;

/** Returns how many body bytes were sent. Throws when the client left or paused for too long, or the stream broke. */
export async function sendReply(options: SendOptions, reply: Reply): Promise<number> {
  const { response, method, body } = options;
  if (response.destroyed) return 0;
  const isLong = (body.length ?? drainBytesMax + 1) > drainBytesMax;
  const unread = !body.isDone && (isLong || body.isAwaited);
  // Nobody could tell a body that comes after all from the next request. Node ends the connection then, but tells only whom it is let tell.
  // After a half-close Node marks the last response, and would forget the mark without the header.
  const ends = unread || body.isAwaited || Reflect.get(response, '_last') === true;
  if (ends) response.setHeader('connection', 'close');
  const headers = { ...reply.headers, ...(ends ? {} : isImplicitKeepAlive(options)) };
  const content = reply.body ?? '';
  if (typeof content === 'string' || Buffer.isBuffer(content)) {
    const bytes = typeof content === 'string' ? Buffer.byteLength(content) : content.length;
    const plain = hasLength(reply) || isBodiless(reply.status);
    response.writeHead(reply.status, plain ? headers : { ...headers, 'Content-Length': bytes });
    const sends = method !== 'HEAD' && bytes > 0;
    if (unread) await linger(options, sends ? content : '');
    else if (sends && typeof content !== 'string') {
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
  const sent = await sendStream(
    { to: response, clock: options.clock, idleMs: options.idleMs },
    content,
  );
  response.end();
  return sent;
}

/**
 * A connection stays unless somebody says otherwise (RFC 9112 §9.3), so who did not speak of it is not told that it does; but for how long, since
 * clients go by that.
 */
function isImplicitKeepAlive({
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

function isBodiless(status: number): boolean {
  return status === 204 || status === 304 || status < 200;
}

/**
 * Answers while the client is still sending: closing at once would reset the connection and lose the answer with it. So the answer goes
 * out, what still arrives is dropped for a moment, and then the connection ends.
 */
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
