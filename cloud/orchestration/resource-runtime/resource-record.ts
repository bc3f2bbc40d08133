/** What is stored about one resource of a stack. */
import type { ResourceNode } from '../plan/order.ts';
import type { ResourceRow } from '../tables.ts';
import type { Value, ValueMap } from '../template/value-types.ts';

export interface ResourceState {
  /** `applied` has the properties in effect, and `wanted` those of the action in progress. */
  readonly applied: ValueMap | null;
  readonly wanted: ValueMap;
  /** Until an update completes: the author of `applied`. The row has the author of `wanted`. */
  readonly appliedBy?: string | undefined;
  readonly data: ValueMap;
  readonly progress: ValueMap;
  readonly metadata: Value;
  /** Values that the type saved for a rollback, with their revision. */
  readonly undo?: { readonly revision: number; readonly values: ValueMap } | undefined;
}

export interface ResourceRecord extends ResourceNode {
  readonly row: ResourceRow;
  readonly state: ResourceState;
  readonly hasNewState: boolean;
}
