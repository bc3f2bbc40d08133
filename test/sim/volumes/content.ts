/**
 * The model of a volume: each sector's writes, with their request and reply times. A read is
 * correct if, at some instant within its bounds, the volume may have held exactly that data: all
 * writes acknowledged before, and none requested after. This one check covers crash recovery,
 * snapshots, points in time and backups.
 */
import type { VirtualClock } from '#common';
import { describeStamp, type Stamp } from './stamps.ts';

/** Virtual milliseconds. No two events have the same value. */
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
  readonly requested: Moment;
  /** Infinity until the reply arrives, and forever if it is lost. */
  answered: Moment;
}

export interface Bounds {
  readonly from: Moment;
  readonly until: Moment;
}

type Seen = readonly (Stamp | undefined)[];

export class Content {
  /** Each sector's writes, oldest first, starting with its initial content. */
  private sectors: Write[][];
  /** Writes that were overwritten before this time are pruned. */
  horizon: Moment = 0;
  /** The content is unknown, so the first read defines it. */
  private isUnknown = false;

  constructor(sectors: number) {
    const empty: Write = { stamp: 0, requested: 0, answered: 0 };
    this.sectors = Array.from({ length: sectors }, () => [empty]);
  }

  get length(): number {
    return this.sectors.length;
  }

  /** An independent copy, including undecided writes. */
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
    const empty: Write = { stamp: 0, requested: 0, answered: 0 };
    while (this.sectors.length < sectors) this.sectors.push([empty]);
  }

  write(first: number, count: number, write: Write): void {
    for (let at = first; at < first + count; at++) {
      const writes = this.sectors[at] ?? [];
      while (writes.length > 1 && (writes[1]?.answered ?? 0) < this.horizon) writes.shift();
      writes.push(write);
    }
  }

  /** For each sector, the interval between its last two writes. */
  lastPauses(): Bounds[] {
    return this.sectors.flatMap((writes) => {
      const [before, last] = writes.slice(-2);
      return before && last ? [{ from: before.answered, until: last.requested }] : [];
    });
  }

  /** Checks a read whose sectors may come from different instants. Undefined if correct. */
  misread(first: number, seen: Seen, within: Bounds): string | undefined {
    if (this.isUnknown) return undefined;
    for (const [at, stamp] of seen.entries()) {
      const writes = this.sectors[first + at] ?? [];
      if (!mayHold(writes, stamp, within)) return wrong(first + at, stamp, writes);
    }
    return undefined;
  }

  /** Checks that all sectors come from one instant, and then fixes the model to that content. */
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
    const read = seen.map((stamp) => [{ stamp: stamp ?? 0, requested: 0, answered: 0 }]);
    // The volume may have grown during the read.
    this.sectors = [...read, ...this.sectors.slice(seen.length)];
    this.isUnknown = false;
    return undefined;
  }
}

/** Whether the sector may have held this stamp at some time within the bounds. */
function mayHold(writes: readonly Write[], stamp: Stamp | undefined, within: Bounds): boolean {
  for (let at = writes.length - 1; at >= 0; at--) {
    const write = writes[at];
    if (write === undefined) return false;
    if (write.stamp === stamp && write.requested < within.until) return true;
    // Earlier writes were overwritten before the bounds began.
    if (write.answered < within.from) return false;
  }
  return false;
}

/** The disjoint intervals in which the sector may have held this stamp. */
function spansOf(writes: readonly Write[], stamp: Stamp | undefined): Bounds[] {
  const spans: Bounds[] = [];
  for (const [at, write] of writes.entries()) {
    if (write.stamp !== stamp) continue;
    const until = writes[at + 1]?.answered ?? Infinity;
    const last = spans.at(-1);
    if (last === undefined || last.until < write.requested)
      spans.push({ from: write.requested, until });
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
    .map((write) => `${describeStamp(write.stamp)} (${write.requested} to ${write.answered})`);
  return `sector ${sector} holds ${describeStamp(stamp)}; written there were ${known.join(', ')}`;
}
