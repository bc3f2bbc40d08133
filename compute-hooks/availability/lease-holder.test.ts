/** Renewals on a slow cluster. `test/sim/leases/` checks the protocol's safety. */
import { expect, test, vi } from 'vitest';
import { silentLogger, VirtualClock } from '#common';
import { LeaseHolder } from './lease-holder.ts';
import { LeaseMonitor } from './lease-monitor.ts';
import type { Lease, LeaseStore } from './lease-store.ts';

test('a lease holds while each write takes 5 s, and is read and fenced only after it stops', async () => {
  const clock = new VirtualClock();
  const rows = new Map<string, Lease>();
  let queue: Promise<unknown> = Promise.resolve();
  const store: LeaseStore = {
    list: async () => rows,
    find: vi.fn(async (id) => rows.get(id)),
    delete: async () => {},
    change: (id, change) => {
      const turn = queue.then(async () => {
        await clock.sleep(2_500);
        const lease = change(rows.get(id));
        await clock.sleep(2_500);
        if (lease !== undefined) rows.set(id, lease);
        return lease;
      });
      queue = turn;
      return turn;
    },
  };
  const monitor = new LeaseMonitor(store, clock);
  const guard = { arm() {}, extend() {}, pause() {}, disarm() {}, removeAllBut: async () => {} };
  const renewed = async (lease: Lease) => monitor.onRenewal('a', lease);
  const holder = new LeaseHolder({ id: 'a', store, guard, clock, log: silentLogger, renewed });
  const during = async (seconds: number, check: () => void) => {
    for (let at = 0; at < seconds; at++) {
      await clock.advance(1_000);
      await monitor.observe();
      check();
    }
  };
  await clock.advance(5_000);
  await during(120, () => expect(holder.isHeld).toBe(true));
  expect(store.find).not.toHaveBeenCalled();
  holder.close();
  await during(24, () => expect(monitor.list()).toMatchObject([{ isExpired: false }]));
  await during(12, () => expect(holder.isHeld).toBe(false));
  expect(monitor.list()).toMatchObject([{ id: 'a', isExpired: true }]);
  expect(store.find).toHaveBeenCalled();
});
