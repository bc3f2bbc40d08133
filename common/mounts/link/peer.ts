/** One end of an NBD connection, whose input is taken in pieces of known size. */
import type { Socket } from 'node:net';
import { Failure } from '../../failure.ts';

export class Peer {
  readonly socket: Socket;
  private wake = () => {};
  private readonly notify = () => this.wake();

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('readable', this.notify).on('close', this.notify).on('error', this.notify);
  }

  /** One call at a time. Fails with `unreachable` once the connection has ended. */
  async take(bytes: number): Promise<Buffer> {
    const { socket } = this;
    if (bytes === 0) return Buffer.alloc(0);
    for (;;) {
      const piece: Buffer | null = socket.read(bytes);
      if (piece?.length === bytes) return piece;
      if (piece !== null || socket.destroyed)
        throw broken(socket.errored?.message ?? 'the connection was closed');
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
  }

  send(...pieces: readonly (Buffer | undefined)[]): void {
    if (!this.socket.writable) return;
    this.socket.cork();
    for (const piece of pieces) if (piece !== undefined) this.socket.write(piece);
    this.socket.uncork();
  }

  /** `take` then fails with this cause. */
  cut(cause: string): void {
    this.socket.destroy(new Error(cause));
  }

  /** Stops reading, so that TLS can continue on the socket. */
  release(): Socket {
    return this.socket.off('readable', this.notify);
  }
}

export const broken = (cause: string): Failure =>
  new Failure('unreachable', 'export-unreachable', cause);

/** Big-endian 32-bit numbers, of which most of the protocol consists. */
export function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [index, value] of values.entries()) bytes.writeUInt32BE(value, 4 * index);
  return bytes;
}
