/** Steps, retries, undo, cancellation and leases of operations. */
// @also postgresql
import { setTimeout as sleep } from 'node:timers/promises';
import Type from 'typebox';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Failure, isFailure } from '#common';
import { until } from '#common/testing/until';
import { type AnyTransaction, tablesOf } from '#core/state';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import {
  declareWorkflow,
  type Operation,
  operationMigrations,
  type Step,
  type Workflow,
} from './index.ts';
import type { OperationTables } from './record.ts';
import { openSample, type SampleFixture } from './testing/sample.ts';

let database: TestDatabase;
let folder: string;
let rooms: SampleFixture[];
afterEach(async () => {
  for (const room of rooms.reverse()) await room.close();
  await database.remove();
});

async function open(options: Parameters<typeof openSample>[1] = {}): Promise<SampleFixture> {
  const state = options.state ?? (await database.open([operationMigrations]));
  const room = await openSample(folder, { ...options, state });
  rooms.push(room);
  return room;
}

const nothing = Type.Object({});
const step = (name: string, run: Step<object>['run'], more: Partial<Step<object>> = {}) =>
  ({ name, timeoutMs: 600_000, retriesMax: 3, run, ...more }) as const;
const workflow = (name: string, steps: Step<object>[], more = {}): Workflow =>
  declareWorkflow({ name, input: nothing, steps, ...more });

const codeOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'no failure',
    (error: unknown) => (isFailure(error) ? `${error.kind} ${error.code}` : String(error)),
  );
const outcome = (room: SampleFixture, { id }: Operation) => room.operations.outcome(id);
/** Waits until it is aborted, like a well-behaved step. */
const untilStopped = (signal: AbortSignal) =>
  new Promise<never>((_resolve, reject) => {
    const stop = () => reject(new Error('stopped'));
    // The signal may have been aborted before the step began.
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
  });

describe.each(engines)('operations on %s', (engine) => {
  beforeEach(() => {
    database = new TestDatabase(engine);
    ({ folder } = database);
    rooms = [];
  });

  it('run their steps in order, save state, and can be inspected', async () => {
    const room = await open();
    const input = { folder, fails: false };
    const started = await room.operations.start({
      workflow: 'sample.make',
      input,
      projectId: 'p',
      resource: { type: 'thing', id: 't' },
    });
    const ended = await outcome(room, started);
    expect(ended).toMatchObject({ state: 'succeeded', projectId: 'p', step: 'fourth' });
    expect(ended.memory).toEqual({ first: true, child: 'succeeded', third: true });
    const steps = await room.operations.steps(ended.id);
    expect(steps.map(({ name, state }) => `${name} ${state}`)).toEqual([
      'first done',
      'second done',
      'third done',
      'fourth done',
    ]);
    expect((await room.operations.findLatest({ type: 'thing', id: 't' }))?.id).toBe(ended.id);
  });

  it('start atomically with the transaction that creates their resource', async () => {
    const room = await open();
    const start = { workflow: 'sample.make', input: { folder, fails: false } };
    let id = '';
    const failing = room.state.transaction(async (tx) => {
      id = (await room.operations.start(start, tx)).id;
      throw new Error('no');
    });
    await expect(failing).rejects.toThrow('no');
    expect(await room.operations.find(id)).toBeUndefined();
    const made = await room.state.transaction((tx) => room.operations.start(start, tx));
    expect((await outcome(room, made)).state).toBe('succeeded');
  });

  it('rerun a waiting step at once if it was woken while running', async () => {
    const asked: string[] = [];
    const child = workflow('child', [step('work', async () => undefined)]);
    const parent = workflow('parent', [
      step('wait', async (context) => {
        const { id } = await context.child({ key: 'one', workflow: 'child', input: {} });
        asked.push((await room.operations.outcome(id, context.signal)).state);
        return asked.length === 1 ? { againAfterMs: 3_600_000 } : undefined;
      }),
      step('be told', async ({ operation }) => {
        asked.push('told');
        if (asked.includes('came')) return undefined;
        asked.push('came');
        await room.state.transaction((tx) => room.operations.wakeOperation(operation.id, tx));
        return { againAfterMs: 3_600_000 };
      }),
      step('sleep', async () => {
        asked.push('asleep');
        return asked.at(-2) === 'asleep' ? undefined : { againAfterMs: 3_600_000 };
      }),
    ]);
    const room = await open({ workflows: [child, parent] });
    const { id } = await room.operations.start({ workflow: 'parent', input: {} });
    const sleeping = async () => (await room.operations.find(id))?.state === 'waiting';
    await until(async () => asked.includes('asleep') && (await sleeping()));
    expect(asked).toEqual(['succeeded', 'succeeded', 'told', 'came', 'told', 'asleep']);
    await room.state.transaction((tx) => room.operations.wakeOperation(id, tx));
    expect((await outcome(room, { id } as Operation)).state).toBe('succeeded');
  });

  it('retry transient failures, and roll back when the retries are used up', async () => {
    let tries = 0;
    const undone: string[] = [];
    const flaky = workflow('flaky', [
      step('a', async () => undefined, { undo: async () => void undone.push('a') }),
      step(
        'b',
        async ({ attempt }) => {
          tries = attempt;
          throw new Failure('busy', 'too-busy', 'Later');
        },
        { undo: async () => void undone.push('b') },
      ),
    ]);
    const room = await open({ workflows: [flaky] });
    const ended = await outcome(
      room,
      await room.operations.start({ workflow: 'flaky', input: {} }),
    );
    expect([ended.state, tries, undone]).toEqual(['failed', 4, ['b', 'a']]);
    expect(ended.error).toMatchObject({ kind: 'busy', code: 'too-busy', step: 'b' });
  });

  it('roll back at once on a permanent failure, and retry the undo until it succeeds', async () => {
    let undos = 0;
    const bad = workflow('bad', [
      step('a', async () => undefined, {
        undo: async () => {
          undos++;
          if (undos < 4) throw new Failure('unreachable', 'away', 'Nobody there');
          return undefined;
        },
      }),
      step('b', async () => {
        throw new Failure('conflict', 'taken', 'Taken');
      }),
    ]);
    const room = await open({ workflows: [bad] });
    const ended = await outcome(room, await room.operations.start({ workflow: 'bad', input: {} }));
    expect([ended.state, undos]).toEqual(['failed', 4]);
  });

  it('abort a step that times out', async () => {
    const slow = workflow('slow', [
      step('a', ({ signal }) => untilStopped(signal), { timeoutMs: 30, retriesMax: 1 }),
    ]);
    const room = await open({ workflows: [slow] });
    const ended = await outcome(room, await room.operations.start({ workflow: 'slow', input: {} }));
    expect(ended.state).toBe('failed');
  });

  it('can be cancelled while running or waiting, with their children, until the point of no return', async () => {
    let undone = 0;
    let begun = 0;
    const undo = async () => {
      undone++;
      return undefined;
    };
    const running = workflow('running', [
      step(
        'a',
        ({ signal }) => {
          begun++;
          return untilStopped(signal);
        },
        { undo },
      ),
    ]);
    const parent = workflow('parent', [
      step(
        'a',
        async ({ child }) => {
          await child({ key: 'k', workflow: 'running', input: {} });
          return { againAfterMs: 20 };
        },
        { undo },
      ),
    ]);
    const late = workflow(
      'late',
      [step('a', async () => undefined), step('b', async () => ({ againAfterMs: 20 }))],
      { pointOfNoReturn: 'b' },
    );
    const room = await open({ workflows: [running, parent, late] });
    const started = await room.operations.start({ workflow: 'parent', input: {} });
    await until(() => expect(begun).toBe(1));
    await room.operations.cancel(started.id);
    expect((await outcome(room, started)).state).toBe('cancelled');
    expect(undone).toBe(2);
    expect(await codeOf(room.operations.cancel(started.id))).toBe('conflict operation-too-late');
    const other = await room.operations.start({ workflow: 'late', input: {} });
    await until(async () => expect((await room.operations.find(other.id))?.stepNumber).toBe(1));
    expect(await codeOf(room.operations.cancel(other.id))).toBe('conflict operation-too-late');
    expect(await codeOf(room.operations.cancel('nowhere'))).toBe('missing no-such-operation');
  });

  it('are cancelled in a step that ignores the signal and schedules a rerun', async () => {
    const begun = Promise.withResolvers<void>();
    const cancelled = Promise.withResolvers<void>();
    const wait = async () => {
      begun.resolve();
      await cancelled.promise;
      return { againAfterMs: 3_600_000 };
    };
    const room = await open({ workflows: [workflow('waits', [step('wait', wait)])] });
    const started = await room.operations.start({ workflow: 'waits', input: {} });
    await begun.promise;
    await room.operations.cancel(started.id);
    cancelled.resolve();
    expect((await outcome(room, started)).state).toBe('cancelled');
  });

  it('are cancelled between two steps when the second schedules a rerun', async () => {
    const cancels = async () => ({
      commit: async (tx: AnyTransaction) => {
        const asked = { cancel_asked: 1, due_at_us: 1 };
        await tablesOf<OperationTables>(tx).updateTable('operation').set(asked).execute();
      },
    });
    const waits = async () => ({ againAfterMs: 3_600_000 });
    const steps = [step('cancels', cancels), step('waits', waits)];
    const room = await open({ workflows: [workflow('waits', steps)] });
    const started = await room.operations.start({ workflow: 'waits', input: {} });
    expect((await outcome(room, started)).state).toBe('cancelled');
  });

  it('keep rolling back when they are cancelled again', async () => {
    let tries = 0;
    const cancelledAgain = Promise.withResolvers<void>();
    const room = await open({
      workflows: [
        workflow('slow-undo', [
          step('a', ({ signal }) => untilStopped(signal), {
            undo: async ({ signal }) => {
              tries++;
              await cancelledAgain.promise;
              signal.throwIfAborted();
              return undefined;
            },
          }),
        ]),
      ],
    });
    const started = await room.operations.start({ workflow: 'slow-undo', input: {} });
    await until(async () =>
      expect((await room.operations.find(started.id))?.state).toBe('running'),
    );
    await room.operations.cancel(started.id);
    await until(() => expect(tries).toBe(1));
    await room.operations.cancel(started.id);
    cancelledAgain.resolve();
    expect((await outcome(room, started)).state).toBe('cancelled');
    expect(tries).toBe(1);
  });

  it("run a step's commit in the step's transaction, and report their end", async () => {
    const ended: string[] = [];
    const writes = workflow(
      'writes',
      [
        step('a', async () => ({
          commit: async (tx) => {
            await tx.schema.createTable('written').addColumn('id', 'text').execute();
          },
        })),
      ],
      {
        ended: async (_tx: unknown, operation: Operation) => {
          ended.push(operation.state);
        },
      },
    );
    const room = await open({ workflows: [writes] });
    await outcome(room, await room.operations.start({ workflow: 'writes', input: {} }));
    const tables = await room.state.db.introspection.getTables();
    expect(tables.map((table) => table.name)).toContain('written');
    expect(ended).toEqual(['succeeded']);
  });

  it("pass to another control plane when the lease expires, and fence the old owner's writes", async () => {
    let release: () => void = () => {};
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    const owners: string[] = [];
    const shared = (name: string) =>
      workflow('shared', [
        step('a', async () => {
          owners.push(name);
          if (name === 'silent') await held;
          return { remember: { by: name } };
        }),
      ]);
    // It neither polls nor renews leases during this test.
    const still = { pollMs: 60_000 };
    const worked = Promise.withResolvers<void>();
    const silent = await open({
      reached: (point) => {
        if (point === 'a:worked') worked.resolve();
      },
      workflows: [shared('silent')],
      owner: 'silent',
      settings: still,
    });
    const started = await silent.operations.start({ workflow: 'shared', input: {} });
    await until(() => expect(owners).toEqual(['silent']));
    // Simulates a paused process: its lease expires.
    await silent.state.db
      .$extendTables<{ operation: { lease_until_us: number } }>()
      .updateTable('operation')
      .set({ lease_until_us: 0 })
      .execute();
    const other = await open({
      workflows: [shared('other')],
      owner: 'other',
      state: silent.state,
    });
    const ended = await outcome(other, started);
    expect([ended.state, ended.memory.by, owners]).toEqual([
      'succeeded',
      'other',
      ['silent', 'other'],
    ]);
    release();
    await worked.promise;
    // Closing waits for its attempt to record the result.
    await silent.operations.close();
    expect((await other.operations.find(started.id))?.memory.by).toBe('other');
  });

  it('fail a step that has crashed its process five times', async () => {
    let undone = 0;
    const undo = async () => {
      undone++;
      return undefined;
    };
    const workflows = [workflow('deadly', [step('a', async () => undefined, { undo })])];
    const state = await database.open([operationMigrations]);
    let id = '';
    for (let life = 0; life < 5; life++) {
      const died = Promise.withResolvers<void>();
      // It writes nothing once the step has begun, as if it had crashed.
      const reached = () => {
        died.resolve();
        throw new Failure('closed', 'lease-lost', 'The process has died');
      };
      const room = await open({ workflows, state, reached });
      if (life === 0) ({ id } = await room.operations.start({ workflow: 'deadly', input: {} }));
      await died.promise;
      await room.operations.close();
    }
    const room = await open({ workflows, state });
    const ended = await outcome(room, { id } as Operation);
    expect([ended.state, ended.error?.code, undone]).toEqual(['failed', 'step-crashes', 1]);
  });

  it('can be cancelled through a control plane that does not run them', async () => {
    const begun = Promise.withResolvers<void>();
    const run: Step<object>['run'] = ({ signal }) => {
      begun.resolve();
      return untilStopped(signal);
    };
    const long = workflow('long', [step('a', run)]);
    // The owner sees the cancellation when it renews its lease.
    const settings = { leaseMs: 300 };
    const works = await open({ workflows: [long], owner: 'works', settings });
    const asks = await open({ workflows: [], owner: 'asks', state: works.state });
    const started = await works.operations.start({ workflow: 'long', input: {} });
    await begun.promise;
    await asks.operations.cancel(started.id);
    expect((await outcome(asks, started)).state).toBe('cancelled');
  });

  it('are released when a control plane closes, and resumed by the next one', async () => {
    let stops = 0;
    const long = (stays: boolean) =>
      workflow('long', [
        step('a', async ({ signal }) => {
          if (stays)
            await untilStopped(signal).catch((error: unknown) => {
              stops++;
              throw error;
            });
          return undefined;
        }),
      ]);
    const first = await open({ workflows: [long(true)] });
    const started = await first.operations.start({ workflow: 'long', input: {} });
    await until(async () =>
      expect((await first.operations.find(started.id))?.state).toBe('running'),
    );
    await first.operations.close();
    expect(stops).toBe(1);
    const second = await open({ workflows: [long(false)], state: first.state, owner: 'two' });
    expect((await outcome(second, started)).state).toBe('succeeded');
  });

  it('are shared by two control planes, and each step runs once', async () => {
    const done: string[] = [];
    const counted = (owner: string) =>
      workflow('counted', [
        step('a', async ({ operation }) => {
          await sleep(1);
          done.push(`${operation.id} ${owner}`);
          return undefined;
        }),
      ]);
    const one = await open({ workflows: [counted('one')], owner: 'one' });
    const state = engine === 'sqlite' ? one.state : await database.open([operationMigrations]);
    const two = await open({ workflows: [counted('two')], owner: 'two', state });
    const started = await Promise.all(
      Array.from({ length: 60 }, () => one.operations.start({ workflow: 'counted', input: {} })),
    );
    for (const operation of started)
      expect((await outcome(two, operation)).state).toBe('succeeded');
    expect(new Set(done.map((line) => line.split(' ')[0])).size).toBe(60);
    expect(done).toHaveLength(60);
  });

  it('reject an unknown workflow and invalid input', async () => {
    const room = await open();
    const start = (name: string, input: unknown) =>
      codeOf(room.operations.start({ workflow: name, input }));
    expect(await start('nothing', {})).toBe('bug bad-operation');
    expect(await start('sample.make', { folder: 1 })).toBe('bug bad-operation');
  });

  it('report their progress', async () => {
    const far = workflow('far', [
      step('a', async ({ progress, signal }) => {
        progress(3, 10, 'bytes');
        return untilStopped(signal);
      }),
    ]);
    const room = await open({ workflows: [far] });
    const started = await room.operations.start({ workflow: 'far', input: {} });
    await until(async () =>
      expect((await room.operations.find(started.id))?.progress).toEqual({
        done: 3,
        total: 10,
        unit: 'bytes',
      }),
    );
    await room.operations.cancel(started.id);
    expect((await outcome(room, started)).state).toBe('cancelled');
  });
});
