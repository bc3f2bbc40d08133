/** A body that another thread sends. Reading it opens the flow-control window. */
import type { Buffer } from 'node:buffer';
import { Failure } from '#common';
import { HeldBody } from '../held-body.ts';
import type { Broken, End } from './messages.ts';

/** Bytes that may be on their way or wait here. */
export const windowBytes = 131_072;

export interface FarBodyParts {
  readonly length: number | undefined;
  /** Nothing comes before it is asked for. */
  readonly isAwaited: boolean;
  /** Its MD5 comes with its end. */
  readonly isSummed: boolean;
  readonly more: (bytes: number) => void;
}

export class FarBody extends HeldBody {
  trailers: readonly string[] = [];
  readonly md5?: () => string;
  private readonly more: (bytes: number) => void;
  private isAwaited: boolean;
  private sum: string | undefined;
  private come = 0;
  private taken = 0;

  constructor({ length, isAwaited, isSummed, more }: FarBodyParts) {
    super(length);
    if (isSummed) this.md5 = () => this.known();
    this.isAwaited = isAwaited;
    this.more = more;
  }

  comes(piece: Buffer): void {
    this.come += piece.length;
    if (this.come === this.length && this.md5 === undefined) this.ended = true;
    this.hold(piece);
  }

  ends({ trailers, md5 }: End): void {
    this.trailers = trailers;
    this.sum = md5;
    this.end();
  }

  breaks({ kind, code, message }: Pick<Broken, 'kind' | 'code' | 'message'>): void {
    if (!this.ended) this.fail(new Failure(kind, code, message));
  }

  private known(): string {
    if (this.sum === undefined)
      throw new Failure(
        'bug',
        'no-sum',
        'The MD5 of a request body was read before the body ended. Report this as a bug',
      );
    return this.sum;
  }

  protected ask(): void {
    if (!this.isAwaited) return;
    this.isAwaited = false;
    this.more(windowBytes);
  }

  protected took(bytes: number): void {
    this.taken += bytes;
    if (this.ended || this.taken < windowBytes / 2) return;
    this.more(this.taken);
    this.taken = 0;
  }
}
