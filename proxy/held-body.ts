/**
 * Buffers a request body until it is read, in one of two ways:
 *
 * - `nextChunk` is for bodies that are stored. While it waits, bytes go straight into its chunk.
 * - Iteration and `whole` return ordinary memory, which need not be released.
 *
 * Invariant: a body uses `alignedPool` only after the first `nextChunk`, which follows
 * authorization, and after `provenBytesMin` have arrived.
 */
import { Buffer } from 'node:buffer';
import {
  AlignedPool,
  alignedPool,
  copyIfLent,
  Filling,
  giveBack,
  lendForeign,
  needDocumentMemory,
  shareLoan,
} from '#common';
import type { BodyFraming } from '#objects';
import { objectFailure } from '#objects/failures';
import type { BodyPace } from './admission/ticket.ts';
import { ChunkFiller } from './chunk-filler.ts';
import type { ExchangeBody } from './exchange.ts';

const provenBytesMin = 32_768;
/** Up to this size, ordinary memory is cheaper than a pooled buffer. */
const unpooledBytesMax = 16_384;

/** For bytes that arrive before their request is authorized. */
const earlyPool = new AlignedPool(16 * 1024 * 1024);

export abstract class HeldBody implements ExchangeBody {
  readonly length: number | undefined;
  takenBytes = 0;
  pace: BodyPace | undefined;
  abstract readonly trailers: readonly string[];
  protected heldBytes = 0;
  protected ended: boolean;
  protected failure: unknown;
  /** Invariant: no bytes are buffered while the filler has space. */
  protected filler: ChunkFiller | undefined;
  private pool = earlyPool;
  private held: Buffer[] = [];
  private wake: (() => void) | undefined;

  constructor(length: number | undefined) {
    this.length = length;
    this.ended = length === 0;
  }

  get isDone(): boolean {
    return this.ended;
  }

  protected get isWaitedFor(): boolean {
    return this.wake !== undefined;
  }

  async whole(maxBytes: number): Promise<Buffer> {
    if ((this.length ?? 0) > maxBytes) throw tooLarge(maxBytes);
    await needDocumentMemory(this.length ?? maxBytes);
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of this) {
      bytes += chunk.length;
      if (bytes > maxBytes) throw tooLarge(maxBytes);
      chunks.push(chunk);
    }
    const [first] = chunks;
    return chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks, bytes);
  }

  /** Each chunk is lent; its last user may release it. */
  async *[Symbol.asyncIterator](): AsyncIterator<Buffer> {
    if (this.length !== 0) this.begin();
    while (this.held.length > 0 || !this.ended) {
      const chunk = this.shift();
      if (chunk === undefined) await this.arrival();
      else {
        const own = ownCopy(chunk);
        if (this.pace !== undefined) await this.pace.received(own.length);
        yield lendForeign(own);
      }
    }
    if (this.failure !== undefined) throw this.failure;
  }

  nextChunk(sizeOf: () => number, framing?: BodyFraming): Promise<Buffer | undefined> {
    const { pace } = this;
    if (pace === undefined) return this.readChunk(sizeOf, framing);
    return this.readChunk(() => pace.chunkBytes(sizeOf()), framing).then(
      (chunk) => (chunk && pace.received(chunk.length)?.then(() => chunk)) ?? chunk,
    );
  }

  private async readChunk(sizeOf: () => number, framing?: BodyFraming) {
    if (this.takenBytes === 0 && this.length !== 0) {
      this.begin();
      while (!this.ended && this.heldBytes < provenBytesMin) await this.arrival();
      this.pool = alignedPool;
    }
    if (this.failure !== undefined) throw this.failure;
    const leftBytes = framing?.leftBytes ?? this.leftBytes;
    if (leftBytes === 0) return this.ended && !framing ? undefined : await this.readEnd(framing);
    const bytes = Math.min(leftBytes, sizeOf());
    if (framing === undefined && this.held[0]?.length === bytes) return this.shift();
    return await this.fill(new ChunkFiller(bytes, framing), framing);
  }

  /** Called before each read to start the body flowing. It may fail immediately. */
  protected abstract begin(): void;

  /** Called when a reader starts to wait, and when it waits on after some bytes. */
  protected abstract watch(): void;

  /** Called when that reader is woken. */
  protected woke(): void {}

  /** Called when buffered bytes were consumed. */
  protected abstract took(): void;

  /** `bytes` are valid only during the call. */
  protected holdCopy(bytes: Buffer): void {
    const used = this.pour(bytes);
    if (used < bytes.length) {
      const length = bytes.length - used;
      const copy =
        length > unpooledBytesMax
          ? Filling.aligned(this.pool, length)
          : new Filling(Buffer.allocUnsafe(length));
      copy.append(bytes, used);
      this.held.push(copy.finish());
      this.heldBytes += length;
    }
    this.noteArrival();
  }

  protected hold(chunk: Buffer): void {
    const used = this.pour(chunk);
    if (used < chunk.length) {
      this.held.push(used === 0 ? chunk : chunk.subarray(used));
      this.heldBytes += chunk.length - used;
    } else giveBack(lendForeign(chunk));
    this.noteArrival();
  }

  protected end(): void {
    this.ended = true;
    this.stir();
  }

  protected fail(failure: unknown): void {
    this.failure ??= failure;
    this.stir();
  }

  protected drop(): void {
    for (const chunk of this.held) giveBack(chunk);
    this.held = [];
    this.heldBytes = 0;
  }

  /** Moves buffered bytes to ordinary memory, since they may never be read. */
  protected leavePool(): void {
    if (this.held.length > 0) this.held = this.held.map(ownCopy);
  }

  private get leftBytes(): number {
    if (this.ended) return this.heldBytes;
    return (this.length ?? Number.POSITIVE_INFINITY) - this.takenBytes;
  }

  private async fill(
    filler: ChunkFiller,
    framing: BodyFraming | undefined,
  ): Promise<Buffer | undefined> {
    this.filler = filler;
    try {
      this.pourHeld();
      while (filler.roomBytes > 0 && !this.ended) await this.arrival();
      if (this.failure !== undefined) throw this.failure;
      if (filler.roomBytes > 0) framing?.end();
    } catch (error) {
      filler.drop();
      throw error;
    } finally {
      this.filler = undefined;
    }
    const chunk = filler.finish();
    if (chunk.length > 0) return chunk;
    giveBack(chunk);
    return undefined;
  }

  /** The last chunk header and the trailers follow the data. */
  private async readEnd(framing: BodyFraming | undefined): Promise<undefined> {
    for await (const rest of this) framing?.push(rest);
    framing?.end();
  }

  private pourHeld(): void {
    for (let chunk = this.held[0]; chunk !== undefined; chunk = this.held[0]) {
      const used = this.pour(chunk);
      if (used === 0) break;
      this.heldBytes -= used;
      if (used < chunk.length) this.held[0] = shareLoan(chunk, used);
      else this.held.shift();
      giveBack(chunk);
    }
    this.took();
  }

  private pour(bytes: Buffer): number {
    if (this.filler === undefined || this.failure !== undefined) return 0;
    try {
      const used = this.filler.add(bytes);
      this.takenBytes += used;
      return used;
    } catch (error) {
      this.fail(error);
      return bytes.length;
    }
  }

  private shift(): Buffer | undefined {
    const chunk = this.held.shift();
    if (chunk === undefined) return undefined;
    this.heldBytes -= chunk.length;
    this.takenBytes += chunk.length;
    this.took();
    return chunk;
  }

  private arrival(): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    this.pace?.pause();
    return new Promise((resolve) => {
      this.wake = resolve;
      this.watch();
    });
  }

  /** TLS delivers 16 KiB at a time, so a reader is woken only for a whole chunk. */
  private noteArrival(): void {
    if (this.isWaitedFor && (this.filler?.roomBytes ?? 0) > 0) this.watch();
    else this.stir();
  }

  private stir(): void {
    const { wake } = this;
    if (wake === undefined) return;
    this.wake = undefined;
    this.woke();
    wake();
  }
}

function ownCopy(chunk: Buffer): Buffer {
  const own = copyIfLent(chunk);
  giveBack(chunk);
  return own;
}

function tooLarge(maxBytes: number): Error {
  return objectFailure(
    'body-too-large',
    'The request body exceeds the size limit of this operation. Send a smaller one',
    {
      facts: { max: maxBytes },
    },
  );
}
