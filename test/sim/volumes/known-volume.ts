/** A volume as its users know it: what was written and answered, its snapshots, and who has it. */
import type { Bounds, Content, Moment, Moments, Write } from './content.ts';
import type { Gateway } from './gateway.ts';
import type { Guest } from './guest.ts';
import { type Stamp, stampOf } from './stamps.ts';

/** Something that never changes: a snapshot, or what a backup holds. */
export interface Point {
  readonly id: string;
  readonly content: Content;
  /** It is of one moment in between. */
  readonly bounds: Bounds;
}

export interface Range {
  readonly first: number;
  readonly count: number;
}

/** Instants may be asked for that are as old. */
export const retainedMs = 60_000;

export class KnownVolume {
  readonly id: string;
  readonly number: number;
  readonly durability: 'local' | 'replicated';
  readonly retentionS: number;
  content: Content;
  /** Where its guests are. */
  home: Gateway;
  readonly guests = new Set<Guest>();
  readonly points = new Map<string, Point>();
  /** One operation at a time. */
  isBusy = false;
  /** Guests may come. */
  isOpen = true;
  private readonly moments: Moments;
  private serial = 0;
  /** Everything that was answered before is safe from a loss of power. */
  private safe: Moment = 0;
  /** Since the last guest settled what there is, the power went, or the volume was taken from a gateway that holds its log. */
  private isDoubtful = false;
  /** Of the moment that its content is of, as long as nobody has read it. */
  private origin: Bounds | undefined;
  /** What was there before is forgotten. */
  private settled: Moment = 0;
  /** Before it the volume may have been half filled. */
  madeAt: Moment = 0;
  /** What requests are under way for, or were when their guest vanished. */
  private readonly locks = new Set<Range>();
  /** Begun operations that will ask how it was meanwhile. */
  private readonly holds = new Set<Moment>();

  constructor(parts: {
    readonly id: string;
    readonly number: number;
    readonly moments: Moments;
    readonly home: Gateway;
    readonly content: Content;
    readonly origin?: Bounds;
    readonly durability?: 'local' | 'replicated';
    readonly retentionS?: number;
  }) {
    this.id = parts.id;
    this.number = parts.number;
    this.moments = parts.moments;
    this.home = parts.home;
    this.content = parts.content;
    this.origin = parts.origin;
    this.durability = parts.durability ?? 'local';
    this.retentionS = parts.retentionS ?? 0;
  }

  get sectors(): number {
    return this.content.length;
  }

  nextStamp(): Stamp {
    this.serial += 1;
    return stampOf(this.number, this.serial);
  }

  /** Undefined when somebody has a request under way there. */
  lock(range: Range): (() => void) | undefined {
    const end = range.first + range.count;
    for (const { first, count } of this.locks)
      if (range.first < first + count && first < end) return undefined;
    this.locks.add(range);
    return () => this.locks.delete(range);
  }

  begin({ first, count }: Range, stamp: Stamp): Write {
    const write: Write = { stamp, asked: this.moments.next(), answered: Infinity };
    const retained = write.asked - retainedMs;
    this.content.horizon = Math.min(this.safe, retained, ...this.holds);
    this.content.write(first, count, write);
    return write;
  }

  /** A FLUSH that was asked for then was answered. Before somebody has read what a loss left, it says nothing about what was lost. */
  flushed(asked: Moment): void {
    if (!this.isDoubtful) this.safe = Math.max(this.safe, asked);
  }

  /** What follows may hold less than was answered, but all that was flushed; `all`: not even that. */
  doubt(what: 'unflushed' | 'all' = 'unflushed'): void {
    this.isDoubtful = true;
    if (what === 'all') this.safe = 0;
  }

  /** The first guest after a while reads everything: nobody else writes. */
  settle(seen: readonly (Stamp | undefined)[], asked: Moment): string | undefined {
    const from = this.isDoubtful ? this.safe : asked;
    const wrong = this.content.settle(seen, this.origin ?? { from, until: this.moments.next() });
    this.origin = undefined;
    this.isDoubtful = false;
    this.safe = 0;
    this.locks.clear();
    this.settled = this.moments.next();
    return wrong;
  }

  /** Begins something that takes the content as it is at some moment; the end says what that may be. */
  beginPoint(): () => { readonly content: Content; readonly bounds: Bounds } {
    const from = this.moments.next();
    this.holds.add(from);
    return () => {
      this.holds.delete(from);
      // A new guest has read what there was, and what was there before it is forgotten; this may be of a moment before that.
      if (this.settled > from)
        return { content: this.content.unknown(), bounds: { from, until: this.moments.next() } };
      // After a loss of power it may be as it was at the last flush, until a guest has seen how it is.
      const since = this.isDoubtful ? Math.min(from, this.safe) : from;
      const bounds = this.origin ?? { from: since, until: this.moments.next() };
      return { content: this.content.copy(), bounds };
    };
  }

  /** Whether it went on without a loss, and without a new guest, since then: else nobody knows how it was before. */
  isSameSince(moment: Moment): boolean {
    return this.settled <= moment && !this.isDoubtful;
  }

  /** As it was at an instant, which is known to so many milliseconds; undefined when nobody knows it any more. */
  pointAt(at: Moment, withinMs: number): { content: Content; bounds: Bounds } | undefined {
    const bounds = { from: at - withinMs, until: at + withinMs };
    // What is written from now on may still belong to it.
    if (bounds.until > this.moments.next() || bounds.from <= this.madeAt) return undefined;
    if (bounds.from <= this.settled || this.isDoubtful || this.origin !== undefined)
      return undefined;
    return { content: this.content.copy(), bounds };
  }

  /** The content is that of a point from now on; a volume that was enlarged since keeps its size. */
  become({ content, bounds }: Point): void {
    const { sectors } = this;
    this.content = content.copy();
    this.content.grow(sectors);
    this.origin = bounds;
    this.isDoubtful = false;
    this.safe = 0;
  }
}
