import { describe, expect, test } from 'vitest';
import { FairGate } from './fair-gate.ts';
import { Shares } from './shares.ts';

function takeAll(shares: Shares, tenant: string): number {
  while (shares.tryTake(tenant));
  return shares.heldBy(tenant);
}

describe('shares', () => {
  test('each tenant that takes all it can leaves slots for the next', () => {
    const shares = new Shares(1_024);
    const taken = [...'abcdefghijk'].map((tenant) => takeAll(shares, tenant));
    expect(taken).toEqual([768, 128, 64, 32, 16, 8, 4, 2, 1, 1, 0]);
  });

  test('a pool of fewer than four slots has no reserve', () => {
    expect([1, 2, 3, 4].map((max) => takeAll(new Shares(max), 'a'))).toEqual([1, 2, 3, 3]);
  });

  test('the largest holder cannot retake a released slot while others use the reserve', () => {
    const shares = new Shares(16);
    takeAll(shares, 'a');
    takeAll(shares, 'b');
    shares.release('a');
    expect([shares.tryTake('a'), shares.tryTake('b')]).toEqual([false, true]);
  });

  test('several slots can be taken at once', () => {
    const shares = new Shares(100);
    expect([shares.tryTake('a', 70), shares.tryTake('a', 10)]).toEqual([true, false]);
    expect([shares.tryTake('b', 31), shares.tryTake('b', 30)]).toEqual([false, true]);
    shares.release('a', 70);
    expect([shares.inUse, shares.heldBy('a')]).toEqual([30, 0]);
  });
});

describe('a fair gate', () => {
  test('waiting tenants alternate', async () => {
    const gate = new FairGate({ name: 'test', inFlightMax: 1, waitingMax: 10 });
    const order: string[] = [];
    await Promise.all(
      [...'aaaabbc'].map((tenant) => gate.within(tenant, async () => void order.push(tenant))),
    );
    expect(order.join('')).toBe('abcabaa');
    expect([gate.inUse, gate.waiting]).toEqual([0, 0]);
  });

  test('a newcomer does not wait behind a tenant that fills its share', () => {
    const gate = new FairGate({ name: 'test', inFlightMax: 8, waitingMax: 10 });
    for (let count = 0; count < 16; count++) void gate.enter('a');
    expect([gate.inUse, gate.waiting, gate.tryEnter('b')]).toEqual([6, 10, true]);
  });

  test('two busy tenants end up with equal shares', () => {
    const gate = new FairGate({ name: 'test', inFlightMax: 16, waitingMax: 100 });
    for (const tenant of 'ab') for (let count = 0; count < 40; count++) void gate.enter(tenant);
    for (let count = 0; count < 6; count++) gate.leave('a');
    // Six each: the first tenant's six slots went to the second, or back to the reserve.
    expect([gate.inUse, gate.waiting]).toEqual([12, 80 - 12 - 6]);
  });

  test('when the queues are full, the longest one loses its newest waiter', async () => {
    const gate = new FairGate({ name: 'test', inFlightMax: 1, waitingMax: 3 });
    const outcomes = await Promise.allSettled(
      [...'aaaaab'].map((tenant) => gate.within(tenant, async () => tenant)),
    );
    const codes = outcomes.map((one) => (one.status === 'fulfilled' ? one.value : one.reason.code));
    expect(codes).toEqual(['a', 'a', 'a', 'too-many-waiting', 'too-many-waiting', 'b']);
  });

  test('an aborted waiter leaves the queue and takes no slot', async () => {
    const gate = new FairGate({ name: 'test', inFlightMax: 1, waitingMax: 3 });
    const stop = new AbortController();
    await gate.enter('a');
    const waiting = gate.enter('b', stop.signal);
    stop.abort();
    await expect(waiting).rejects.toMatchObject({ kind: 'closed' });
    gate.leave('a');
    expect([gate.inUse, gate.waiting]).toEqual([0, 0]);
  });
});
