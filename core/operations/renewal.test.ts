import Type from 'typebox';
import { expect, test, vi } from 'vitest';
import { until } from '#common/testing/until';
import { TestDatabase } from '../state/testing/engines.ts';
import { declareWorkflow, operationMigrations } from './index.ts';
import { OperationStore } from './store.ts';
import { openSample } from './testing/sample.ts';

test('an operation that starts during a lease renewal keeps its lease', async () => {
  const [answer, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<undefined>()];
  const { renew } = OperationStore.prototype;
  const renewals = vi.spyOn(OperationStore.prototype, 'renew');
  renewals.mockImplementation(async function (this: OperationStore, ...args) {
    const held = await renew.apply(this, args);
    await answer.promise;
    return held;
  });
  const signals: AbortSignal[] = [];
  const run = ({ signal }: { signal: AbortSignal }) => {
    signals.push(signal);
    return finish.promise;
  };
  const steps = [{ name: 'wait', timeoutMs: 600_000, retriesMax: 0, run }];
  const database = new TestDatabase('sqlite');
  const room = await openSample(database.folder, {
    workflows: [declareWorkflow({ name: 'wait', input: Type.Object({}), steps })],
    settings: { leaseMs: 300 },
    state: await database.open([operationMigrations]),
  });
  try {
    await room.operations.start({ workflow: 'wait', input: {} });
    await until(() => expect(renewals.mock.calls.length).toBe(1));
    await room.operations.start({ workflow: 'wait', input: {} });
    await until(() => expect(signals.length).toBe(2));
    answer.resolve();
    await until(() => expect(renewals.mock.calls.length).toBeGreaterThan(1));
    expect(signals.map(({ reason }) => reason)).toEqual([undefined, undefined]);
  } finally {
    finish.resolve(undefined);
    renewals.mockRestore();
    await room.close();
    await database.remove();
  }
});
