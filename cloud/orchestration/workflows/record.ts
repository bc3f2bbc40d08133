/** Writes the result of a convergence pass, in the transaction of the operation's step. */

import { deleteRows, findRows, insertRows, updateRows } from '#core/state';
import type { StackCore, Tx } from '../core.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { encryptedRow } from '../resource-runtime/state.ts';
import { canRollBack, revise, rollbackOf, wakeStack } from '../stack-model/change.ts';
import { contentOf, persistentContent } from '../stack-model/content.ts';
import { type NewStackEvent, ofResource, ofStack, writeEvents } from '../stack-model/events.ts';
import { endSnapshot, recordSnapshotData } from '../stack-model/snapshots.ts';
import { reasonOf, statusOf } from '../stack-model/status.ts';
import { findStack, type StackView } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import type { ResourceActionResult } from './act.ts';
import { enforceStackLimits } from './admit.ts';
import type { Decision } from './decision.ts';
import { startExpiry } from './expire.ts';
import { displayedStatus, hookOf } from './hooks.ts';

const eventOf = (resource: ResourceRecord, more: Partial<NewStackEvent> = {}): NewStackEvent =>
  ofResource(resource.row, { ...displayedStatus(resource), reason: resource.row.reason, ...more });

export async function record(
  view: StackView,
  acted: readonly ResourceActionResult[],
  decided: Decision,
  tx: Tx,
): Promise<void> {
  const { core } = view;
  const changes = acted.filter(({ changed }) => changed);
  const events = changes
    .filter(({ resource }) => resource.status !== 'IN_PROGRESS' || hookOf(resource) !== undefined)
    .map(({ resource }) => eventOf(resource));
  for (const { resource, isDeleted } of changes)
    if (isDeleted) await deleteRows(tx, 'stack_resource', { id: resource.id });
    else await save(core, tx, resource);
  for (const { resource, expiry } of changes)
    if (expiry !== undefined) {
      const { delegation, adopted_by: adopter } = resource.row;
      await startExpiry(core, tx, view.stack, { ...expiry, author: adopter ?? delegation });
    }
  await recordSnapshotData(
    core,
    tx,
    changes.map(({ resource }) => resource),
  );
  const stack = await findStack({ db: tx }, view.stack.id);
  // The decision is stale: the stack has been revised, has failed or is gone.
  if (stack === undefined || stack.wanted !== view.stack.wanted || stack.failure !== null)
    return await writeEvents(core, tx, events);
  const records = acted.filter(({ isDeleted }) => !isDeleted).map(({ resource }) => resource);
  const decision = await enforceStackLimits({ ...view, records }, decided, tx);
  const known = new Set(view.records.map(({ id }) => id));
  const before = new Map(acted.map(({ resource }) => [resource.id, resource]));
  const fresh = decision.records.filter(({ id }) => !known.has(id));
  if (fresh.length > 0)
    await insertRows(
      tx,
      'stack_resource',
      fresh.map((one) => encryptedRow(core.sealer, one)),
    );
  const old = decision.records.filter(({ id }) => known.has(id));
  const same = old.filter((resource) => isSame(resource, before.get(resource.id)));
  await saveRevision(tx, stack, same);
  for (const resource of old) if (!same.includes(resource)) await save(core, tx, resource);
  for (const resource of decision.dropped)
    await deleteRows(tx, 'stack_resource', { id: resource.id });
  const begun = decision.records.filter((one) => isNews(one, before.get(one.id)));
  const dropped = decision.dropped.map((one) =>
    eventOf(one, { action: 'DELETE', status: 'COMPLETE', reason: 'state changed' }),
  );
  await writeEvents(core, tx, [...events, ...begun.map((one) => eventOf(one)), ...dropped]);
  const committed = decision.commits ? stack.wanted : stack.committed;
  if (committed !== stack.committed) await updateRows(tx, 'stack', { id: stack.id }, { committed });
  for (const nested of decision.cleanups) await beginCleanup(view, tx, nested);
  if (decision.failure !== undefined) {
    for (const resource of decision.records) await giveUpWithin(core, tx, resource);
    await fail(core, tx, stack, decision.failure);
  } else if (decision.settled) await settle(core, tx, { ...stack, committed }, decision);
}

async function beginCleanup({ core, stack, content }: StackView, tx: Tx, seen: StackRow) {
  const nested = await findStack({ db: tx }, seen.id);
  // A signal has revised the nested stack meanwhile.
  if (nested?.wanted !== seen.wanted) return;
  const own = persistentContent(await contentOf(core, nested.id, nested.wanted, tx));
  const { rollback } = content;
  await revise(core, tx, nested, {
    action: 'UPDATE',
    delegation: stack.delegation,
    content: { ...own, isCleanup: true, ...(rollback === undefined ? {} : { rollback }) },
  });
}

const isNews = (resource: ResourceRecord, before: ResourceRecord | undefined): boolean =>
  before === undefined ||
  ((resource.isCurrent || !before.isCurrent) &&
    (resource.status !== before.status || resource.action !== before.action));

/** Whether only the revision and the delegation have changed. */
function isSame(resource: ResourceRecord, before: ResourceRecord | undefined): boolean {
  if (before === undefined || resource.hasNewState) return false;
  const { revision: _, delegation: _delegation, ...row } = resource.row;
  return Object.entries(row).every(
    ([name, value]) => before.row[name as keyof typeof row] === value,
  );
}

/** Updates the rows in bulk, since a stack has up to a thousand. */
async function saveRevision(
  tx: Tx,
  { wanted: revision }: StackRow,
  all: readonly ResourceRecord[],
): Promise<void> {
  for (const [delegation, records] of Map.groupBy(all, ({ row }) => row.delegation))
    await tx
      .updateTable('stack_resource')
      .set({ revision, delegation })
      .where(
        'id',
        'in',
        records.map(({ id }) => id),
      )
      .execute();
}

/** Signals write to the state of complete resources, so an unchanged state is not written. */
async function save(core: StackCore, tx: Tx, resource: ResourceRecord): Promise<void> {
  const { id, state: _, ...row } = resource.row;
  const state = resource.hasNewState ? { state: encryptedRow(core.sealer, resource).state } : {};
  await updateRows(tx, 'stack_resource', { id }, { ...row, ...state, updated_at_us: core.nowUs() });
}

/** Cancels an aborted resource's deployment or nested stack change. */
async function giveUpWithin(
  core: StackCore,
  tx: Tx,
  { id, action }: Pick<ResourceRecord, 'id' | 'action'>,
): Promise<void> {
  await tx
    .updateTable('stack_deployment')
    .set({ status: 'FAILED', reason: 'Deployment cancelled.', updated_at_us: core.nowUs() })
    .where('id', '=', id)
    .where('status', '=', 'IN_PROGRESS')
    .execute();
  const nested = await findStack({ db: tx }, id);
  if (nested === undefined || statusOf(nested) !== 'IN_PROGRESS') return;
  const reason = `${action} aborted`;
  const under = await findRows(tx, 'stack_resource', { stack_id: id, status: 'IN_PROGRESS' }, [
    'id',
    'action',
  ]);
  await tx
    .updateTable('stack_resource')
    .set({ status: 'FAILED', reason })
    .where('stack_id', '=', id)
    .where('status', '=', 'IN_PROGRESS')
    .execute();
  await updateRows(tx, 'stack', { id }, { failure: reason });
  await writeEvents(core, tx, [
    ofStack(nested, { action: nested.action, status: 'FAILED', reason }),
  ]);
  for (const resource of under) await giveUpWithin(core, tx, resource);
}

async function settle(core: StackCore, tx: Tx, stack: StackRow, decision: Decision): Promise<void> {
  const { hasLeftovers = stack.has_leftovers === 1 } = decision;
  const isGone = stack.action === 'DELETE';
  const settled: StackRow = { ...stack, settled: stack.wanted };
  await tx
    .updateTable('stack')
    .set({
      settled: stack.wanted,
      has_leftovers: hasLeftovers ? 1 : 0,
      ...(isGone ? { deleted_at_us: core.nowUs() } : {}),
    })
    .where('id', '=', stack.id)
    .execute();
  await tx
    .deleteFrom('stack_revision')
    .where('stack_id', '=', stack.id)
    .where('number', '<', stack.wanted)
    .where('number', '<>', stack.committed)
    .execute();
  if (stack.action === 'SNAPSHOT') await endSnapshot(tx, stack.id, 'COMPLETE', reasonOf(settled));
  await writeEvents(core, tx, [
    ofStack(stack, { action: stack.action, status: 'COMPLETE', reason: reasonOf(settled) }),
  ]);
  if (stack.parent_id !== null) await wakeStack(core, tx, stack.parent_id);
}

export async function fail(
  core: StackCore,
  tx: Tx,
  stack: StackRow,
  failure: string,
): Promise<void> {
  await writeEvents(core, tx, [
    ofStack(stack, { action: stack.action, status: 'FAILED', reason: failure }),
  ]);
  if (stack.rollback === 1 && canRollBack(stack)) {
    await revise(core, tx, stack, await rollbackOf(core, tx, stack, failure));
    return;
  }
  await updateRows(tx, 'stack', { id: stack.id }, { failure });
  await endSnapshot(tx, stack.id, 'FAILED', failure);
  if (stack.parent_id !== null) await wakeStack(core, tx, stack.parent_id);
}
