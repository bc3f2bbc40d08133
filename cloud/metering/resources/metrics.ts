/** Routes of metrics, standalone or attached to a resource. */
import { sql } from 'kysely';
import Type from 'typebox';
import { type ApiReply, closedObject, type Route, readPage } from '#core/api';
import { findRow, sortedRows } from '#core/state';
import {
  creatorOf,
  json,
  type MeteringCaller,
  projectCreatorOf,
  type Request,
  route,
  uuidOf,
} from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { conflict, invalid, structuredFailure } from '../failures.ts';
import { type Field, field } from '../search/fields.ts';
import type { Condition } from '../search/filter.ts';
import { nextLink, pagingOf } from '../search/pages.ts';
import { archivePolicies, findArchivePolicy } from './archive-rows.ts';
import { allowedBy } from './list-resources.ts';
import {
  deleteMetrics,
  insertMetric,
  listedMetricView,
  type MetricWithResource,
  metricOf,
  metricView,
  noMetric,
  shortMetricView,
  targetOfMetric,
} from './metric-rows.ts';
import {
  noResource,
  presentResource,
  resourceIdOf,
  resourceOf,
  resourceTarget,
  targetOfResource,
} from './resource-rows.ts';
import { metricsBody } from './resources.ts';
import { addMetrics, type MetricsInput } from './write-resource.ts';

const named = '/v1/resource/:resource_type/:resource_id/metric';

const text = (length: number) => Type.Optional(Type.String({ maxLength: length }));
const newMetric = closedObject({
  name: text(255),
  unit: text(31),
  archive_policy_name: text(255),
  resource_id: text(300),
});

export function metricRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const target = targetOfMetric(core);
  const ofResource = targetOfResource(core);
  const single = ['/v1/metric/:metric_id', `${named}/:metric_name`].flatMap((path) => [
    route.get(path, {
      policy: 'get metric',
      target,
      handle: async (request) => ({ body: await shown(core, await metricOf(core, request)) }),
    }),
    route.delete(path, {
      policy: 'delete metric',
      target,
      handle: async (request) => {
        const { row } = await metricOf(core, request);
        await core.change((tx) => deleteMetrics(core, tx, [row]));
        return { status: 204 };
      },
    }),
  ]);
  return [
    ...single,
    route.get('/v1/metric', {
      policy: 'any-token',
      handle: (request) => listMetrics(core, request),
    }),
    route.post('/v1/metric', {
      policy: 'create metric',
      mediaTypes: json,
      body: newMetric,
      handle: (request) => createMetric(core, request, request.body),
    }),
    route.get(named, {
      policy: 'get resource',
      target: ofResource,
      handle: async (request) => {
        const { id } = await resourceOf(core, request);
        return { body: await metricsBelow(core, id) };
      },
    }),
    route.post(named, {
      policy: 'update resource',
      target: ofResource,
      mediaTypes: json,
      body: metricsBody,
      handle: async (request) => {
        const resource = await resourceOf(core, request);
        const creator = projectCreatorOf(request);
        const input: MetricsInput = request.body;
        await core.changeOf(creator.projectId, (tx) =>
          addMetrics(core, tx, creator, resource, input),
        );
        return { body: await metricsBelow(core, resource.id, Object.keys(input)) };
      },
    }),
  ];
}

async function shown(core: MeteringCore, metric: MetricWithResource) {
  const policy = await findArchivePolicy(core.db, metric.row.archive_policy_name);
  if (policy === undefined) throw noMetric(metric.row.id);
  return metricView(metric, policy);
}

/** `first` are listed first: clients assume that the first metric is the one they created. */
async function metricsBelow(core: MeteringCore, resourceId: string, first: readonly string[] = []) {
  const rows = await sortedRows(core.db, 'metering_metric', { resource_id: resourceId }, ['name']);
  const isFirst = ({ name }: { readonly name: string | null }) => first.includes(name ?? '');
  return [...rows.filter(isFirst), ...rows.filter((row) => !isFirst(row))].map(shortMetricView);
}

async function createMetric(
  core: MeteringCore,
  request: Request,
  input: Type.Static<typeof newMetric>,
): Promise<ApiReply> {
  const creator = projectCreatorOf(request);
  const { name = null, unit = null, archive_policy_name: policy } = input;
  const resourceId =
    input.resource_id === undefined ? null : resourceIdOf(input.resource_id, creator);
  if (resourceId !== null && name === null)
    throw structuredFailure('invalid', {
      cause: 'Attribute value error',
      detail: 'name',
      reason: 'Name cannot be null if resource_id is not null',
    });
  const row = await core.changeOf(creator.projectId, async (tx) => {
    if (resourceId !== null) await checkResourceAndName(request, tx, resourceId, name ?? '');
    return await insertMetric(core, tx, creator, { name, unit, policy, resourceId });
  });
  const headers = { Location: `${request.baseUrl}/v1/metric/${row.id}` };
  return { status: 201, headers, body: shortMetricView(row) };
}

async function checkResourceAndName(
  request: Request,
  tx: Tx,
  resourceId: string,
  name: string,
): Promise<void> {
  const resource = await presentResource(tx, resourceId);
  if (resource === undefined || !request.may('update resource', resourceTarget(resource)))
    throw noResource(resourceId);
  const clash = await findRow(tx, 'metering_metric', { resource_id: resourceId, name }, ['id']);
  if (clash !== undefined) throw conflict(`Named metric ${name} already exists`);
}

const fields: Readonly<Record<string, Field>> = {
  id: field('id', 'id'),
  name: field('text', 'name'),
  unit: field('text', 'unit'),
  resource_id: field('text', 'resource_id'),
  archive_policy_name: field('text', 'archive_policy_name'),
  creator: field('text', 'creator_project_id'),
};
const all: Condition = sql<boolean>`1 = 1`;

/** Metrics that the caller created, and those of the resources of the caller's project. */
function visible(request: Request): Condition {
  const own = allowedBy(request, 'list metric', 'resource');
  if (request.may('list metric', {})) return own;
  const { projectId } = creatorOf(request);
  const ofResources = sql<boolean>`metric.resource_id in (select resource.id from metering_resource as resource where resource.revision = 0 and ${own})`;
  const created = request.may('list metric', { created_by_project_id: projectId })
    ? sql<boolean>`metric.creator_project_id = ${projectId}`
    : sql<boolean>`1 = 0`;
  return projectId === '' ? sql<boolean>`1 = 0` : sql<boolean>`(${created} or ${ofResources})`;
}

async function listMetrics(core: MeteringCore, request: Request): Promise<ApiReply> {
  const paging = pagingOf(request, {
    limitMax: core.settings.limitMax,
    usual: ['id:asc'],
    alias: 'metric',
    unique: ['id'],
    find: (name) => (Object.hasOwn(fields, name) ? fields[name] : undefined),
  });
  const metrics = core.db.selectFrom('metering_metric as metric').selectAll('metric');
  const where = [visible(request), filtered(request)];
  const { rows, next } = await readPage(metrics, { ...paging, where });
  const policies = await archivePolicies(core.db);
  const body = rows.flatMap((row) => {
    const policy = policies.get(row.archive_policy_name);
    return policy === undefined ? [] : [listedMetricView(row, policy)];
  });
  const last = rows.at(-1);
  return next && last ? { body, headers: nextLink(request, paging, last.id) } : { body };
}

const filters: Readonly<Record<string, string>> = {
  id: 'id',
  name: 'name',
  unit: 'unit',
  archive_policy_name: 'archive_policy_name',
  user_id: 'creator_user_id',
  project_id: 'creator_project_id',
  resource_id: 'resource_id',
};

function filtered({ query }: Request): Condition {
  const conditions = [all];
  for (const [name, of] of Object.entries(filters)) {
    const value = query.get(name);
    if (value === null) continue;
    const expected = name === 'id' ? (uuidOf(value) ?? value) : value;
    conditions.push(sql<boolean>`${sql.ref(`metric.${of}`)} = ${expected}`);
  }
  const creator = query.get('creator');
  if (creator !== null) {
    const [user = '', project = ''] = creator.split(':');
    conditions.push(
      sql<boolean>`metric.creator_user_id = ${user} and metric.creator_project_id = ${project}`,
    );
  }
  const status = query.get('status') ?? 'active';
  if (status !== 'active' && status !== 'delete')
    throw invalid(`Invalid input: status must be active or delete, not ${status.slice(0, 64)}`);
  // Deleted metrics are removed at once, so none has this status.
  if (status === 'delete') conditions.push(sql<boolean>`1 = 0`);
  return sql<boolean>`(${sql.join(conditions, sql` and `)})`;
}
