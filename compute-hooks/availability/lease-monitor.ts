/**
 * Finds expired leases, and fences them. Every member observes, so a new controller need not start
 * counting. Only time in which the observer could write counts: after a total outage every host has
 * `fenceMs` to return.
 */
import type { Clock } from '#common';
import { AnnouncedLeases } from './announced-leases.ts';
import { type Lease, type LeaseStore, leaseTimes } from './lease-store.ts';

export interface ObservedLease extends Lease {
  readonly id: string;
  readonly isExpired: boolean;
}

/** A longer gap between observations is an outage of the observer. */
const gapMsMax = 12_000;

export class LeaseMonitor {
  private readonly store: LeaseStore;
  private readonly clock: Clock;
  private readonly leases: AnnouncedLeases;
  private observed = new Map<string, ObservedLease & { readonly sinceMs: number }>();
  private observedMs = Number.NEGATIVE_INFINITY;

  constructor(store: LeaseStore, clock: Clock) {
    this.store = store;
    this.clock = clock;
    this.leases = new AnnouncedLeases(store, clock);
  }

  onRenewal(id: string, lease: Lease): void {
    this.leases.onRenewal(id, lease);
  }

  /** Called after each renewal of the observer's own lease. */
  async observe(): Promise<void> {
    const startMs = this.clock.monotonicMs();
    const leases = await this.leases.list();
    if (startMs < this.observedMs) return;
    const nowMs = this.clock.monotonicMs();
    const before = this.isCurrent() ? this.observed : undefined;
    this.observed = new Map();
    this.observedMs = startMs;
    for (const [id, lease] of leases) {
      const last = before?.get(id);
      const sinceMs = last?.renewals === lease.renewals ? last.sinceMs : nowMs;
      const isExpired = startMs - sinceMs >= leaseTimes.fenceMs;
      this.observed.set(id, { ...lease, id, sinceMs, isExpired });
    }
  }

  private isCurrent(): boolean {
    return this.clock.monotonicMs() - this.observedMs <= gapMsMax;
  }

  list(): ObservedLease[] {
    return this.isCurrent() ? [...this.observed.values()] : [];
  }

  /** True if the lease was still as observed. Earlier readmissions are then void. */
  async fence(seen: ObservedLease, term: number): Promise<boolean> {
    const fenced = await this.store.change(seen.id, (present) => {
      if (present?.renewals !== seen.renewals || present.term > term) return undefined;
      if (present.state === 'stopped' && seen.state !== 'stopped') return undefined;
      return { ...present, state: 'fenced', fence: present.fence + 1, term };
    });
    return fenced !== undefined;
  }
}
