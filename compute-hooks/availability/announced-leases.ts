/**
 * An observer's view of the leases. On a slow cluster, reading a row can starve its renewal, so
 * members announce renewals and only the rows of silent members are read. A stale value is
 * harmless, because fencing compares it with the row.
 */
import type { Clock } from '#common';
import { type Lease, type LeaseStore, leaseTimes } from './lease-store.ts';

/** A periodic listing finds members that never announced, and drops removed ones. */
const listMs = 60_000;

export class AnnouncedLeases {
  private readonly store: Pick<LeaseStore, 'list' | 'find'>;
  private readonly clock: Clock;
  private readonly announced = new Map<string, { readonly lease: Lease; readonly atMs: number }>();
  private ids = new Set<string>();
  private listedMs = Number.NEGATIVE_INFINITY;

  constructor(store: Pick<LeaseStore, 'list' | 'find'>, clock: Clock) {
    this.store = store;
    this.clock = clock;
  }

  onRenewal(id: string, lease: Lease): void {
    this.announced.set(id, { lease, atMs: this.clock.monotonicMs() });
  }

  async list(): Promise<ReadonlyMap<string, Lease>> {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.listedMs >= listMs) {
      this.ids = new Set((await this.store.list()).keys());
      this.listedMs = nowMs;
    }
    for (const [id, { atMs }] of this.announced) {
      this.ids.add(id);
      if (nowMs - atMs > leaseTimes.pauseMs) this.announced.delete(id);
    }
    const leases = new Map<string, Lease>();
    const read = async (id: string): Promise<void> => {
      const lease = this.announced.get(id)?.lease ?? (await this.store.find(id));
      if (lease !== undefined) leases.set(id, lease);
    };
    await Promise.all([...this.ids].map(read));
    return leases;
  }
}
