/**
 * Chooses the resource that a name refers to after a change. Until its stack commits, a replaced
 * resource still exists, and is preferred to its replacement because it has the data. A new
 * resource is created only if no existing one can match the revision.
 */
import {
  checkedKey,
  type DesiredResource,
  decideUpdate,
  driftOf,
  type UpdateDecision,
} from '../plan/decide-update.ts';
import { configsOf } from '../resource-runtime/configs.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { isCommitted, withChange } from '../resource-runtime/state.ts';
import type { StackView } from '../stack-model/view.ts';
import { at } from '../template/value.ts';
import { inspectResource } from './inspect.ts';

export interface Choice {
  /** The current resource, or a replaced one that returns. */
  readonly resource: ResourceRecord;
  readonly judged: UpdateDecision;
}

export async function choose(
  view: StackView,
  current: ResourceRecord,
  target: Omit<DesiredResource, 'find' | 'isUndoing'> & { readonly converges: boolean },
): Promise<Choice> {
  const { core, stack, content } = view;
  const isRollback = content.rollback !== undefined;
  const judged = async (resource: ResourceRecord): Promise<Choice> => ({
    resource,
    judged: await decideUpdate(resource, {
      ...target,
      find: configsOf(core, stack.project_id, resource.id).find,
      isUndoing: isRollback && isCommitted(stack, resource),
    }),
  });
  const own = await judged(await withActualState(view, current, target));
  const choices: Choice[] = [];
  for (const resource of candidates(view, current)) {
    const choice =
      resource === current ? own : await judged(await withActualState(view, resource, target));
    if (choice.judged.effect !== 'replace' && choice.judged.refusal === undefined) return choice;
    choices.push(choice);
  }
  return choices.find((one) => one.judged.refusal !== undefined) ?? own;
}

function candidates({ stack, records }: StackView, current: ResourceRecord): ResourceRecord[] {
  const replaced = records
    .filter(({ name, isCurrent }) => name === current.name && !isCurrent)
    .filter(({ status }) => status !== 'IN_PROGRESS')
    .reverse();
  if (replaced.length === 0) return [current];
  const all = [current, ...replaced];
  const committed = all.filter((one) => isCommitted(stack, one));
  return [...new Set([...committed, ...all])];
}

/**
 * Returns the resource with its actual state. A failed check or deletion does not prove that it is
 * broken now, and a replaced resource may have been deleted by hand, so these are inspected first.
 * With `converge`, every resource is.
 */
async function withActualState(
  view: StackView,
  resource: ResourceRecord,
  {
    type,
    standsFor,
    converges,
  }: Pick<DesiredResource, 'type' | 'standsFor'> & { converges: boolean },
): Promise<ResourceRecord> {
  const { row, state, status, action } = resource;
  if (type.visit !== undefined)
    return converges && status === 'COMPLETE'
      ? withChange(resource, {
          action: 'UPDATE',
          status: 'FAILED',
          reason: 'It is compared with its actual state',
        })
      : resource;
  if (row.stands_for !== standsFor || state.applied === null) return resource;
  if (status === 'COMPLETE')
    return converges || !resource.isCurrent
      ? ((await inspectResource(view, resource)) ?? resource)
      : resource;
  const isChecked = action === 'CHECK' && at(state.progress, checkedKey) === true;
  const isDoubted = isChecked
    ? Object.keys(driftOf(resource)).length === 0
    : action === 'DELETE' && type.check !== undefined;
  if (!isDoubted) return resource;
  return (await inspectResource(view, resource)) ?? withChange(resource, { action: 'UPDATE' });
}
