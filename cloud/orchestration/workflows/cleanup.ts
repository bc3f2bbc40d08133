/**
 * The cleanup phase of a change. When every resource matches the revision:
 *
 * 1. The stack commits to the revision. From then on there is no rollback.
 * 2. It deletes replaced and removed resources, dependents first, and its nested stacks do the
 *    same.
 *
 * A nested stack waits before step 1 until its parent gets here, so nothing is deleted while any
 * part of the update can still fail.
 */

import { obsoleteResources, removable, unused } from '../plan/order.ts';
import { removalKey } from '../resource-runtime/live-resource.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { authorOfApplied } from '../resource-runtime/rights.ts';
import { undoOf, withChange } from '../resource-runtime/state.ts';
import { isAtRest } from '../stack-model/status.ts';
import { normalizedStackRow, type StackView } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import { isEqual } from '../template/value.ts';
import { resourceTypes } from '../types/all.ts';
import type { Removal } from '../types/type.ts';
import { actionStart, type Decision, emptyDecision } from './decision.ts';
import { hookOf, pauseBeforeAction } from './hooks.ts';

export async function cleanUp(view: StackView): Promise<Decision> {
  const { stack, records, content } = view;
  const { resources } = view.definition;
  const leftovers = obsoleteResources(resources, records);
  const nested = await nestedWithLeftovers(view);
  const holders = records.filter((one) => nested.has(one.id) && !leftovers.includes(one));
  const all = [...leftovers, ...holders];
  if (content.defers !== undefined) return deferred(view, all);
  // A cleanup that frees capacity follows a failed change, whose unreplaced originals stay.
  const unfinished = new Set(
    records
      .filter((one) => one.isCurrent && one.status !== 'COMPLETE' && resources.has(one.name))
      .map(({ name }) => name),
  );
  const obsolete = all.filter(({ name }) => !unfinished.has(name));
  const next = removable(obsolete, stack.wanted);
  const waiting = next.flatMap((one) => (holders.includes(one) ? (nested.get(one.id) ?? []) : []));
  const refused = waiting.find((one) => hasFailedSince(one, stack));
  if (refused !== undefined && !records.some(({ status }) => status === 'IN_PROGRESS'))
    return { ...emptyDecision, failure: failureOf(refused) };
  return {
    ...removals(
      view,
      next.filter((one) => !holders.includes(one)),
    ),
    cleanups: waiting.filter((one) => isAtRest(one) && !hasFailedSince(one, stack)),
    commits: true,
    settled: obsolete.length === 0,
    hasLeftovers: false,
  };
}

/** Deletes only exclusive links: a sibling may need their target, and a rollback recreates them. */
function deferred(view: StackView, all: readonly ResourceRecord[]): Decision {
  const { stack, records } = view;
  const links = unused(all).filter(({ row }) => typeOf(row)?.link === 'exclusive');
  if (links.length > 0) return removals(view, removable(links, stack.wanted));
  const hasLeftovers = all.length > 0 || records.some((one) => undoOf(stack, one) !== undefined);
  return { ...emptyDecision, settled: true, commits: !hasLeftovers, hasLeftovers };
}

async function nestedWithLeftovers({ core, stack }: StackView): Promise<Map<string, StackRow>> {
  const rows = await core.db
    .selectFrom('stack')
    .selectAll()
    .where('parent_id', '=', stack.id)
    .where('has_leftovers', '=', 1)
    .where('deleted_at_us', 'is', null)
    .execute();
  return new Map(rows.map((row) => [row.id, normalizedStackRow(row)]));
}

const hasFailedSince = (nested: StackRow, around: StackRow): boolean =>
  nested.failure !== null && Number(nested.begun_at_us) >= Number(around.begun_at_us);

const failureOf = ({ parent_resource: name, failure }: StackRow): string =>
  `Resource DELETE failed: resources.${name}: ${failure?.replace(/^Resource [A-Z]+ failed: /, '')}`;

const typeOf = (row: ResourceRecord['row']) => resourceTypes.get(row.stands_for);

function removals(view: StackView, next: readonly ResourceRecord[]): Decision {
  const deletable = next.filter(isKnown);
  const { resources } = view.definition;
  const staying = view.records.filter((one) => one.isCurrent && resources.has(one.name));
  const dropped = deletable.filter(
    (one) =>
      one.row.deletion_policy === 'Retain' ||
      isUnadopted(one) ||
      staying.some((other) => isTwin(one, other)),
  );
  const removed = deletable.filter((one) => !dropped.includes(one));
  return {
    ...emptyDecision,
    dropped,
    records: removed.map((one) => pauseBeforeAction(view, removing(view, one))),
  };
}

/** Its adoption never succeeded, so the stack must not delete the physical resource. */
const isUnadopted = ({ row, state }: ResourceRecord): boolean =>
  row.adopted_by !== null && (state.applied === null || row.physical_id === null);

/** An interrupted creation must first find out whether it created a physical resource. */
const isKnown = (resource: ResourceRecord): boolean =>
  resource.status !== 'IN_PROGRESS' ||
  resource.row.physical_id !== null ||
  hookOf(resource) !== undefined;

/** Whether two rows share a physical resource, such as a key pair recreated under its name. */
function isTwin(one: ResourceRecord, other: ResourceRecord): boolean {
  const [type, otherType] = [typeOf(one.row), typeOf(other.row)];
  const isSameId = one.row.physical_id !== null && one.row.physical_id === other.row.physical_id;
  if (isSameId && type?.holds !== undefined && otherType?.holds !== undefined) return true;
  const mayBe = type === otherType && (isSameId || type?.link !== undefined);
  const isExternal = other.state.data.external !== undefined;
  return mayBe && (isExternal ? isSameId : isEqual(one.state.applied, other.state.applied));
}

function removalOf({ stack, content }: StackView, { row, state }: ResourceRecord): Removal {
  if (stack.action === 'DELETE' && content.isAutomatic !== true) return 'requested';
  const isUndone = Number(row.created_at_us) >= (content.rollback?.sinceUs ?? Infinity);
  // A nested stack whose creation failed may have resources that were complete, and in use.
  const isNested = row.physical_id === row.id;
  const isUnfinished = row.action === 'CREATE' && state.applied === null && !isNested;
  return isUndone || isUnfinished ? 'discarded' : 'retired';
}

const removing = (view: StackView, resource: ResourceRecord): ResourceRecord =>
  withChange(
    resource,
    { ...actionStart(view, 'DELETE'), delegation: authorOfApplied(resource) },
    {
      progress: { [removalKey]: removalOf(view, resource) },
      // The deletion uses the properties that were applied.
      wanted: resource.state.applied ?? resource.state.wanted,
    },
  );
