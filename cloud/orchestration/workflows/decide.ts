/** Decides which resource actions start next. It changes and writes nothing. */

import { Failure, messageOf } from '#common';
import { isTransientFailure } from '../failures.ts';
import { checkedKey, inheritedHashKey, reapplyKey } from '../plan/decide-update.ts';
import {
  currentOf,
  isAllReady,
  reversed,
  startable,
  startedDefinitions,
  withoutDependencies,
} from '../plan/order.ts';
import { nameKey, policyKey } from '../resource-runtime/live-resource.ts';
import { propertiesPath } from '../resource-runtime/properties.ts';
import type { ResourceRecord, ResourceState } from '../resource-runtime/resource-record.ts';
import { authorOf, authorOfApplied, hasMoreRoles } from '../resource-runtime/rights.ts';
import { noState, recordOf, rowIdOf, withChange } from '../resource-runtime/state.ts';
import { typeOf } from '../resource-runtime/types.ts';
import { StackValues } from '../resource-runtime/values.ts';
import { unadoptable } from '../stack-model/adopt.ts';
import { snapshotDataKey, snapshotKey } from '../stack-model/snapshots.ts';
import type { StackView } from '../stack-model/view.ts';
import type { ResourceDefinition } from '../template/definition.ts';
import { registryOptionsFor } from '../template/environment.ts';
import { problem } from '../template/problem.ts';
import { at, isEqual, isMap, textOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import { readProperties } from '../types/schema.ts';
import type { ResourceType } from '../types/type.ts';
import { passiveActions, returningKey } from './act.ts';
import { choose } from './choose.ts';
import { cleanUp } from './cleanup.ts';
import { actionStart, type Decision, emptyDecision } from './decision.ts';
import { hookOf, idleKey, pauseBeforeAction, pausesBeforeUpdate } from './hooks.ts';

export async function decide(view: StackView): Promise<Decision> {
  const { stack, records, core } = view;
  const { resources } = view.definition;
  const failed = records.filter((one) => one.status === 'FAILED' && one.revision === stack.wanted);
  const busy = records.filter((one) => one.status === 'IN_PROGRESS');
  const endUs =
    Number(stack.begun_at_us) + (stack.timeout_mins ?? core.settings.timeoutMins) * 60e6;
  if (core.clock.earliestUs() > endUs)
    return { ...emptyDecision, failure: 'Timed out', records: busy.map(aborted) };
  const [first] = failed;
  if (first !== undefined) {
    // Actions in progress end first, so that the state of every resource is known.
    if (busy.some((one) => one.action !== 'DELETE' && !awaitsSignal(one))) return emptyDecision;
    return {
      ...emptyDecision,
      failure: `Resource ${first.action} failed: ${first.row.reason}`,
      records: busy.map(aborted),
    };
  }
  // A rollback does not wait for a signal or a hook of the update that it undoes.
  const stalled = busy.filter((one) => one.revision < stack.wanted && awaitsSignal(one));
  if (view.content.rollback !== undefined && stalled.length > 0)
    return { ...emptyDecision, records: stalled.map(aborted) };
  if (view.content.isCleanup === true) return await cleanUp(view);
  const isVisit = passiveActions.has(stack.action);
  const all = isVisit ? startedDefinitions(resources, records) : resources;
  const order =
    stack.action === 'SUSPEND'
      ? reversed(all)
      : stack.action === 'CHECK'
        ? withoutDependencies(all)
        : all;
  const next = startable(order, records, stack.wanted);
  if (next.length > 0) {
    const values = new StackValues(view);
    const started = await Promise.all(
      next.flatMap((name) => {
        const definition = resources.get(name);
        return definition === undefined ? [] : [begin(view, values, definition)];
      }),
    );
    return { ...emptyDecision, records: started.flat().map((one) => pauseBeforeAction(view, one)) };
  }
  if (!isAllReady(all, records, stack.wanted)) return emptyDecision;
  // A check or snapshot after a failed update must not delete that update's originals.
  return isVisit ? { ...emptyDecision, settled: true } : await cleanUp(view);
}

/** Whether it waits for a signal or a hook, which may never come. */
const awaitsSignal = (resource: ResourceRecord) =>
  /::(WaitCondition|SwiftSignal)$/.test(resource.row.stands_for) || hookOf(resource) !== undefined;

const aborted = (resource: ResourceRecord): ResourceRecord =>
  withChange(resource, { status: 'FAILED', reason: `${resource.action} aborted` });

async function begin(
  view: StackView,
  values: StackValues,
  definition: ResourceDefinition,
): Promise<ResourceRecord[]> {
  const { name } = definition;
  const current = currentOf(view.records).get(name);
  try {
    if (passiveActions.has(view.stack.action))
      return current === undefined ? [] : [visited(view, current)];
    const type = typeOf(definition, view.content.files);
    const path = ['resources', name];
    const external = await values.resolve(definition.externalId, [...path, 'external_id']);
    const resolved: Record<string, ValueMap[string]> = {};
    for (const [property, value] of Object.entries(definition.properties))
      resolved[property] = await values.resolve(value, [...propertiesPath(name), property]);
    const properties =
      external === null ? await values.checked(type, definition, resolved) : resolved;
    const metadata = await values.resolve(definition.metadata, [...path, 'metadata']);
    const restore = savedOf(view, type, name);
    const policy = await policyOf(values, type, definition);
    const progress = { ...(restore === undefined ? {} : { restore }), ...policy };
    const data = type.visit === undefined ? {} : { [inheritedHashKey]: view.surroundings };
    const initial = newRecord(view, definition, properties, { progress, data });
    const fresh = withChange(initial, {}, { metadata });
    const formerly = current?.state.data.external ?? null;
    if (current !== undefined && formerly !== external) throw otherExternal(definition);
    if (external !== null && current !== undefined) return [recheckedExternal(view, current)];
    if (external !== null) return [asExternal(initial, textOf(external))];
    if (current === undefined) return [adopted(view, type, fresh)];
    return await changed(view, type, definition, current, fresh);
  } catch (error) {
    // A busy service does not fail the resource.
    if (isTransientFailure(error)) throw error;
    const reason = `resources.${name}: ${messageOf(error)}`.slice(0, 2_000);
    const failed = { status: 'FAILED', reason, revision: view.stack.wanted } as const;
    if (current === undefined) return [withChange(newRecord(view, definition, {}), failed)];
    // The existing resource is intact: only its update has failed.
    return [
      withChange(current, current.status === 'COMPLETE' ? { ...failed, action: 'UPDATE' } : failed),
    ];
  }
}

/** An external resource is checked, and never deleted. */
const asExternal = (resource: ResourceRecord, id: string): ResourceRecord =>
  withChange(
    resource,
    { action: 'CHECK', physical_id: id, deletion_policy: 'Retain' },
    { data: { external: id } },
  );

const recheckedExternal = (view: StackView, resource: ResourceRecord): ResourceRecord =>
  resource.status === 'COMPLETE'
    ? withChange(resource, { revision: view.stack.wanted })
    : withChange(resource, actionStart(view, 'CHECK'));

/** The managed resource would be deleted, and it may be the one that `external_id` names. */
const otherExternal = ({ name, type }: ResourceDefinition): Failure =>
  new Failure(
    'invalid',
    'not-supported',
    `Update to property external_id of ${name} (${type}) is not supported.`,
    { worded: true },
  );

async function changed(
  view: StackView,
  type: ResourceType,
  definition: ResourceDefinition,
  current: ResourceRecord,
  fresh: ResourceRecord,
): Promise<ResourceRecord[]> {
  const { wanted, progress, metadata } = fresh.state;
  const { standsFor } = definition;
  const isRestored = at(progress, 'restore') !== undefined;
  const { resource, judged } = await choose(view, current, {
    type,
    standsFor,
    properties: wanted,
    surroundings: view.surroundings,
    converges: view.content.converge === true && view.stack.action === 'UPDATE',
  });
  const { changes, unsure, refusal, effect: judgedEffect } = judged;
  const restored = type.restored?.replaces === true ? 'replace' : 'update';
  const effect = isRestored && judgedEffect !== 'replace' ? restored : judgedEffect;
  if (refusal !== undefined && effect !== 'replace')
    throw new Failure('invalid', 'not-supported', `NotSupported: ${refusal}`, { worded: true });
  const isChange = effect === 'replace' || changes.length > 0 || isRestored;
  if (effect !== 'none' && isChange && resource.state.applied !== null && type.isRenewed !== true)
    refuseRestricted(view, resource, effect);
  const former = withChange(current, { is_current: 0 });
  if (effect === 'replace') return [fresh, former];
  const isIdle = effect === 'none' && resource.isCurrent;
  const author = authorOf(view);
  // Both users wrote the same properties, and the original author can delete the resource.
  const stays = isIdle && hasMoreRoles(view.core, resource.row.delegation, author);
  const delegation = stays ? resource.row.delegation : author;
  const same = {
    revision: view.stack.wanted,
    deletion_policy: definition.deletionPolicy,
    requires_json: fresh.row.requires_json,
    delegation,
    type: definition.type,
    stands_for: standsFor,
    is_current: 1,
  };
  const isSameMetadata = isEqual(metadata, resource.state.metadata);
  if (isIdle && !pausesBeforeUpdate(view, resource.name))
    return [withChange(resource, same, isSameMetadata ? undefined : { metadata })];

  const isReturning = !resource.isCurrent || at(resource.state.progress, returningKey) === true;
  const update: Partial<ResourceState> = {
    wanted,
    metadata,
    applied: resource.state.applied ?? resource.state.wanted,
    appliedBy: authorOfApplied(resource),
    data: { ...resource.state.data, ...fresh.state.data },
    progress: { ...progress, [reapplyKey]: unsure, [returningKey]: isReturning },
  };
  const updating = withChange(
    resource,
    { ...same, ...actionStart(view, 'UPDATE') },
    isIdle ? { progress: { [idleKey]: true }, metadata } : update,
  );
  return resource.isCurrent ? [updating] : [updating, former];
}

/** In an adoption, the existing physical resource is checked instead of created. */
function adopted(
  { stack, content }: StackView,
  type: ResourceType,
  resource: ResourceRecord,
): ResourceRecord {
  if (stack.action !== 'ADOPT') return resource;
  const known = at(content.adopt ?? {}, resource.name);
  const why = unadoptable(type, known);
  if (why !== undefined || !isMap(known)) throw problem(why ?? '');
  const data = at(known, 'resource_data');
  const name = at(known, 'physical_name');
  // A new nested stack is created, and adopts the resources of the former one.
  const id = type.visit === undefined ? textOf(at(known, 'resource_id') ?? '') : null;
  return withChange(
    resource,
    { action: 'ADOPT', physical_id: id, adopted_by: id === null ? null : resource.row.delegation },
    {
      data: {
        ...(isMap(data) ? data : {}),
        ...resource.state.data,
        ...(name === undefined ? {} : { [nameKey]: name }),
      },
    },
  );
}

async function policyOf(
  values: StackValues,
  { policies }: ResourceType,
  { name, updatePolicy }: ResourceDefinition,
): Promise<ValueMap> {
  if (policies === undefined) return {};
  const path = ['resources', name, 'update_policy'];
  const resolved = await values.resolve(updatePolicy, path);
  const policy = readProperties(policies, isMap(resolved) ? resolved : {}, path);
  return Object.keys(policy).length === 0 ? {} : { [policyKey]: policy };
}

function savedOf(
  { stack, content }: StackView,
  type: ResourceType,
  name: string,
): ValueMap | undefined {
  const saved = stack.action === 'RESTORE' ? at(content.restore ?? {}, name) : undefined;
  return type.restored !== undefined && isMap(saved) ? saved : undefined;
}

function refuseRestricted({ content }: StackView, { name }: ResourceRecord, effect: string): void {
  const registry = content.environment.resource_registry;
  if (!registryOptionsFor(registry, name, 'restricted_actions').includes(effect)) return;
  const why = `${effect} is restricted for resource.`;
  throw new Failure('denied', 'action-restricted', why, { worded: true });
}

const visited = (view: StackView, resource: ResourceRecord): ResourceRecord => {
  const { stack, content } = view;
  const { [snapshotDataKey]: _, ...data } = resource.state.data;
  const progress = {
    ...(content.snapshot === undefined ? {} : { [snapshotKey]: content.snapshot }),
    ...(stack.action === 'CHECK' ? { [checkedKey]: true } : {}),
  };
  return withChange(
    resource,
    { ...actionStart(view, stack.action), delegation: authorOfApplied(resource) },
    { progress, wanted: resource.state.applied ?? resource.state.wanted, data },
  );
};

function newRecord(
  { stack, core, content }: StackView,
  definition: ResourceDefinition,
  desired: ValueMap,
  more: Partial<ResourceState> = {},
): ResourceRecord {
  const { name, type, standsFor, requires, deletionPolicy } = definition;
  const now = core.nowUs();
  return recordOf(
    {
      id: rowIdOf(stack.id, name, stack.wanted),
      stack_id: stack.id,
      name,
      type,
      stands_for: standsFor,
      physical_id: null,
      action: 'CREATE',
      status: 'IN_PROGRESS',
      reason: 'state changed',
      revision: stack.wanted,
      is_current: 1,
      requires_json: JSON.stringify([...requires]),
      deletion_policy: deletionPolicy,
      state: '',
      delegation: authorOf({ stack, content }),
      adopted_by: null,
      created_at_us: now,
      updated_at_us: now,
      begun_at_us: now,
    },
    { ...noState, wanted: desired, ...more },
  );
}
