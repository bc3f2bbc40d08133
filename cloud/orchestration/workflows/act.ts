/** Advances a stack's resource actions in progress, eight at a time, and returns the results. */

import { Gate, isFailure, messageOf } from '#common';
import { isTransientFailure } from '../failures.ts';
import { withBudget } from '../jobs/compute.ts';
import { driftKey, propertiesToReapply } from '../plan/decide-update.ts';
import { isForeign } from '../resource-runtime/foreign.ts';
import { LiveResource } from '../resource-runtime/live-resource.ts';
import { Lookups, withIds } from '../resource-runtime/lookups.ts';
import { sendServiceRequest } from '../resource-runtime/requests.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { authorOf, tokenFor } from '../resource-runtime/rights.ts';
import { withChange } from '../resource-runtime/state.ts';
import { typeOf } from '../resource-runtime/types.ts';
import type { StackView } from '../stack-model/view.ts';
import { at, isEqual, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { stack as stackType } from '../types/heat/stacks.ts';
import type { Expiry, Progress, ResourceAction, ResourceType } from '../types/type.ts';
import {
  hookOf,
  isIdle,
  isPausedAfterAction,
  pauseAfterAction,
  pausedReason,
  withFormerStatus,
} from './hooks.ts';

const atOnceMax = 8;

/** Actions that apply to existing resources, and change no definition. */
export const passiveActions: ReadonlySet<string> = new Set([
  'SUSPEND',
  'RESUME',
  'CHECK',
  'SNAPSHOT',
]);

/** In the progress of an update: a replaced resource has returned, and `reclaim` has not run. */
export const returningKey = 'isReturning';

export interface ResourceActionResult {
  readonly resource: ResourceRecord;
  /** Whether the action has ended, or has new state to store. */
  readonly changed: boolean;
  readonly isDeleted: boolean;
  readonly expiry?: Expiry | undefined;
}

export async function advanceActions(view: StackView): Promise<ResourceActionResult[]> {
  const gate = new Gate({
    name: 'stack',
    inFlightMax: atOnceMax,
    waitingMax: Number.POSITIVE_INFINITY,
  });
  const lookups = lookupsFor(view);
  return await Promise.all(
    view.records.map(async (resource) => {
      if (resource.status !== 'IN_PROGRESS') return { resource, changed: false, isDeleted: false };
      await gate.enter();
      try {
        return await withBudget(() => act(view, resource, lookups));
      } finally {
        gate.leave();
      }
    }),
  );
}

/** Most ids in properties are the stack's own, and need no lookup. */
export function lookupsFor(view: StackView): Lookups {
  const { core, stack, records } = view;
  const caller = { key: '', token: () => tokenFor(core, authorOf(view), stack) };
  const own = records.flatMap(({ row }) =>
    isId.test(row.physical_id ?? '') ? [row.physical_id] : [],
  );
  return new Lookups(
    (request) => sendServiceRequest(core, caller, request),
    stack.project_id,
    new Set(own.filter((id) => id !== null)),
  );
}

/** Other physical ids are names that users choose, which may be ambiguous. */
const isId = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;

async function act(
  view: StackView,
  resource: ResourceRecord,
  lookups: Lookups,
): Promise<ResourceActionResult> {
  let live: LiveResource | undefined;
  try {
    if (hookOf(resource) !== undefined) return { resource, changed: false, isDeleted: false };
    if (isIdle(resource))
      return { resource: withFormerStatus(resource), changed: true, isDeleted: false };
    if (isPausedAfterAction(resource)) return applyProgress(resource, { done: true });
    live = await liveOf(view, resource, lookups);
    return applyProgress(
      resource,
      pauseAfterAction(view, resource, await runAction(view, resource, live)),
    );
  } catch (error) {
    const id = live?.createdId;
    const known = id === undefined ? resource : withChange(resource, { physical_id: id });
    // A service is busy or unreachable: retry until the stack's timeout.
    if (isTransientFailure(error))
      return {
        resource: known,
        changed: known.row.physical_id !== resource.row.physical_id,
        isDeleted: false,
      };
    if (!isFailure(error) || error.kind === 'bug')
      view.core.log.error(
        { err: error, stack: view.stack.id, resource: resource.name },
        'a resource failed unexpectedly',
      );
    // The stack does not keep an id that it could not adopt.
    const left =
      resource.action === 'ADOPT' && resource.row.adopted_by !== null ? { physical_id: null } : {};
    return {
      resource: failedRecord(withChange(known, left), error),
      changed: true,
      isDeleted: false,
    };
  }
}

export const failedRecord = (resource: ResourceRecord, error: unknown): ResourceRecord =>
  withChange(resource, {
    status: 'FAILED',
    reason: `resources.${resource.name}: ${messageOf(error)}`.slice(0, 2_000),
  });

/** The template's file may be gone with its revision. Deletion needs only the generic type. */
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

export async function liveOf(
  view: StackView,
  record: ResourceRecord,
  lookups: Lookups,
): Promise<LiveResource> {
  const { row, state } = record;
  const type = typeOfRecord(record, view.content.files);
  const saved = at(state.progress, 'restore');
  const desired = isMap(saved)
    ? (type.restored?.properties(state.wanted, saved) ?? state.wanted)
    : state.wanted;
  // A resource that an unchanged property names may be gone, such as a running server's image.
  const named = async (name: string, value: Value) => {
    const isOld = row.action === 'DELETE' || isEqual(at(state.applied ?? {}, name) ?? null, value);
    try {
      return Object.entries(await withIds(lookups, type.properties, { [name]: value }));
    } catch (error) {
      if (!isOld || isTransientFailure(error)) throw error;
      return [[name, value] as const];
    }
  };
  const allNamed = async (entries: readonly (readonly [string, Value])[]): Promise<ValueMap> =>
    Object.fromEntries((await Promise.all(entries.map((one) => named(...one)))).flat());
  const unsure = propertiesToReapply(state.progress);
  const applied = Object.entries((row.action === 'UPDATE' ? state.applied : null) ?? {});
  const before = await allNamed(applied.filter(([name]) => !unsure.includes(name)));
  const { core, stack, records: siblings, content } = view;
  const properties = await allNamed(Object.entries(desired));
  return new LiveResource(record, { core, stack, siblings, content }, properties, before);
}

export async function runAction(
  view: StackView,
  record: ResourceRecord,
  resource: LiveResource,
): Promise<Progress> {
  const { row, state } = record;
  const type = typeOfRecord(record, view.content.files);
  const isRemoval = row.action === 'DELETE';
  const reclaim = type.reclaim ?? (type.link === undefined ? undefined : type.create);
  if (reclaim !== undefined && at(state.progress, returningKey) === true) {
    const result = await reclaim(resource);
    return {
      ...result,
      done: false,
      progress: { ...result.progress, [returningKey]: !result.done },
    };
  }
  if (isRemoval && row.deletion_policy === 'Snapshot' && state.applied !== null) {
    const last = await keepLast(type, resource);
    if (last !== undefined) return last;
  }
  const isOwn = at(state.data, 'external') === undefined;
  // An `external_id` of another project is only ever read.
  if (
    !isOwn &&
    row.action !== 'CHECK' &&
    isForeign(await type.show?.(resource), resource.stack.projectId)
  )
    return { done: true };
  const result = (await actionOf(type, row.action)?.(resource)) ?? { done: true };
  return row.action === 'CHECK' && result.done && isOwn
    ? { ...result, drift: await drifted(type, resource) }
    : result;
}

/** Omits drift that only a replacement could repair, so that a check never destroys a resource. */
async function drifted(type: ResourceType, resource: LiveResource): Promise<ValueMap> {
  const { properties } = resource;
  const entries = Object.entries((await type.drift?.(resource)) ?? {});
  return Object.fromEntries(
    entries.filter(
      ([name, now]) => type.replaces?.(name, { ...properties, [name]: now }, properties) !== true,
    ),
  );
}

/** Takes the final snapshot before a deletion. Returns undefined once that is done. */
async function keepLast(type: ResourceType, resource: LiveResource): Promise<Progress | undefined> {
  if (at(resource.progress, 'isKept') === true) return undefined;
  try {
    const result: Progress = (await type.snapshot?.(resource, true)) ?? { done: true };
    return { ...result, done: false, progress: { ...result.progress, isKept: result.done } };
  } catch (error) {
    // The physical resource no longer exists.
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

function actionOf(type: ResourceType, action: string): ResourceAction | undefined {
  const { create, update, remove, suspend, resume, check, snapshot, visit, adopt = check } = type;
  if (visit !== undefined && passiveActions.has(action))
    return (resource) => visit(resource, action);
  const acts: Readonly<Record<string, ResourceAction | undefined>> = {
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

export function applyProgress(resource: ResourceRecord, progress: Progress): ResourceActionResult {
  const { undo: values, expiry } = progress;
  if (values === undefined && expiry === undefined) return advanced(resource, progress);
  const undo = values === undefined ? {} : { undo: { revision: resource.revision, values } };
  return { ...advanced(withChange(resource, {}, undo), progress), changed: true, expiry };
}

function advanced(resource: ResourceRecord, progress: Progress): ResourceActionResult {
  const { state, row } = resource;
  const physical = progress.physicalId === undefined ? {} : { physical_id: progress.physicalId };
  const data = { ...state.data, ...progress.data };
  if (!progress.done) {
    const hasNewId = progress.physicalId !== undefined && progress.physicalId !== row.physical_id;
    const changed = hasNewId || progress.data !== undefined || progress.progress !== undefined;
    const more = { data, progress: { ...state.progress, ...progress.progress } };
    const next = withChange(resource, physical, more);
    const hook = hookOf(next);
    const paused = hook === undefined ? {} : { reason: pausedReason(row.action, hook) };
    return { resource: withChange(next, paused), changed, isDeleted: false };
  }
  const { drift = {} } = progress;
  const names = Object.keys(drift);
  if (names.length > 0) {
    const reason = `resources.${resource.name}: Changed outside the stack: ${names.join(', ')}`;
    const drifting = { progress: { [driftKey]: drift } };
    return {
      resource: withChange(resource, { ...physical, status: 'FAILED', reason }, drifting),
      changed: true,
      isDeleted: false,
    };
  }
  const complete = { ...physical, status: 'COMPLETE', reason: 'state changed' } as const;
  const settled = { data, progress: {}, applied: state.wanted, appliedBy: undefined };
  return {
    resource: withChange(resource, complete, settled),
    changed: true,
    isDeleted: row.action === 'DELETE',
  };
}
