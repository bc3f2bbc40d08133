/** Stack resource routes: list, show, signal and mark unhealthy. */

import Type from 'typebox';
import { type Route, routesFor } from '#core/api';
import {
  callerOf,
  parameter,
  queryCount,
  queryFlag,
  type Request,
  route,
  type StackCaller,
} from '../caller.ts';
import type { StackCore } from '../core.ts';
import { configsFor, deploymentViews, usesSoftwareConfig } from '../deployments/guests.ts';
import { badRequest, notFound, stackFailure } from '../failures.ts';
import { chargeResponse } from '../jobs/compute.ts';
import { currentOf, dependentsOf } from '../plan/order.ts';
import { configForReader } from '../resource-runtime/configs.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { encryptedRow, openResource, withChange } from '../resource-runtime/state.ts';
import { allAttributesOf, type StackValues } from '../resource-runtime/values.ts';
import { findSignalTarget, signalUrls } from '../signals/caller.ts';
import { deliverSignal } from '../signals/deliver.ts';
import { clearHook, hookToClear } from '../signals/hooks.ts';
import { ofResource, writeEvents } from '../stack-model/events.ts';
import { viewFor } from '../stack-model/find.ts';
import { statusOf } from '../stack-model/status.ts';
import { findStack, type StackView, viewOf } from '../stack-model/view.ts';
import type { ResourceDefinition } from '../template/definition.ts';
import { isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { pendingResourceView, resourceView } from '../views.ts';
import { refuseMisspeltFilters } from './query.ts';
import { canSeeSecrets, SecretMasker } from './secret-masker.ts';

const declare = routesFor<StackCaller>();
const details = Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()]);

const own = '/stacks/:stack_name/:stack_id/resources';

const withValues = ['attributes', 'resource_status_reason'] as const;

interface Viewer {
  readonly request: Request;
  readonly masker: SecretMasker;
}

export function stackResourceRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.get(own, {
      policy: 'resource:index',
      handle: async (request) => {
        const view = await viewFor(core, request);
        const depth = Math.min(queryCount(request, 'nested_depth') ?? 0, core.settings.depthMax);
        const masker = new SecretMasker(core, request, view.stack);
        const matching = (await listed({ request, masker }, view, depth)).filter(
          filterOf(request.query),
        );
        return { body: { resources: await masker.rows(matching, withValues) } };
      },
    }),
    route.get(`${own}/:resource_name`, {
      policy: 'resource:show',
      handle: async (request) => {
        const view = await viewFor(core, request);
        const waiting = notBegun(view);
        const one = waiting.find(({ name }) => name === parameter(request, 'resource_name'));
        const resource =
          one === undefined
            ? await detailed(request, view, resourceIn(view, request))
            : pendingResourceView(request, view.stack, one, usersIn(view, waiting)(one.name));
        return { body: { resource } };
      },
    }),
    route.get(`${own}/:resource_name/metadata`, {
      policy: 'resource:metadata',
      handle: async (request) => ({ body: { metadata: await metadataFor(core, request) } }),
    }),
    route.post(`${own}/:resource_name/signal`, {
      policy: 'resource:signal',
      body: details,
      handle: (request) => signal(core, request),
    }),
    route.patch(`${own}/:resource_name`, {
      policy: 'resource:mark_unhealthy',
      body: Type.Record(Type.String(), Type.Unknown()),
      handle: (request) => mark(core, request),
    }),
    declare({
      // The token is in the URL, so that programs without credentials can signal.
      method: 'POST',
      path: '/v1/:project_id/signals/:token',
      policy: 'public',
      body: details,
      handle: async (request) => {
        const signalled = await findSignalTarget(core, parameter(request, 'token'));
        if (signalled?.view.stack.project_id !== parameter(request, 'project_id'))
          throw stackFailure('unauthorized');
        await deliverSignal(core, signalled, (request.body ?? {}) as ValueMap);
        return { body: null };
      },
    }),
  ];
}

/** Adds a server's deployments. Only callers who may see secrets get the signal URLs. */
async function metadataFor(core: StackCore, request: Request): Promise<Value> {
  const { view, resource } = await resourceOf(core, request);
  const { metadata } = resource.state;
  const shown = await new SecretMasker(core, request, view.stack).stored(metadata);
  if (!usesSoftwareConfig(resource) || resource.row.physical_id === null || !isMap(shown))
    return shown;
  const guest = { serverId: resource.row.physical_id, projectId: view.stack.project_id };
  const deployments = canSeeSecrets(request)
    ? await deploymentViews(core, guest, signalUrls(core))
    : (await configsFor(core, guest)).map((one) => configForReader(one.view));
  return { ...shown, deployments };
}

async function resourceOf(
  core: StackCore,
  request: Request,
): Promise<{ readonly view: StackView; readonly resource: ResourceRecord }> {
  const view = await viewFor(core, request);
  return { view, resource: resourceIn(view, request) };
}

function resourceIn({ records }: StackView, request: Request): ResourceRecord {
  const name = parameter(request, 'resource_name');
  const current = currentOf(records);
  // A resource can also be addressed by its physical id.
  const resource =
    current.get(name) ?? current.values().find(({ row }) => row.physical_id === name);
  if (resource === undefined) throw notFound('Resource', name);
  return resource;
}

function notBegun({ stack, definition, records }: StackView): readonly ResourceDefinition[] {
  if (stack.action === 'DELETE') return [];
  const current = currentOf(records);
  return [...definition.resources.values()].filter(({ name }) => !current.has(name));
}

function usersIn({ records }: StackView, waiting: readonly ResourceDefinition[]) {
  const all = [...records.filter((one) => one.isCurrent), ...waiting];
  const users = dependentsOf(
    new Map(all.map(({ name, requires }) => [name, { requires: new Set(requires) }])),
  );
  return (name: string): readonly string[] => users.get(name) ?? [];
}

async function listed(
  viewer: Viewer,
  view: StackView,
  depth: number,
): Promise<ReturnType<typeof resourceView>[]> {
  const { request } = viewer;
  const { core, stack } = view;
  const all = [];
  const waiting = notBegun(view);
  const requiredBy = usersIn(view, waiting);
  const values = queryFlag(request, 'with_detail') ? await viewer.masker.values(view) : undefined;
  for (const resource of currentOf(view.records).values()) {
    const nested = await findStack(core, resource.id);
    const detail =
      values && chargeResponse(core, await attributesOf(request, { view, values }, resource));
    all.push(
      resourceView(request, stack, resource, {
        nested,
        requiredBy: requiredBy(resource.name),
        ...detail,
      }),
    );
    if (nested !== undefined && depth > 0)
      all.push(...(await listed(viewer, await viewOf(core, nested), depth - 1)));
  }
  const later = waiting.map((one) =>
    pendingResourceView(request, stack, one, requiredBy(one.name)),
  );
  return [...all, ...later];
}

function filterOf(query: URLSearchParams) {
  refuseMisspeltFilters(query, [
    ...['type', 'name', 'physical_resource_id', 'action', 'status'],
    ...['nested_depth', 'with_detail'],
  ]);
  return (resource: ReturnType<typeof resourceView>): boolean => {
    const [, action = '', status = ''] = /^([A-Z]+)_(.*)$/.exec(resource.resource_status) ?? [];
    const fits = (name: string, value: string) => {
      const accepted = query.getAll(name);
      return accepted.length === 0 || accepted.includes(value);
    };
    return (
      fits('type', resource.resource_type) &&
      fits('name', resource.resource_name) &&
      fits('physical_resource_id', resource.physical_resource_id) &&
      fits('action', action) &&
      (fits('status', status) || fits('status', resource.resource_status))
    );
  };
}

async function attributesOf(
  request: Request,
  { view, values }: { readonly view: StackView; readonly values: StackValues },
  resource: ResourceRecord,
) {
  const { type, resource: live } = values.liveOf(resource.name);
  const more: Record<string, Value> = {};
  for (const name of request.query.getAll('with_attr'))
    more[name] = (await type.attribute?.(live, name, [])) ?? null;
  const attributes = live.physicalId === undefined ? {} : await allAttributesOf(type, live);
  return {
    attributes: { ...attributes, ...more },
    description: view.definition.resources.get(resource.name)?.description ?? '',
  };
}

async function detailed(request: Request, view: StackView, resource: ResourceRecord) {
  const nested = await findStack(view.core, resource.id);
  const masker = new SecretMasker(view.core, request, view.stack);
  const parts = {
    nested,
    requiredBy: usersIn(view, notBegun(view))(resource.name),
    ...(await attributesOf(request, { view, values: await masker.values(view) }, resource)),
  };
  const [shown] = await masker.rows(
    [resourceView(request, view.stack, resource, parts)],
    withValues,
  );
  return shown;
}

async function signal(core: StackCore, request: Request<Readonly<Record<string, unknown>> | null>) {
  const { view, resource } = await resourceOf(core, request);
  const allowed = callerOf(request).signals;
  if (allowed !== undefined && allowed.resourceId !== resource.id)
    throw stackFailure('forbidden-action', { action: 'resource:signal' });
  const details = (request.body ?? {}) as ValueMap;
  const hook = allowed === undefined ? hookToClear(details) : undefined;
  if (hook === undefined) await deliverSignal(core, { view, resource }, details);
  // The hook may be on a replaced resource of the same name.
  else
    await clearHook(
      core,
      view.records.filter(({ name }) => name === resource.name),
      hook,
    );
  return { body: null };
}

async function mark(core: StackCore, request: Request<Readonly<Record<string, unknown>>>) {
  const { mark_unhealthy: unhealthy, resource_status_reason: why = '', ...odd } = request.body;
  if (Object.keys(odd).length > 0)
    throw badRequest(`Invalid keys in resource mark unhealthy ${Object.keys(odd).join(', ')}`);
  if (unhealthy === undefined)
    throw badRequest('Missing mandatory (mark_unhealthy) key from mark unhealthy request');
  const flag = String(unhealthy).toLowerCase();
  if (flag !== 'true' && flag !== 'false')
    throw badRequest(
      `Unrecognized value "${unhealthy}" for "mark_unhealthy", acceptable values are: true, false`,
    );
  const { resource } = await resourceOf(core, request);
  const isBroken = flag === 'true';
  const marked = { action: 'CHECK', status: isBroken ? 'FAILED' : 'COMPLETE' } as const;
  const reason = String(why).slice(0, 255) || 'state changed by resource mark unhealthy';
  await core.change(async (tx) => {
    const query = tx.selectFrom('stack_resource').selectAll().where('id', '=', resource.id);
    const row = await query.executeTakeFirst();
    const stack = await findStack({ db: tx }, resource.row.stack_id);
    if (row === undefined || stack === undefined) throw notFound('Resource', resource.name);
    const known = openResource(core.sealer, row);
    // Marking a resource that this change has completed would fail it: dependents have its id.
    const isDoneWith = statusOf(stack) === 'IN_PROGRESS' && known.revision === stack.wanted;
    if (isDoneWith || known.status === 'IN_PROGRESS')
      throw stackFailure('action-in-progress', { name: stack.name, action: stack.action });
    // Only an unhealthy resource can be marked healthy.
    if (!isBroken && `${known.action}_${known.status}` !== 'CHECK_FAILED') return;
    // Clearing the progress forces a replacement, whatever an earlier check found.
    const changed = withChange(known, { ...marked, reason }, { progress: {} });
    const { state } = encryptedRow(core.sealer, changed);
    await tx
      .updateTable('stack_resource')
      .set({ ...marked, state, reason, updated_at_us: core.nowUs() })
      .where('id', '=', resource.id)
      .execute();
    await writeEvents(core, tx, [ofResource(row, { ...marked, reason })]);
  });
  return { body: null };
}
