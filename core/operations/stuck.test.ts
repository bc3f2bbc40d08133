import Type from 'typebox';
import { expect, test } from 'vitest';
import { Failure, VirtualClock, WorkHealth } from '#common';
import { until } from '#common/testing/until';
import { TestDatabase } from '../state/testing/engines.ts';
import { declareWorkflow, operationMigrations } from './index.ts';
import { openSample } from './testing/sample.ts';

test.each([
  ['past its point of no return', { pointOfNoReturn: 'copy' }, 'succeeded'],
  ['while it is undone', {}, 'failed'],
])('an operation that keeps failing %s is listed until it ends', async (_when, more, state) => {
  const clock = new VirtualClock();
  const health = new WorkHealth(clock);
  let isBroken = true;
  const run = async (): Promise<undefined> => {
    await clock.advance(20_000);
    if (isBroken) throw new Failure('missing', 'gone', 'The source is gone');
  };
  const steps = [{ name: 'copy', timeoutMs: 600_000, retriesMax: 0, run, undo: run }];
  const workflows = [declareWorkflow({ name: 'copy', input: Type.Object({}), steps, ...more })];
  const database = new TestDatabase('sqlite');
  const room = await openSample(database.folder, {
    workflows,
    observers: { work: health },
    state: await database.open([operationMigrations]),
  });
  try {
    const { id } = await room.operations.start({ workflow: 'copy', input: {} });
    await until(async () =>
      expect(await health.failing()).toMatchObject([
        { name: 'operation copy', subject: id, lastError: 'The source is gone' },
      ]),
    );
    isBroken = false;
    expect((await room.operations.outcome(id)).state).toBe(state);
    expect(health.failing()).toEqual([]);
  } finally {
    await room.close();
    await database.remove();
  }
});
