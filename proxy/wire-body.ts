/** A request body from a socket. It fails if a reader waits longer than `idleMs` for data. */
import type { Clock, Timer } from '#common';
import { objectFailure } from '#objects/failures';
import { HeldBody } from './held-body.ts';

/** Bytes buffered before the socket is paused, which bounds the memory of an unread body. */
export const heldBytesMax = 65_536;

export abstract class WireBody extends HeldBody {
  /** The time spent waiting for the client to send this body, and to read the response. */
  clientMs = 0;
  /** The sent bytes of the response's body. */
  sentBytes = 0;
  private readonly clock: Clock;
  private readonly idleMs: number;
  private timer: Timer | undefined;
  private activeMs = 0;
  private waitingSinceMs: number | undefined;

  constructor(length: number | undefined, clock: Clock, idleMs: number) {
    super(length);
    this.clock = clock;
    this.idleMs = idleMs;
  }

  /** Whether the client is waiting for `100 Continue`, and so may never send the body. */
  abstract readonly isAwaited: boolean;

  /** Discards the rest of the body as it arrives. */
  abstract abandon(): void;

  /** Calls `onData` whenever bytes arrive, and `onEnd` when no more will. */
  abstract listen(onData: () => void, onEnd: () => void): void;

  interrupt(failure: Error): void {
    if (!this.ended) this.fail(failure);
  }

  close(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.leavePool();
  }

  protected override fail(failure: unknown): void {
    this.timer?.cancel();
    super.fail(failure);
  }

  /** The client disconnected before the end of the body. */
  protected gone(cause?: unknown): void {
    if (this.ended) return;
    this.fail(
      objectFailure(
        'body-aborted',
        'The client disconnected before the request body was complete. Send the request again',
        { cause },
      ),
    );
  }

  // One timer per idle period instead of per chunk. It checks for progress when it fires.
  protected watch(): void {
    this.activeMs = this.clock.monotonicMs();
    this.waitingSinceMs ??= this.activeMs;
    if (this.timer === undefined) this.arm(this.idleMs);
  }

  protected override woke(): void {
    this.clientMs += this.clock.monotonicMs() - (this.waitingSinceMs ?? this.activeMs);
    this.waitingSinceMs = undefined;
  }

  private arm(delayMs: number): void {
    this.timer = this.clock.after(delayMs, () => {
      this.timer = undefined;
      if (this.ended || this.failure !== undefined || !this.isWaitedFor) return;
      const leftMs = this.activeMs + this.idleMs - this.clock.monotonicMs();
      if (leftMs > 0) return this.arm(leftMs);
      this.fail(
        objectFailure(
          'body-timeout',
          'The request body timed out because the client stopped sending. Send the request again',
          {
            facts: { idleMs: this.idleMs },
          },
        ),
      );
    });
  }
}
