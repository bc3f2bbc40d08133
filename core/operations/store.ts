/**
 * The SQL statements of operations.
 *
 * Invariant: every write of a running operation is conditional on the epoch of its lease, so a
 * control plane that has lost the lease changes nothing.
 */
import type { Expression, ExpressionBuilder, Kysely, Transaction, Updateable } from 'kysely';
import { Failure, toleratedSkewUs } from '#common';
import { findRow, type State, sortedRows } from '#core/state';
import type { CountedGroup } from './pools.ts';
import { holds, type OperationRow, type OperationStepRow, type OperationTables } from './record.ts';

export type Tx = Transaction<OperationTables>;

export interface Lease {
  readonly id: string;
  readonly epoch: number;
}

/** `due_at_us` of a running operation without a wake-up: it is due as soon as its owner dies. */
export const noWakeUp = 0;

export interface DueFilter {
  readonly workflows: readonly string[];
  /** Operations already running here, whose leases may have expired during a pause. */
  readonly except: readonly string[];
  readonly nowUs: number;
}

export const leaseOf = (row: OperationRow): Lease => ({ id: row.id, epoch: row.lease_epoch });

const groupOf = (
  row: Pick<OperationRow, 'project_id' | 'workflow'> & { readonly count: number },
): CountedGroup => ({
  projectId: row.project_id,
  workflow: row.workflow,
  count: Number(row.count),
});

export class OperationStore {
  readonly db: Kysely<OperationTables>;
  private readonly state: State;

  constructor(state: State) {
    this.state = state;
    this.db = state.db.$extendTables<OperationTables>();
  }

  transaction<T>(work: (tx: Tx, untyped: Transaction<unknown>) => Promise<T>): Promise<T> {
    return this.state.transaction((untyped) =>
      work(untyped.$extendTables<OperationTables>(), untyped),
    );
  }

  find(id: string): Promise<OperationRow | undefined> {
    return findRow(this.db, 'operation', { id });
  }

  steps(id: string): Promise<OperationStepRow[]> {
    return sortedRows(this.db, 'operation_step', { operation_id: id }, ['number']);
  }

  private due({ workflows, except, nowUs }: DueFilter) {
    const query = this.db
      .selectFrom('operation')
      .where('ended_at_us', 'is', null)
      .where('due_at_us', '<=', nowUs)
      .where('lease_until_us', '<=', nowUs)
      .where('held', '<>', holds.held)
      .where('workflow', 'in', workflows);
    return except.length === 0 ? query : query.where('id', 'not in', except);
  }

  /** The group with the oldest due operation comes first. */
  async countDue(filter: DueFilter): Promise<CountedGroup[]> {
    const rows = await this.due(filter)
      .select((select) => ['project_id', 'workflow', select.fn.countAll<number>().as('count')])
      .groupBy(['project_id', 'workflow'])
      .orderBy((order) => order.fn.min('due_at_us'))
      .execute();
    return rows.map(groupOf);
  }

  async claim(
    { projectId, workflow, count }: CountedGroup,
    options: Omit<DueFilter, 'workflows'> & {
      readonly owner: string;
      readonly leaseUntilUs: number;
    },
  ): Promise<OperationRow[]> {
    const due = await this.due({ ...options, workflows: [workflow] })
      .select(['id', 'lease_epoch', 'undoing'])
      .where('project_id', projectId === null ? 'is' : '=', projectId)
      .orderBy('due_at_us')
      .limit(count)
      .execute();
    const claimed: OperationRow[] = [];
    for (const { id, lease_epoch, undoing } of due) {
      // If another control plane claimed the operation first, the epoch has changed.
      const row = await this.db
        .updateTable('operation')
        .set({
          owner: options.owner,
          lease_epoch: lease_epoch + 1,
          lease_until_us: options.leaseUntilUs,
          state: undoing === 1 ? 'undoing' : 'running',
          due_at_us: noWakeUp,
          updated_at_us: options.nowUs,
        })
        .where('id', '=', id)
        .where('lease_epoch', '=', lease_epoch)
        .where('held', '<>', holds.held)
        .where('ended_at_us', 'is', null)
        .returningAll()
        .executeTakeFirst();
      if (row !== undefined) claimed.push(row);
    }
    return claimed;
  }

  /** Releases the leases that `owner` held before its restart. */
  async releaseAll(owner: string): Promise<void> {
    await this.db
      .updateTable('operation')
      .set({ lease_until_us: 0 })
      .where('owner', '=', owner)
      .where('ended_at_us', 'is', null)
      .execute();
  }

  /** Makes operations due whose wait or lease began while the clock was ahead. */
  async rewind(nowUs: number, leaseUs: number): Promise<void> {
    const aheadUs = nowUs + toleratedSkewUs;
    const unfinished = this.db.updateTable('operation').where('ended_at_us', 'is', null);
    await unfinished
      .set({ due_at_us: nowUs, updated_at_us: nowUs })
      .where('due_at_us', '>', nowUs)
      .where('updated_at_us', '>', aheadUs)
      .execute();
    await unfinished
      .set({ lease_until_us: nowUs + leaseUs })
      .where('lease_until_us', '>', aheadUs + leaseUs)
      .execute();
  }

  /** Returns the leases that are still held, with their cancellation flags. */
  renew(owner: string, ids: readonly string[], untilUs: number) {
    return this.db
      .updateTable('operation')
      .set({ lease_until_us: untilUs })
      .where('id', 'in', ids)
      .where('owner', '=', owner)
      .where('ended_at_us', 'is', null)
      .returning(['id', 'lease_epoch', 'cancel_asked'])
      .execute();
  }

  /** A fenced write; fails `closed` if the lease is lost. */
  async update(
    tx: Kysely<OperationTables>,
    lease: Lease,
    set: Updateable<OperationRow>,
    due?: (row: ExpressionBuilder<OperationTables, 'operation'>) => Expression<number>,
  ): Promise<OperationRow> {
    const row = await tx
      .updateTable('operation')
      .set((of) => ({ ...set, ...(due === undefined ? {} : { due_at_us: due(of) }) }))
      .where('id', '=', lease.id)
      .where('lease_epoch', '=', lease.epoch)
      .where('ended_at_us', 'is', null)
      .returningAll()
      .executeTakeFirst();
    if (row === undefined)
      throw new Failure(
        'closed',
        'lease-lost',
        'Another control plane has taken over this operation. If this happens often, check the load of the controller and its database',
        {
          facts: { operation: lease.id },
        },
      );
    return row;
  }

  /** Releases the lease until `dueUs`, or until an earlier wake-up that arrived during the step. */
  release(lease: Lease, set: Updateable<OperationRow>, dueUs: number): Promise<OperationRow> {
    return this.update(this.db, lease, set, (row) =>
      row
        .case()
        .when(row.and([row('due_at_us', '>', noWakeUp), row('due_at_us', '<', dueUs)]))
        .then(row.ref('due_at_us'))
        .else(row.cast<number>(row.val(dueUs), 'bigint'))
        .end(),
    );
  }

  async hasten(tx: Kysely<OperationTables>, id: string, nowUs: number): Promise<void> {
    await tx
      .updateTable('operation')
      .set({ due_at_us: nowUs, updated_at_us: nowUs })
      .where('id', '=', id)
      .where('ended_at_us', 'is', null)
      .execute();
  }

  async writeStep(tx: Tx, row: OperationStepRow): Promise<void> {
    const { operation_id: _id, number: _number, started_at_us: _start, ...changing } = row;
    await tx
      .insertInto('operation_step')
      .values(row)
      .onConflict((conflict) => conflict.columns(['operation_id', 'number']).doUpdateSet(changing))
      .execute();
  }

  async hasBegun(tx: Tx, id: string, step: number): Promise<boolean> {
    const row = await findRow(tx, 'operation_step', { operation_id: id, number: step }, ['number']);
    return row !== undefined;
  }

  async askCancel(tx: Tx, column: 'id' | 'parent_id', id: string, nowUs: number): Promise<void> {
    await tx
      .updateTable('operation')
      .set({ cancel_asked: 1, due_at_us: nowUs, updated_at_us: nowUs })
      .where(column, '=', id)
      .where('ended_at_us', 'is', null)
      .execute();
  }

  /** Includes the operation's unfinished children. */
  async holdAgain(tx: Tx, id: string): Promise<void> {
    await tx
      .updateTable('operation')
      .set({ held: holds.held })
      .where((where) => where.or([where('id', '=', id), where('parent_id', '=', id)]))
      .where('ended_at_us', 'is', null)
      .execute();
  }

  async hasActiveChildren(id: string): Promise<boolean> {
    const child = await this.db
      .selectFrom('operation')
      .select('id')
      .where('parent_id', '=', id)
      .where('ended_at_us', 'is', null)
      .executeTakeFirst();
    return child !== undefined;
  }

  async countActive(db: Kysely<OperationTables>): Promise<CountedGroup[]> {
    const rows = await db
      .selectFrom('operation')
      .select((select) => ['project_id', 'workflow', select.fn.countAll<number>().as('count')])
      .where('ended_at_us', 'is', null)
      .groupBy(['project_id', 'workflow'])
      .execute();
    return rows.map(groupOf);
  }

  countByState() {
    return this.db
      .selectFrom('operation')
      .select((select) => ['state', select.fn.countAll<number>().as('count')])
      .where('ended_at_us', 'is', null)
      .groupBy('state')
      .execute();
  }

  async prune(beforeUs: number, max: number): Promise<number> {
    const old = this.db
      .selectFrom('operation')
      .select('id')
      .where('ended_at_us', '<', beforeUs)
      .limit(max);
    const outcome = await this.db.deleteFrom('operation').where('id', 'in', old).executeTakeFirst();
    return Number(outcome.numDeletedRows);
  }
}
