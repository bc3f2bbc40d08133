/** A long change as data: its steps, what each may take, and how it is taken back. */
import type { Transaction } from 'kysely';
import type { Static, TSchema } from 'typebox';
import type { Clock } from '#common';
import type { PoolName } from './pools.ts';
import type { Operation } from './record.ts';

/** What steps find out and later ones need; kept with the operation as JSON. Never a secret. */
export type Memory = Readonly<Record<string, unknown>>;

/** Why a step ends early: `cancelled`, `timeout`, `lease-lost`, `closing`. Handed on to whatever the step waits for. */
export interface StepContext<I> {
  readonly operation: Operation;
  readonly input: I;
  readonly memory: Memory;
  readonly signal: AbortSignal;
  /** Counted from 1: a step that is tried again may find what an earlier try has made. */
  readonly attempt: number;
  /** What a person sees; written at most once a second. `total` 0 when it is not known. */
  progress(done: number, total: number, unit?: string): void;
  /**
   * Starts an operation that belongs to this one, or finds the one that was started under this key before. A cancelled
   * or undone parent cancels its children.
   */
  child(start: ChildStart): Promise<Operation>;
}

export interface ChildStart {
  /** Tells children of one parent apart; the same at every try. */
  readonly key: string;
  readonly workflow: string;
  readonly input: unknown;
  readonly resource?: { readonly type: string; readonly id: string };
}

export interface StepResult {
  /** Added to the operation's memory. */
  readonly remember?: Memory;
  /** Happens in the very transaction that records the step as done: both or neither. */
  commit?(transaction: Transaction<unknown>): Promise<void>;
  /** Not done yet, and no failure either: ask again after so long (or when a child ends). */
  readonly againAfterMs?: number;
}

const pollDelayMs = { min: 50, max: 5_000 };

/**
 * For a step that waits for something else to end: it gives its place to others, which may be the very ones it waits for, and asks again
 * after a twentieth of the time that its operation has taken so far.
 */
export function askAgain({ createdAtUs }: Operation, clock: Clock): StepResult {
  const lastedMs = (clock.nowUs() - createdAtUs) / 1000;
  return { againAfterMs: Math.max(pollDelayMs.min, Math.min(lastedMs / 20, pollDelayMs.max)) };
}

/**
 * Invariant: `run` and `undo` may be called again after having worked, in part or whole, by another process: they create
 * or adopt, remove or find removed. A step waits for another operation by `askAgain` or `operations.outcome`, which free its place, and never by `outcome` for one of its own workflow.
 * Names of what they make derive from `operation.id` and are never drawn at random.
 */
export interface Step<I> {
  readonly name: string;
  readonly timeoutMs: number;
  /** Tries after the first one that may fail before everything is undone; only failures that waiting can cure count. */
  readonly retriesMax: number;
  run(context: StepContext<I>): Promise<StepResult | undefined>;
  /** Also called when `run` failed half way. Without it there is nothing to take back. Tried until it works. */
  undo?(context: StepContext<I>): Promise<Pick<StepResult, 'commit'> | undefined>;
}

/** What has become of an operation that is at its end. */
export type Outcome = 'succeeded' | 'failed' | 'cancelled';

export interface WorkflowDeclaration<S extends TSchema> {
  /** `image.import`: service and verb. Invariant: steps of a published name are only added or changed compatibly. */
  readonly name: string;
  readonly input: S;
  readonly steps: readonly Step<Static<S>>[];
  /** From this step on there is no way back: it and what follows is tried until it works, and cancel comes too late. */
  readonly pointOfNoReturn?: string;
  /**
   * Whether running it again on a restored database could delete or overwrite data, in a step or in an undo. True when left out: it is then
   * held after a restore.
   */
  readonly destroys?: boolean;
  /** Whose places it runs in; `general` when left out. */
  readonly pool?: PoolName;
  /** In the transaction of the end, whichever it is: set the resource free, write down why. A held operation can end `cancelled` at any step. */
  ended?(transaction: Transaction<unknown>, operation: Operation, input: Static<S>): Promise<void>;
}

/** A workflow whose input type is known only to itself. */
export interface Workflow {
  readonly name: string;
  readonly input: TSchema;
  readonly steps: readonly Step<unknown>[];
  readonly pointOfNoReturn: number;
  readonly destroys: boolean;
  readonly pool: PoolName;
  ended(transaction: Transaction<unknown>, operation: Operation, input: unknown): Promise<void>;
}

export function declareWorkflow<const S extends TSchema>(
  declaration: WorkflowDeclaration<S>,
): Workflow {
  const { name, input, steps, pointOfNoReturn } = declaration;
  const at =
    pointOfNoReturn === undefined
      ? steps.length
      : steps.findIndex((step) => step.name === pointOfNoReturn);
  // The one place where inputs change their type: the runner checks each against this very schema first.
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
