/** Goes on with whatever is under way in a stack, eight at a time, and tells what has come of it. */

import { Gate, isFailure, messageOf } from '#common';
import { isPassing } from '../failures.ts';
import { withBudget } from '../jobs/compute.ts';
import { driftKey, unsureIn } from '../plan/judge.ts';
import { isForeign } from '../stack-resources/foreign.ts';
import { LiveResource } from '../stack-resources/live-resource.ts';
import { Lookups, withIds } from '../stack-resources/lookups.ts';
import { askService } from '../stack-resources/requests.ts';
import { authorOf, tokenFor } from '../stack-resources/rights.ts';
import { type ResourceRecord, withChange } from '../stack-resources/state.ts';
import { typeOf } from '../stack-resources/types.ts';
import type { StackView } from '../stacks/view.ts';
import { at, isEqual, isMap, type Value, type ValueMap } from '../template/value.ts';
import { stack as stackType } from '../types/heat/stacks.ts';
import type { Act, Expiry, Progress, ResourceType } from '../types/type.ts';
import { heldBack, hookOf, isIdle, isPast, pausedReason, rested } from './hooks.ts';

const atOnceMax = 8;

/** Actions that go over what is there, and change no definition. */
export const visits: ReadonlySet<string> = new Set(['SUSPEND', 'RESUME', 'CHECK', 'SNAPSHOT']);

/** In the progress of an update: the resource had been replaced, and has not yet taken back what its replacement took. */
export const returningKey = 'isReturning';

export interface Acted {
  readonly thing: ResourceRecord;
  /** Whether there is news: the action has ended, or its type has found something out. */
  readonly changed: boolean;
  readonly gone: boolean;
  readonly expiry?: Expiry | undefined;
}

export async function actAll(view: StackView): Promise<Acted[]> {
  const gate = new Gate({
    name: 'stack',
    inFlightMax: atOnceMax,
    waitingMax: Number.POSITIVE_INFINITY,
  });
  const lookups = lookupsFor(view);
  return await Promise.all(
    view.things.map(async (thing) => {
      if (thing.status !== 'IN_PROGRESS') return { thing, changed: false, gone: false };
      await gate.enter();
      try {
        return await withBudget(() => act(view, thing, lookups));
      } finally {
        gate.leave();
      }
    }),
  );
}

/** Most of what resources name is the stack's own. */
export function lookupsFor(view: StackView): Lookups {
  const { core, stack, things } = view;
  const asker = { key: '', token: () => tokenFor(core, authorOf(view), stack) };
  const own = things.flatMap(({ row }) =>
    isId.test(row.physical_id ?? '') ? [row.physical_id] : [],
  );
  return new Lookups(
    (request) => askService(core, asker, request),
    new Set(own.filter((id) => id !== null)),
  );
}

/** Other things of services have names that people choose, which may be those of several. */
const isId = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;

async function act(view: StackView, thing: ResourceRecord, lookups: Lookups): Promise<Acted> {
  let live: LiveResource | undefined;
  try {
    if (hookOf(thing) !== undefined) return { thing, changed: false, gone: false };
    if (isIdle(thing)) return { thing: rested(thing), changed: true, gone: false };
    if (isPast(thing)) return ended(thing, { done: true });
    live = await liveOf(view, thing, lookups);
    return ended(thing, heldBack(view, thing, await run(view, thing, live)));
  } catch (error) {
    const id = live?.createdId;
    const known = id === undefined ? thing : withChange(thing, { physical_id: id });
    // Somebody is busy or away: again, until the stack's time is up.
    if (isPassing(error))
      return {
        thing: known,
        changed: known.row.physical_id !== thing.row.physical_id,
        gone: false,
      };
    if (!isFailure(error) || error.kind === 'bug')
      view.core.log.error(
        { err: error, stack: view.stack.id, resource: thing.name },
        'a resource failed unexpectedly',
      );
    // The stack does not keep an id that it could not adopt.
    const left =
      thing.action === 'ADOPT' && thing.row.adopted_by !== null ? { physical_id: null } : {};
    return { thing: failed(withChange(known, left), error), changed: true, gone: false };
  }
}

export const failed = (thing: ResourceRecord, error: unknown): ResourceRecord =>
  withChange(thing, {
    status: 'FAILED',
    reason: `resources.${thing.name}: ${messageOf(error)}`.slice(0, 2_000),
  });

/** A file that its template was in may be gone with the revision that had it; a stack is a stack all the same. */
export function typeOfRecord(
  { row }: ResourceRecord,
  files: Readonly<Record<string, string>>,
): ResourceType {
  return row.action === 'DELETE' &&
    !Object.hasOwn(files, row.stands_for) &&
    !/^(OS|AWS)::/.test(row.stands_for)
    ? stackType
    : typeOf({ type: row.type, standsFor: row.stands_for }, files);
}

/** The resource as its type sees it during the action that is under way. */
export async function liveOf(
  view: StackView,
  record: ResourceRecord,
  lookups: Lookups,
): Promise<LiveResource> {
  const { row, state } = record;
  const type = typeOfRecord(record, view.content.files);
  const kept = at(state.progress, 'restore');
  const wanted = isMap(kept)
    ? (type.restored?.properties(state.wanted, kept) ?? state.wanted)
    : state.wanted;
  // What an unchanged property names may be gone by now, such as the image of a running server.
  const named = async (name: string, value: Value) => {
    const isOld = row.action === 'DELETE' || isEqual(at(state.applied ?? {}, name) ?? null, value);
    try {
      return Object.entries(await withIds(lookups, type.properties, { [name]: value }));
    } catch (error) {
      if (!isOld || isPassing(error)) throw error;
      return [[name, value] as const];
    }
  };
  const allNamed = async (entries: readonly (readonly [string, Value])[]): Promise<ValueMap> =>
    Object.fromEntries((await Promise.all(entries.map((one) => named(...one)))).flat());
  const unsure = unsureIn(state.progress);
  const applied = Object.entries((row.action === 'UPDATE' ? state.applied : null) ?? {});
  const before = await allNamed(applied.filter(([name]) => !unsure.includes(name)));
  const { core, stack, things: siblings, content } = view;
  const properties = await allNamed(Object.entries(wanted));
  return new LiveResource(record, { core, stack, siblings, content }, properties, before);
}

export async function run(
  view: StackView,
  record: ResourceRecord,
  thing: LiveResource,
): Promise<Progress> {
  const { row, state } = record;
  const type = typeOfRecord(record, view.content.files);
  const isRemoval = row.action === 'DELETE';
  const reclaim = type.reclaim ?? (type.link === undefined ? undefined : type.create);
  if (reclaim !== undefined && at(state.progress, returningKey) === true) {
    const news = await reclaim(thing);
    return { ...news, done: false, progress: { ...news.progress, [returningKey]: !news.done } };
  }
  if (isRemoval && row.deletion_policy === 'Snapshot' && state.applied !== null) {
    const last = await keepLast(type, thing);
    if (last !== undefined) return last;
  }
  const isOwn = at(state.data, 'external') === undefined;
  // An `external_id` of another project is only ever read.
  if (
    !isOwn &&
    row.action !== 'CHECK' &&
    isForeign(await type.show?.(thing), thing.stack.projectId)
  )
    return { done: true };
  const news = (await actionOf(type, row.action)?.(thing)) ?? { done: true };
  return row.action === 'CHECK' && news.done && isOwn
    ? { ...news, drift: await drifted(type, thing) }
    : news;
}

/** Without what only a new resource could change back: a check is no reason to lose the one that is there. */
async function drifted(type: ResourceType, thing: LiveResource): Promise<ValueMap> {
  const { properties } = thing;
  const found = Object.entries((await type.drift?.(thing)) ?? {});
  return Object.fromEntries(
    found.filter(
      ([name, now]) => type.replaces?.(name, { ...properties, [name]: now }, properties) !== true,
    ),
  );
}

/** Before it goes; nothing when that has been done. */
async function keepLast(type: ResourceType, thing: LiveResource): Promise<Progress | undefined> {
  if (at(thing.progress, 'isKept') === true) return undefined;
  try {
    const news: Progress = (await type.snapshot?.(thing, true)) ?? { done: true };
    return { ...news, done: false, progress: { ...news.progress, isKept: news.done } };
  } catch (error) {
    // There is nothing left to be kept.
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

function actionOf(type: ResourceType, action: string): Act | undefined {
  const { create, update, remove, suspend, resume, check, snapshot, visit, adopt = check } = type;
  if (visit !== undefined && visits.has(action)) return (thing) => visit(thing, action);
  const acts: Readonly<Record<string, Act | undefined>> = {
    CREATE: create,
    UPDATE: update,
    DELETE: remove,
    SUSPEND: suspend,
    RESUME: resume,
    CHECK: check,
    ADOPT: adopt,
    SNAPSHOT: snapshot,
  };
  return acts[action];
}

export function ended(thing: ResourceRecord, progress: Progress): Acted {
  const { undo: values, expiry } = progress;
  if (values === undefined && expiry === undefined) return advanced(thing, progress);
  const undo = values === undefined ? {} : { undo: { revision: thing.revision, values } };
  return { ...advanced(withChange(thing, {}, undo), progress), changed: true, expiry };
}

function advanced(thing: ResourceRecord, progress: Progress): Acted {
  const { state, row } = thing;
  const physical = progress.physicalId === undefined ? {} : { physical_id: progress.physicalId };
  const data = { ...state.data, ...progress.data };
  if (!progress.done) {
    const found = progress.physicalId !== undefined && progress.physicalId !== row.physical_id;
    const changed = found || progress.data !== undefined || progress.progress !== undefined;
    const more = { data, progress: { ...state.progress, ...progress.progress } };
    const next = withChange(thing, physical, more);
    const hook = hookOf(next);
    const said = hook === undefined ? {} : { reason: pausedReason(row.action, hook) };
    return { thing: withChange(next, said), changed, gone: false };
  }
  const { drift = {} } = progress;
  const names = Object.keys(drift);
  if (names.length > 0) {
    const reason = `resources.${thing.name}: Changed outside the stack: ${names.join(', ')}`;
    const found = { progress: { [driftKey]: drift } };
    return {
      thing: withChange(thing, { ...physical, status: 'FAILED', reason }, found),
      changed: true,
      gone: false,
    };
  }
  const complete = { ...physical, status: 'COMPLETE', reason: 'state changed' } as const;
  const settled = { data, progress: {}, applied: state.wanted, appliedBy: undefined };
  return {
    thing: withChange(thing, complete, settled),
    changed: true,
    gone: row.action === 'DELETE',
  };
}
