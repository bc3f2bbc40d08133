/** Resources: their rows, views and policy targets. */

import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import type { PolicyTarget } from '#core/api';
import { findRow } from '#core/state';
import {
  type Creator,
  creatorOf,
  creatorText,
  parameter,
  type ReadRequest,
  type Request,
  uuidOf,
} from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { invalid, missing } from '../failures.ts';
import {
  fromStoredAttribute,
  type ResourceType,
  resourceTypeOf,
  type StoredAttribute,
} from '../search/resource-types.ts';
import { resourceTime } from '../series/times.ts';
import type { ResourceRow } from '../tables.ts';

/** Gnocchi's UUID namespace, so that a name maps to the same ID as there. */
const namespace = Buffer.from('0a7a15ffaa134ac2897c9bdf30ce175b', 'hex');
const nameMax = 289;

/** Converts an ID that is not a UUID to one that depends on the creator. */
export function resourceIdOf(text: string, creator: Creator): string {
  const uuid = uuidOf(text);
  if (uuid !== undefined) return uuid;
  if (text.includes('/')) throw invalid("'/' is not supported in resource id");
  if (text.length > nameMax)
    throw invalid(`transformable resource id >${nameMax} max allowed characters`);
  return derivedIdOf(text, creator);
}

export function derivedIdOf(text: string, creator: Creator): string {
  const bytes = createHash('sha1')
    .update(namespace)
    .update(`${text}\0${creatorText(creator)}`)
    .digest()
    .subarray(0, 16);
  bytes[6] = ((bytes[6] ?? 0) & 0x0f) | 0x50;
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return uuidOf(bytes.toString('hex')) ?? '';
}

export const noResource = (id: string) => missing(`Resource ${id} does not exist`);

export async function presentResource(db: Db | Tx, id: string): Promise<ResourceRow | undefined> {
  return await findRow(db, 'metering_resource', { id, revision: 0 });
}

export const creatorOfRow = (row: {
  readonly creator_user_id: string;
  readonly creator_project_id: string;
}): Creator => ({ userId: row.creator_user_id, projectId: row.creator_project_id });

export function resourceTarget(row: ResourceRow): PolicyTarget {
  return {
    creator: creatorText(creatorOfRow(row)),
    created_by_project_id: row.creator_project_id,
    project_id: row.project_id,
    resource_type: row.type,
  };
}

/** A missing resource counts as the caller's own, so that the response is 404, not 403. */
export function ownTarget(request: ReadRequest): PolicyTarget {
  const creator = creatorOf(request);
  return { creator: creatorText(creator), created_by_project_id: creator.projectId };
}

export async function findResource(
  core: MeteringCore,
  request: ReadRequest,
  db: Db | Tx = core.db,
): Promise<ResourceRow | undefined> {
  const type = parameter(request, 'resource_type');
  const id = resourceIdOf(parameter(request, 'resource_id'), creatorOf(request));
  const row = await presentResource(db, id);
  if (row === undefined || (type !== 'generic' && row.type !== type)) return undefined;
  return request.may('get resource', resourceTarget(row)) ? row : undefined;
}

export const targetOfResource =
  (core: MeteringCore) =>
  async (request: Request): Promise<PolicyTarget> => {
    const row = await findResource(core, request);
    return row === undefined ? ownTarget(request) : resourceTarget(row);
  };

export async function resourceOf(
  core: MeteringCore,
  request: Request,
  db: Db | Tx = core.db,
): Promise<ResourceRow> {
  const row = await findResource(core, request, db);
  if (row !== undefined) return row;
  await resourceTypeOf(db, parameter(request, 'resource_type'));
  throw noResource(parameter(request, 'resource_id'));
}

export const attributesOf = (row: Pick<ResourceRow, 'attributes'>) =>
  JSON.parse(row.attributes) as Readonly<Record<string, StoredAttribute>>;

export type MetricIds = Readonly<Record<string, string>>;

export async function metricsOf(
  db: Db | Tx,
  resourceIds: readonly string[],
): Promise<ReadonlyMap<string, MetricIds>> {
  if (resourceIds.length === 0) return new Map();
  const rows = await db
    .selectFrom('metering_metric')
    .select(['id', 'name', 'resource_id'])
    .where('resource_id', 'in', resourceIds)
    .orderBy('name')
    .execute();
  return new Map(
    [...Map.groupBy(rows, ({ resource_id }) => resource_id ?? '')].map(([id, metrics]) => [
      id,
      Object.fromEntries(metrics.map((metric) => [metric.name ?? '', metric.id])),
    ]),
  );
}

export function resourceView(
  row: ResourceRow,
  type: ResourceType | undefined,
  metrics: MetricIds = {},
): Readonly<Record<string, unknown>> {
  const stored = attributesOf(row);
  const time = (us: number | null) => (us === null ? null : resourceTime(us));
  return {
    id: row.id,
    type: row.type,
    creator: creatorText(creatorOfRow(row)),
    created_by_user_id: row.creator_user_id,
    created_by_project_id: row.creator_project_id,
    user_id: row.user_id,
    project_id: row.project_id,
    original_resource_id: row.original_id,
    started_at: time(row.started_at_us),
    ended_at: time(row.ended_at_us),
    revision_start: time(row.revision_start_us),
    revision_end: time(row.revision_end_us),
    metrics,
    ...Object.fromEntries(
      Object.entries(type?.attributes ?? {}).map(([name, attribute]) => [
        name,
        fromStoredAttribute(attribute, stored[name]),
      ]),
    ),
  };
}
