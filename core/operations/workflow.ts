/** Workflow declarations: the steps of an operation, their limits and their undo actions. */
import type { Transaction } from 'kysely';
import type { Static, TSchema } from 'typebox';
import type { Clock } from '#common';
import type { PoolName } from './pools.ts';
import type { Operation, SavedState } from './record.ts';

/** A step must pass its abort signal on to everything that it waits for. */
export interface StepContext<I> {
  readonly operation: Operation;
  readonly input: I;
  readonly memory: SavedState;
  readonly signal: AbortSignal;
  /** Counts from 1. A retry may find what an earlier attempt created. */
  readonly attempt: number;
  /** Written at most once a second. `total` is 0 if unknown. */
  progress(done: number, total: number, unit?: string): void;
  /** Starts a child, or finds the child with this key. A parent's rollback cancels its children. */
  child(start: ChildStart): Promise<Operation>;
}

export interface NewOperation {
  readonly workflow: string;
  readonly input: unknown;
  readonly projectId?: string | undefined;
  readonly userId?: string | undefined;
  readonly requestId?: string | undefined;
  readonly resource?: { readonly type: string; readonly id: string } | undefined;
}

export interface ChildStart {
  /** Unique among the parent's children, and the same in every attempt. */
  readonly key: string;
  readonly workflow: string;
  readonly input: unknown;
  readonly resource?: { readonly type: string; readonly id: string };
}

export interface StepResult {
  readonly remember?: SavedState;
  /** Runs in the transaction that records the step as done. */
  commit?(transaction: Transaction<unknown>): Promise<void>;
  /** The step is unfinished: run it again after this delay, or when a child ends. */
  readonly againAfterMs?: number;
}

const pollDelayMs = { min: 50, max: 5_000 };

/** Frees a waiting step's slot, and reruns it after a twentieth of the operation's age. */
export function rerunLater({ createdAtUs }: Operation, clock: Clock): StepResult {
  const lastedMs = Math.abs(clock.latestUs() - createdAtUs) / 1000;
  return { againAfterMs: Math.max(pollDelayMs.min, Math.min(lastedMs / 20, pollDelayMs.max)) };
}

/**
 * Invariant: `run` and `undo` are idempotent, since another process may repeat them. Both name what
 * they create after `operation.id`. To wait for another operation, a step frees its slot with
 * `rerunLater` or `operations.outcome`, but never uses `outcome` for its own workflow.
 */
export interface Step<I> {
  readonly name: string;
  readonly timeoutMs: number;
  /** Retries of transient failures before the rollback starts. */
  readonly retriesMax: number;
  run(context: StepContext<I>): Promise<StepResult | undefined>;
  /** Also called if `run` failed midway. Retried until it succeeds. */
  undo?(context: StepContext<I>): Promise<Pick<StepResult, 'commit'> | undefined>;
  /** Whether the request did a part of this step, so that `undo` is due even without a `run`. */
  isBegunByRequest?(input: I): boolean;
}

export type Outcome = 'succeeded' | 'failed' | 'cancelled';

export interface WorkflowDeclaration<S extends TSchema> {
  /** Such as `image.import`. Once released, its steps may change only compatibly. */
  readonly name: string;
  readonly input: S;
  readonly steps: readonly Step<Static<S>>[];
  /** From this step on, steps are retried indefinitely and cancellation is refused. */
  readonly pointOfNoReturn?: string;
  /** Whether a rerun after a restore could destroy data, and so is held. Defaults to true. */
  readonly destroys?: boolean;
  /** Defaults to `general`. */
  readonly pool?: PoolName;
  /** Runs in the final transaction, for any outcome. A held operation can end at any step. */
  ended?(transaction: Transaction<unknown>, operation: Operation, input: Static<S>): Promise<void>;
}

export interface Workflow {
  readonly name: string;
  readonly input: TSchema;
  readonly steps: readonly Step<unknown>[];
  readonly pointOfNoReturn: number;
  readonly destroys: boolean;
  readonly pool: PoolName;
  ended(transaction: Transaction<unknown>, operation: Operation, input: unknown): Promise<void>;
  /**
   * For an undo, or a step past the point of no return, which never end the operation by failing.
   * Called for each failure that would have started a rollback elsewhere.
   */
  stuck?(transaction: Transaction<unknown>, operation: Operation, cause: string): Promise<void>;
}

export function declareWorkflow<const S extends TSchema>(
  declaration: WorkflowDeclaration<S>,
): Workflow {
  const { name, input, steps, pointOfNoReturn } = declaration;
  const at =
    pointOfNoReturn === undefined
      ? steps.length
      : steps.findIndex((step) => step.name === pointOfNoReturn);
  // The casts are safe: the runner validates each input against this schema first.
  return {
    name,
    input,
    steps: steps as readonly Step<unknown>[],
    pointOfNoReturn: at < 0 ? steps.length : at,
    destroys: declaration.destroys ?? true,
    pool: declaration.pool ?? 'general',
    ended: async (transaction, operation, input) =>
      declaration.ended?.(transaction, operation, input as Static<S>),
  };
}
