/** Listener statistics, summed in memory. A crash loses at most one storage period. */

import type { ProxyTraffic } from '#cloud/network';
import { messageOf, type Timer } from '#common';
import type { ServiceCore } from '#core/api';
import type { BalancerTables, Counters } from '#core/schemas/balancer/migrations';
import { findRow } from '#core/state';

const storeMs = 30_000;
const listenersMax = 100_000;

function sum(all: readonly (Counters | undefined)[]): Counters {
  const of = (name: keyof Counters): number =>
    all.reduce((total, one) => total + Number(one?.[name] ?? 0), 0);
  return {
    bytes_in: of('bytes_in'),
    bytes_out: of('bytes_out'),
    request_errors: of('request_errors'),
    total_connections: of('total_connections'),
  };
}

export class Traffic {
  private readonly core: ServiceCore<BalancerTables>;
  /** Keyed by `BALANCER LISTENER`, so a host cannot report for another balancer's listeners. */
  private unstored = new Map<string, Counters>();
  private timer: Timer | undefined;
  private storing: Promise<void> | undefined;

  constructor(core: ServiceCore<BalancerTables>) {
    this.core = core;
  }

  add(balancerId: string, traffic: ProxyTraffic): void {
    this.accumulate(`${balancerId} ${traffic.id}`, traffic);
  }

  async read(balancerId: string, listenerIds: readonly string[]): Promise<Counters> {
    if (listenerIds.length === 0) return sum([]);
    await this.storing;
    const recent = listenerIds.map((id) => this.unstored.get(`${balancerId} ${id}`));
    const rows = this.core.db
      .selectFrom('balancer_traffic')
      .where('listener_id', 'in', listenerIds);
    return sum([...recent, ...(await rows.selectAll().execute())]);
  }

  async store(): Promise<void> {
    await this.storing;
    this.timer?.cancel();
    this.timer = undefined;
    const batch = this.unstored;
    if (batch.size === 0) return;
    this.unstored = new Map();
    this.storing = this.write(batch).catch((error: unknown) => {
      this.core.log.warn(
        { err: error },
        `failed to store listener statistics: ${messageOf(error)}`,
      );
      for (const [key, counters] of batch) this.accumulate(key, counters);
    });
    await this.storing;
  }

  private accumulate(key: string, counters: Counters): void {
    if (this.unstored.size < listenersMax)
      this.unstored.set(key, sum([this.unstored.get(key), counters]));
    this.timer ??= this.core.clock.after(storeMs, () => void this.store());
  }

  private write(batch: ReadonlyMap<string, Counters>): Promise<void> {
    return this.core.change(async (tx) => {
      for (const [key, counters] of batch) {
        const [balancer_id = '', id = ''] = key.split(' ');
        if ((await findRow(tx, 'balancer_object', { id, balancer_id }, ['id'])) === undefined)
          continue;
        const total = sum([counters, await findRow(tx, 'balancer_traffic', { listener_id: id })]);
        await tx
          .insertInto('balancer_traffic')
          .values({ listener_id: id, ...total })
          .onConflict((conflict) => conflict.column('listener_id').doUpdateSet(total))
          .execute();
      }
    });
  }
}
