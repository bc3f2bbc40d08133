/** One end of an NBD connection, whose input is taken in pieces of known size. */
import type { Socket } from 'node:net';
import { Failure } from '../../failure.ts';
import { ByteQueue } from '../../nbd/byte-queue.ts';
import { sendBatched } from '../../nbd/send-batched.ts';

/** Reading pauses when this much input waits that nobody has asked for. */
const unaskedBytesMax = 2 ** 20;

export class Peer {
  readonly socket: Socket;
  private readonly input = new ByteQueue();
  private waiting: { readonly bytes: number; wake(): void } | undefined;

  constructor(socket: Socket) {
    this.socket = socket;
    const wake = () => this.waiting?.wake();
    socket.on('data', this.receive).on('close', wake).on('error', wake);
  }

  /** One call at a time. Fails with `unreachable` once the connection has ended. */
  async take(bytes: number): Promise<Buffer> {
    if (this.input.length < bytes) await this.waitFor(bytes);
    return this.input.take(bytes);
  }

  /** Like `take`, but never copies. */
  async takePieces(bytes: number): Promise<Buffer[]> {
    if (this.input.length < bytes) await this.waitFor(bytes);
    return this.input.takePieces(bytes);
  }

  send(...pieces: readonly Buffer[]): void {
    sendBatched(this.socket, pieces);
  }

  /** `take` then fails with this cause. */
  cut(cause: string): void {
    this.socket.destroy(new Error(cause));
  }

  /** Stops reading, so that TLS can continue on the socket. */
  release(): Socket {
    return this.socket.off('data', this.receive);
  }

  private async waitFor(bytes: number): Promise<void> {
    const { socket, input } = this;
    while (input.length < bytes) {
      if (socket.destroyed) throw broken(socket.errored?.message ?? 'the connection was closed');
      await new Promise<void>((wake) => {
        this.waiting = { bytes, wake };
        socket.resume();
      });
      this.waiting = undefined;
    }
  }

  private readonly receive = (chunk: Buffer): void => {
    const { input, waiting } = this;
    input.push(chunk);
    if (waiting !== undefined && input.length >= waiting.bytes) waiting.wake();
    if (input.length >= (waiting?.bytes ?? 0) + unaskedBytesMax) this.socket.pause();
  };
}

export const broken = (cause: string): Failure =>
  new Failure('unreachable', 'export-unreachable', cause);

/** Big-endian 32-bit numbers, of which most of the protocol consists. */
export function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [index, value] of values.entries()) bytes.writeUInt32BE(value, 4 * index);
  return bytes;
}
