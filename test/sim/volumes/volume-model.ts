/** A volume's expected state: its content, snapshots and guests. */
import type { Bounds, Content, Moment, Moments, Write } from './content.ts';
import type { Gateway } from './gateway.ts';
import { type Stamp, stampOf } from './stamps.ts';

/** Immutable content: a snapshot or a backup. */
export interface Point {
  readonly id: string;
  readonly content: Content;
  /** The content is that of one instant within these bounds. */
  readonly bounds: Bounds;
}

export interface Range {
  readonly first: number;
  readonly count: number;
}

interface AttachedGuest {
  readonly gateway: Gateway;
  readonly errors: number;
  cut(): void;
  abandon(): void;
  leave(): Promise<void>;
  vanish(): void;
}

/** How far back points in time may be requested. */
export const retainedMs = 60_000;

export class VolumeModel {
  readonly id: string;
  readonly number: number;
  readonly retentionS: number;
  content: Content;
  /** The gateway that its guests connect to. */
  home: Gateway;
  readonly guests = new Set<AttachedGuest>();
  readonly points = new Map<string, Point>();
  /** Set during an operation, so that only one runs at a time. */
  isBusy = false;
  /** Whether guests may attach. */
  isOpen = true;
  private readonly moments: Moments;
  private serial = 0;
  /** Writes acknowledged before this time survive a power loss. */
  private safe: Moment = 0;
  /** Set after a power loss or takeover, until a guest has read the whole volume. */
  private mayHaveLostWrites = false;
  /** The bounds of the state that it was created from, until the first full read. */
  private origin: Bounds | undefined;
  /** The time of the last full read. The model has no history before it. */
  private settled: Moment = 0;
  /** Before this time the volume may have been partly filled. */
  madeAt: Moment = 0;
  /** The ranges with a write in flight, including those of guests that crashed. */
  private readonly locks = new Set<Range>();
  /** The start times of running operations, which keep the history from being pruned. */
  private readonly holds = new Set<Moment>();

  constructor(parts: {
    readonly id: string;
    readonly number: number;
    readonly moments: Moments;
    readonly home: Gateway;
    readonly content: Content;
    readonly origin?: Bounds;
    readonly retentionS?: number;
  }) {
    this.id = parts.id;
    this.number = parts.number;
    this.moments = parts.moments;
    this.home = parts.home;
    this.content = parts.content;
    this.origin = parts.origin;
    this.retentionS = parts.retentionS ?? 0;
  }

  get sectors(): number {
    return this.content.length;
  }

  nextStamp(): Stamp {
    this.serial += 1;
    return stampOf(this.number, this.serial);
  }

  /** Undefined if the range overlaps a write in flight. */
  lock(range: Range): (() => void) | undefined {
    const end = range.first + range.count;
    for (const { first, count } of this.locks)
      if (range.first < first + count && first < end) return undefined;
    this.locks.add(range);
    return () => this.locks.delete(range);
  }

  begin({ first, count }: Range, stamp: Stamp): Write {
    const write: Write = { stamp, requested: this.moments.next(), answered: Infinity };
    const retained = write.requested - retainedMs;
    this.content.horizon = Math.min(this.safe, retained, ...this.holds);
    this.content.write(first, count, write);
    return write;
  }

  /** Records a completed FLUSH. It is ignored until a full read has shown what a crash lost. */
  flushed(requested: Moment): void {
    if (!this.mayHaveLostWrites) this.safe = Math.max(this.safe, requested);
  }

  /** Records that unflushed writes may be lost, or with `all` any write. */
  doubt(what: 'unflushed' | 'all' = 'unflushed'): void {
    this.mayHaveLostWrites = true;
    if (what === 'all') this.safe = 0;
  }

  /** Checks the full read of a new guest, while no other guest writes. */
  settle(seen: readonly (Stamp | undefined)[], requested: Moment): string | undefined {
    const from = this.mayHaveLostWrites ? this.safe : requested;
    const wrong = this.content.settle(seen, this.origin ?? { from, until: this.moments.next() });
    this.origin = undefined;
    this.mayHaveLostWrites = false;
    this.safe = 0;
    this.locks.clear();
    this.settled = this.moments.next();
    return wrong;
  }

  /** Starts a snapshot-like operation. The result returns its possible content when it ends. */
  beginPoint(): () => { readonly content: Content; readonly bounds: Bounds } {
    const from = this.moments.next();
    this.holds.add(from);
    return () => {
      this.holds.delete(from);
      // A new guest has reset the model, and the snapshot may be older than that.
      if (this.settled > from)
        return { content: this.content.unknown(), bounds: { from, until: this.moments.next() } };
      // After a power loss, the content may be as old as the last flush.
      const since = this.mayHaveLostWrites ? Math.min(from, this.safe) : from;
      const bounds = this.origin ?? { from: since, until: this.moments.next() };
      return { content: this.content.copy(), bounds };
    };
  }

  /** Whether neither a crash nor a new guest has reset the model since `moment`. */
  isSameSince(moment: Moment): boolean {
    return this.settled <= moment && !this.mayHaveLostWrites;
  }

  /** The content within `withinMs` of an instant. Undefined if the model cannot tell. */
  pointAt(at: Moment, withinMs: number): { content: Content; bounds: Bounds } | undefined {
    const bounds = { from: at - withinMs, until: at + withinMs };
    // Future writes could still fall within the bounds.
    if (bounds.until > this.moments.next() || bounds.from <= this.madeAt) return undefined;
    if (bounds.from <= this.settled || this.mayHaveLostWrites || this.origin !== undefined)
      return undefined;
    return { content: this.content.copy(), bounds };
  }

  /** Replaces the content with that of a point. An extended volume keeps its size. */
  become({ content, bounds }: Point): void {
    const { sectors } = this;
    this.content = content.copy();
    this.content.grow(sectors);
    this.origin = bounds;
    this.mayHaveLostWrites = false;
    this.safe = 0;
  }
}
