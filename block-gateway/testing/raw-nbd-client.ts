/** A raw NBD client that can send arbitrary bytes, valid or not. */
import { connect, type Socket } from 'node:net';
import { volumeId } from './engine-fixture.ts';

export const command = { read: 0, write: 1, disconnect: 2, flush: 3, zero: 6 } as const;

export function u32(...values: number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 4);
  for (const [index, value] of values.entries()) bytes.writeUInt32BE(value, index * 4);
  return bytes;
}

export function option(code: number, data: Buffer, length = data.length): Buffer {
  return Buffer.concat([Buffer.from('IHAVEOPT'), u32(code, length), data]);
}

export function go(name = volumeId): Buffer {
  return option(7, Buffer.concat([u32(name.length), Buffer.from(name), Buffer.alloc(2)]));
}

export interface RequestFields {
  readonly type: number;
  readonly offset?: bigint;
  readonly length?: number;
  readonly flags?: number;
  readonly cookie?: number;
}

export function request({
  type,
  offset = 0n,
  length = 0,
  flags = 0,
  cookie = 0,
}: RequestFields): Buffer {
  const bytes = Buffer.alloc(28);
  bytes.writeUInt32BE(0x25609513, 0);
  bytes.writeUInt16BE(flags, 4);
  bytes.writeUInt16BE(type, 6);
  bytes.writeUInt32BE(cookie, 12);
  bytes.writeBigUInt64BE(offset, 16);
  bytes.writeUInt32BE(length, 24);
  return bytes;
}

export class Client {
  readonly socket: Socket;
  private received: Buffer[] = [];
  private changed = Promise.withResolvers<void>();
  closed = false;

  /** A unix socket's path, or a port of this machine. */
  constructor(at: string | number) {
    this.socket = connect(typeof at === 'string' ? { path: at } : { host: '127.0.0.1', port: at });
    this.socket.on('data', (bytes: Buffer) => {
      this.received.push(bytes);
      this.wake();
    });
    for (const event of ['error', 'close'])
      this.socket.on(event, () => {
        this.closed = true;
        this.wake();
      });
  }

  /** Connects to `nbd+unix:///EXPORT?socket=PATH` and completes the handshake, for `call`. */
  static async open(uri: string): Promise<Client> {
    const { pathname, searchParams } = new URL(uri);
    const client = new Client(searchParams.get('socket') ?? '');
    await client.enter(pathname.slice(1));
    client.received = [];
    return client;
  }

  send(...pieces: Buffer[]): this {
    for (const piece of pieces) this.socket.write(piece);
    return this;
  }

  get bytes(): Buffer {
    return Buffer.concat(this.received);
  }

  /** Waits until `count` bytes have arrived or the server has disconnected. */
  async until(count: number): Promise<Buffer> {
    const length = () => this.received.reduce((sum, bytes) => sum + bytes.length, 0);
    while (length() < count && !this.closed) await this.changed.promise;
    return this.bytes;
  }

  async gone(): Promise<void> {
    await this.until(Number.POSITIVE_INFINITY);
  }

  /** Completes the handshake, and returns the offset at which replies begin. */
  async enter(name = volumeId): Promise<number> {
    this.send(u32(3), go(name));
    // Greeting, export info, block sizes, acknowledgement.
    return (await this.until(18 + 32 + 34 + 20)).length;
  }

  /** Sends one request and returns the reply's data, which only reads have. */
  async call(fields: RequestFields, data?: Buffer): Promise<Buffer | 'refused' | 'closed'> {
    this.received = [];
    this.send(request(fields), ...(data === undefined ? [] : [data]));
    const header = await this.until(16);
    if (header.length < 16) return 'closed';
    if (header.readUInt32BE(4) !== 0) return 'refused';
    const length = 16 + (fields.type === command.read ? (fields.length ?? 0) : 0);
    const reply = await this.until(length);
    return reply.length < length ? 'closed' : reply.subarray(16);
  }

  private wake(): void {
    this.changed.resolve();
    this.changed = Promise.withResolvers<void>();
  }
}
