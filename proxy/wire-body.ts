/** A body that comes off a client's connection. A client that pauses for longer than `idleMs`, while somebody waits for more, ends it with a failure. */
import type { Clock, Timer } from '#common';
import { objectFailure } from '#objects/failures';
import { HeldBody } from './held-body.ts';

/** Bytes held before the socket is paused; with the socket's own buffer this bounds what an unread body takes. */
export const heldBytesMax = 65_536;

export abstract class WireBody extends HeldBody {
  private readonly clock: Clock;
  private readonly idleMs: number;
  private timer: Timer | undefined;
  private activeMs = 0;

  constructor(length: number | undefined, clock: Clock, idleMs: number) {
    super(length);
    this.clock = clock;
    this.idleMs = idleMs;
  }

  /** Whether the client waits to be asked for it, and may never send it. */
  abstract readonly isAwaited: boolean;

  /** Nobody reads on: what still comes is dropped, and holds nothing up. */
  abstract abandon(): void;

  /** `heard` is called whenever something comes from now on, `over` when nothing will. */
  abstract listen(onData: () => void, onEnd: () => void): void;

  /** The exchange is over. */
  close(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.leavePool();
  }

  protected override fail(failure: unknown): void {
    this.timer?.cancel();
    super.fail(failure);
  }

  /** Before the end the client is gone. */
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

  // One timer per idle period, not per chunk: it looks whether anything came since it was set.
  protected watch(): void {
    this.activeMs = this.clock.monotonicMs();
    if (this.timer === undefined) this.arm(this.idleMs);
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
