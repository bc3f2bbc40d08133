/**
 * Which requests must succeed at which time, from the injected faults and the ring alone. Nothing
 * that the cluster reports about its own health excuses a request.
 */
import { clients } from '../../cli/testbed/link-faults.ts';
import {
  type Header,
  type History,
  type Outage,
  recordsOf,
  viaSharedAddress,
  type Wait,
} from './history.ts';

export interface Interval {
  readonly startMs: number;
  readonly endMs: number;
}

/** A time in which no outage begins or ends. */
interface Period extends Interval {
  readonly outages: readonly Outage[];
}

type ReplicaSets = readonly (readonly string[])[];

export class Availability {
  private readonly header: Header;
  private readonly periods: readonly Period[];

  constructor(history: History) {
    const all = recordsOf(history, 'outage');
    const edges = [...new Set([0, ...all.flatMap(({ startMs, endMs }) => [startMs, endMs])])];
    this.header = history.header;
    this.periods = edges
      .sort((one, other) => one - other)
      .map((startMs, at) => ({
        startMs,
        endMs: edges[at + 1] ?? Infinity,
        outages: all.filter((one) => one.startMs <= startMs && startMs < one.endMs),
      }));
  }

  /** The longest part of a wait throughout which the request had to succeed. */
  pauseOf(wait: Wait): Interval {
    // The control plane's database and the volumes may use any partition.
    const sets = this.header.buckets[wait.bucket ?? ''] ?? this.header.replicaSets;
    const via = wait.service === 'nbd' ? viaSharedAddress : wait.via;
    const parts = this.within(wait, ({ outages }) => this.mustServe(outages, via, sets));
    const none = { startMs: wait.startMs, endMs: wait.startMs };
    return parts.reduce((one, other) => (lengthOf(other) > lengthOf(one) ? other : one), none);
  }

  /** When some partition had no quorum at any member, although a majority was connected. */
  withoutQuorum(interval: Interval): Interval[] {
    const { replicaSets } = this.header;
    return this.within(
      interval,
      ({ outages }) => !this.mustServe(outages, viaSharedAddress, replicaSets),
    );
  }

  private within({ startMs, endMs }: Interval, holds: (period: Period) => boolean): Interval[] {
    const parts: Interval[] = [];
    for (const period of this.periods) {
      if (period.endMs <= startMs || period.startMs >= endMs || !holds(period)) continue;
      const joined = parts.at(-1)?.endMs === period.startMs ? parts.pop() : period;
      parts.push({
        startMs: Math.max(startMs, joined?.startMs ?? startMs),
        endMs: Math.min(endMs, period.endMs),
      });
    }
    return parts;
  }

  /** The shared address must serve whatever one of the members could. */
  private mustServe(outages: readonly Outage[], via: string, sets: ReplicaSets): boolean {
    const { members } = this.header;
    if (via === viaSharedAddress)
      return members.some((one) => canServe(outages, one, members, sets));
    return !isBroken(outages, via, clients) && canServe(outages, via, members, sets);
  }
}

export const lengthOf = ({ startMs, endMs }: Interval): number => endMs - startMs;

function canServe(
  outages: readonly Outage[],
  self: string,
  members: readonly string[],
  sets: ReplicaSets,
): boolean {
  if (outages.some(({ of, member }) => of !== 'link' && member === self)) return false;
  const isReached = (peer: string) =>
    !outages.some(({ of, member }) => of === 'member' && member === peer) &&
    !isBroken(outages, self, peer);
  return [members, ...sets].every((set) => 2 * set.filter(isReached).length > set.length);
}

/** TCP needs both directions. */
const isBroken = (outages: readonly Outage[], one: string, other: string): boolean =>
  outages.some(
    ({ of, member, peer }) =>
      of === 'link' && ((member === one && peer === other) || (member === other && peer === one)),
  );
