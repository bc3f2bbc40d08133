/** An NBD client written from the specification, which shares no code with the gateway. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

const requestMagic = 0x25609513;
const simpleReplyMagic = 0x67446698;
const fixedNewstyleNoZeroes = 3;
const optionGo = 7;
const optionReply = { ack: 1, info: 3 } as const;
const infoExport = 0;
const command = { read: 0, write: 1, disconnect: 2, flush: 3, trim: 4 } as const;

function u32(...values: number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 4);
  for (const [at, value] of values.entries()) bytes.writeUInt32BE(value, at * 4);
  return bytes;
}

/** Sends one request at a time. A call rejects on an error reply or a closed connection. */
export class NbdClient {
  sizeBytes = 0;
  private readonly socket: Socket;
  private readonly chunks: AsyncIterator<Buffer>;
  private unread: Buffer = Buffer.alloc(0);
  private last: Promise<unknown> = Promise.resolve();

  private constructor(socket: Socket) {
    this.socket = socket;
    this.chunks = socket[Symbol.asyncIterator]();
  }

  /**
   * `uri` is `nbd://HOST:PORT/EXPORT` or `nbd+unix:///EXPORT?socket=PATH`. The signal closes the
   * socket, as a client's timeout does: the kernel still delivers what was written to it.
   */
  static async connect(uri: string, signal?: AbortSignal): Promise<NbdClient> {
    const { hostname: host, port, pathname, searchParams } = new URL(uri);
    const path = searchParams.get('socket');
    const socket = connect({
      ...(path === null ? { host, port: Number(port), noDelay: true } : { path }),
      ...(signal && { signal }),
    });
    await once(socket, 'connect');
    // A reset between two calls is reported by the next one.
    socket.on('error', () => socket.destroy());
    const client = new NbdClient(socket);
    try {
      await client.negotiate(Buffer.from(decodeURIComponent(pathname.slice(1))));
    } catch (error) {
      socket.destroy();
      throw error;
    }
    return client;
  }

  read(offset: number, length: number): Promise<Buffer> {
    return this.enqueue(command.read, offset, length);
  }

  async write(offset: number, data: Buffer): Promise<void> {
    await this.enqueue(command.write, offset, data.length, data);
  }

  async flush(): Promise<void> {
    await this.enqueue(command.flush, 0, 0);
  }

  async trim(offset: number, length: number): Promise<void> {
    await this.enqueue(command.trim, offset, length);
  }

  /** Resolves once the server has closed its end too. */
  async close(): Promise<void> {
    if (this.socket.destroyed) return;
    this.socket.end(header(command.disconnect, 0, 0));
    await Promise.allSettled([this.chunks.next()]);
    this.socket.destroy();
  }

  private async negotiate(name: Buffer): Promise<void> {
    const greeting = await this.take(18);
    if (greeting.toString('latin1', 0, 16) !== 'NBDMAGICIHAVEOPT')
      throw new Error(`Not an NBD greeting: ${greeting.toString('hex')}`);
    const go = Buffer.concat([u32(name.length), name, Buffer.alloc(2)]);
    const option = [Buffer.from('IHAVEOPT'), u32(optionGo, go.length), go];
    this.socket.write(Buffer.concat([u32(fixedNewstyleNoZeroes), ...option]));
    for (;;) {
      const reply = await this.take(20);
      const [type, data] = [reply.readUInt32BE(12), await this.take(reply.readUInt32BE(16))];
      if (type === optionReply.ack) return;
      if (type !== optionReply.info) throw new Error(`NBD export ${name} was refused: ${data}`);
      if (data.readUInt16BE(0) === infoExport) this.sizeBytes = Number(data.readBigUInt64BE(2));
    }
  }

  private enqueue(type: number, offset: number, length: number, data?: Buffer): Promise<Buffer> {
    const result = this.last.then(async () => {
      this.socket.write(Buffer.concat([header(type, offset, length), ...(data ? [data] : [])]));
      const reply = await this.take(16);
      if (reply.readUInt32BE(0) !== simpleReplyMagic)
        throw new Error(`Not an NBD reply: ${reply.toString('hex')}`);
      const error = reply.readUInt32BE(4);
      if (error !== 0) throw new Error(`NBD command ${type} failed with error ${error}`);
      return await this.take(type === command.read ? length : 0);
    });
    this.last = Promise.allSettled([result]);
    return result;
  }

  private async take(count: number): Promise<Buffer> {
    const pieces = [this.unread];
    for (let length = this.unread.length; length < count;) {
      const { done, value } = await this.chunks.next();
      if (done) throw new Error('The NBD server closed the connection');
      pieces.push(value);
      length += value.length;
    }
    const bytes = Buffer.concat(pieces);
    this.unread = bytes.subarray(count);
    return bytes.subarray(0, count);
  }
}

function header(type: number, offset: number, length: number): Buffer {
  const bytes = Buffer.alloc(28);
  bytes.writeUInt32BE(requestMagic, 0);
  bytes.writeUInt16BE(type, 6);
  bytes.writeBigUInt64BE(BigInt(offset), 16);
  bytes.writeUInt32BE(length, 24);
  return bytes;
}

export async function withNbd<T>(uri: string, use: (disk: NbdClient) => Promise<T>): Promise<T> {
  const disk = await NbdClient.connect(uri);
  try {
    return await use(disk);
  } finally {
    await disk.close();
  }
}
