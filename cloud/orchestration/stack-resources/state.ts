/** A resource's row with its decrypted state. */
import { createHash } from 'node:crypto';
import type { Cipher } from '../core.ts';
import type { Standing } from '../plan/order.ts';
import type { ResourceRow, StackRow } from '../tables.ts';
import { parseJson } from '../template/json.ts';
import type { Value, ValueMap } from '../template/value.ts';

export interface ResourceState {
  /** Properties as the template gives them: those that it has, and those that the action under way gives it. */
  readonly applied: ValueMap | null;
  readonly wanted: ValueMap;
  /** During and after an unfinished update: the author of `applied`. The row's delegation is then the author of `wanted`. */
  readonly appliedBy?: string | undefined;
  /** What the type keeps. */
  readonly data: ValueMap;
  /** Of the action under way. */
  readonly progress: ValueMap;
  readonly metadata: Value;
  /** What its type noted for a rollback, and in which revision. */
  readonly undo?: { readonly revision: number; readonly values: ValueMap } | undefined;
}

export interface ResourceRecord extends Standing {
  readonly row: ResourceRow;
  readonly state: ResourceState;
  /** Whether its state is other than what was read. */
  readonly hasNewState: boolean;
}

export const noState: ResourceState = {
  applied: null,
  wanted: {},
  data: {},
  progress: {},
  metadata: {},
};

export function openResource(sealer: Cipher, row: ResourceRow): ResourceRecord {
  return recordOf(row, parseJson<ResourceState>(sealer.open(row.id, row.state)));
}

export const recordOf = (
  row: ResourceRow,
  state: ResourceState,
  hasNewState = false,
): ResourceRecord => ({
  row,
  state,
  hasNewState,
  id: row.id,
  name: row.name,
  isCurrent: row.is_current === 1,
  revision: Number(row.revision),
  status: row.status,
  action: row.action,
  requires: JSON.parse(row.requires_json) as string[],
});

export const encryptedRow = (sealer: Cipher, { row, state }: ResourceRecord): ResourceRow => ({
  ...row,
  state: sealer.seal(row.id, JSON.stringify(state)),
});

/** The same with some of it changed. */
export const withChange = (
  record: ResourceRecord,
  row: Partial<ResourceRow>,
  state?: Partial<ResourceState>,
): ResourceRecord =>
  recordOf(
    { ...record.row, ...row },
    { ...record.state, ...state },
    record.hasNewState || state !== undefined,
  );

/** A row's id follows from the revision that creates it, so that deciding twice decides the same. */
export function rowIdOf(stackId: string, name: string, revision: number): string {
  const hex = createHash('sha256').update(`${stackId}/${name}/${revision}`).digest('hex');
  return hex.slice(0, 32).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** Whether it existed when its stack last committed to a revision. */
export function isCommitted({ id, committed, wanted }: StackRow, thing: ResourceRecord): boolean {
  for (let revision = committed + 1; revision <= wanted; revision++)
    if (rowIdOf(id, thing.name, revision) === thing.id) return false;
  return true;
}

export const undoOf = ({ committed }: StackRow, { state }: ResourceRecord): ValueMap | undefined =>
  state.undo !== undefined && state.undo.revision > committed ? state.undo.values : undefined;
