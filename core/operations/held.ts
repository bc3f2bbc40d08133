/** Releases or cancels an operation that was held after a restore, with its held descendants. */
import type { Transaction } from 'kysely';
import { Value } from 'typebox/value';
import type { Observe } from './record.ts';
import { holds, type OperationRow, operationOf } from './record.ts';
import type { OperationStore, Tx } from './store.ts';
import type { Workflow } from './workflow.ts';

export async function releaseHeld(tx: Tx, row: OperationRow, nowUs: number): Promise<OperationRow> {
  for (const child of await heldChildren(tx, row.id)) await releaseHeld(tx, child, nowUs);
  return await tx
    .updateTable('operation')
    .set({ held: holds.released, updated_at_us: nowUs })
    .where('id', '=', row.id)
    .returningAll()
    .executeTakeFirstOrThrow();
}

export interface DropHeldParts {
  readonly store: OperationStore;
  readonly workflows: ReadonlyMap<string, Workflow>;
  readonly observe: Observe;
  readonly tx: Tx;
  readonly untyped: Transaction<unknown>;
  readonly nowUs: number;
}

/** Cancels without running undo steps, since what the operation created may be in use. */
export async function dropHeld(parts: DropHeldParts, row: OperationRow): Promise<OperationRow> {
  const { store, tx, untyped, nowUs } = parts;
  for (const child of await heldChildren(tx, row.id)) await dropHeld(parts, child);
  const ended = await tx
    .updateTable('operation')
    .set({
      state: 'cancelled',
      cancel_asked: 1,
      held: holds.none,
      error: null,
      owner: null,
      lease_until_us: 0,
      ended_at_us: nowUs,
      updated_at_us: nowUs,
      step: Math.max(0, Math.min(row.step, row.step_count - 1)),
    })
    .where('id', '=', row.id)
    .returningAll()
    .executeTakeFirstOrThrow();
  const workflow = parts.workflows.get(row.workflow);
  const input: unknown = JSON.parse(row.input);
  if (workflow !== undefined && Value.Check(workflow.input, input))
    await workflow.ended(untyped, operationOf(ended), input);
  await parts.observe(untyped, operationOf(ended));
  if (ended.parent_id !== null) await store.hasten(tx, ended.parent_id, nowUs);
  return ended;
}

const heldChildren = (tx: Tx, id: string): Promise<OperationRow[]> =>
  tx
    .selectFrom('operation')
    .selectAll()
    .where('parent_id', '=', id)
    .where('held', '=', holds.held)
    .where('ended_at_us', 'is', null)
    .execute();
