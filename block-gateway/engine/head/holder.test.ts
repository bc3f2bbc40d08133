/** A gateway becomes the holder of a volume, and learns that it no longer is. */
import { describe, expect, test } from 'vitest';
import { Failure, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { advanceUntilSettled, putVolume, volumeId } from '../../testing/engine-fixture.ts';
import { MemoryStore } from '../../testing/memory-store.ts';
import { headRef } from './head.ts';
import { changeHead } from './head-row.ts';
import { Lease } from './lease.ts';
import { raiseEpoch } from './raise-epoch.ts';

const leaseMs = 1000;

async function start() {
  const [store, clock] = [new MemoryStore(), new VirtualClock()];
  await putVolume(store, 4096);
  const losses: string[] = [];
  const lease = new Lease({
    tables: store.tables,
    clock,
    holder: { id: volumeId, createdUs: 0, epoch: 0 },
    sinceMs: clock.monotonicMs(),
    leaseMs,
    retryMs: 10,
    lost: ({ code }) => losses.push(code),
  });
  const takeOver = () => changeHead(store.tables, volumeId, (head) => ({ ...head, epoch: 9 }));
  const failOnce = (error: Error, operation = /./) => {
    store.hook = async (name) => {
      if (!operation.test(name)) return;
      store.hook = async () => undefined;
      throw error;
    };
  };
  return { store, clock, lease, losses, takeOver, failOnce };
}

describe('a lease', () => {
  test('is renewed in its second half, and ends if that fails', async () => {
    const { store, clock, lease } = await start();
    let reads = 0;
    store.hook = () => new Promise(() => reads++);
    const states: unknown[] = [];
    for (const ms of [leaseMs / 2, 1, leaseMs / 2 - 1, 1]) {
      await clock.advance(ms);
      const holds = lease.holds();
      await clock.advance(0);
      states.push([holds, reads]);
    }
    expect(states.join(' ')).toBe('true,0 true,1 true,1 false,1');
  });

  test.each(['fenced', 'volume-missing'])('reports its loss as %s', async (code) => {
    const { store, clock, lease, losses, takeOver } = await start();
    await (code === 'fenced' ? takeOver() : store.tables.delete(headRef(volumeId)));
    await lease.verify();
    expect(losses).toEqual([code]);
    await clock.advance(leaseMs + 1);
    await expect(advanceUntilSettled(clock, lease.confirm())).rejects.toThrow(withCode(code));
  });

  test('outlasts a busy store, which only `verify` reports', async () => {
    const { clock, lease, failOnce } = await start();
    const busy = new Failure('busy', 'too-many-waiting', 'Busy');
    failOnce(busy);
    await expect(lease.verify()).rejects.toBe(busy);
    await clock.advance(leaseMs + 1);
    failOnce(busy);
    await advanceUntilSettled(clock, lease.confirm());
    expect(lease.holds()).toBe(true);
  });

  test('does not hold during a cut, which needs all gateways in time', async () => {
    const { clock, lease } = await start();
    const cut = () => lease.holds();
    expect(await lease.whilePaused(async () => undefined, cut)).toBe(false);
    const late = lease.whilePaused(() => new Promise(() => undefined), cut);
    await expect(advanceUntilSettled(clock, late)).rejects.toThrow(withCode('group-cut-late'));
  });
});

describe('a takeover', () => {
  const raise = (store: MemoryStore) => raiseEpoch(store, volumeId, (head) => head);

  test.each([
    [0, 1],
    [5, 6],
  ])('raises a fence of %i to %i', async (before, epoch) => {
    const { store } = await start();
    store.fences.set(volumeId, before);
    expect([(await raise(store)).epoch, store.fences.get(volumeId)]).toEqual([epoch, epoch]);
  });

  test('yields to a later one', async () => {
    const { store, takeOver } = await start();
    store.hook = async (operation) => {
      if (!operation.includes('raise-fence')) return;
      store.hook = async () => undefined;
      store.fences.set(volumeId, (await takeOver()).epoch);
    };
    await expect(raise(store)).rejects.toThrow(withCode('fenced'));
  });

  test.each([
    new Failure('busy', 'fenced', 'Busy', { facts: { inForce: 5 } }),
    new Failure('denied', 'stale-ring', 'Stale', { facts: { inForce: 5 } }),
    new Failure('denied', 'fenced', 'Fenced', { facts: { inForce: '5' } }),
  ])('jumps only above the epoch of a fence (%s)', async (error) => {
    const { store, failOnce } = await start();
    failOnce(error, /raise-fence/);
    await expect(raise(store)).rejects.toBe(error);
  });
});
