/** A sample workflow for tests, whose steps create files; one step uses a child operation. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import Type from 'typebox';
import {
  type Clock,
  createMetrics,
  defaultsOf,
  Failure,
  type Logger,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
  type WorkObservers,
} from '#common';
import { openState, type State, stateSettings } from '#core/state';
import { openInSameThread } from '../../state/testing/same-thread.ts';
import {
  createOperations,
  declareWorkflow,
  hasEnded,
  type Operations,
  operationMigrations,
  operationSettings,
  type Step,
  type Workflow,
} from '../index.ts';
import type { OperationSettings } from '../settings.ts';

const Input = Type.Object({ folder: Type.String(), fails: Type.Boolean() });

function fileStep(name: string): Step<{ folder: string }> {
  const pathOf = (folder: string) => join(folder, `${name}.made`);
  return {
    name,
    timeoutMs: 600_000,
    retriesMax: 3,
    run: async ({ input, operation }) => {
      fs.writeFileSync(pathOf(input.folder), operation.id);
      return { remember: { [name]: true } };
    },
    undo: async ({ input }) => {
      fs.rmSync(pathOf(input.folder), { force: true });
      return undefined;
    },
  };
}

export const childWorkflow: Workflow = declareWorkflow({
  name: 'sample.child',
  input: Type.Object({ folder: Type.String() }),
  steps: [fileStep('child')],
});

export const sampleWorkflow: Workflow = declareWorkflow({
  name: 'sample.make',
  input: Input,
  steps: [
    fileStep('first'),
    {
      name: 'second',
      timeoutMs: 600_000,
      retriesMax: 3,
      run: async ({ child, input }) => {
        const { folder } = input;
        const started = await child({ key: 'only', workflow: 'sample.child', input: { folder } });
        return hasEnded(started) ? { remember: { child: started.state } } : { againAfterMs: 50 };
      },
      // The child may have finished before its parent's rollback.
      undo: async ({ input }) => {
        fs.rmSync(join(input.folder, 'child.made'), { force: true });
        return undefined;
      },
    },
    fileStep('third'),
    {
      name: 'fourth',
      timeoutMs: 600_000,
      retriesMax: 0,
      run: async ({ input }) => {
        if (input.fails) throw new Failure('invalid', 'told-to-fail', 'As it was told');
        return {};
      },
    },
  ],
});

export const quick: OperationSettings = {
  ...defaultsOf(operationSettings),
  pollMs: 100,
  retryMs: 10,
  leaseMs: 600_000,
};

export interface SampleFixture {
  readonly state: State;
  readonly operations: Operations;
  close(): Promise<void>;
}

export async function openSample(
  folder: string,
  options: {
    readonly workflows?: readonly Workflow[];
    readonly settings?: Partial<OperationSettings>;
    readonly owner?: string;
    readonly clock?: Clock;
    readonly log?: Logger;
    readonly observers?: WorkObservers;
    readonly reached?: (point: string) => void;
    /** Defaults to SQLite in the folder. */
    readonly state?: State;
  } = {},
): Promise<SampleFixture> {
  const state =
    options.state ??
    (await openState({
      openSqlite: openInSameThread,
      path: join(folder, 'state.sqlite'),
      settings: defaultsOf(stateSettings),
      migrations: [operationMigrations],
      disk: systemDisk,
      clock: systemClock,
      log: silentLogger,
    }));
  const operations = createOperations({
    state,
    settings: { ...quick, ...options.settings },
    owner: options.owner ?? 'one',
    clock: options.clock ?? systemClock,
    random: systemRandom,
    log: options.log ?? silentLogger,
    observers: options.observers ?? noObservers,
    metrics: createMetrics(),
    ...(options.reached === undefined ? {} : { reached: options.reached }),
  });
  operations.add(options.workflows ?? [sampleWorkflow, childWorkflow]);
  await operations.open();
  return {
    state,
    operations,
    close: async () => {
      await operations.close();
      if (options.state === undefined) await state.close();
    },
  };
}
