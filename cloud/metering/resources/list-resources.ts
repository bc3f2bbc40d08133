/** Lists and searches the resources that a caller may see. */
import { sql } from 'kysely';
import { readPage } from '#core/api';
import { creatorOf, flagOf, type ReadRequest, type Request } from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { ResourceFields } from '../search/fields.ts';
import { type Condition, filterOf } from '../search/filter.ts';
import { nextLink, pagingOf } from '../search/pages.ts';
import { parseQuery } from '../search/query-text.ts';
import { type ResourceType, resourceTypeOf } from '../search/resource-types.ts';
import type { ResourceRow } from '../tables.ts';
import { resourceIdOf } from './resource-rows.ts';

const all: Condition = sql<boolean>`1 = 1`;
const none: Condition = sql<boolean>`1 = 0`;

/** A policy rule as a SQL condition: all resources, the project's, or those that it created. */
export function allowedBy(request: ReadRequest, rule: string, alias: string): Condition {
  const { projectId } = creatorOf(request);
  if (request.may(rule, {})) return all;
  if (projectId === '') return none;
  const column = (name: string) => sql.ref(`${alias}.${name}`);
  const allowed: Condition[] = [];
  if (request.may(rule, { project_id: projectId, resource: { project_id: projectId } }))
    allowed.push(sql<boolean>`${column('project_id')} = ${projectId}`);
  if (request.may(rule, { created_by_project_id: projectId }))
    allowed.push(sql<boolean>`${column('creator_project_id')} = ${projectId}`);
  return allowed.length === 0 ? none : sql<boolean>`(${sql.join(allowed, sql` or `)})`;
}

export interface Search {
  readonly type: ResourceType;
  readonly rule: string;
  readonly filter?: unknown;
  readonly history: boolean;
}

const alias = 'resource';

export function searchCondition(
  core: MeteringCore,
  request: ReadRequest,
  search: Search,
): Condition {
  const { type, rule, filter, history } = search;
  const creator = creatorOf(request);
  const conditions: Condition[] = [allowedBy(request, rule, alias)];
  if (type.name !== 'generic')
    conditions.push(sql<boolean>`${sql.ref(`${alias}.type`)} = ${type.name}`);
  if (!history) conditions.push(sql<boolean>`${sql.ref(`${alias}.revision`)} = 0`);
  if (filter !== undefined)
    conditions.push(
      filterOf(typeof filter === 'string' ? parseQuery(filter) : filter, {
        alias,
        nowUs: core.nowUs(),
        fields: fieldsOf(core, type),
        resourceId: (text) => resourceIdOf(text, creator),
      }),
    );
  return sql<boolean>`(${sql.join(conditions, sql` and `)})`;
}

export const fieldsOf = (core: MeteringCore, type: ResourceType) =>
  new ResourceFields(type, core.onPostgres);

export interface ResourcePage {
  readonly rows: readonly ResourceRow[];
  readonly headers: Readonly<Record<string, string>>;
}

export async function pageOfResources(
  core: MeteringCore,
  request: Request,
  search: Search,
  within: Condition = all,
): Promise<ResourcePage> {
  const fields = fieldsOf(core, search.type);
  const paging = pagingOf(request, {
    limitMax: core.settings.limitMax,
    usual: ['revision_start:asc', 'started_at:asc'],
    find: (name) => fields.find(name),
    alias,
    unique: ['id', 'revision'],
  });
  const [id = null, revision] = request.query.get('marker')?.split('@') ?? [];
  const resources = core.db.selectFrom('metering_resource as resource').selectAll();
  const { rows, next } = await readPage(resources, {
    ...paging,
    where: [searchCondition(core, request, search), within],
    marker: id,
    markerAmong: resources.where('revision', '=', Math.max(0, Number(revision) || 0)),
  });
  const last = rows.at(-1);
  if (next === undefined || last === undefined) return { rows, headers: {} };
  // Clients refer to the current revision as -1.
  const marker = search.history ? `${last.id}@${last.revision || -1}` : last.id;
  return { rows, headers: nextLink(request, paging, marker) };
}

export async function typesOf(
  core: MeteringCore,
  rows: readonly ResourceRow[],
): Promise<ReadonlyMap<string, ResourceType>> {
  const names = [...new Set(rows.map(({ type }) => type))];
  const types = await Promise.all(names.map((name) => resourceTypeOf(core.db, name)));
  return new Map(types.map((type) => [type.name, type]));
}

export const isDetailed = (request: Request, type: ResourceType): boolean =>
  type.name !== 'generic' || flagOf(request, 'details');
