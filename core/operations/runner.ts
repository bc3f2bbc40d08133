/**
 * Runs one operation whose lease this process holds. After a crash, the next owner resumes from the
 * last committed point.
 *
 *  1. The start of a step is recorded, so that a step which kills its process is detected.
 *  2. The step runs, with a deadline and an abort signal.
 *  3. Its result, its `commit` and the move to the next step are one fenced transaction.
 *  4. After a transient failure, the lease is released until the retry. Any other failure undoes
 *     the steps in reverse order, starting with the failed step; an undo is retried indefinitely.
 *  5. The final state and the workflow's `ended` are one transaction.
 */
import { Value } from 'typebox/value';
import {
  backoffMs,
  type Clock,
  Failure,
  isFailure,
  type Logger,
  messageOf,
  reportFailure,
  reportSuccess,
  type Work,
  type WorkObservers,
} from '#common';
import { requestedDelayMs } from '#common/http/retry-after';
import type { ChildStarter } from './children.ts';
import { Progress } from './progress.ts';
import type { Observe } from './record.ts';
import { hasEnded, holds, type OperationError, type OperationRow, operationOf } from './record.ts';
import type { OperationSettings } from './settings.ts';
import { leaseOf, noWakeUp, type OperationStore } from './store.ts';
import type { Step, StepContext, StepResult, Workflow } from './workflow.ts';

export interface RunnerParts {
  readonly store: OperationStore;
  readonly settings: OperationSettings;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly children: ChildStarter;
  /** For tests: called at every crash point. */
  readonly reached: (point: string) => void;
  readonly observe: Observe;
  childrenCancelled(parentId: string): void;
  stepEnded(workflow: string, step: string, seconds: number, worked: boolean): void;
}

interface Pause {
  readonly waitMs: number;
  readonly set?: { readonly attempts: number; readonly error?: string };
}

export type StopReason = 'cancelled' | 'timeout' | 'lease-lost' | 'closing';

// A step that has crashed its process this many times counts as failed.
const startsMax = 5;
const memoryCharactersMax = 65_536;
const graceMs = 10_000;
const serviceWaitMs = 10_000;

export class Runner {
  private readonly parts: RunnerParts;
  private readonly workflow: Workflow;
  private row: OperationRow;
  private stopping: StopReason | undefined;
  private current: AbortController | undefined;

  constructor(parts: RunnerParts, workflow: Workflow, row: OperationRow) {
    this.parts = parts;
    this.workflow = workflow;
    this.row = row;
  }

  get parentId(): string | null {
    return this.row.parent_id;
  }

  get lease() {
    return leaseOf(this.row);
  }

  stop(reason: StopReason): void {
    // A rollback in progress already fulfills a cancellation.
    if (reason === 'cancelled' && (!this.mayUndo() || this.row.undoing === 1)) return;
    if (this.stopping !== 'lease-lost') this.stopping = reason;
    this.current?.abort(reason);
  }

  /**
   * Returns the delay until the operation is due again; undefined if it has ended or the lease is
   * lost.
   */
  async run(): Promise<number | undefined> {
    for (;;) {
      if (this.stopping === 'lease-lost') return undefined;
      if (this.stopping === 'closing' || this.row.held === holds.held)
        return this.release({ waitMs: 0 });
      const pause = await this.advance();
      if (pause !== undefined) return this.release(pause);
      reportSuccess(this.parts.observers, this.asWork());
      if (hasEnded(this.row)) return undefined;
    }
  }

  reportStuck(error: unknown): void {
    reportFailure(this.parts.observers, this.asWork(), error);
  }

  private async noteStuck(step: Step<unknown>, error: unknown): Promise<void> {
    this.reportStuck(error);
    const { stuck } = this.workflow;
    if (stuck === undefined || this.mayRetry(step, error)) return;
    const [operation, { message }] = [operationOf(this.row), describe(step, error)];
    await this.parts.store.transaction((_tx, untyped) => stuck(untyped, operation, message));
  }

  private mayRetry(step: Step<unknown>, error: unknown): boolean {
    return isTransient(error) && this.row.attempts < step.retriesMax;
  }

  private asWork(): Work {
    const { id, workflow } = this.row;
    const remedy = `remove the cause, and the operation continues; see \`pileus operation show ${id}\``;
    return { name: `operation ${workflow}`, subject: id, remedy };
  }

  /** For an error outside a step; any control plane can then retry. */
  releaseAfterError(): Promise<number> {
    return this.release({ waitMs: this.parts.settings.retryMsMax });
  }

  private async advance(): Promise<Pause | undefined> {
    if (this.row.undoing === 1) return this.undoNext();
    if (this.mustRollBack()) return this.beginRollback(undefined);
    const step = this.workflow.steps[this.row.step];
    if (step === undefined) return this.end('succeeded');
    return this.runStep(step);
  }

  private mustRollBack(): boolean {
    return (this.row.cancel_asked === 1 || this.stopping === 'cancelled') && this.mayUndo();
  }

  private mayUndo(): boolean {
    return this.row.step < this.workflow.pointOfNoReturn;
  }

  private async runStep(step: Step<unknown>): Promise<Pause | undefined> {
    if (this.row.starts >= startsMax) {
      const facts = { starts: this.row.starts };
      return this.failed(
        step,
        new Failure(
          'bug',
          'step-crashes',
          'The control plane repeatedly exited during this step. Check its log, then repeat the request',
          { facts },
        ),
      );
    }
    await this.begin(step);
    this.parts.reached(`${step.name}:begun`);
    const startedMs = this.parts.clock.monotonicMs();
    try {
      const result = (await this.within(step, (context) => step.run(context))) ?? {};
      this.parts.reached(`${step.name}:worked`);
      await this.done(step, result);
      this.account(step, startedMs, true);
      reportSuccess(this.parts.observers, this.asWork());
      this.parts.reached(`${step.name}:recorded`);
      // `begin` erased the wake-up of a cancellation that arrived just before it.
      if (result.againAfterMs === undefined || this.mustRollBack()) return undefined;
      return { waitMs: result.againAfterMs };
    } catch (error) {
      if (this.isEndOfLease(error)) return undefined;
      this.account(step, startedMs, false);
      return this.failed(step, error);
    }
  }

  private account(step: Step<unknown>, startedMs: number, worked: boolean): void {
    const seconds = (this.parts.clock.monotonicMs() - startedMs) / 1000;
    this.parts.stepEnded(this.workflow.name, step.name, seconds, worked);
  }

  private isEndOfLease(error: unknown): boolean {
    if (isFailure(error) && error.code === 'lease-lost') this.stopping = 'lease-lost';
    return this.stopping === 'lease-lost' || this.stopping === 'closing';
  }

  private async begin(step: Step<unknown>): Promise<void> {
    const nowUs = this.parts.clock.nowUs();
    this.row = await this.parts.store.transaction(async (tx) => {
      const row = await this.parts.store.update(tx, this.lease, {
        starts: this.row.starts + 1,
        step_name: step.name,
        // Clears earlier wake-ups; a later wake-up may concern a change that this run does not see.
        due_at_us: noWakeUp,
        updated_at_us: nowUs,
      });
      await this.parts.store.writeStep(tx, this.stepRow(step, 'running', nowUs, undefined));
      return row;
    });
  }

  private stepRow(
    step: Step<unknown>,
    state: 'running' | 'done' | 'failed' | 'undone',
    nowUs: number,
    error: OperationError | undefined,
  ) {
    return {
      operation_id: this.row.id,
      number: this.row.step,
      name: step.name,
      state,
      attempts: this.row.attempts + (state === 'failed' ? 1 : 0),
      started_at_us: nowUs,
      ended_at_us: state === 'running' ? null : nowUs,
      error: error === undefined ? null : JSON.stringify(error),
    };
  }

  /** Enforces the step's deadline. A step that ignores the abort is abandoned and fenced. */
  private async within<T>(
    step: Step<unknown>,
    work: (context: StepContext<unknown>) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.parts;
    const controller = new AbortController();
    this.current = controller;
    const deadline = clock.after(step.timeoutMs, () => controller.abort('timeout'));
    if (this.stopping !== undefined && this.row.undoing === 0) controller.abort(this.stopping);
    const progress = new Progress(this.parts, this.lease);
    const settled = new AbortController();
    try {
      const working = work(this.contextFor(controller.signal, progress));
      return await Promise.race([working, this.abandoned(controller.signal, settled.signal)]);
    } finally {
      settled.abort();
      deadline.cancel();
      this.current = undefined;
      await progress.close();
    }
  }

  private abandoned(signal: AbortSignal, settled: AbortSignal): Promise<never> {
    return new Promise((_resolve, reject) => {
      const give = () => {
        const timer = this.parts.clock.after(graceMs, () => reject(stopFailure(signal)));
        settled.addEventListener('abort', () => timer.cancel(), { once: true });
      };
      if (signal.aborted) give();
      else signal.addEventListener('abort', give, { once: true });
    });
  }

  private contextFor(signal: AbortSignal, progress: Progress): StepContext<unknown> {
    const operation = operationOf(this.row);
    return {
      operation,
      input: this.input(),
      memory: operation.memory,
      signal,
      attempt: this.row.attempts + 1,
      progress: (done, total, unit = 'steps') => progress.report(done, total, unit),
      child: (start) => this.parts.children.start(this.row, start),
    };
  }

  private input(): unknown {
    const input: unknown = JSON.parse(this.row.input);
    if (Value.Check(this.workflow.input, input)) return input;
    throw new Failure(
      'corrupt',
      'operation-input',
      'The operation was started by another version of Pileus. Finish the upgrade on all control planes',
      {
        facts: { operation: this.row.id },
      },
    );
  }

  private async done(step: Step<unknown>, result: StepResult): Promise<void> {
    const nowUs = this.parts.clock.nowUs();
    const rerunMs = result.againAfterMs;
    const memory = this.remembered(result);
    const next = this.workflow.steps[this.row.step + 1];
    this.row = await this.parts.store.transaction(async (tx, untyped) => {
      // The fenced write comes first, so that `commit` never runs without the lease.
      const row = await this.parts.store.update(tx, this.lease, {
        memory,
        starts: 0,
        updated_at_us: nowUs,
        ...(rerunMs === undefined
          ? {
              step: this.row.step + 1,
              step_name: next?.name ?? step.name,
              attempts: 0,
              error: null,
              progress_done: null,
              progress_total: null,
              progress_unit: null,
            }
          : {}),
      });
      await result.commit?.(untyped);
      if (rerunMs === undefined)
        await this.parts.store.writeStep(tx, this.stepRow(step, 'done', nowUs, undefined));
      return row;
    });
  }

  private remembered(result: StepResult): string {
    if (result.remember === undefined) return this.row.memory;
    const text = JSON.stringify({ ...operationOf(this.row).memory, ...result.remember });
    if (text.length > memoryCharactersMax)
      throw new Failure(
        'bug',
        'operation-memory-full',
        'The saved state of the operation exceeds 64 KiB. Report this as a bug',
        {
          facts: { operation: this.row.id, characters: text.length },
        },
      );
    return text;
  }

  private async failed(step: Step<unknown>, error: unknown): Promise<Pause | undefined> {
    const described = describe(step, error);
    const cancelled = this.stopping === 'cancelled' || this.row.cancel_asked === 1;
    // The service is down until a restart, so waiting for it uses no retries.
    if (!cancelled && isFailure(error) && error.code === 'service-not-running') {
      const set = { attempts: this.row.attempts, error: JSON.stringify(described) };
      return { waitMs: Math.min(serviceWaitMs, this.parts.settings.retryMsMax), set };
    }
    this.parts.log.warn(
      { err: error, operation: this.row.id, workflow: this.workflow.name, step: step.name },
      'operation step failed',
    );
    const willRetry = !cancelled && this.mayRetry(step, error);
    if (this.mayUndo() && !willRetry) return this.beginRollback(cancelled ? undefined : described);
    if (!this.mayUndo()) await this.noteStuck(step, error);
    const { attempts } = this.row;
    const set = { attempts: attempts + 1, error: JSON.stringify(described) };
    return { waitMs: Math.max(this.retryDelayMs(attempts), requestedDelayMs(error)), set };
  }

  /** Starts the rollback, beginning with the step that may be half done. */
  private async beginRollback(error: OperationError | undefined): Promise<undefined> {
    const { store, clock } = this.parts;
    const nowUs = clock.nowUs();
    const step = this.workflow.steps[this.row.step];
    this.row = await store.transaction(async (tx) => {
      const begun =
        (await store.hasBegun(tx, this.row.id, this.row.step)) ||
        step?.isBegunByRequest?.(this.input()) === true;
      // The first run may have succeeded before the restore, and undoing would delete live data.
      if (this.row.held === holds.released && error !== undefined)
        await store.holdAgain(tx, this.row.id);
      const row = await store.update(tx, this.lease, {
        undoing: 1,
        state: 'undoing',
        step: begun ? this.row.step : this.row.step - 1,
        attempts: 0,
        starts: 0,
        error: error === undefined ? null : JSON.stringify(error),
        updated_at_us: nowUs,
      });
      if (error !== undefined && step !== undefined)
        await store.writeStep(tx, this.stepRow(step, 'failed', nowUs, error));
      await store.askCancel(tx, 'parent_id', row.id, nowUs);
      return row;
    });
    if (this.stopping === 'cancelled') this.stopping = undefined;
    if (this.row.held !== holds.held) this.parts.childrenCancelled(this.row.id);
    this.parts.reached('rollback-begun');
    return undefined;
  }

  private async undoNext(): Promise<Pause | undefined> {
    // Children end first, since their resources may depend on the resources that are undone here.
    if (await this.parts.store.hasActiveChildren(this.row.id))
      return { waitMs: this.parts.settings.pollMs };
    const step = this.workflow.steps[this.row.step];
    if (step === undefined) return this.end(this.row.error === null ? 'cancelled' : 'failed');
    try {
      const { undo } = step;
      const result =
        undo === undefined ? undefined : await this.within(step, (context) => undo(context));
      this.parts.reached(`${step.name}:undone`);
      await this.undone(step, result ?? {});
      this.parts.reached(`${step.name}:undo-recorded`);
      return undefined;
    } catch (error) {
      if (this.isEndOfLease(error)) return undefined;
      this.parts.log.error(
        { err: error, operation: this.row.id, workflow: this.workflow.name, step: step.name },
        'operation rollback failed and will be retried',
      );
      await this.noteStuck(step, error);
      const { attempts } = this.row;
      return { waitMs: this.retryDelayMs(attempts), set: { attempts: attempts + 1 } };
    }
  }

  private async undone(step: Step<unknown>, result: Pick<StepResult, 'commit'>): Promise<void> {
    const { store, clock } = this.parts;
    const nowUs = clock.nowUs();
    const before = this.workflow.steps[this.row.step - 1];
    this.row = await store.transaction(async (tx, untyped) => {
      const row = await store.update(tx, this.lease, {
        step: this.row.step - 1,
        step_name: before?.name ?? step.name,
        attempts: 0,
        updated_at_us: nowUs,
      });
      await result.commit?.(untyped);
      await store.writeStep(tx, this.stepRow(step, 'undone', nowUs, undefined));
      return row;
    });
  }

  private async end(state: 'succeeded' | 'failed' | 'cancelled'): Promise<undefined> {
    const { store, clock } = this.parts;
    const nowUs = clock.nowUs();
    const row = await store.transaction(async (tx, untyped) => {
      const ended = await store.update(tx, this.lease, {
        state,
        step: Math.max(0, Math.min(this.row.step, this.workflow.steps.length - 1)),
        ended_at_us: clock.latestUs(),
        updated_at_us: nowUs,
        owner: null,
        lease_until_us: 0,
      });
      await this.workflow.ended(untyped, operationOf(ended), this.input());
      await this.parts.observe(untyped, operationOf(ended));
      if (ended.parent_id !== null) await store.hasten(tx, ended.parent_id, nowUs);
      return ended;
    });
    this.row = row;
    this.parts.reached('ended');
    return undefined;
  }

  /** Releases the lease, and returns the delay until the operation is due. */
  private async release({ waitMs, set }: Pause): Promise<number> {
    const nowUs = this.parts.clock.nowUs();
    const free = { owner: null, lease_until_us: 0, starts: 0, updated_at_us: nowUs };
    const state = this.row.undoing === 1 ? 'undoing' : 'waiting';
    this.row = await this.parts.store.release(
      this.lease,
      { ...set, ...free, state },
      nowUs + waitMs * 1000,
    );
    return Math.max(0, (this.row.due_at_us - nowUs) / 1000);
  }

  private retryDelayMs(attempts: number): number {
    const { retryMs, retryMsMax } = this.parts.settings;
    return backoffMs(attempts, { firstMs: retryMs, maxMs: retryMsMax });
  }
}

function stopFailure(signal: AbortSignal): Failure {
  return new Failure(
    'busy',
    'step-stopped',
    `The operation step did not end in time (${signal.reason}). Check pileus status for a stalled service`,
  );
}

/** A library's plain error may be transient too, so it is also retried. */
function isTransient(error: unknown): boolean {
  if (!isFailure(error) || error.code === 'update-contended') return true;
  return ['busy', 'unreachable', 'closed'].includes(error.kind) || requestedDelayMs(error) > 0;
}

function describe(step: Step<unknown>, error: unknown): OperationError {
  const message = messageOf(error).slice(0, 1000);
  return isFailure(error)
    ? { kind: error.kind, code: error.code, message, step: step.name }
    : { kind: 'bug', code: 'unexpected', message, step: step.name };
}
