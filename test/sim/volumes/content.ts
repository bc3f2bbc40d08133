/**
 * The plain model of a volume: each sector's writes in their order, with the moments at which each was asked for and answered. What somebody reads is right
 * when there is one moment, within bounds that the reader names, at which the volume may have held just that: everything answered before it and nothing
 * asked for after it. So a prefix of the writes after a loss of power, a snapshot, an instant and a backup are all the same question.
 */
import type { VirtualClock } from '#common';
import { describeStamp, type Stamp } from './stamps.ts';

/** Virtual milliseconds; no two things happen at the same moment. */
export type Moment = number;

export class Moments {
  private readonly time: VirtualClock;
  private last: Moment = 0;

  constructor(time: VirtualClock) {
    this.time = time;
  }

  next(): Moment {
    this.last = Math.max(this.last + 1e-5, this.time.monotonicMs());
    return this.last;
  }
}

export interface Write {
  readonly stamp: Stamp;
  readonly asked: Moment;
  /** Infinity until then, and for ever when nobody heard the answer. */
  answered: Moment;
}

export interface Bounds {
  readonly from: Moment;
  readonly until: Moment;
}

type Seen = readonly (Stamp | undefined)[];

export class Content {
  /** Oldest first; the first of each is what was there before the others. */
  private sectors: Write[][];
  /** What was overwritten by then is asked for no more. */
  horizon: Moment = 0;
  /** Nobody knows what it was: it is what is read of it first. */
  private isUnknown = false;

  constructor(sectors: number) {
    const empty: Write = { stamp: 0, asked: 0, answered: 0 };
    this.sectors = Array.from({ length: sectors }, () => [empty]);
  }

  get length(): number {
    return this.sectors.length;
  }

  /** As it is now, with all that is not decided yet; the two are independent from here on. */
  copy(): Content {
    const other = new Content(0);
    other.sectors = this.sectors.map((writes) => [...writes]);
    other.isUnknown = this.isUnknown;
    return other;
  }

  unknown(): Content {
    const other = new Content(this.length);
    other.isUnknown = true;
    return other;
  }

  grow(sectors: number): void {
    const empty: Write = { stamp: 0, asked: 0, answered: 0 };
    while (this.sectors.length < sectors) this.sectors.push([empty]);
  }

  write(first: number, count: number, write: Write): void {
    for (let at = first; at < first + count; at++) {
      const writes = this.sectors[at] ?? [];
      while (writes.length > 1 && (writes[1]?.answered ?? 0) < this.horizon) writes.shift();
      writes.push(write);
    }
  }

  /** For each sector that was written twice: from the end of its last write but one to the beginning of the last. */
  lastPauses(): Bounds[] {
    return this.sectors.flatMap((writes) => {
      const [before, last] = writes.slice(-2);
      return before && last ? [{ from: before.answered, until: last.asked }] : [];
    });
  }

  /** What is wrong with what was read sector by sector while all of the bounds passed; undefined when nothing is. */
  misread(first: number, seen: Seen, within: Bounds): string | undefined {
    if (this.isUnknown) return undefined;
    for (const [at, stamp] of seen.entries()) {
      const writes = this.sectors[first + at] ?? [];
      if (!mayHold(writes, stamp, within)) return wrong(first + at, stamp, writes);
    }
    return undefined;
  }

  /** The same for content of one moment within the bounds; from then on it is known to be just this. */
  settle(seen: Seen, within: Bounds): string | undefined {
    let possible: Bounds[] = [within];
    for (const [at, stamp] of this.isUnknown ? [] : seen.entries()) {
      const writes = this.sectors[at] ?? [];
      const spans = spansOf(writes, stamp);
      const [before] = possible;
      possible = possible.flatMap((one) => spans.flatMap((span) => common(one, span)));
      if (possible.length === 0)
        return `${wrong(at, stamp, writes)}; all before it was of ${before?.from} to ${before?.until}`;
    }
    const read = seen.map((stamp) => [{ stamp: stamp ?? 0, asked: 0, answered: 0 }]);
    // It may have grown while it was read.
    this.sectors = [...read, ...this.sectors.slice(seen.length)];
    this.isUnknown = false;
    return undefined;
  }
}

/** Whether a sector may have held this at some moment within the bounds. */
function mayHold(writes: readonly Write[], stamp: Stamp | undefined, within: Bounds): boolean {
  for (let at = writes.length - 1; at >= 0; at--) {
    const write = writes[at];
    if (write === undefined) return false;
    if (write.stamp === stamp && write.asked < within.until) return true;
    // What was there before was overwritten by then.
    if (write.answered < within.from) return false;
  }
  return false;
}

/** When a sector may have held this; the spans do not overlap. */
function spansOf(writes: readonly Write[], stamp: Stamp | undefined): Bounds[] {
  const spans: Bounds[] = [];
  for (const [at, write] of writes.entries()) {
    if (write.stamp !== stamp) continue;
    const until = writes[at + 1]?.answered ?? Infinity;
    const last = spans.at(-1);
    if (last === undefined || last.until < write.asked) spans.push({ from: write.asked, until });
    else spans[spans.length - 1] = { from: last.from, until: Math.max(last.until, until) };
  }
  return spans;
}

function common(one: Bounds, other: Bounds): Bounds[] {
  const from = Math.max(one.from, other.from);
  const until = Math.min(one.until, other.until);
  return from <= until ? [{ from, until }] : [];
}

function wrong(sector: number, stamp: Stamp | undefined, writes: readonly Write[]): string {
  const known = writes
    .slice(-4)
    .map((write) => `${describeStamp(write.stamp)} (${write.asked} to ${write.answered})`);
  return `sector ${sector} holds ${describeStamp(stamp)}; written there were ${known.join(', ')}`;
}
