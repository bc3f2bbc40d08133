/** A body that comes in pieces: what has come is held until it is wanted. */
import { Buffer } from 'node:buffer';
import { lendForeign } from '#common';
import { objectFailure } from '#objects/failures';
import type { ExchangeBody } from './exchange.ts';

export abstract class HeldBody implements ExchangeBody {
  readonly length: number | undefined;
  takenBytes = 0;
  abstract readonly trailers: readonly string[];
  protected heldBytes = 0;
  protected ended: boolean;
  protected failure: unknown;
  private held: Buffer[] = [];
  private wake: (() => void) | undefined;

  constructor(length: number | undefined) {
    this.length = length;
    this.ended = length === 0;
  }

  /** Whether all of it has come. */
  get isDone(): boolean {
    return this.ended;
  }

  protected get isWaitedFor(): boolean {
    return this.wake !== undefined;
  }

  async whole(maxBytes: number): Promise<Buffer> {
    if ((this.length ?? 0) > maxBytes) throw tooLarge(maxBytes);
    const chunks: Buffer[] = [];
    let bytes = 0;
    for (;;) {
      const chunk = this.held.shift() ?? (await this.next());
      if (chunk === undefined) break;
      this.take(chunk);
      bytes += chunk.length;
      if (bytes > maxBytes) throw tooLarge(maxBytes);
      chunks.push(chunk);
    }
    const [first] = chunks;
    return chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks, bytes);
  }

  /** Each chunk is lent: whoever is the last to look at it may give it back. */
  async *[Symbol.asyncIterator](): AsyncIterator<Buffer> {
    for (;;) {
      const chunk = this.held.shift() ?? (await this.next());
      if (chunk === undefined) return;
      this.take(chunk);
      yield lendForeign(chunk);
    }
  }

  /** Makes it come; called whenever somebody waits for more. It may fail at once. */
  protected abstract ask(): void;

  /** So many bytes are no longer held. */
  protected abstract took(bytes: number): void;

  protected hold(chunk: Buffer): void {
    this.held.push(chunk);
    this.heldBytes += chunk.length;
    this.stir();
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
    this.held = [];
    this.heldBytes = 0;
  }

  private take(chunk: Buffer): void {
    this.heldBytes -= chunk.length;
    this.takenBytes += chunk.length;
    this.took(chunk.length);
  }

  private async next(): Promise<Buffer | undefined> {
    for (;;) {
      const chunk = this.held.shift();
      if (chunk !== undefined) return chunk;
      if (this.failure !== undefined) throw this.failure;
      if (this.ended) return undefined;
      const woken = new Promise<void>((resolve) => {
        this.wake = resolve;
      });
      this.ask();
      await woken;
    }
  }

  private stir(): void {
    const { wake } = this;
    this.wake = undefined;
    wake?.();
  }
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
