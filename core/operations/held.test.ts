/** Operations in a database that was restored. */
// @also postgresql

import Type from 'typebox';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
} from '#common';
import { until } from '#common/testing/until';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import {
  createOperations,
  declareWorkflow,
  type Operations,
  operationMigrations,
  operationSettings,
  type WorkflowDeclaration,
} from './index.ts';

const input = Type.Object({ fails: Type.Boolean() });
let database: TestDatabase;
let operations: Operations;
let effects: string[];

const workflow = (name: string, more: Partial<WorkflowDeclaration<typeof input>> = {}) =>
  declareWorkflow({
    name,
    input,
    steps: [
      {
        name: 'work',
        timeoutMs: 600_000,
        retriesMax: 0,
        run: async (step) => {
          effects.push(`run ${name}`);
          if (step.input.fails) throw new Failure('invalid', 'broken', 'It fails');
          return undefined;
        },
        undo: async () => void effects.push(`undo ${name}`),
      },
    ],
    ended: async (_transaction, { state }) => void effects.push(`${state} ${name}`),
    ...more,
  });

const start = async (name: string, fails = false) =>
  (await operations.start({ workflow: name, input: { fails } })).id;
const outcome = async (id: string) => (await operations.outcome(id)).state;

async function restore(): Promise<void> {
  await operations.restore.begin('generation', 7);
  operations.restore.markChecked();
}

describe.each(engines)('after a restore on %s', (engine) => {
  beforeEach(async () => {
    database = new TestDatabase(engine);
    effects = [];
    operations = createOperations({
      state: await database.open([operationMigrations]),
      settings: { ...defaultsOf(operationSettings), pollMs: 20, retryMsMax: 20 },
      owner: 'one',
      needsCheck: true,
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
    });
    operations.add([
      workflow('make'),
      workflow('delete', { pointOfNoReturn: 'work' }),
      workflow('harmless', { destroys: false }),
    ]);
    await operations.open();
  });
  afterEach(async () => {
    await operations.close();
    await database.remove();
  });

  it('a held operation is not cancelled while its workflow is withdrawn', async () => {
    const id = await start('make');
    operations.remove(['make']);
    await restore();
    await expect(operations.cancel(id)).rejects.toMatchObject({ code: 'service-not-running' });
    operations.add([workflow('make')]);
    await operations.cancel(id);
    expect(effects).toEqual(['cancelled make']);
  });

  it('a step that needs a service which is not running waits without using retries', async () => {
    let tries = 0;
    const run = async () => {
      if (++tries < 4) throw new Failure('busy', 'service-not-running', 'It failed to start');
      return undefined;
    };
    const steps = [{ name: 'work', timeoutMs: 600_000, retriesMax: 0, run }];
    operations.add([workflow('patient', { steps })]);
    await restore();
    expect([await outcome(await start('patient')), tries]).toEqual(['succeeded', 4]);
  });

  it('only new and non-destructive operations run until the others are released', async () => {
    const [old, harmless] = [await start('delete'), await start('harmless')];
    expect(await operations.restore.holdsDeletions()).toBe(true);
    await restore();
    expect([await outcome(harmless), await outcome(await start('make'))]).toEqual([
      'succeeded',
      'succeeded',
    ]);
    expect(effects).not.toContain('run delete');
    const held = await operations.list(new URLSearchParams(), { projectId: undefined, held: true });
    expect(held.rows).toMatchObject([{ id: old, held: true }]);
    expect(await operations.restore.generation()).toBe(7);
    await expect(operations.restore.finish()).rejects.toMatchObject({ code: 'operations-held' });
    await expect(operations.release(harmless)).rejects.toMatchObject({
      code: 'operation-not-held',
    });

    await operations.release(old);
    expect(await outcome(old)).toBe('succeeded');
    expect(await operations.restore.holdsDeletions()).toBe(true);
    await operations.restore.finish();
    expect(await operations.restore.holdsDeletions()).toBe(false);
  });

  it('a held operation is cancelled without running a step, also past its point of no return', async () => {
    const id = await start('delete');
    await restore();
    expect(await operations.cancel(id)).toMatchObject({ state: 'cancelled', held: false });
    expect(effects).toEqual(['cancelled delete']);
  });

  it('a released operation that fails is held again before anything is undone', async () => {
    const [undone, kept] = [await start('make', true), await start('make', true)];
    await restore();
    for (const id of [undone, kept]) await operations.release(id);
    await until(async () => expect(await operations.restore.countHeld()).toBe(2));
    expect(await outcome(await start('harmless'))).toBe('succeeded');
    expect(effects).not.toContain('undo make');
    await operations.cancel(kept);
    await operations.release(undone);
    expect(await outcome(undone)).toBe('failed');
    expect(effects.filter((effect) => effect === 'undo make')).toHaveLength(1);
  });
});
