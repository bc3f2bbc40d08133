/**
 * Waking a storage node and syncing its log cost more than a small record does. After an append, further records therefore go at once only to the
 * majority that answered it first. The other replicas get them together, in one message and one sync, when the window closes:
 *
 * - after `ticksMax` ticks, or at `deferredBytesMax`;
 * - after a tick in which no append completed, because the writer has paused or a member of the majority has become slow;
 * - immediately when a member of the majority fails.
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
  /** The window is closed and no replica has a backlog, so the next append shows which are fastest. */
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
