/** Hooks: a resource pauses before or after an action until the hook is cleared. */

import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { withChange } from '../resource-runtime/state.ts';
import type { StackView } from '../stack-model/view.ts';
import { registryOptionsFor } from '../template/environment.ts';
import { at, isMap, textOf } from '../template/value.ts';
import type { Progress } from '../types/type.ts';

/** In the progress: the hook at which it is paused, and whether the action itself is done. */
export const hookKey = 'hook';
const pastKey = 'isPast';
/** In the progress: the last action and status, which clients see during the pause. */
const formerKey = 'former';

export function hookOf({ state }: ResourceRecord): string | undefined {
  const hook = at(state.progress, hookKey);
  return typeof hook === 'string' ? hook : undefined;
}

export const isPausedAfterAction = ({ state }: ResourceRecord): boolean =>
  at(state.progress, pastKey) === true;

export function displayedStatus(
  resource: ResourceRecord,
): Pick<ResourceRecord, 'action' | 'status'> {
  const { action, status, state } = resource;
  const former = hookOf(resource) === undefined ? undefined : at(state.progress, formerKey);
  if (!isMap(former)) return { action, status };
  return { action: textOf(former.action ?? ''), status: former.status as ResourceRecord['status'] };
}

/** In the progress: an unchanged resource is paused, and gets its former status back. */
export const idleKey = 'isIdle';

export const isIdle = ({ state }: ResourceRecord): boolean => at(state.progress, idleKey) === true;

export function withFormerStatus(resource: ResourceRecord): ResourceRecord {
  const former = at(resource.state.progress, formerKey);
  const action = isMap(former) ? textOf(former.action ?? '') : resource.action;
  return withChange(
    resource,
    { action, status: 'COMPLETE', reason: 'state changed' },
    { progress: {} },
  );
}

/** A `pre-update` hook pauses a resource even if it is unchanged. */
export const pausesBeforeUpdate = (view: StackView, name: string): boolean =>
  hooksFor(view, name).includes('pre-update');

/** Clients match on this message. */
export const pausedReason = (action: string, hook: string): string =>
  `${action} paused until Hook ${hook} is cleared`;

const hooksFor = ({ content }: StackView, name: string): string[] =>
  registryOptionsFor(content.environment.resource_registry, name, 'hooks');

export function pauseBeforeAction(view: StackView, resource: ResourceRecord): ResourceRecord {
  const { action, name } = resource;
  if (resource.status !== 'IN_PROGRESS') return resource;
  const hooks = hooksFor(view, name);
  // Creating a replacement also counts as an update.
  const isChange = action === 'CREATE' && view.records.some((one) => one.name === name);
  const [stop] = [action, ...(isChange ? ['UPDATE'] : [])].filter((one) =>
    hooks.includes(`pre-${one.toLowerCase()}`),
  );
  if (stop === undefined) return resource;
  const hook = `pre-${stop.toLowerCase()}`;
  const last =
    view.records.find(({ id }) => id === resource.id) ??
    view.records.find((one) => one.name === name && one.isCurrent);
  const former = { action: last?.action ?? 'INIT', status: last?.status ?? 'COMPLETE' };
  const progress = { ...resource.state.progress, [hookKey]: hook, [formerKey]: former };
  return withChange(resource, { reason: pausedReason(stop, hook) }, { progress });
}

export function pauseAfterAction(
  view: StackView,
  { name, action }: ResourceRecord,
  result: Progress,
): Progress {
  const hook = `post-${action.toLowerCase()}`;
  if (!result.done || !hooksFor(view, name).includes(hook)) return result;
  const former = { action, status: 'COMPLETE' };
  return {
    ...result,
    done: false,
    progress: { ...result.progress, [hookKey]: hook, [pastKey]: true, [formerKey]: former },
  };
}
