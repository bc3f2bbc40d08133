/** Resources that stop at a hook of their environment: nothing is done to them until it is cleared. */

import { type ResourceRecord, withChange } from '../stack-resources/state.ts';
import type { StackView } from '../stacks/view.ts';
import { wordsFor } from '../template/environment.ts';
import { at, isMap, textOf } from '../template/value.ts';
import type { Progress } from '../types/type.ts';

/** In its progress, the hook that it stands at; and whether it is past the last. */
export const hookKey = 'hook';
const pastKey = 'isPast';
/** What was last done of it, which is what people are shown as long as it stands there. */
const formerKey = 'former';

export function hookOf({ state }: ResourceRecord): string | undefined {
  const hook = at(state.progress, hookKey);
  return typeof hook === 'string' ? hook : undefined;
}

export const isPast = ({ state }: ResourceRecord): boolean => at(state.progress, pastKey) === true;

/** Its action and status as people read them. */
export function shownOf(thing: ResourceRecord): Pick<ResourceRecord, 'action' | 'status'> {
  const { action, status, state } = thing;
  const former = hookOf(thing) === undefined ? undefined : at(state.progress, formerKey);
  if (!isMap(former)) return { action, status };
  return { action: textOf(former.action ?? ''), status: former.status as ResourceRecord['status'] };
}

/** Of a resource that is as it shall be, and stops all the same: when it is let go on, it is what it was. */
export const idleKey = 'isIdle';

export const isIdle = ({ state }: ResourceRecord): boolean => at(state.progress, idleKey) === true;

export function rested(thing: ResourceRecord): ResourceRecord {
  const former = at(thing.state.progress, formerKey);
  const action = isMap(former) ? textOf(former.action ?? '') : thing.action;
  return withChange(
    thing,
    { action, status: 'COMPLETE', reason: 'state changed' },
    { progress: {} },
  );
}

/** Whether it stops before a change, also where there is nothing to change. */
export const stopsBefore = (view: StackView, name: string): boolean =>
  hooksFor(view, name).includes('pre-update');

/** Clients look for these words. */
export const pausedReason = (action: string, hook: string): string =>
  `${action} paused until Hook ${hook} is cleared`;

const hooksFor = ({ content }: StackView, name: string): string[] =>
  wordsFor(content.environment.resource_registry, name, 'hooks');

/** What is about to begin, stopped where it shall be. */
export function stopped(view: StackView, thing: ResourceRecord): ResourceRecord {
  const { action, name } = thing;
  if (thing.status !== 'IN_PROGRESS') return thing;
  const hooks = hooksFor(view, name);
  // One that takes another's place is a change of it.
  const isChange = action === 'CREATE' && view.things.some((one) => one.name === name);
  const [stop] = [action, ...(isChange ? ['UPDATE'] : [])].filter((one) =>
    hooks.includes(`pre-${one.toLowerCase()}`),
  );
  if (stop === undefined) return thing;
  const hook = `pre-${stop.toLowerCase()}`;
  const last =
    view.things.find(({ id }) => id === thing.id) ??
    view.things.find((one) => one.name === name && one.isCurrent);
  const former = { action: last?.action ?? 'INIT', status: last?.status ?? 'COMPLETE' };
  const progress = { ...thing.state.progress, [hookKey]: hook, [formerKey]: former };
  return withChange(thing, { reason: pausedReason(stop, hook) }, { progress });
}

/** What has been done, held back where there is a hook after it. */
export function heldBack(
  view: StackView,
  { name, action }: ResourceRecord,
  news: Progress,
): Progress {
  const hook = `post-${action.toLowerCase()}`;
  if (!news.done || !hooksFor(view, name).includes(hook)) return news;
  const former = { action, status: 'COMPLETE' };
  return {
    ...news,
    done: false,
    progress: { ...news.progress, [hookKey]: hook, [pastKey]: true, [formerKey]: former },
  };
}
