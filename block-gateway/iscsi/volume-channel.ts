/**
 * A target's access to its volume: an NBD connection in memory. The gateway therefore authorizes,
 * fences, limits, counts and relays iSCSI as it does any remote NBD client. Every change has FUA.
 */
import { Duplex } from 'node:stream';
import { assert, Failure } from '#common';
import { ByteQueue, joined, lengthOf } from '#common/nbd/byte-queue';
import {
  baseAllocation,
  chunk,
  command,
  commandFlag,
  errorNumber,
  holeStatus,
  simpleReplyMagic,
} from '#common/nbd/protocol';
import { type RequestFields, requestHeader } from '#common/nbd/request-header';
import { type Handshake, openExport } from '../nbd/handshake.ts';
import type { NbdServer } from '../nbd/server.ts';
import type { BlockDevice } from './scsi/command.ts';
import { CheckCondition, sense } from './scsi/sense.ts';

export interface ChannelRequest extends Pick<NbdServer, 'accept'> {
  readonly exportName: string;
  /** The IP address of the first initiator, for display. */
  readonly address: string;
}

interface Pending extends Omit<PromiseWithResolvers<Buffer[]>, 'promise'> {
  readonly type: number;
}

/** The part that simple and structured replies share. */
const replyBytes = 16;

const endedFailure = () =>
  new Failure('closed', 'nbd-gone', "The target's connection to its volume ended. Log in again");

export class VolumeChannel implements BlockDevice {
  sizeBytes = 0;
  readOnly = false;
  /** Resolves when the gateway or `close` has ended the connection. */
  readonly ended: Promise<void>;
  private readonly replies = new ByteQueue();
  private readonly pending = new Map<number, Pending>();
  private readonly stream: Duplex = new Duplex({
    read: () => {},
    // The gateway reuses its buffers.
    write: (bytes: Buffer, _encoding, done) => {
      this.receive(Buffer.from(bytes));
      done();
    },
    final: (done) => {
      done();
      this.stream.destroy();
    },
  });
  private reply: { readonly header: Buffer; dataBytes?: number } | undefined;
  private lastCookie = 0;
  private hasWritten = false;

  static async open({ accept, exportName: name, address }: ChannelRequest): Promise<VolumeChannel> {
    const channel = new VolumeChannel();
    const opened = Promise.withResolvers<VolumeChannel>();
    const handshake: Handshake = async (options) => {
      const request = {
        name,
        client: options.client,
        structured: true,
        contexts: [baseAllocation],
      };
      const done = await openExport(options, request).catch(opened.reject);
      if (done === undefined) return undefined;
      channel.sizeBytes = done.attachment.device.sizeBytes;
      channel.readOnly = done.attachment.readOnly;
      opened.resolve(channel);
      return done;
    };
    void channel.ended.then(() => opened.reject(endedFailure()));
    accept(channel.stream, { local: true, remote: true, address }, handshake);
    return await opened.promise;
  }

  private constructor() {
    this.ended = new Promise((resolve) => {
      this.stream.once('close', () => {
        for (const { reject } of this.pending.values()) reject(endedFailure());
        this.pending.clear();
        resolve();
      });
    });
  }

  get isOpen(): boolean {
    return !this.stream.destroyed;
  }

  read(offset: number, length: number): Promise<Buffer[]> {
    return this.request({ type: command.read, offset, length });
  }

  async write(offset: number, data: readonly Buffer[]): Promise<void> {
    const length = lengthOf(data);
    await this.request({ type: command.write, flags: commandFlag.fua, offset, length }, data);
    this.hasWritten = true;
  }

  async zero(offset: number, length: number): Promise<void> {
    await this.request({ type: command.writeZeroes, flags: commandFlag.fua, offset, length });
  }

  async flush(): Promise<void> {
    await this.request({ type: command.flush });
  }

  /** A connection's first write fences the earlier connections, even if the write is empty. */
  async claim(): Promise<void> {
    if (!this.hasWritten) await this.write(0, []);
  }

  async allocation(offset: number, length: number) {
    const status = joined(await this.request({ type: command.blockStatus, offset, length }));
    return Array.from({ length: status.length / 8 }, (_, at) => ({
      bytes: status.readUInt32BE(8 * at),
      hole: status.readUInt32BE(8 * at + 4) === holeStatus,
    }));
  }

  /** Gives the volume back. */
  disconnect(): void {
    this.stream.push(requestHeader({ type: command.disconnect }));
  }

  /** Cancels the queued requests. The gateway records a hang-up. */
  close(): void {
    this.stream.destroy();
  }

  private request(fields: RequestFields, data: readonly Buffer[] = []): Promise<Buffer[]> {
    if (!this.isOpen) return Promise.reject(endedFailure());
    const cookie = (this.lastCookie + 1) >>> 0;
    this.lastCookie = cookie;
    const { promise, resolve, reject } = Promise.withResolvers<Buffer[]>();
    this.pending.set(cookie, { resolve, reject, type: fields.type });
    this.stream.push(requestHeader({ ...fields, cookie }));
    for (const piece of data) this.stream.push(piece);
    return promise;
  }

  /** The gateway answers each request with one simple reply or one chunk. */
  private receive(bytes: Buffer): void {
    const { replies } = this;
    replies.push(bytes);
    while (this.reply !== undefined || replies.length >= replyBytes) {
      this.reply ??= { header: replies.take(replyBytes) };
      const { reply } = this;
      const isSimple = reply.header.readUInt32BE(0) === simpleReplyMagic;
      if (!isSimple && reply.dataBytes === undefined && replies.length < 4) return;
      reply.dataBytes ??= isSimple ? 0 : replies.take(4).readUInt32BE(0);
      if (replies.length < reply.dataBytes) return;
      this.reply = undefined;
      const cookie = reply.header.readUInt32BE(12);
      const pending = this.pending.get(cookie);
      assert(pending !== undefined, 'the gateway answers each request once');
      this.pending.delete(cookie);
      if (isSimple) settle(pending, reply.header.readUInt32BE(4));
      else this.takeChunk(pending, reply.header.readUInt16BE(6), reply.dataBytes);
    }
  }

  private takeChunk(pending: Pending, type: number, bytes: number): void {
    const { replies } = this;
    if (type === chunk.error) settle(pending, replies.take(bytes).readUInt32BE(0));
    else if (type === chunk.offsetHole)
      pending.resolve([Buffer.alloc(replies.take(bytes).readUInt32BE(8))]);
    else {
      // Data follows its offset, and a block status the ID of its context.
      const prefixBytes = Math.min(bytes, type === chunk.offsetData ? 8 : 4);
      replies.takePieces(prefixBytes);
      pending.resolve(replies.takePieces(bytes - prefixBytes));
    }
  }
}

function settle({ type, resolve, reject }: Pending, error: number): void {
  if (error === 0) resolve([]);
  else if (error === errorNumber.shutdown) reject(endedFailure());
  else if (error === errorNumber.noSpace) reject(new CheckCondition(sense.noSpace));
  else if (error === errorNumber.notPermitted) reject(new CheckCondition(sense.writeProtected));
  else reject(new CheckCondition(type === command.read ? sense.readError : sense.writeError));
}
