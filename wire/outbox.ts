/** Batches the frames of one event loop iteration into a message. A single frame is not delayed. */
import { Encoder } from './codec/encoder.ts';
import { writeFrame } from './codec/frames.ts';
import type { NodeTransport } from './transport.ts';

export interface OutboxParts {
  readonly link: NodeTransport;
  readonly batchBytesMax: number;
  /** Whether enough calls are in flight to make waiting for the iteration's end worthwhile. */
  readonly busy: () => boolean;
  readonly drained: () => void;
}

const spareBytes = 1024;

export class Outbox {
  private readonly parts: OutboxParts;
  private encoder: Encoder | undefined;
  private scheduled = false;
  private unsentBytes = 0;
  private closed = false;
  private lastBytes = 0;

  constructor(parts: OutboxParts) {
    this.parts = parts;
  }

  get pendingBytes(): number {
    return this.unsentBytes + (this.encoder?.length ?? 0);
  }

  /** Sends a frame in its own message. Calls `left` only once its bytes are certainly written. */
  sendAlone(id: number, device: number, write: (to: Encoder) => void, left?: () => void): void {
    if (this.closed) return;
    this.flush();
    this.encoder = new Encoder(spareBytes, this.parts.link.headBytes);
    writeFrame(this.encoder, id, device, write);
    this.flush(left);
  }

  send(id: number, device: number, write: (to: Encoder) => void): void {
    if (this.closed) return;
    // Sized like the last message: growing costs a copy, and a large buffer wastes memory.
    const sizeBytes = Math.min(this.lastBytes, this.parts.batchBytesMax) + spareBytes;
    this.encoder ??= new Encoder(sizeBytes, this.parts.link.headBytes);
    writeFrame(this.encoder, id, device, write);
    if (this.encoder.length >= this.parts.batchBytesMax) this.flush();
    else if (!this.scheduled) this.schedule();
  }

  close(): void {
    this.closed = true;
    this.encoder = undefined;
  }

  private schedule(): void {
    this.scheduled = true;
    if (this.parts.busy()) setImmediate(this.turn);
    else process.nextTick(this.turn);
  }

  private readonly turn = (): void => {
    this.scheduled = false;
    this.flush();
  };

  private flush(left?: () => void): void {
    const { encoder } = this;
    if (encoder === undefined || encoder.length === 0) return;
    this.encoder = undefined;
    const { length } = encoder;
    const pieces = encoder.pieces();
    this.lastBytes = pieces.length === 1 ? length : 0;
    this.unsentBytes += length;
    this.parts.link.write(pieces, (error) => {
      this.unsentBytes -= length;
      if (error === undefined || error === null) left?.();
      this.parts.drained();
    });
  }
}
