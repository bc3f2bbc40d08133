/**
 * The framed transport. Writes are queued until the handshake (`proof.ts`) completes. An empty
 * message is sent as a keepalive after `keepaliveMs`, and twice that much silence closes the
 * connection.
 */

import type { Socket } from 'node:net';
import {
  type Clock,
  Failure,
  LentBuffers,
  type Random,
  type SocketReader,
  type Timer,
} from '#common';
import { Encoder } from '../codec/encoder.ts';
import { messageBytesMax, writeFrame } from '../codec/frames.ts';
import { writeFailed } from '../codec/replies.ts';
import { blobReadBytesMax } from '../device-service.ts';
import type { WireSettings } from '../settings.ts';
import type { NodeTransport, NodeTransportEvents, WriteCallback } from '../transport.ts';
import { lengthBytes, MessageReader } from './message-reader.ts';
import { nonceBytes, Proof } from './proof.ts';

export interface SocketTransportParts {
  readonly side: 'client' | 'server';
  readonly peer: string;
  readonly secret: Buffer;
  readonly settings: WireSettings;
  readonly clock: Clock;
  readonly random: Random;
}

interface Waiting {
  readonly pieces: readonly Buffer[];
  readonly sent: WriteCallback | undefined;
}

const silenceMax = 2;
/** Node encrypts a TLS backlog into a buffer that never shrinks, so the rest queues here. */
const tlsBacklogBytesMax = 512 * 1024;
/** Node concatenates the buffers of a TLS write. From this size on, another write costs less. */
const ownWriteBytesMin = 512 * 1024;
const alive = Buffer.alloc(lengthBytes);
const neverSent = new Failure(
  'unreachable',
  'connection-lost',
  'The connection to the node was closed. Retry the request',
);

const isLong = (piece: Buffer | undefined): boolean => (piece?.length ?? 0) >= ownWriteBytesMin;

export class SocketTransport implements NodeTransport {
  readonly headBytes = lengthBytes;
  // A whole blob read: it is sent without a copy, and arrives in one buffer.
  readonly partBytesMax = blobReadBytesMax;
  readonly peer: string;
  readonly buffers: LentBuffers;
  private readonly parts: SocketTransportParts;
  private readonly reader: MessageReader;
  private socket: Socket | undefined;
  private events: NodeTransportEvents | undefined;
  private proof: Proof | undefined;
  private waiting: Waiting[] = [];
  private backlogBytesMax = Number.POSITIVE_INFINITY;
  private ending = false;
  private failure: unknown;
  private paused = false;
  private quietRounds = 0;
  private wrote = false;
  private heartbeat: Timer | undefined;

  constructor(parts: SocketTransportParts) {
    this.parts = parts;
    this.peer = parts.peer;
    this.buffers = new LentBuffers(parts.settings.receiveBufferBytes);
    this.reader = new MessageReader({
      bytesMax: messageBytesMax,
      buffers: this.buffers,
      take: (message, payload) => this.events?.message(message, payload),
    });
    const nonce = parts.random.bytes(nonceBytes);
    const send = (bytes: Buffer) => this.socket?.write(bytes, () => this.writeWaiting());
    this.proof = new Proof({ side: parts.side, secret: parts.secret, nonce, send });
  }

  /** For an outgoing socket, which Node lets read directly into the reader's buffers. */
  readonly onread = {
    buffer: (): Buffer => this.reader.nextBuffer(),
    callback: (count: number, target: Uint8Array): boolean => {
      // Node passes back the result of `buffer`.
      this.guarded(() => this.arrived(target as Buffer, count));
      return !this.paused;
    },
  };

  /** The same for an accepted socket. */
  readonly socketReader: SocketReader = {
    received: (bytes) => this.guarded(() => this.takeBytes(bytes)),
    target: () => this.reader.findTarget(),
    filled: (count) => {
      this.quietRounds = 0;
      this.guarded(() => this.reader.grow(count));
    },
  };

  attach(socket: Socket): void {
    this.socket = socket;
    socket.on('error', (error) => {
      this.failure ??= error;
    });
    if ('encrypted' in socket) this.backlogBytesMax = tlsBacklogBytesMax;
    socket.on('end', () => this.endWriting());
    socket.on('close', () => this.finish());
    this.proof?.start();
    this.beatLater();
  }

  start(events: NodeTransportEvents): void {
    this.events = events;
  }

  write(pieces: readonly Buffer[], sent: WriteCallback): void {
    const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
    pieces[0]?.writeUInt32BE(bytes - lengthBytes, 0);
    let from = 0;
    if (bytes >= ownWriteBytesMin && this.backlogBytesMax === tlsBacklogBytesMax)
      for (let at = 1; at < pieces.length; at++) {
        if (!isLong(pieces[at]) && !isLong(pieces[at - 1])) continue;
        this.waiting.push({ pieces: pieces.slice(from, at), sent: undefined });
        from = at;
      }
    this.waiting.push({ pieces: from === 0 ? pieces : pieces.slice(from), sent });
    this.writeWaiting();
  }

  pause(): void {
    this.paused = true;
    this.socket?.pause();
  }

  resume(): void {
    this.paused = false;
    this.quietRounds = 0;
    this.socket?.resume();
  }

  refuse(why: Failure): void {
    if (this.proof === undefined) {
      const encoder = new Encoder(1024, lengthBytes);
      writeFrame(encoder, 0, 0, (to) => writeFailed(to, why));
      this.write(encoder.pieces(), () => undefined);
    }
    this.end();
  }

  end(): void {
    this.ending = true;
    this.reader.stop();
    this.endWriting();
    // Keep reading, to detect when the peer closes.
    this.resume();
  }

  destroy(): void {
    this.reader.stop();
    this.socket?.destroy();
  }

  private arrived(target: Buffer, count: number): void {
    this.quietRounds = 0;
    if (this.proof === undefined) this.reader.arrived(target, count);
    else this.takeBytes(target.subarray(0, count));
  }

  private takeBytes(bytes: Buffer): void {
    this.quietRounds = 0;
    if (this.proof === undefined) {
      this.reader.push(bytes);
      return;
    }
    const rest = this.proof.push(bytes);
    if (rest === undefined) return;
    this.proof = undefined;
    this.writeWaiting();
    if (rest.length > 0) this.reader.push(rest);
  }

  private guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.failure ??= error;
      if (error instanceof Failure) this.refuse(error);
      else this.destroy();
    }
  }

  /** Also true for a closed socket, where a write fails immediately. */
  private canWrite({ pieces }: Waiting): boolean {
    const { proof, socket, backlogBytesMax } = this;
    if (proof !== undefined) return false;
    if (socket?.writable !== true || backlogBytesMax === Number.POSITIVE_INFINITY) return true;
    return socket.writableLength < (isLong(pieces[0]) ? 1 : backlogBytesMax);
  }

  private writeWaiting(): void {
    for (
      let [next] = this.waiting;
      next !== undefined && this.canWrite(next);
      [next] = this.waiting
    ) {
      this.waiting.shift();
      this.writeNow(next);
    }
  }

  private endWriting(): void {
    this.backlogBytesMax = Number.POSITIVE_INFINITY;
    this.writeWaiting();
    this.socket?.end();
  }

  private writeNow({ pieces, sent }: Waiting): void {
    const { socket } = this;
    const last = pieces.length - 1;
    if (socket === undefined || !socket.writable || last < 0) {
      sent?.(neverSent);
      return;
    }
    this.wrote = true;
    const done: WriteCallback = (error) => {
      sent?.(error);
      if (this.waiting.length > 0) this.writeWaiting();
    };
    if (last > 0) socket.cork();
    pieces.forEach((piece, index) => {
      if (index < last) socket.write(piece);
      else socket.write(piece, done);
    });
    if (last > 0) socket.uncork();
  }

  private beatLater(): void {
    this.heartbeat = this.parts.clock.after(this.parts.settings.keepaliveMs, () => this.beat());
  }

  private beat(): void {
    if (this.ending || this.quietRounds >= silenceMax) {
      this.failure ??= new Failure(
        'unreachable',
        'peer-silent',
        'The peer stopped responding. Check the node and the network',
      );
      this.destroy();
      return;
    }
    if (!this.paused) this.quietRounds += 1;
    // The keepalive is queued, because a part of a message may be waiting.
    if (!this.wrote && this.proof === undefined) this.write([alive], () => undefined);
    this.wrote = false;
    this.beatLater();
  }

  private finish(): void {
    this.heartbeat?.cancel();
    this.reader.close();
    const unsent = this.waiting;
    this.waiting = [];
    for (const { sent } of unsent) sent?.(neverSent);
    this.events?.ended(this.failure);
  }
}
