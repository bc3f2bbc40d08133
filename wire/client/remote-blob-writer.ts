/** Streams a blob to a remote device, with a limited window of unacknowledged parts. */
import { badMessage, type Decoder } from '../codec/decoder.ts';
import type { Encoder } from '../codec/encoder.ts';
import { frameKind } from '../codec/frames.ts';
import { type BlobOpening, writeOpening } from '../codec/messages.ts';
import { payloadBytesMin } from '../codec/payload.ts';
import type { BlobWriter } from '../device-service.ts';
import type { WireSettings } from '../settings.ts';
import type { Exchange } from './exchange.ts';
import type { UploadWindow } from './upload-window.ts';

export interface WriterTarget {
  readonly exchange: Exchange;
  readonly device: number;
  readonly roundTripMs: number;
  readonly uploads: UploadWindow;
}

/** The window is multiplied by the round trip in these units, up to `windowsMax`. */
const windowMs = 10;
const windowsMax = 8;
/** On a fast link, the window holds what the connection sends in this time. */
const queuedMs = 25;
/** Each message costs the node about as much as half a MiB of its payload. */
export const blobMessageBytesMax = 2 * 1024 * 1024;

export class RemoteBlobWriter implements BlobWriter {
  private readonly exchange: Exchange;
  private readonly device: number;
  private readonly settings: WireSettings;
  private readonly uploads: UploadWindow;
  private readonly windows: number;
  private writer = 0;
  private isOpen = false;
  private unansweredBytes = 0;
  private failure: { readonly error: unknown } | undefined;
  private wake: (() => void) | undefined;

  constructor({ exchange, device, roundTripMs, uploads }: WriterTarget, settings: WireSettings) {
    this.windows = Math.min(windowsMax, 1 + Math.floor(roundTripMs / windowMs));
    this.exchange = exchange;
    this.device = device;
    this.uploads = uploads;
    this.settings = settings;
  }

  open(opening: BlobOpening): Promise<void> {
    return this.step(
      (to) => writeOpening(to, frameKind.openBlob, opening),
      (id) => {
        this.writer = id;
        this.isOpen = true;
        this.exchange.openWriters += 1;
      },
    );
  }

  async append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void> {
    // One extra count is for the loop itself, which may be slower than the replies.
    let unanswered = 1;
    const answered = () => {
      unanswered -= 1;
      if (unanswered === 0) onReleased?.();
    };
    for (const part of partsOf(chunks, this.partBytesMax())) {
      await this.waitForWindow();
      await this.uploads.enter(part.length);
      unanswered += 1;
      this.sendPart(part, answered);
    }
    answered();
    await this.waitForWindow();
  }

  async commit(): Promise<void> {
    this.checkGood();
    await this.end(frameKind.commitBlob);
    this.checkGood();
  }

  async abort(): Promise<void> {
    if (!this.exchange.usable) return;
    try {
      await this.end(frameKind.abortBlob);
    } catch (error) {
      // If the abort was not delivered, the node discards the blob when the connection ends.
      this.failure ??= { error };
    }
  }

  private end(kind: number): Promise<void> {
    if (this.isOpen) this.exchange.openWriters -= 1;
    this.isOpen = false;
    return this.step((to) => this.writeNumber(to, kind));
  }

  /** Calls `taken` when the node has acknowledged the part, so that its memory is free. */
  private sendPart({ pieces, length }: Part, taken: () => void): void {
    this.unansweredBytes += length;
    const write = (to: Encoder) => {
      const start = to.begin(frameKind.appendBlob);
      to.uint(1, this.writer);
      to.chunks(2, pieces, length);
      to.end(start);
    };
    const settled = () => {
      this.unansweredBytes -= length;
      this.wake?.();
    };
    const answered = () => {
      this.uploads.leave(length, 'acknowledged');
      settled();
      taken();
    };
    this.step(write, undefined, length >= payloadBytesMin).then(answered, (error: unknown) => {
      this.failure ??= { error };
      this.uploads.leave(length, 'failed');
      settled();
    });
  }

  private async waitForWindow(): Promise<void> {
    while (this.failure === undefined && this.unansweredBytes > this.unansweredBytesMax())
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    this.checkGood();
  }

  /** A wider window helps only while the connection drains, and would otherwise fill its queue. */
  private unansweredBytesMax(): number {
    const { blobWindowBytes } = this.settings;
    const windows = this.exchange.unsentBytes < blobWindowBytes ? this.windows : 1;
    const windowBytes = Math.max(windows * blobWindowBytes, this.pacedBytes());
    return Math.max(0, windowBytes - this.partBytesMax());
  }

  private pacedBytes(): number {
    return Math.min(windowsMax * this.settings.blobWindowBytes, queuedMs * this.uploads.bytesPerMs);
  }

  /** A power of two, so that the device writes whole blocks from the memory of the message. */
  private partBytesMax(): number {
    const halfBytes = 2 ** Math.floor(Math.log2(this.pacedBytes() / 2));
    return Math.max(this.settings.batchBytesMax, Math.min(halfBytes, blobMessageBytesMax));
  }

  private checkGood(): void {
    if (this.failure !== undefined) throw this.failure.error;
  }

  private writeNumber(to: Encoder, kind: number): void {
    const start = to.begin(kind);
    to.uint(1, this.writer);
    to.end(start);
  }

  private step(
    write: (to: Encoder) => void,
    sent?: (id: number) => void,
    alone = false,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const take = (kind: number, _content: Decoder) => {
        if (kind !== frameKind.done) throw badMessage('an unexpected reply');
        resolve();
        return true;
      };
      const id = this.exchange.request(this.device, write, take, reject, { alone, isBulk: alone });
      sent?.(id);
    });
  }
}

interface Part {
  readonly pieces: Buffer[];
  length: number;
}

/** Regroups the chunks into as few parts as possible, without copying. */
function partsOf(chunks: readonly Buffer[], bytesMax: number): Part[] {
  const parts: Part[] = [];
  let last: Part | undefined;
  for (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      if (last === undefined || last.length === bytesMax) {
        last = { pieces: [], length: 0 };
        parts.push(last);
      }
      const piece = chunk.subarray(at, at + bytesMax - last.length);
      last.pieces.push(piece);
      last.length += piece.length;
      at += piece.length;
    }
  return parts;
}
