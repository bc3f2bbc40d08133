/**
 * A week of the requests and bytes of each bucket, in memory. A bucket takes 6 KB from its first
 * request on. Above `bucketsMax`, accounts get equal shares and keep their busiest buckets, so that
 * one tenant cannot displace another's graphs.
 */
import type { Clock } from '#common';
import { spans } from './history.ts';

interface Counts {
  readonly requests: number;
  readonly incomingBytes: number;
  readonly outgoingBytes: number;
}

type CountsByBucket = ReadonlyMap<string, ReadonlyMap<string, Counts>>;

export interface BucketTrafficReport {
  /** Nothing is known about earlier times. In seconds since 1970, like `times`. */
  readonly since: number;
  readonly step_seconds: number;
  readonly times: readonly number[];
  /** Per second, one value for each of `times`. */
  readonly series: Readonly<Record<'requests' | 'received_bytes' | 'sent_bytes', number[]>>;
}

const spanNames = ['hour', 'day', 'week'] as const;
type Span = (typeof spanNames)[number];
const fields = ['requests', 'incomingBytes', 'outgoingBytes'] as const;

interface Entry {
  readonly sinceS: number;
  /** For each span, a ring with the sums of `fields` in each slot. */
  readonly rings: Readonly<Record<Span, Float32Array>>;
  /** The bucket's requests, of which older requests count less. */
  weight: number;
  activeS: number;
}

const halfLifeS = 3_600;
const slotCount = (span: Span): number => spans[span].lengthS / spans[span].stepS;
const offsetOf = (span: Span, slot: number): number => (slot % slotCount(span)) * fields.length;

export class BucketTraffic {
  private readonly accounts = new Map<string, Map<string, Entry>>();
  private readonly clock: Pick<Clock, 'monotonicMs' | 'nowUs'>;
  private readonly bucketsMax: number;
  /** Times are monotonic, so that setting the clock changes no rate. */
  private addedS: number;
  /** A bucket without an entry has had no traffic since this time. */
  private completeS: number;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'nowUs'>, bucketsMax = 2_000) {
    this.clock = clock;
    this.bucketsMax = bucketsMax;
    this.addedS = clock.monotonicMs() / 1_000;
    this.completeS = this.addedS;
  }

  /** Spreads the counts evenly over the time since the previous call. */
  add(taken: CountsByBucket): void {
    const fromS = this.addedS;
    const toS = Math.max(this.clock.monotonicMs() / 1_000, fromS + 0.001);
    this.age(fromS, toS);
    const { kept, isComplete } = this.choose(taken);
    this.accounts.clear();
    for (const { account, name, weight, entry = this.newEntry(toS) } of kept) {
      this.accounts.set(account, (this.accounts.get(account) ?? new Map()).set(name, entry));
      const counts = taken.get(account)?.get(name);
      if (counts === undefined) continue;
      [entry.weight, entry.activeS] = [weight, toS];
      for (const span of spanNames)
        for (const { slot, seconds } of slotsBetween(span, fromS, toS))
          for (const [field, key] of fields.entries()) {
            const [ring, at] = [entry.rings[span], offsetOf(span, slot) + field];
            ring[at] = (ring[at] ?? 0) + (counts[key] * seconds) / (toS - fromS);
          }
    }
    this.addedS = toS;
    if (!isComplete) this.completeS = toS;
  }

  report(account: string, bucket: string, span: Span): BucketTrafficReport {
    const entry = this.accounts.get(account)?.get(bucket);
    const sinceS = entry?.sinceS ?? this.completeS;
    const slots = slotsBetween(span, sinceS, this.addedS);
    const epochS = this.clock.nowUs() / 1e6 - this.clock.monotonicMs() / 1_000;
    const rates = (field: number) =>
      slots.map(({ slot, seconds }) => {
        const sum = entry?.rings[span][offsetOf(span, slot) + field] ?? 0;
        return Number((sum / seconds).toPrecision(4));
      });
    return {
      since: Math.round(epochS + sinceS),
      step_seconds: spans[span].stepS,
      times: slots.map(({ endS }) => Math.round(epochS + endS)),
      series: { requests: rates(0), received_bytes: rates(1), sent_bytes: rates(2) },
    };
  }

  /** Empties the slots that begin in this interval, and forgets buckets without traffic. */
  private age(fromS: number, toS: number): void {
    const begun = spanNames.flatMap((span) =>
      slotsBetween(span, fromS, toS)
        .filter(({ slot }) => slot * spans[span].stepS >= fromS)
        .map(({ slot }) => ({ span, at: offsetOf(span, slot) })),
    );
    for (const entries of this.accounts.values())
      for (const [name, entry] of entries) {
        if (toS - entry.activeS > spans.week.lengthS) entries.delete(name);
        entry.weight *= 0.5 ** ((toS - fromS) / halfLifeS);
        for (const { span, at } of begun) entry.rings[span].fill(0, at, at + fields.length);
      }
  }

  /** Takes every account's busiest bucket, then every account's second, and so on. */
  private choose(taken: CountsByBucket) {
    const ranked = [...new Set([...this.accounts.keys(), ...taken.keys()])].flatMap((account) => {
      const [entries, counts] = [this.accounts.get(account), taken.get(account)];
      // The empty name counts the requests to the account itself.
      return [...new Set([...(entries?.keys() ?? []), ...(counts?.keys() ?? [])])]
        .filter((name) => name !== '')
        .map((name) => {
          const entry = entries?.get(name);
          return { name, entry, weight: (entry?.weight ?? 0) + (counts?.get(name)?.requests ?? 0) };
        })
        .sort((one, other) => other.weight - one.weight)
        .slice(0, this.bucketsMax + 1)
        .map((bucket, rank) => ({ ...bucket, account, rank }));
    });
    ranked.sort((one, other) => one.rank - other.rank || other.weight - one.weight);
    return { kept: ranked.slice(0, this.bucketsMax), isComplete: ranked.length <= this.bucketsMax };
  }

  private newEntry(activeS: number): Entry {
    const ring = (span: Span) => new Float32Array(slotCount(span) * fields.length);
    const rings = { hour: ring('hour'), day: ring('day'), week: ring('week') };
    return { sinceS: this.completeS, rings, weight: 0, activeS };
  }
}

/** The slots that overlap the interval and are still in the ring, each with its overlap. */
function slotsBetween(span: Span, fromS: number, toS: number) {
  const { stepS } = spans[span];
  const end = Math.ceil(toS / stepS);
  const first = Math.max(Math.floor(fromS / stepS), end - slotCount(span));
  return Array.from({ length: toS > fromS ? end - first : 0 }, (_, at) => {
    const slot = first + at;
    const endS = Math.min((slot + 1) * stepS, toS);
    return { slot, endS, seconds: endS - Math.max(slot * stepS, fromS) };
  });
}
