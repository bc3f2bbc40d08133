/** How projects share the executor. */
// @also postgresql
import Type from 'typebox';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import { declareWorkflow, type OperationSettings, operationMigrations } from './index.ts';
import { type PoolName, planStarts } from './pools.ts';
import { openSample, type SampleFixture } from './testing/sample.ts';

describe('slot allocation', () => {
  const due = (projectId: string, count: number, workflow = 'w') => ({
    projectId,
    workflow,
    count,
  });
  const idle = { placesMax: 16, holders: [], servedAt: new Map() };

  it('gives one project three quarters, and busy projects equal parts', () => {
    expect(planStarts({ ...idle, due: [due('a', 100)] })).toEqual([due('a', 12)]);
    expect(planStarts({ ...idle, due: [due('a', 100), due('b', 100), due('c', 2)] })).toEqual([
      due('a', 5),
      due('b', 5),
      due('c', 2),
    ]);
  });

  it("divides a project's slots among its workflows", () => {
    const groups = [due('a', 100, 'stack'), due('a', 1, 'volume')];
    expect(planStarts({ ...idle, due: groups })).toEqual([due('a', 11, 'stack'), groups[1]]);
  });

  it('gives a single slot to the least recently served project', () => {
    const state = { ...idle, placesMax: 1, servedAt: new Map([['a', 7]]) };
    expect(planStarts({ ...state, due: [due('a', 100), due('b', 1)] })).toEqual([due('b', 1)]);
  });

  it('does not fill the slots of parked operations with more of their kind', () => {
    const holders = Array.from({ length: 16 }, () => ({ ...due('a', 1), isParked: true }));
    const awaited = due('a', 3, 'awaited');
    expect(planStarts({ ...idle, holders, due: [due('a', 100), awaited] })).toEqual([awaited]);
  });
});

describe.each(engines)('shares of operations on %s', (engine) => {
  let database: TestDatabase;
  let room: SampleFixture;
  let hanging = 0;
  beforeEach(() => {
    database = new TestDatabase(engine);
    hanging = 0;
  });
  afterEach(async () => {
    await room.close();
    await database.remove();
  });

  const workflow = (name: string, pool: PoolName, run: (signal: AbortSignal) => Promise<unknown>) =>
    declareWorkflow({
      name,
      pool,
      input: Type.Object({}),
      steps: [
        {
          name: 'only',
          timeoutMs: 600_000,
          retriesMax: 0,
          run: async ({ signal }) => void (await run(signal)),
        },
      ],
    });
  const hang = (signal: AbortSignal) =>
    new Promise((_resolve, reject) => {
      hanging++;
      if (signal.aborted) reject(new Error('stopped'));
      signal.addEventListener('abort', () => reject(new Error('stopped')));
    });
  const start = (name: string, projectId: string) =>
    room.operations.start({ workflow: name, input: {}, projectId });
  const run = async (name: string, projectId: string) =>
    (await room.operations.outcome((await start(name, projectId)).id)).state;

  async function open(settings: Partial<OperationSettings>): Promise<void> {
    const workflows = [
      workflow('hang', 'general', hang),
      workflow('call', 'calls', hang),
      workflow('quick', 'general', async () => {}),
      workflow('middle', 'general', async () => expect(await run('quick', 'a')).toBe('succeeded')),
      workflow('outer', 'general', async () => expect(await run('middle', 'a')).toBe('succeeded')),
    ];
    const state = await database.open([operationMigrations]);
    room = await openSample(database.folder, { state, workflows, settings });
  }

  it('a project whose operations hang leaves slots for another', async () => {
    await open({ inFlightMax: 8 });
    for (let count = 0; count < 12; count++) await start('hang', 'a');
    await until(() => expect(hanging).toBe(6));
    expect([await run('quick', 'b'), hanging]).toEqual(['succeeded', 6]);
  });

  it('hanging calls take neither slots nor backlog from other operations', async () => {
    await open({ inFlightMax: 1, activeMax: 1, callsInFlightMax: 2 });
    for (let count = 0; count < 4; count++) await start('call', 'a');
    await until(() => expect(hanging).toBe(2));
    expect(await run('quick', 'a')).toBe('succeeded');
  });

  it('a project that fills its share of the backlog is refused, and another is not', async () => {
    await open({ activeMax: 8 });
    for (let count = 0; count < 6; count++) await start('hang', 'a');
    await expect(start('hang', 'a')).rejects.toMatchObject({ code: 'too-many-operations' });
    expect(await run('quick', 'b')).toBe('succeeded');
  });

  it('operations that wait for others finish, even if they fill every slot and the backlog', async () => {
    await open({ inFlightMax: 1, activeMax: 3 });
    const outer = await room.state.transaction(async (transaction) => {
      const wanted = { workflow: 'outer', input: {}, projectId: 'a' };
      return await Promise.all([1, 2, 3].map(() => room.operations.start(wanted, transaction)));
    });
    const ended = await Promise.all(outer.map(({ id }) => room.operations.outcome(id)));
    expect(ended.map(({ state }) => state)).toEqual(['succeeded', 'succeeded', 'succeeded']);
  });
});
