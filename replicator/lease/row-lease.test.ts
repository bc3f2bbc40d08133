import { expect, test } from 'vitest';
import { Failure, VirtualClock } from '#common';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { type Leased, leaseInRow, RowLease, whileLeased } from './row-lease.ts';

function twoProcesses() {
  const clock = new VirtualClock();
  const store = leaseInRow<Leased>(
    new MemoryStore().tables,
    { table: 'lease', partition: 'test', sort: '' },
    {
      encode: ({ holder }) => ({ meta: Buffer.from(holder), bytes: 0, body: Buffer.alloc(0) }),
      decode: (row) => ({ holder: row?.meta.toString() ?? '' }),
    },
  );
  const leaseOf = (holder: string) => new RowLease(store, { clock, holder });
  return { clock, one: leaseOf('one'), two: leaseOf('two') };
}

test('of two processes that find the lease free, only one takes it', async () => {
  const { one, two } = twoProcesses();
  const [first, second] = [await one.observe(), await two.observe()];
  expect([first.isFree, second.isFree]).toEqual([true, true]);
  expect(await one.take(first, { holder: 'one' })).toBe(true);
  expect(await two.take(second, { holder: 'two' })).toBe(false);
});

test('a renewal restarts the wait of other processes, and defeats a takeover in progress', async () => {
  const { clock, one, two } = twoProcesses();
  await one.take(await one.observe(), { holder: 'one' });
  await two.observe();
  await clock.advance(5_000);
  const stale = await two.observe();
  expect(stale).toMatchObject({ isFree: false, unchangedMs: 5_000 });
  await one.renew({ holder: 'one' });
  expect(await two.take(stale, { holder: 'two' })).toBe(false);
  expect((await two.observe()).unchangedMs).toBe(0);
});

test('only the current holder can renew or release the lease', async () => {
  const { one, two } = twoProcesses();
  await one.take(await one.observe(), { holder: 'one' });
  await two.take(await two.observe(), { holder: 'two' });
  expect([await one.renew({ holder: 'one' }), await one.renew({ holder: '' })]).toEqual([
    false,
    false,
  ]);
  expect(await two.renew({ holder: '' })).toBe(true);
  expect((await one.observe()).isFree).toBe(true);
});

test('failed renewals are retried up to the limit, and then the work is stopped', async () => {
  const { clock, one } = twoProcesses();
  const retried: unknown[] = [];
  const failure = new Failure('unreachable', 'no-quorum', 'No quorum');
  const limits = {
    everyMs: 1_000,
    failingMsMax: 3_000,
    onFailure: (error: unknown) => void retried.push(error),
  };
  const outcome = whileLeased(new AbortController().signal, (signal) => [
    clock.sleep(3_600_000, signal),
    one.keep({ ...limits, signal }, () => Promise.reject(failure)),
  ]).catch((error: unknown) => error);
  await clock.advance(4_000);
  expect(await outcome).toBe(failure);
  expect(retried).toHaveLength(3);
});
