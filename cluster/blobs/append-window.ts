/**
 * Waking a storage node and syncing its log cost more than a small record does. For a few milliseconds after an append, further records therefore go
 * at once only to the majority that answered it first. The other replicas get them together, in one message and one sync, when the window closes.
 * That also hedges against a member of the majority that has become slow. A failure closes the window immediately.
 */
import type { Replica } from '../replica.ts';

export const appendWindowMs = 10;
/** Beyond this, the bytes cost more than the wake-ups. */
const deferredBytesMax = 256 * 1024;

export class AppendWindow {
  private readonly fastest: readonly Replica[];
  private readonly deferred: (() => void)[] = [];
  private deferredBytes = 0;
  private isOpen = true;

  constructor(fastest: readonly Replica[]) {
    this.fastest = fastest;
  }

  send(replica: Replica, bytes: number, put: () => Promise<void>): Promise<void> {
    if (!this.isOpen || this.fastest.includes(replica)) {
      const sent = put();
      sent.catch(this.close);
      return sent;
    }
    return new Promise((resolve) => {
      this.deferred.push(() => resolve(put()));
      this.deferredBytes += bytes;
      if (this.deferredBytes > deferredBytesMax) this.close();
    });
  }

  readonly close = (): void => {
    this.isOpen = false;
    for (const send of this.deferred.splice(0)) send();
  };
}
