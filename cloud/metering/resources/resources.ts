/** Routes of resources, to which metrics are attached. */
import { createHash } from 'node:crypto';
import { sql } from 'kysely';
import Type from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import {
  creatorOf,
  flagOf,
  json,
  type MeteringCaller,
  parameter,
  projectCreatorOf,
  type Request,
  route,
} from '../caller.ts';
import type { MeteringCore } from '../core.ts';
import { invalid, invalidInput, meteringFailure } from '../failures.ts';
import type { Condition } from '../search/filter.ts';
import { resourceTypeOf } from '../search/resource-types.ts';
import type { ResourceRow } from '../tables.ts';
import { isDetailed, pageOfResources, searchCondition, typesOf } from './list-resources.ts';
import {
  metricsOf,
  noResource,
  resourceOf,
  resourceView,
  targetOfResource,
} from './resource-rows.ts';
import {
  createResource,
  deleteResource,
  type ResourceInput,
  updateResource,
} from './write-resource.ts';

const text = Type.Union([Type.String({ maxLength: 255 }), Type.Null()]);
export const metricsBody = Type.Record(
  Type.String({ minLength: 1, maxLength: 255 }),
  Type.Union([
    Type.String({ maxLength: 64 }),
    closedObject({
      name: Type.Optional(Type.String({ maxLength: 255 })),
      archive_policy_name: Type.Optional(Type.String({ maxLength: 255 })),
      unit: Type.Optional(Type.Union([Type.String({ maxLength: 31 }), Type.Null()])),
    }),
  ]),
);
const fields = {
  user_id: Type.Optional(text),
  project_id: Type.Optional(text),
  metrics: Type.Optional(metricsBody),
};

const path = '/v1/resource/:resource_type';

export function resourceRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  const target = targetOfResource(core);
  const one = `${path}/:resource_id`;
  return [
    route.get(path, {
      policy: 'any-token',
      handle: (request) => listed(core, request, 'list resource'),
    }),
    route.post(path, {
      policy: 'create resource',
      mediaTypes: json,
      body: Type.Object({ id: Type.String({ minLength: 1, maxLength: 300 }), ...fields }),
      handle: async (request) => {
        checkProject(request, request.body.project_id);
        const type = await resourceTypeOf(core.db, parameter(request, 'resource_type'));
        const row = await createResource(core, projectCreatorOf(request), type, request.body);
        const location = `${request.baseUrl}/v1/resource/${type.name}/${row.id}`;
        const reply = await shown(core, row);
        return { ...reply, status: 201, headers: { ...reply.headers, Location: location } };
      },
    }),
    route.delete(path, {
      policy: 'any-token',
      body: Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()]),
      handle: (request) => deleteMany(core, request, request.body),
    }),
    route.get(one, {
      policy: 'get resource',
      target,
      handle: async (request) => {
        const row = await resourceOf(core, request);
        if (!preconditionsHold(request, row)) return { status: 304 };
        return await shown(core, row);
      },
    }),
    route.patch(one, {
      policy: 'update resource',
      target,
      mediaTypes: json,
      body: Type.Object(fields),
      handle: async (request) => {
        const { id, type: typeName } = await present(core, request);
        const input: ResourceInput = request.body;
        checkProject(request, input.project_id);
        if (input.id !== undefined) throw invalidInput('extra keys not allowed', 'id');
        const type = await resourceTypeOf(core.db, typeName);
        const row = await updateResource(core, creatorOf(request), type, id, input);
        if (row === undefined) throw noResource(id);
        return await shown(core, row);
      },
    }),
    route.delete(one, {
      policy: 'delete resource',
      target,
      handle: async (request) => {
        const { id } = await present(core, request);
        await core.change((tx) => deleteResource(core, tx, id));
        return { status: 204 };
      },
    }),
    route.get(`${one}/history`, {
      policy: 'get resource',
      target,
      handle: async (request) => {
        const { id } = await resourceOf(core, request);
        const only = sql<boolean>`${sql.ref('resource.id')} = ${id}`;
        return await listed(core, request, 'get resource', { history: true, only });
      },
    }),
    route.post('/v1/search/resource/:resource_type', {
      isQuestion: true,
      policy: 'any-token',
      body: Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()]),
      handle: (request) =>
        listed(core, request, 'search resource', { filter: filterIn(request, request.body) }),
    }),
  ];
}

/** A resource appears in its project's listings, so other projects may not create it there. */
function checkProject(request: Request, projectId: string | null | undefined): void {
  if (projectId === undefined || projectId === null) return;
  if (projectId === creatorOf(request).projectId || request.may('create resource of others'))
    return;
  throw meteringFailure('forbidden-action');
}

export const filterIn = (request: Pick<Request, 'query'>, body: unknown): unknown =>
  body ?? (request.query.get('filter') || undefined);

async function present(core: MeteringCore, request: Request): Promise<ResourceRow> {
  const row = await resourceOf(core, request);
  if (!preconditionsHold(request, row)) throw meteringFailure('precondition-failed');
  return row;
}

const etagOf = ({ id, revision_start_us }: ResourceRow): string =>
  `"${createHash('sha1').update(`${id} ${revision_start_us}`).digest('hex')}"`;

/** Evaluates `If-None-Match`; a failed `If-Match` throws. */
function preconditionsHold({ headers }: Request, row: ResourceRow): boolean {
  const names = (header: string | undefined) => header?.split(',').map((name) => name.trim());
  const own = [etagOf(row), '*'];
  const etags = names(headers['if-match']);
  if (etags?.some((name) => own.includes(name)) === false)
    throw meteringFailure('precondition-failed');
  return names(headers['if-none-match'])?.some((name) => own.includes(name)) !== true;
}

async function shown(core: MeteringCore, row: ResourceRow): Promise<ApiReply> {
  const type = await resourceTypeOf(core.db, row.type);
  const metrics = (await metricsOf(core.db, [row.id])).get(row.id);
  const modified = new Date(row.revision_start_us / 1_000).toUTCString();
  return {
    headers: { ETag: etagOf(row), 'Last-Modified': modified },
    body: resourceView(row, type, metrics),
  };
}

async function listed(
  core: MeteringCore,
  request: Request,
  rule: string,
  more: { readonly filter?: unknown; readonly history?: boolean; readonly only?: Condition } = {},
): Promise<ApiReply> {
  const type = await resourceTypeOf(core.db, parameter(request, 'resource_type'));
  const history = more.history ?? flagOf(request, 'history');
  const search = {
    type,
    rule,
    history,
    ...(more.filter === undefined ? {} : { filter: more.filter }),
  };
  const { rows, headers } = await pageOfResources(core, request, search, more.only);
  const types = await typesOf(core, rows);
  const metrics = await metricsOf(core.db, [...new Set(rows.map(({ id }) => id))]);
  const detailed = isDetailed(request, type);
  const names = request.query.getAll('attrs');
  const body = rows.map((row) => {
    const view = resourceView(row, detailed ? types.get(row.type) : undefined, metrics.get(row.id));
    if (names.length === 0) return view;
    return Object.fromEntries(Object.entries(view).filter(([name]) => names.includes(name)));
  });
  return { headers, body };
}

/** Batched, because each resource's metrics are deleted with it. */
const deletedAtOnce = 1_000;

/** `{}` matches every resource, also below `and` and `or`. */
function hasEmptyCondition(filter: unknown): boolean {
  const open = [filter];
  for (const node of open) {
    if (typeof node !== 'object' || node === null) continue;
    const children = Object.values(node);
    if (children.length === 0 && (node === filter || !Array.isArray(node))) return true;
    for (const child of children) open.push(child);
  }
  return false;
}

async function deleteMany(core: MeteringCore, request: Request, body: unknown): Promise<ApiReply> {
  const filter = filterIn(request, body);
  if (filter === undefined || hasEmptyCondition(filter))
    throw invalid('caution: the query can not be empty, or it will delete entire database');
  const type = await resourceTypeOf(core.db, parameter(request, 'resource_type'));
  const matching = searchCondition(core, request, {
    type,
    rule: 'delete resources',
    history: false,
    filter,
  });
  let deleted = 0;
  for (;;) {
    const batch = await core.change(async (tx) => {
      const rows = await tx
        .selectFrom('metering_resource as resource')
        .select('resource.id')
        .where(matching)
        .limit(deletedAtOnce)
        .execute();
      for (const { id } of rows) await deleteResource(core, tx, id);
      return rows.length;
    });
    deleted += batch;
    if (batch < deletedAtOnce) return { body: { deleted } };
  }
}
