/**
 * The HTTP fast path. It avoids the objects that Node's server allocates for each request, about a
 * fifth of the cost of a small request.
 *
 * 1. Incoming bytes are a request head or part of the previous request's body.
 * 2. An unusual head (`read-head.ts`) hands the connection to Node's server permanently.
 * 3. One request is served at a time, and the connection pauses while later requests wait. The
 *    socket reads into a buffer that all connections share, or straight into a body's chunk.
 * 4. A buffered response is sent in one write, and a stream of known length piece by piece. Node's
 *    writer sends all other responses, and any response to a client that is still sending.
 */
import { Buffer } from 'node:buffer';
import { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type Clock, giveBack, readInto } from '#common';
import type { Exchange, Reply } from '../exchange.ts';
import { sendReply } from '../send-reply.ts';
import { discardBody, sendStream } from '../send-stream.ts';
import type { ProxySettings } from '../settings.ts';
import { heldBytesMax, type WireBody } from '../wire-body.ts';
import { PlainBody } from './plain-body.ts';
import { type PlainHead, readPlainHead } from './read-head.ts';
import { startTogether } from './start-together.ts';
import { streamHead, wholeReply, writeWhole } from './whole-reply.ts';

/** A parsed request, from either parser. */
export interface ParsedRequest extends Omit<Exchange, 'transactionId' | 'startedMs'> {
  readonly body: WireBody;
}

/** The destination of a request's response. */
export interface ResponseChannel {
  readonly socket: Socket;
  /** `isLast` closes the connection afterwards. */
  send(reply: Reply, isLast: boolean): Promise<unknown> | undefined;
  cut(): void;
  /** Sends `100 Continue`, before `send`. */
  sendInterim(): void;
}

export interface PlainParts {
  readonly clock: Clock;
  readonly settings: ProxySettings;
  /** Never rejects. */
  readonly answer: (incoming: ParsedRequest, channel: ResponseChannel) => Promise<void>;
  /** Passes the socket to Node's server. `isBehind`: its unread bytes were pipelined. */
  readonly handOver: (socket: Socket, isBehind: boolean) => void;
  /** Rejects a request that was truncated or timed out. */
  readonly refuse: (error: NodeJS.ErrnoException, socket: Socket) => void;
}

/** Node waits this much longer than it advertises, so that no request races with the close. */
const keepAliveSpareMs = 1_000;

export class PlainConnection implements ResponseChannel {
  private readonly parts: PlainParts;
  readonly socket: Socket;
  private readonly secure: boolean;
  private readonly stopReading: () => void;
  /** The buffer of the socket's next read. It stays lent until then, even if the request ends. */
  private target: Buffer | undefined;
  private head: PlainHead | undefined;
  private body: PlainBody | undefined;
  private isAnswering = false;
  private isKeptAlive = false;
  private isLast = false;
  /** The next request arrived before the last request was answered. */
  private isBehind = false;

  constructor(socket: Socket, parts: PlainParts) {
    this.parts = parts;
    this.socket = socket;
    this.secure = 'encrypted' in socket;
    for (const [event, listener] of this.listeners) socket.on(event, listener);
    this.stopReading = readInto(socket, {
      received: (bytes) => this.arrived(bytes),
      target: () => {
        this.target = this.body?.lendTarget();
        return this.target;
      },
      filled: (bytes) => {
        if (this.target !== undefined) this.arrived(this.target.subarray(0, bytes));
        this.releaseTarget();
      },
    });
    socket.setTimeout(parts.settings.headersTimeoutMs);
  }

  get isIdle(): boolean {
    return !this.isAnswering;
  }

  destroy(): void {
    this.socket.destroy();
  }

  send(reply: Reply, isLast: boolean): Promise<unknown> | undefined {
    const { socket, head, body } = this;
    if (head === undefined || body === undefined || !socket.writable)
      return discardBody(reply.body);
    this.isLast = isLast;
    const { clock, settings } = this.parts;
    const { method, headers } = head;
    const hasConnectionHeader = headers.connection !== undefined;
    const connection = connectionLines(hasConnectionHeader, isLast, settings.keepAliveMs);
    const frame = { method, connection, date: dateOf(clock) };
    if (!body.isDone || body.isAwaited) return this.sendByNode(reply, head, body);
    const { body: content } = reply;
    if (typeof content === 'object' && !Buffer.isBuffer(content)) {
      const lines = streamHead(reply, frame);
      if (lines === undefined) return this.sendByNode(reply, head, body);
      const options = { to: socket, clock, idleMs: settings.sendIdleMs, meter: body };
      return sendStream(options, content, lines);
    }
    const whole = wholeReply(reply, frame);
    if (whole === undefined) return this.sendByNode(reply, head, body);
    writeWhole(socket, whole);
    return undefined;
  }

  sendInterim(): void {
    if (this.socket.writable) this.socket.write('HTTP/1.1 100 Continue\r\n\r\n', 'latin1');
  }

  cut(): void {
    this.socket.destroy();
  }

  /** `bytes` are valid only during the call. */
  private arrived(bytes: Buffer): void {
    const { body, socket } = this;
    if (body?.isMalformed === true) return;
    const own = body?.arrived(bytes) ?? 0;
    if (body?.isFull === true) socket.pause();
    this.goPast(bytes, own);
  }

  private goPast(bytes: Buffer, used: number): void {
    const { body, socket } = this;
    if (body?.isMalformed === true) {
      this.parts.refuse(faultOf('HPE_INVALID_CHUNK_SIZE'), socket);
      body.closed();
      return;
    }
    if (used === bytes.length) return;
    const more = used === 0 ? bytes : bytes.subarray(used);
    if (this.isAnswering) {
      // Returned to the socket, which then reports a half-close only after these bytes.
      this.isBehind = true;
      socket.pause().unshift(Buffer.from(more));
    } else this.next(more);
  }

  private releaseTarget(): void {
    if (this.target !== undefined) giveBack(this.target);
    this.target = undefined;
  }

  private next(rest: Buffer): void {
    const { socket, parts } = this;
    const head = readPlainHead(rest, parts.settings.headerBytesMax);
    if (head === undefined) {
      this.leave(rest);
      return;
    }
    const { clock, settings } = parts;
    const { method, url, headers, rawHeaders } = head;
    const body = new PlainBody({ socket, head, clock, idleMs: settings.bodyIdleMs });
    this.head = head;
    this.body = body;
    this.isAnswering = true;
    this.isBehind = false;
    // No pause is needed: most bodies have a reader before the next read.
    if (rest.length > head.bytes)
      this.goPast(rest, head.bytes + body.arrived(rest.subarray(head.bytes)));
    const { secure } = this;
    const incoming = { method, url, headers, rawHeaders, body, peer: socket, secure };
    const start = () => void parts.answer(incoming, this).then(this.answered);
    // A long body needs its reader before more of it is read.
    if ((head.length ?? Number.POSITIVE_INFINITY) > heldBytesMax) start();
    else startTogether(start);
  }

  private readonly answered = (): void => {
    const { socket, body } = this;
    this.isAnswering = false;
    if (socket.destroyed) return;
    if (this.isLast || socket.readableEnded || body?.isMalformed === true) socket.destroySoon();
    else if (socket.writableNeedDrain) {
      socket.pause();
      socket.once('drain', this.goOn);
    } else {
      if (body?.isDone === false) body.abandon();
      this.goOn();
    }
  };

  private readonly goOn = (): void => {
    if (!this.isKeptAlive)
      this.socket.setTimeout(this.parts.settings.keepAliveMs + keepAliveSpareMs);
    this.isKeptAlive = true;
    if (this.socket.isPaused()) this.socket.resume();
  };

  private leave(bytes: Buffer): void {
    const { socket } = this;
    for (const [event, listener] of this.listeners) socket.off(event, listener);
    this.stopReading();
    socket.setTimeout(0);
    socket.pause();
    socket.unshift(Buffer.from(bytes));
    this.parts.handOver(socket, this.isBehind);
    socket.resume();
  }

  private async sendByNode(reply: Reply, head: PlainHead, body: PlainBody): Promise<void> {
    const { socket, parts } = this;
    const { clock, settings } = parts;
    const { sendIdleMs: idleMs, keepAliveMs } = settings;
    const { connection } = head.headers;
    const request = Object.assign(new IncomingMessage(socket), {
      method: head.method,
      httpVersionMajor: 1,
      httpVersionMinor: 1,
    });
    const response = new ServerResponse(request);
    // Otherwise `sendReply` would remove the header, and the client would reuse the connection.
    if (this.isLast) response.shouldKeepAlive = false;
    if (this.isLast) response.setHeader('Connection', 'close');
    else if (connection !== undefined) {
      response.setHeader('Connection', 'keep-alive');
      response.setHeader('Keep-Alive', keepAliveOf(keepAliveMs));
    }
    const drained = () => response.emit('drain');
    response.assignSocket(socket);
    socket.on('drain', drained);
    const finished = new Promise((resolve) =>
      response.once('finish', resolve).once('close', resolve),
    );
    try {
      const { method } = head;
      await sendReply({ method, connection, response, body, clock, idleMs, keepAliveMs }, reply);
      await finished;
    } finally {
      socket.off('drain', drained);
      if (response.socket === socket) response.detachSocket(socket);
      this.isLast ||= response.getHeader('connection') === 'close';
    }
  }

  /** A complete request is still answered after a half-close (RFC 9112 §9.6). */
  private readonly ended = (): void => {
    const isShort = this.isAnswering && this.body?.isDone === false;
    if (isShort) this.parts.refuse(faultOf('HPE_INVALID_EOF_STATE'), this.socket);
    else if (!this.isAnswering) this.socket.end();
  };

  private readonly waited = (): void => {
    if (this.isAnswering) return;
    if (this.head === undefined)
      this.parts.refuse(faultOf('ERR_HTTP_REQUEST_TIMEOUT'), this.socket);
    else this.socket.destroy();
  };

  private readonly closed = (): void => {
    this.releaseTarget();
    this.body?.closed();
  };

  private readonly listeners = [
    ['end', this.ended],
    ['timeout', this.waited],
    ['error', () => this.socket.destroy()],
    ['close', this.closed],
  ] as const;
}

/** An error with the code that Node's server would use. */
function faultOf(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(code), { code });
}

/** The keep-alive headers. `Connection` is sent only if the request had that header. */
function connectionLines(
  hasConnectionHeader: boolean,
  isLast: boolean,
  keepAliveMs: number,
): string {
  if (isLast) return 'Connection: close\r\n';
  const connectionHeader = hasConnectionHeader ? 'Connection: keep-alive\r\n' : '';
  return `${connectionHeader}Keep-Alive: ${keepAliveOf(keepAliveMs)}\r\n`;
}

function keepAliveOf(keepAliveMs: number): string {
  return `timeout=${Math.floor(keepAliveMs / 1000)}`;
}

let dateSecond = 0;
let dateText = '';

/** Cached for one second. */
function dateOf(clock: Clock): string {
  const second = Math.floor(clock.nowUs() / 1_000_000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateText = new Date(second * 1000).toUTCString();
  }
  return dateText;
}
