/**
 * Batches journal appends for slow replicas, since a wake-up and a log sync cost more than a small
 * record. After an append, further records go immediately only to the majority that answered first.
 * The other replicas get those records in one message and one sync when the window closes:
 *
 * - after `ticksMax` ticks, or at `deferredBytesMax`;
 * - after a tick without a completed append, because the writer has paused or a fast replica has
 *   slowed down;
 * - immediately when a fast replica fails.
 */
import type { Clock, Timer } from '#common';
import type { BlobKey } from '#wire';
import type { Replica } from '../replica.ts';

const tickMs = 10;
const ticksMax = 10;
/** Beyond this, the bytes cost more than the wake-ups. */
const deferredBytesMax = 512 * 1024;

export interface AppendWindowParts {
  readonly journal: BlobKey;
  readonly fastest: readonly Replica[];
  readonly clock: Clock;
  /** Called when no replica has a backlog, so that the next append shows which are fastest. */
  readonly onCaughtUp: () => void;
}

export class AppendWindow {
  readonly journal: BlobKey;
  private readonly parts: AppendWindowParts;
  private readonly deferred: (() => Promise<void>)[] = [];
  private deferredBytes = 0;
  private timer: Timer;
  private ticks = 0;
  private hasProgressed = false;
  private isOpen = true;

  constructor(parts: AppendWindowParts) {
    this.parts = parts;
    this.journal = parts.journal;
    this.timer = parts.clock.after(tickMs, this.tick);
  }

  send(replica: Replica, bytes: number, put: () => Promise<void>): Promise<void> {
    if (!this.isOpen || this.parts.fastest.includes(replica)) {
      const sent = put();
      sent.catch(this.close);
      return sent;
    }
    return new Promise((resolve, reject) => {
      this.deferred.push(() => put().then(resolve, reject));
      this.deferredBytes += bytes;
      if (this.deferredBytes > deferredBytesMax) this.close();
    });
  }

  noteCompleted(): void {
    this.hasProgressed = true;
  }

  readonly close = (): void => {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.timer.cancel();
    void Promise.all(this.deferred.splice(0).map((send) => send())).then(this.parts.onCaughtUp);
  };

  private readonly tick = (): void => {
    if (!this.hasProgressed || ++this.ticks === ticksMax) this.close();
    else this.timer = this.parts.clock.after(tickMs, this.tick);
    this.hasProgressed = false;
  };
}
