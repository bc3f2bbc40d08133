/**
 * Accepts unencoded non-ASCII bytes in request targets, as Swift does for old clients. Node's
 * parser rejects them in every mode, so the repair starts from its error:
 *
 * 1. The parser reports the offset of the byte within a target. It has framed all earlier messages
 *    itself, so nothing here guesses where a message begins.
 * 2. In that line only, non-ASCII bytes become `%XX` (RFC 3986). No other byte changes, so an
 *    intermediary sees the same messages.
 * 3. The line and all later bytes go to a new parser through a `ReencodedSocket`.
 *
 * Still rejected: a target without a leading `/`, control characters, and a line that began in an
 * earlier packet, arrives while a response is pending, or exceeds the header limit.
 */
import { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

export interface ParserFailure {
  readonly code?: string | undefined;
  readonly bytesParsed?: number | undefined;
  readonly rawPacket?: unknown;
}

const lineEnd = 0x0a;
// None of these methods is the suffix of another, so a partial method never matches.
const lineStart = /^(?:GET|HEAD|PUT|POST|DELETE|COPY|OPTIONS) \/[\x21-\x7e]*$/;

/** The packet from the start of the request line; undefined if the error has another cause. */
export function rejectedRequestLine({
  code,
  bytesParsed,
  rawPacket,
}: ParserFailure): Buffer | undefined {
  if (code !== 'HPE_INVALID_URL' || bytesParsed === undefined || !Buffer.isBuffer(rawPacket))
    return undefined;
  if ((rawPacket[bytesParsed] ?? 0) < 0x80) return undefined;
  const start = bytesParsed === 0 ? 0 : rawPacket.lastIndexOf(lineEnd, bytesParsed - 1) + 1;
  if (!lineStart.test(rawPacket.toString('latin1', start, bytesParsed))) return undefined;
  return rawPacket.subarray(start);
}

export function encodeLine(bytes: Buffer): Buffer {
  const end = bytes.indexOf(lineEnd);
  const line = bytes.toString('latin1', 0, end < 0 ? undefined : end);
  const encoded = line.replace(/[\x80-\xff]/g, percent);
  return Buffer.concat([Buffer.from(encoded, 'latin1'), end < 0 ? nothing : bytes.subarray(end)]);
}

const nothing = Buffer.alloc(0);

function percent(byte: string): string {
  return `%${byte.charCodeAt(0).toString(16).toUpperCase()}`;
}

/** Feeds a new parser the percent-encoded request line, then the socket's further bytes. */
export class ReencodedSocket extends Duplex {
  private readonly socket: Socket;
  private readonly lineBytesMax: number;
  private line: Buffer | undefined;
  private isReleased = false;

  constructor(socket: Socket, line: Buffer, lineBytesMax: number) {
    super({ allowHalfOpen: true });
    this.socket = socket;
    this.lineBytesMax = lineBytesMax;
    takeOver(socket);
    socket.on('data', (chunk: Buffer) => this.arrived(chunk));
    socket.on('end', () => this.push(null));
    socket.on('error', (error) => this.destroy(error));
    socket.on('close', () => this.destroy());
    socket.on('timeout', () => this.emit('timeout'));
    if ('encrypted' in socket) Object.defineProperty(this, 'encrypted', { value: true });
    if (socket.destroyed) this.destroy();
    this.line = nothing;
    this.arrived(line);
    socket.resume();
  }

  private arrived(chunk: Buffer): void {
    let bytes = chunk;
    if (this.line !== undefined) {
      const all = Buffer.concat([this.line, chunk]);
      // An oversized line is passed on unchanged, for the parser to reject.
      const isWhole = all.includes(lineEnd) || all.length > this.lineBytesMax;
      this.line = isWhole ? undefined : all;
      if (!isWhole) return;
      bytes = encodeLine(all);
    }
    if (!this.push(bytes)) this.socket.pause();
  }

  override _read(): void {
    this.socket.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.socket.write(chunk, done);
  }

  override _final(done: () => void): void {
    this.socket.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.isReleased) this.socket.destroy();
    done(error);
  }

  /** Detaches the socket, and returns it with the unread bytes. */
  release(): { readonly socket: Socket; readonly rest: readonly Buffer[] } {
    const rest: Buffer[] = [];
    for (let chunk: unknown = this.read(); chunk !== null; chunk = this.read())
      if (Buffer.isBuffer(chunk)) rest.push(chunk);
    this.isReleased = true;
    this.destroy();
    return { socket: this.socket, rest };
  }

  // The other socket members that Node's server and the stages use.

  readonly setTimeout = (ms: number): this => {
    this.socket.setTimeout(ms);
    return this;
  };

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  get localPort(): number | undefined {
    return this.socket.localPort;
  }

  get remoteAddress(): string | undefined {
    return this.socket.remoteAddress;
  }
}

/** Wraps the socket, or replaces its wrapper when another request line needs encoding. */
export function reencode(
  socket: Socket | ReencodedSocket,
  line: Buffer,
  lineBytesMax: number,
): ReencodedSocket {
  if (!(socket instanceof ReencodedSocket)) return new ReencodedSocket(socket, line, lineBytesMax);
  const { socket: bare, rest } = socket.release();
  return new ReencodedSocket(bare, Buffer.concat([line, ...rest]), lineBytesMax);
}

/** Sockets whose first parser is abandoned. Its errors, including timeouts, are ignored. */
const takenOver = new WeakSet<object>();

export function isReencoded(socket: object): boolean {
  return takenOver.has(socket);
}

/** Removes the socket's listeners, except the listeners that clean up after its close. */
function takeOver(socket: Socket): void {
  // Adding a data listener makes Node's parser release the handle that it reads directly.
  socket.on('data', () => undefined);
  for (const event of ['data', 'end', 'error', 'drain', 'timeout', 'pause', 'resume'])
    socket.removeAllListeners(event);
  takenOver.add(socket);
}
