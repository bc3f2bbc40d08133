/** Metrics: their rows, views and policy targets, and their creation and deletion. */
import type { PolicyTarget } from '#core/api';
import {
  type Creator,
  creatorText,
  parameter,
  type ReadRequest,
  type Request,
  uuidOf,
} from '../caller.ts';
import { inChunks, keysAtOnce } from '../chunks.ts';
import { type MeteringCore, metricQuota } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { invalid, missing } from '../failures.ts';
import { type ArchivePolicy, policyView } from '../series/archive.ts';
import type { MetricRow, ResourceRow } from '../tables.ts';
import { findArchivePolicy, policyByRule } from './archive-rows.ts';
import {
  creatorOfRow,
  findResource,
  ownTarget,
  presentResource,
  resourceTarget,
  resourceView,
} from './resource-rows.ts';

export interface MetricWithResource {
  readonly row: MetricRow;
  readonly resource: ResourceRow | undefined;
}

export const noMetric = (id: string) => missing(`Metric ${id} does not exist`);

export function metricTarget({ row, resource }: MetricWithResource): PolicyTarget {
  return {
    creator: creatorText(creatorOfRow(row)),
    created_by_project_id: row.creator_project_id,
    archive_policy_name: row.archive_policy_name,
    name: row.name,
    resource_id: row.resource_id,
    ...(resource === undefined ? {} : { resource: resourceTarget(resource) }),
  };
}

/** Finds the path's metric by ID, or by name in a resource; undefined unless it is visible. */
async function findMetric(
  core: MeteringCore,
  request: ReadRequest,
): Promise<MetricWithResource | undefined> {
  const metrics = core.db.selectFrom('metering_metric').selectAll();
  let metric: MetricWithResource | undefined;
  if (request.params.metric_name === undefined) {
    const id = uuidOf(parameter(request, 'metric_id'));
    const row =
      id === undefined ? undefined : await metrics.where('id', '=', id).executeTakeFirst();
    if (row === undefined) return undefined;
    const resource =
      row.resource_id === null ? undefined : await presentResource(core.db, row.resource_id);
    metric = { row, resource };
  } else {
    const resource = await findResource(core, request);
    if (resource === undefined) return undefined;
    const row = await metrics
      .where('resource_id', '=', resource.id)
      .where('name', '=', request.params.metric_name)
      .executeTakeFirst();
    if (row === undefined) return undefined;
    metric = { row, resource };
  }
  return request.may('get metric', metricTarget(metric)) ? metric : undefined;
}

export const targetOfMetric =
  (core: MeteringCore) =>
  async (request: Request): Promise<PolicyTarget> => {
    const metric = await findMetric(core, request);
    return metric === undefined ? ownTarget(request) : metricTarget(metric);
  };

export async function metricOf(
  core: MeteringCore,
  request: ReadRequest,
): Promise<MetricWithResource> {
  const metric = await findMetric(core, request);
  if (metric !== undefined) return metric;
  const { metric_id, metric_name, resource_id } = request.params;
  if (metric_name !== undefined && (await findResource(core, request)) === undefined)
    throw missing(`Resource ${resource_id} does not exist`);
  throw noMetric(metric_id ?? metric_name ?? '');
}

export async function visibleMetrics(
  core: MeteringCore,
  request: ReadRequest,
  ids: readonly string[],
): Promise<readonly MetricWithResource[]> {
  const metrics: MetricWithResource[] = [];
  for (const some of inChunks(ids, keysAtOnce)) {
    const rows = await core.db
      .selectFrom('metering_metric')
      .selectAll()
      .where('id', 'in', some)
      .execute();
    metrics.push(...(await withResources(core.db, rows)));
  }
  return metrics.filter((one) => request.may('get metric', metricTarget(one)));
}

export async function withResources(
  db: Db | Tx,
  rows: readonly MetricRow[],
): Promise<readonly MetricWithResource[]> {
  const ids = [...new Set(rows.flatMap(({ resource_id }) => resource_id ?? []))];
  const resources =
    ids.length === 0
      ? []
      : await db
          .selectFrom('metering_resource')
          .selectAll()
          .where('revision', '=', 0)
          .where('id', 'in', ids)
          .execute();
  const byId = new Map(resources.map((resource) => [resource.id, resource]));
  return rows.map((row) => ({ row, resource: byId.get(row.resource_id ?? '') }));
}

const fieldsOf = (row: MetricRow) => ({
  id: row.id,
  creator: creatorText(creatorOfRow(row)),
  created_by_user_id: row.creator_user_id,
  created_by_project_id: row.creator_project_id,
  name: row.name,
  unit: row.unit,
});

export const shortMetricView = (row: MetricRow) => ({
  ...fieldsOf(row),
  resource_id: row.resource_id,
  archive_policy_name: row.archive_policy_name,
});

export const listedMetricView = (row: MetricRow, policy: ArchivePolicy) => ({
  ...fieldsOf(row),
  resource_id: row.resource_id,
  archive_policy: policyView(policy),
});

export const metricView = ({ row, resource }: MetricWithResource, policy: ArchivePolicy) => ({
  ...fieldsOf(row),
  resource: resource === undefined ? null : resourceView(resource, undefined),
  archive_policy: policyView(policy),
});

export interface MetricSpec {
  readonly name: string | null;
  readonly unit: string | null;
  readonly policy: string | undefined;
  readonly resourceId: string | null;
  /** Stores its measures in a group with the resource's other metrics, at the index `series`. */
  readonly shared?: { readonly group: string; readonly series: number };
}

export async function insertMetric(
  core: MeteringCore,
  tx: Tx,
  creator: Creator,
  spec: MetricSpec,
): Promise<MetricRow> {
  const { name, unit, resourceId, shared } = spec;
  if (name?.includes('/')) throw invalid("'/' is not supported in metric name");
  const policy = spec.policy ?? (await policyByRule(tx, name));
  if ((await findArchivePolicy(tx, policy)) === undefined)
    throw invalid(`Archive policy ${policy} does not exist`);
  const id = core.newId();
  const row: MetricRow = {
    id,
    name,
    unit,
    resource_id: resourceId,
    archive_policy_name: policy,
    creator_user_id: creator.userId,
    creator_project_id: creator.projectId,
    series_group: shared?.group ?? id,
    series: shared?.series ?? 0,
    created_at_us: core.nowUs(),
  };
  // Built-in metrics have no project.
  if (creator.projectId !== '')
    await core.quotas.reserve(tx, { scope: creator.projectId, holder: id }, { [metricQuota]: 1 });
  await tx.insertInto('metering_metric').values(row).execute();
  return row;
}

/** Also queues the groups that no metric uses any more, whose measures are purged later. */
export async function deleteMetrics(
  core: MeteringCore,
  tx: Tx,
  rows: readonly MetricRow[],
): Promise<void> {
  for (const { id, series_group } of rows) {
    await tx.deleteFrom('metering_metric').where('id', '=', id).execute();
    await core.quotas.release(tx, id);
    if (!(await hasMetric(tx, 'series_group', series_group)))
      await tx
        .insertInto('metering_forgotten')
        .values({ series_group })
        .onConflict((conflict) => conflict.column('series_group').doNothing())
        .execute();
  }
}

export async function hasMetric(db: Db | Tx, column: keyof MetricRow, value: string) {
  const metrics = db.selectFrom('metering_metric').select('id').where(column, '=', value);
  return (await metrics.limit(1).executeTakeFirst()) !== undefined;
}
