/** An NBD client like QEMU with `reconnect-delay`, which resends requests after reconnecting. */
import type { Socket } from 'node:net';
import type { Random, VirtualClock } from '#common';
import {
  chunk,
  command,
  initMagic,
  option,
  optionMagic,
  optionReply,
  replyFlagDone,
  requestMagic,
  simpleReplyMagic,
  structuredReplyMagic,
} from '#common/nbd/protocol';
import { End, type HeldBytes, type SimProcess } from './wire.ts';

export interface NbdDiskParts {
  readonly time: VirtualClock;
  readonly random: Random;
  /** Undefined if no server is listening. */
  readonly connect: (client: SimProcess) => Socket | undefined;
  readonly exportName: string;
  /** Reports a protocol violation, which no fault excuses. */
  readonly report: (violation: string) => void;
}

interface Request {
  readonly type: number;
  readonly flags: number;
  readonly offset: number;
  readonly length: number;
  readonly payload: Buffer | undefined;
  readonly data: Buffer;
  readonly done: (data: Buffer) => void;
}

const retryMs = 500;
const timeoutMs = 2000;
const lateMsMax = 300_000;

/** Buffers a stream and returns it in pieces of a requested size. */
class Incoming {
  private bytes: Buffer = Buffer.alloc(0);
  private waiting: { readonly count: number; readonly give: (piece: Buffer) => void } | undefined;

  push(piece: Buffer): void {
    this.bytes = this.bytes.length === 0 ? piece : Buffer.concat([this.bytes, piece]);
    this.serve();
  }

  take(count: number): Promise<Buffer> {
    return new Promise((give) => {
      this.waiting = { count, give };
      this.serve();
    });
  }

  private serve(): void {
    const { waiting, bytes } = this;
    if (waiting === undefined || bytes.length < waiting.count) return;
    this.waiting = undefined;
    this.bytes = bytes.subarray(waiting.count);
    waiting.give(bytes.subarray(0, waiting.count));
  }
}

/** The kernel closes sockets even after their process has died. */
const kernel: SimProcess = { isAlive: true, run: (what) => what() };

export class NbdDisk {
  /** False once the guest has ended. Its pending requests then never complete. */
  private isAlive = true;
  sizeBytes = 0;
  /** Called after each reconnect. */
  onReturn: () => void = () => undefined;
  private isReturning = false;
  private readonly parts: NbdDiskParts;
  private socket: Socket | undefined;
  private isReady = false;
  /** The server has answered a read or write on this connection. */
  private isUsed = false;
  private stalled: Socket | undefined;
  private readonly abandoned = new Set<HeldBytes>();
  private cookie = 0;
  private readonly unanswered = new Map<number, Request>();
  private readonly onReady = Promise.withResolvers<void>();

  constructor(parts: NbdDiskParts) {
    this.parts = parts;
    this.begin();
  }

  /** Resolves after the first handshake. */
  get ready(): Promise<void> {
    return this.onReady.promise;
  }

  read(offset: number, length: number): Promise<Buffer> {
    return this.call(command.read, offset, length);
  }

  async write(offset: number, payload: Buffer, flags = 0): Promise<void> {
    await this.call(command.write, offset, payload.length, { payload, flags });
  }

  async zero(offset: number, length: number, how: 'trim' | 'zeroes'): Promise<void> {
    await this.call(how === 'trim' ? command.trim : command.writeZeroes, offset, length);
  }

  async flush(): Promise<void> {
    await this.call(command.flush, 0, 0);
  }

  /** Sends DISC. All requests must have completed. */
  leave(): void {
    if (this.isReady) this.send(this.encode(command.disconnect, { offset: 0, length: 0 }, 0, 0));
    this.socket?.end();
    this.end();
  }

  /** Drops the connection, sometimes in the middle of a write's payload. */
  vanish(): void {
    const { socket, parts } = this;
    if (this.isReady && parts.random.below(2) === 0) {
      const half = this.encode(command.write, { offset: 0, length: 4096 }, 0, 0);
      this.send(Buffer.concat([half, Buffer.alloc(1 + parts.random.below(4000), 0xee)]));
    }
    socket?.destroy();
    this.end();
  }

  /** A client that has ended retransmits nothing. */
  private end(): void {
    this.isAlive = false;
    for (const held of this.abandoned) held.close();
    this.abandoned.clear();
  }

  /**
   * The path breaks, and the client times out and reconnects. What it has sent meanwhile arrives up
   * to minutes later. `evenUnused` is for a gateway without multi-conn.
   */
  abandon(evenUnused: boolean): void {
    const { socket, parts } = this;
    const { time, random } = parts;
    if (!(socket instanceof End) || socket === this.stalled || !this.isAlive) return;
    if (!this.isReady || !(this.isUsed || evenUnused)) return;
    const held = socket.hold();
    this.stalled = socket;
    this.abandoned.add(held);
    const late = (then: () => void) => time.after(random.unit() ** 4 * lateMsMax, then);
    const close = () => void (this.abandoned.delete(held) && held.close());
    time.after(timeoutMs * (1.1 + random.unit()), () => {
      socket.destroy();
      late(() => {
        if (this.abandoned.has(held)) held.deliverData();
        if (random.below(2) === 0) close();
        else late(close);
      });
    });
  }

  /** Breaks the connection. The client then reconnects. */
  cut(): void {
    if (this.socket !== this.stalled) this.socket?.destroy();
  }

  private call(
    type: number,
    offset: number,
    length: number,
    more: { readonly payload?: Buffer; readonly flags?: number } = {},
  ): Promise<Buffer> {
    const { payload, flags = 0 } = more;
    return new Promise((done) => {
      const data = Buffer.alloc(type === command.read ? length : 0);
      this.submit({ type, flags, offset, length, payload, data, done });
    });
  }

  private submit(request: Request): void {
    const cookie = ++this.cookie;
    this.unanswered.set(cookie, request);
    if (this.isReady) this.sendRequest(cookie, request);
  }

  private sendRequest(cookie: number, request: Request): void {
    const header = this.encode(request.type, request, request.flags, cookie);
    const { payload } = request;
    // Every other payload arrives in two pieces, so that other work falls between them.
    const cut = cookie % 2 === 0 ? (payload?.length ?? 0) >> 1 : undefined;
    this.send(payload === undefined ? header : Buffer.concat([header, payload.subarray(0, cut)]));
    if (payload !== undefined && cut !== undefined) this.send(payload.subarray(cut));
  }

  private encode(
    type: number,
    range: { readonly offset: number; readonly length: number },
    flags: number,
    cookie: number,
  ): Buffer {
    const header = Buffer.alloc(28);
    header.writeUInt32BE(requestMagic, 0);
    header.writeUInt16BE(flags, 4);
    header.writeUInt16BE(type, 6);
    header.writeUInt32BE(cookie, 12);
    header.writeUInt32BE(range.offset, 20);
    header.writeUInt32BE(range.length, 24);
    return header;
  }

  private send(bytes: Buffer): void {
    if (this.socket?.writable === true) this.socket.write(bytes);
  }

  private begin(): void {
    if (!this.isAlive) return;
    const { time, random, connect } = this.parts;
    const reconnect = () => void time.after(retryMs * (0.5 + random.unit()), () => this.begin());
    const socket = connect(kernel);
    if (socket === undefined) {
      reconnect();
      return;
    }
    this.socket = socket;
    const incoming = new Incoming();
    socket.on('data', (piece: Buffer) => incoming.push(piece));
    socket.on('error', () => undefined);
    socket.on('end', () => socket.destroy());
    socket.once('close', () => {
      this.isReady = false;
      this.isUsed = false;
      reconnect();
    });
    this.talk(socket, incoming).catch((error: unknown) => {
      this.parts.report(`an NBD client does not understand: ${String(error)}`);
    });
  }

  private async talk(socket: Socket, incoming: Incoming): Promise<void> {
    const isStructured = this.parts.random.below(2) === 0;
    if (!(await this.shakeHands(incoming, isStructured))) {
      socket.destroy();
      return;
    }
    this.isReady = true;
    this.onReady.resolve();
    // Resent requests get new cookies, so that a stale reply cannot match them.
    const resent = [...this.unanswered.values()];
    this.unanswered.clear();
    for (const request of resent) this.submit(request);
    if (this.isReturning) this.onReturn();
    this.isReturning = true;
    for (;;) await this.answer(incoming);
  }

  /** False if the server rejects the export. */
  private async shakeHands(incoming: Incoming, isStructured: boolean): Promise<boolean> {
    const greeting = await incoming.take(18);
    if (!greeting.subarray(0, 8).equals(initMagic)) throw new Error('no greeting');
    this.send(Buffer.from([0, 0, 0, 3]));
    if (isStructured) {
      this.send(encodeOption(option.structuredReply, Buffer.alloc(0)));
      await this.optionReply(incoming);
    }
    const name = Buffer.from(this.parts.exportName);
    const data = Buffer.alloc(name.length + 6);
    data.writeUInt32BE(name.length, 0);
    name.copy(data, 4);
    this.send(encodeOption(option.go, data));
    for (;;) {
      const { type, data: told } = await this.optionReply(incoming);
      if (type === optionReply.ack) return true;
      if (type !== optionReply.info) return false;
      if (told.readUInt16BE(0) === 0) this.sizeBytes = Number(told.readBigUInt64BE(2));
    }
  }

  private async optionReply(incoming: Incoming): Promise<{ type: number; data: Buffer }> {
    const header = await incoming.take(20);
    const data = await incoming.take(header.readUInt32BE(16));
    return { type: header.readUInt32BE(12), data };
  }

  private async answer(incoming: Incoming): Promise<void> {
    const magic = (await incoming.take(4)).readUInt32BE(0);
    if (magic === simpleReplyMagic) {
      const rest = await incoming.take(12);
      const cookie = rest.readUInt32BE(8);
      const request = this.requestOf(cookie);
      if (rest.readUInt32BE(0) !== 0) return this.repeat(cookie, request);
      if (request.type === command.read) (await incoming.take(request.length)).copy(request.data);
      return this.finish(cookie, request);
    }
    if (magic !== structuredReplyMagic) throw new Error('no reply');
    const rest = await incoming.take(16);
    const cookie = rest.readUInt32BE(8);
    const data = await incoming.take(rest.readUInt32BE(12));
    const request = this.requestOf(cookie);
    const type = rest.readUInt16BE(2);
    if (type === chunk.error) return this.repeat(cookie, request);
    if (type === chunk.offsetData)
      data.copy(request.data, data.readUInt32BE(4) - request.offset, 8);
    if ((rest.readUInt16BE(0) & replyFlagDone) !== 0) this.finish(cookie, request);
  }

  private requestOf(cookie: number): Request {
    const request = this.unanswered.get(cookie);
    if (request === undefined) throw new Error('an answer to no question');
    return request;
  }

  private finish(cookie: number, request: Request): void {
    this.unanswered.delete(cookie);
    this.isUsed ||= request.type !== command.flush;
    if (this.isAlive) request.done(request.data);
  }

  /** Retries after an error, like a guest that is paused and then resumed. */
  private repeat(cookie: number, request: Request): void {
    const { time } = this.parts;
    this.errors += 1;
    time.after(retryMs, () => {
      if (this.unanswered.get(cookie) !== request || !this.isAlive) return;
      this.unanswered.delete(cookie);
      this.submit(request);
    });
  }

  /** The number of error replies. */
  errors = 0;
}

function encodeOption(code: number, data: Buffer): Buffer {
  const header = Buffer.alloc(16);
  optionMagic.copy(header, 0);
  header.writeUInt32BE(code, 8);
  header.writeUInt32BE(data.length, 12);
  return Buffer.concat([header, data]);
}
