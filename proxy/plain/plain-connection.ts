/**
 * A connection whose requests are read here rather than by Node's HTTP server, as long as they are ordinary: that spares the objects which Node makes for
 * each request and answer, about a fifth of what a small one costs.
 *
 * 1. What comes is a request's head, or belongs to the body of the one before.
 * 2. A head that is not ordinary (`read-head.ts`) ends this: Node's server takes the connection over, with those bytes, for good.
 * 3. One request is answered at a time. What comes behind it waits, and the connection is paused.
 *    The socket reads into memory that all connections share, or straight into the chunk that a body is filling.
 * 4. An answer that is whole goes in one write, a stream of known length piece by piece; any other by Node's writer, as does one to a client that is still sending.
 */
import { Buffer } from 'node:buffer';
import { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type Clock, giveBack, readInto } from '#common';
import type { Exchange, Reply } from '../exchange.ts';
import { sendReply } from '../send-reply.ts';
import { sendStream } from '../send-stream.ts';
import type { ProxySettings } from '../settings.ts';
import { heldBytesMax, type WireBody } from '../wire-body.ts';
import { PlainBody } from './plain-body.ts';
import { type PlainHead, readPlainHead } from './read-head.ts';
import { startTogether } from './start-together.ts';
import { streamHead, wholeReply, writeWhole } from './whole-reply.ts';

/** A request as it is read, whoever read it. */
export interface Asked extends Omit<Exchange, 'transactionId' | 'startedMs'> {
  readonly body: WireBody;
}

/** Where its answer goes. */
export interface Way {
  readonly socket: Socket;
  /** `isLast`: the connection ends with it. */
  send(reply: Reply, isLast: boolean): Promise<unknown> | undefined;
  /** There is no answer, or no end to it. */
  cut(): void;
}

export interface PlainParts {
  readonly clock: Clock;
  readonly settings: ProxySettings;
  /** Never fails. */
  readonly answer: (incoming: Asked, channel: Way) => Promise<void>;
  /** Node's server: bytes that were read are in the socket again. `isBehind`: they came before the last request was answered. */
  readonly handOver: (socket: Socket, isBehind: boolean) => void;
  /** Says no to what ended too early, or did not begin in time. */
  readonly refuse: (error: NodeJS.ErrnoException, socket: Socket) => void;
}

/** Node waits so much longer than it tells clients, so that none sends a request into a closing connection. */
const keepAliveSpareMs = 1_000;

export class PlainConnection implements Way {
  private readonly parts: PlainParts;
  readonly socket: Socket;
  private readonly secure: boolean;
  private readonly stopReading: () => void;
  /** The part of a body's chunk that the socket reads into next. It stays lent until then, even if the request has ended. */
  private target: Buffer | undefined;
  private head: PlainHead | undefined;
  private body: PlainBody | undefined;
  private isAnswering = false;
  private isKeptAlive = false;
  private isLast = false;
  /** The next request arrived before the last one was answered. */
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
    if (head === undefined || body === undefined || !socket.writable) return undefined;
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
      return sendStream({ to: socket, clock, idleMs: settings.sendIdleMs }, content, lines);
    }
    const whole = wholeReply(reply, frame);
    if (whole === undefined) return this.sendByNode(reply, head, body);
    writeWhole(socket, whole);
    return undefined;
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

  /** Handles what follows the bytes of the present request. */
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
      // Back into the socket, which then reports a half-close only after these bytes.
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
    // Without a pause: most bodies find their reader before the next read.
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

/** As Node's parser and server name it. */
function faultOf(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(code), { code });
}

/** A connection stays unless somebody says otherwise; who spoke of it is told that it does, and all for how long. */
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

/** The second does not change often. */
function dateOf(clock: Clock): string {
  const second = Math.floor(clock.nowUs() / 1_000_000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateText = new Date(second * 1000).toUTCString();
  }
  return dateText;
}
