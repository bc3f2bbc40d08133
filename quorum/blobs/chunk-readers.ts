/** Counts the users of a put's chunks: the put itself, and every device that received them. */
import { isFailure } from '#common';
import type { ChunkRelease } from '../blobs.ts';
import { afterGrace, type Replica } from '../replica.ts';
import { afterCalls } from '../replica-streams.ts';
import type { Deadline } from '../timer-wheel.ts';

export class ChunkReaders {
  private onReleased: ((how: ChunkRelease) => void) | undefined;
  private reading = 1;
  private readonly remote = new Set<Replica>();
  private grace: Deadline | undefined;
  private how: ChunkRelease = 'free';

  constructor(onReleased: ((how: ChunkRelease) => void) | undefined) {
    this.onReleased = onReleased;
  }

  count(replica: Replica, storing: Promise<void>): Promise<void> {
    if (this.onReleased === undefined) return storing;
    this.reading++;
    if (replica.isRemote) this.remote.add(replica);
    const ended = (error?: unknown) => {
      // The bytes of an abandoned call may still be queued in a socket.
      if (isFailure(error, 'unreachable')) this.how = 'unknown';
      this.remote.delete(replica);
      this.leave();
    };
    storing.then(ended, ended);
    return storing;
  }

  /** Stragglers get only a grace period, so a slow machine cannot exhaust the buffer pool. */
  end(): void {
    if (this.onReleased === undefined) return;
    this.grace = afterGrace(this.remote, () => {
      for (const replica of this.remote) replica.leaveBehind();
      if (this.remote.size > 0) this.release('unknown');
    });
    this.leave();
  }

  // Deferred, since a handoff may replace a failed replica within this event loop iteration.
  private leave(): void {
    setImmediate(() => {
      if (--this.reading === 0) this.release(this.how);
    });
  }

  private release(how: ChunkRelease): void {
    const { onReleased } = this;
    this.onReleased = undefined;
    this.grace?.cancel();
    onReleased?.(how);
  }
}

/** For chunks that two writes may read. */
export function afterTwoReleases(
  onReleased: (how: ChunkRelease) => void,
): (how: ChunkRelease) => void {
  let worst: ChunkRelease = 'free';
  const released = afterCalls(2, () => onReleased(worst));
  return (how) => {
    if (how === 'unknown') worst = how;
    released();
  };
}
