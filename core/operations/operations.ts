/** The interface of operations for other modules. */
import { Value } from 'typebox/value';
import {
  assert,
  type Clock,
  Failure,
  type Logger,
  type Metrics,
  pollUntil,
  type Random,
  randomUuid,
  type WorkObservers,
} from '#common';
import type { Page } from '#core/api';
import { type AnyTransaction, findRow, type State, tablesOf } from '#core/state';
import { Backlog } from './backlog.ts';
import { childStarter } from './children.ts';
import { Executor } from './executor.ts';
import { dropHeld, releaseHeld } from './held.ts';
import { listOperations } from './listing.ts';
import { operationMeters } from './meters.ts';
import type { Observe } from './record.ts';
import {
  hasEnded,
  holds,
  type Operation,
  type OperationRow,
  type OperationStepRow,
  type OperationTables,
  operationOf,
} from './record.ts';
import { RestoreState } from './restore-state.ts';
import type { OperationSettings } from './settings.ts';
import { OperationStore } from './store.ts';
import type { NewOperation, Workflow } from './workflow.ts';

export interface OperationsOptions {
  readonly state: State;
  readonly settings: OperationSettings;
  /** The name of this process: stable across restarts, and unique among running processes. */
  readonly owner: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly metrics: Metrics;
  readonly announce?: () => void;
  /** Called in the transactions that start and end an operation, for the event feed. */
  readonly observe?: Observe;
  /** No operation runs until `restore.markChecked` is called. */
  readonly needsCheck?: boolean;
  /** For tests: called at every crash point. */
  readonly reached?: (point: string) => void;
}

export interface Operations {
  readonly restore: RestoreState;
  /** Each service registers its workflows before `open`. */
  add(workflows: readonly Workflow[]): void;
  workflowNames(): string[];
  /**
   * Called before `open`, for a service that failed to start. Its operations stay stored but idle.
   */
  remove(names: readonly string[]): void;
  /** The operation starts when `transaction` commits, atomically with its resource. */
  start(operation: NewOperation, transaction?: AnyTransaction): Promise<Operation>;
  find(id: string): Promise<Operation | undefined>;
  /** The input is not part of an `Operation`, which users can see. */
  findInput(id: string): Promise<unknown>;
  steps(id: string): Promise<OperationStepRow[]>;
  findLatest(resource: {
    readonly type: string;
    readonly id: string;
  }): Promise<Operation | undefined>;
  /** Newest first by default. */
  list(
    query: URLSearchParams,
    only: { readonly projectId: string | undefined; readonly held?: boolean },
  ): Promise<Page<Operation>>;
  /**
   * Starts a rollback, or ends a held operation without a rollback. Fails `conflict` if too late.
   */
  cancel(id: string): Promise<Operation>;
  /** Lets a held operation continue; fails `conflict` when it is not held. */
  release(id: string): Promise<Operation>;
  /** Wakes a waiting operation when `transaction` commits. */
  wakeOperation(id: string, transaction: AnyTransaction): Promise<void>;
  /** Resolves when the operation has ended. A step that waits here holds no slot. */
  outcome(id: string, signal?: AbortSignal): Promise<Operation>;
  /** For any other wait on which operations depend: the calling step holds no slot meanwhile. */
  parked<T>(wait: () => Promise<T>): Promise<T>;
  wake(): void;
  /** Starts the executor; until then operations are only stored. */
  open(): Promise<void>;
  close(): Promise<void>;
}

const inputCharactersMax = 65_536;

export function createOperations(options: OperationsOptions): Operations {
  return new StoredOperations(options);
}

class StoredOperations implements Operations {
  readonly restore: RestoreState;
  private readonly options: OperationsOptions;
  private readonly store: OperationStore;
  private readonly workflows = new Map<string, Workflow>();
  private readonly executor: Executor;
  private readonly backlog: Backlog;

  constructor(options: OperationsOptions) {
    this.options = options;
    this.store = new OperationStore(options.state);

    const { settings, clock, owner } = options;
    const log = options.log.child({ room: 'operations' });
    const { observers } = options;
    this.backlog = new Backlog({ store: this.store, workflows: this.workflows, settings, clock });
    this.restore = new RestoreState({
      store: this.store,
      workflows: this.workflows,
      clock,
      needsCheck: options.needsCheck === true,
      wake: () => this.wake(),
    });
    this.executor = new Executor({
      mayWork: () => this.restore.isChecked,
      store: this.store,
      workflows: this.workflows,
      settings,
      clock,
      log,
      observers,
      owner,
      children: childStarter(
        this.store,
        (start) => this.rowOf(start),
        () => this.wakeAll(),
      ),
      observe: options.observe ?? (async () => {}),
      reached: options.reached ?? (() => {}),
      stepEnded: operationMeters(options.metrics, this.store).stepEnded,
    });
  }

  add(workflows: readonly Workflow[]): void {
    for (const workflow of workflows) {
      if (this.workflows.has(workflow.name))
        throw new Failure(
          'bug',
          'workflow-twice',
          'Two workflows have the same name. Report this as a bug',
          {
            facts: { workflow: workflow.name },
          },
        );
      this.workflows.set(workflow.name, workflow);
    }
  }

  workflowNames(): string[] {
    return [...this.workflows.keys()];
  }

  remove(names: readonly string[]): void {
    for (const name of names) this.workflows.delete(name);
  }

  async start(operation: NewOperation, transaction?: AnyTransaction): Promise<Operation> {
    if (operation.resource !== undefined) this.restore.checkResource?.(operation.resource);
    const row = this.rowOf({ ...operation, id: randomUuid(this.options.random) });
    const { state } = this.options;
    if (transaction === undefined) await state.transaction((own) => this.write(own, row));
    else await this.write(transaction, row);
    return operationOf(row);
  }

  private async write(transaction: AnyTransaction, row: OperationRow): Promise<void> {
    const tables = tablesOf<OperationTables>(transaction);
    // An admitted operation must be able to start the operations that it depends on.
    if (!this.executor.isInOperation) await this.backlog.admit(tables, row);
    await tables.insertInto('operation').values(row).execute();
    await this.options.observe?.(transaction, operationOf(row));
    this.options.state.afterCommit(transaction, () => this.wakeAll());
  }

  private rowOf(
    start: NewOperation & { readonly id: string; readonly parentId?: string },
  ): OperationRow {
    const workflow = this.workflows.get(start.workflow);
    const first = workflow?.steps[0];
    if (workflow === undefined || first === undefined || !Value.Check(workflow.input, start.input))
      throw new Failure(
        'bug',
        'bad-operation',
        'The workflow is unknown or its input is invalid. Report this as a bug',
        {
          facts: { workflow: start.workflow },
        },
      );
    const input = JSON.stringify(start.input);
    if (input.length > inputCharactersMax)
      throw new Failure(
        'bug',
        'operation-input-full',
        'The input of the operation exceeds 64 KiB. Send a smaller request',
        {
          facts: { workflow: start.workflow, characters: input.length },
        },
      );
    const nowUs = this.options.clock.nowUs();
    return {
      id: start.id,
      workflow: start.workflow,
      state: 'waiting',
      project_id: start.projectId ?? null,
      user_id: start.userId ?? null,
      request_id: start.requestId ?? null,
      resource_type: start.resource?.type ?? null,
      resource_id: start.resource?.id ?? null,
      parent_id: start.parentId ?? null,
      input,
      memory: '{}',
      step: 0,
      step_name: first.name,
      step_count: workflow.steps.length,
      attempts: 0,
      starts: 0,
      progress_done: null,
      progress_total: null,
      progress_unit: null,
      owner: null,
      lease_epoch: 0,
      lease_until_us: 0,
      cancel_asked: 0,
      undoing: 0,
      held: holds.none,
      error: null,
      due_at_us: nowUs,
      // Restore periods count from here.
      created_at_us: this.options.clock.latestUs(),
      updated_at_us: nowUs,
      ended_at_us: null,
    };
  }

  async find(id: string): Promise<Operation | undefined> {
    const row = await this.store.find(id);
    return row && operationOf(row);
  }

  async findInput(id: string): Promise<unknown> {
    const row = await this.store.find(id);
    return row && JSON.parse(row.input);
  }

  steps(id: string): Promise<OperationStepRow[]> {
    return this.store.steps(id);
  }

  async findLatest(resource: { type: string; id: string }): Promise<Operation | undefined> {
    const row = await this.store.db
      .selectFrom('operation')
      .selectAll()
      .where('resource_type', '=', resource.type)
      .where('resource_id', '=', resource.id)
      .orderBy('created_at_us', 'desc')
      .orderBy('id')
      .executeTakeFirst();
    return row && operationOf(row);
  }

  list(query: URLSearchParams, only: Parameters<Operations['list']>[1]): Promise<Page<Operation>> {
    return listOperations(this.store.db, query, only);
  }

  async cancel(id: string): Promise<Operation> {
    const nowUs = this.options.clock.nowUs();
    const row = await this.store.transaction(async (tx, untyped) => {
      const current = await getRow(tx, id);
      if (current.held === holds.held) {
        const { store, workflows } = this;
        // Only the workflow knows how to release the operation's resource.
        if (!workflows.has(current.workflow)) {
          const why = `Operation ${id} cannot be cancelled while the service of ${current.workflow} is not running. Start that service first`;
          throw new Failure('busy', 'service-not-running', why, { facts: { why }, worded: true });
        }
        const { observe = async () => {} } = this.options;
        return await dropHeld({ store, workflows, observe, tx, untyped, nowUs }, current);
      }
      const pointOfNoReturn = this.workflows.get(current.workflow)?.pointOfNoReturn;
      const tooLate = pointOfNoReturn !== undefined && current.step >= pointOfNoReturn;
      if (hasEnded(current) || (tooLate && current.undoing === 0))
        throw new Failure(
          'conflict',
          'operation-too-late',
          'It is too late to cancel this operation: it has ended or cannot be rolled back. Check its state with pileus operation show',
          {
            facts: { id, state: current.state },
          },
        );
      await this.store.askCancel(tx, 'id', id, nowUs);
      return { ...current, cancel_asked: 1 };
    });
    this.executor.stop(id, 'cancelled');
    this.wakeAll();
    return operationOf(row);
  }

  async release(id: string): Promise<Operation> {
    const row = await this.store.transaction(async (tx) => {
      const current = await getRow(tx, id);
      if (current.held === holds.held)
        return await releaseHeld(tx, current, this.options.clock.nowUs());
      throw new Failure(
        'conflict',
        'operation-not-held',
        `Operation ${id} is not held. See pileus backup review list for the held operations`,
      );
    });
    this.wakeAll();
    return operationOf(row);
  }

  async wakeOperation(id: string, transaction: AnyTransaction): Promise<void> {
    const nowUs = this.options.clock.nowUs();
    await this.store.hasten(tablesOf<OperationTables>(transaction), id, nowUs);
    this.options.state.afterCommit(transaction, () => this.wakeAll());
  }

  outcome(id: string, signal?: AbortSignal): Promise<Operation> {
    return this.parked(() => this.pollOutcome(id, signal));
  }

  parked<T>(wait: () => Promise<T>): Promise<T> {
    return this.executor.parked(wait);
  }

  private async pollOutcome(id: string, signal?: AbortSignal): Promise<Operation> {
    const { clock, settings } = this.options;
    const polling = { clock, everyMs: settings.pollMs / 20, limitMs: Infinity, signal };
    const ended = await pollUntil(polling, async () => {
      const operation = operationOf(await getRow(this.store.db, id));
      return hasEnded(operation) && operation;
    });
    assert(ended !== undefined, 'a poll without a limit has a result');
    return ended;
  }

  wake(): void {
    this.executor.wake();
  }

  private wakeAll(): void {
    this.executor.wake();
    this.options.announce?.();
  }

  open(): Promise<void> {
    return this.executor.open();
  }

  close(): Promise<void> {
    return this.executor.close();
  }
}

async function getRow(db: OperationStore['db'], id: string): Promise<OperationRow> {
  const row = await findRow(db, 'operation', { id });
  if (row !== undefined) return row;
  throw new Failure(
    'missing',
    'no-such-operation',
    'There is no such operation. Check the ID with pileus operation list',
    {
      facts: { id },
    },
  );
}
