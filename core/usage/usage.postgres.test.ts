/** Concurrent changes of usage. On SQLite transactions take turns. */
// @needs postgresql
import { expect, it, onTestFinished } from 'vitest';
import type { AnyTransaction } from '#core/state';
import { TestDatabase } from '../state/testing/engines.ts';
import { endUsage, setUsage, usageMigrations } from './index.ts';

it('transactions on different resources do not conflict', async () => {
  const database = new TestDatabase('postgres');
  onTestFinished(() => database.remove());
  const state = await database.open([usageMigrations]);
  const all = Array.from({ length: 5 }, (_, at) => `v${at}`);
  const together = async (change: (tx: AnyTransaction, id: string) => Promise<void>) => {
    let begun = 0;
    const written = Promise.withResolvers<void>();
    const one = (id: string) =>
      state.transaction(async (tx) => {
        begun++;
        await change(tx, id);
        if (begun === all.length) written.resolve();
        await written.promise;
      });
    await Promise.all(all.map(one));
    // A conflict would have caused a retry.
    return begun;
  };
  const has = (size_gib: number) =>
    together((tx, id) =>
      setUsage(tx, { kind: 'volume', id, projectId: 'p' }, { size_gib }, size_gib * 10),
    );
  const gone = () => together((tx, id) => endUsage(tx, { kind: 'volume', id }, 30));
  expect([await has(1), await has(2), await gone()]).toEqual([5, 5, 5]);
});
