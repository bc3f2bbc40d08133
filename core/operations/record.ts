/** The stored rows and the public view of operations. */
import type { FailureKind } from '#common';
import type { AnyTransaction } from '#core/state';

/** State that steps save for later steps, stored as JSON. Must not contain secrets. */
export type SavedState = Readonly<Record<string, unknown>>;

export type Observe = (transaction: AnyTransaction, operation: Operation) => Promise<void>;

/** `succeeded`, `failed` and `cancelled` are final; the last two follow a rollback. */
export type OperationState =
  'waiting' | 'running' | 'undoing' | 'succeeded' | 'failed' | 'cancelled';

export const endStates = ['succeeded', 'failed', 'cancelled'] as const satisfies OperationState[];

export interface OperationError {
  readonly kind: FailureKind;
  readonly code: string;
  readonly message: string;
  readonly step: string;
}

export interface Operation {
  readonly id: string;
  readonly workflow: string;
  readonly state: OperationState;
  readonly projectId: string | undefined;
  readonly userId: string | undefined;
  readonly requestId: string | undefined;
  readonly resource: { readonly type: string; readonly id: string } | undefined;
  readonly parentId: string | undefined;
  /**
   * The step that is next, running, or being undone; the last step once the operation has ended.
   */
  readonly step: string;
  readonly stepNumber: number;
  readonly stepCount: number;
  readonly attempts: number;
  readonly progress:
    | { readonly done: number; readonly total: number; readonly unit: string }
    | undefined;
  readonly owner: string | undefined;
  readonly cancelAsked: boolean;
  /**
   * The operation is from a restored database, and does nothing until it is released or cancelled.
   */
  readonly held: boolean;
  readonly error: OperationError | undefined;
  readonly nextTryAtUs: number;
  readonly memory: SavedState;
  readonly createdAtUs: number;
  readonly updatedAtUs: number;
  readonly endedAtUs: number | undefined;
}

export function hasEnded(operation: Pick<Operation, 'state'>): boolean {
  return (endStates as readonly OperationState[]).includes(operation.state);
}

/** A `released` operation that fails is held again before its undo steps run. */
export const holds = { none: 0, held: 1, released: 2 } as const;
export type Hold = (typeof holds)[keyof typeof holds];

export type OperationRow = {
  id: string;
  workflow: string;
  state: OperationState;
  project_id: string | null;
  user_id: string | null;
  request_id: string | null;
  resource_type: string | null;
  resource_id: string | null;
  parent_id: string | null;
  input: string;
  memory: string;
  step: number;
  step_name: string;
  step_count: number;
  /** Failures of the current step. */
  attempts: number;
  /** Starts since the step last returned or failed; more than one means that its process died. */
  starts: number;
  progress_done: number | null;
  progress_total: number | null;
  progress_unit: string | null;
  owner: string | null;
  lease_epoch: number;
  lease_until_us: number;
  cancel_asked: number;
  /** 1 during a rollback. */
  undoing: number;
  held: Hold;
  error: string | null;
  due_at_us: number;
  created_at_us: number;
  updated_at_us: number;
  ended_at_us: number | null;
};

export type OperationStepRow = {
  operation_id: string;
  number: number;
  name: string;
  state: 'running' | 'done' | 'failed' | 'undone';
  attempts: number;
  started_at_us: number;
  ended_at_us: number | null;
  error: string | null;
};

/** The table has one row. */
export type RestoreRow = {
  id: number;
  generation: number;
  /** Both are null unless a recovery is open. */
  restored_at_us: number | null;
  cause: 'command' | 'generation' | null;
};

export type OperationTables = {
  operation_restore: RestoreRow;
  operation: OperationRow;
  operation_step: OperationStepRow;
};

const optional = <T>(value: T | null): T | undefined => value ?? undefined;

export function operationOf(row: OperationRow): Operation {
  return {
    id: row.id,
    workflow: row.workflow,
    state: row.state,
    projectId: optional(row.project_id),
    userId: optional(row.user_id),
    requestId: optional(row.request_id),
    resource:
      row.resource_type === null || row.resource_id === null
        ? undefined
        : { type: row.resource_type, id: row.resource_id },
    parentId: optional(row.parent_id),
    step: row.step_name,
    stepNumber: row.step,
    stepCount: row.step_count,
    attempts: row.attempts,
    progress:
      row.progress_done === null
        ? undefined
        : {
            done: row.progress_done,
            total: row.progress_total ?? 0,
            unit: row.progress_unit ?? 'steps',
          },
    owner: optional(row.owner),
    cancelAsked: row.cancel_asked === 1,
    held: row.held === holds.held,
    error: row.error === null ? undefined : (JSON.parse(row.error) as OperationError),
    nextTryAtUs: row.due_at_us,
    memory: JSON.parse(row.memory) as SavedState,
    createdAtUs: row.created_at_us,
    updatedAtUs: row.updated_at_us,
    endedAtUs: optional(row.ended_at_us),
  };
}
