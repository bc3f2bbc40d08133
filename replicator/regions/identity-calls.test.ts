import { expect, test } from 'vitest';
import { Failure, seededRandom, VirtualClock } from '#common';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import type { RegionHandlers } from './call-table.ts';
import { withIdentity } from './identity-calls.ts';
import { remoteCalls } from './link/remote-calls.ts';
import { RegionStore } from './region-store.ts';

test('a region without the users cannot become the home, and a removal says what is open', async () => {
  const parts = { clock: new VirtualClock(), random: seededRandom(1), secret: Buffer.alloc(32) };
  const store = await RegionStore.open({ ...parts, tables: new MemoryStore().tables });
  const peers = ['oslo', 'rome'].map((name) => ({ ...store.self, id: name, name }));
  await store.update(({ directory }) => ({
    directory: { ...directory, regions: [store.self, ...peers], home: { name: 'oslo', term: 1 } },
  }));
  const reached: string[] = [];
  const inner = remoteCalls<RegionHandlers>('', async ({ method }) => void reached.push(method));
  const identity = {
    hasUsers: async () => false,
    applyRemovals: () => Promise.reject(new Failure('unreachable', 'plane-away', 'It is down')),
    discarded: async () => [],
  };
  const calls = withIdentity(inner, { ...parts, store, identity });
  const quiet = () => {};
  const refusal = { code: 'region-without-users' };
  const forced = { name: store.self.name, identityHome: true, force: true };
  await expect(calls['region-set'](forced, quiet)).rejects.toMatchObject(refusal);
  const remove = async (name: string) => calls['region-remove']({ name, lost: true }, quiet);
  await expect(remove('oslo')).rejects.toMatchObject(refusal);
  expect([await remove('rome'), reached]).toEqual([{ tokens_refused: false }, ['region-remove']]);
});
