/** Routes for a project's stacks: list, create, preview and look up by name. */

import { setImmediate } from 'node:timers/promises';
import { sql } from 'kysely';
import {
  nextLinks,
  parseList,
  type Route,
  readPage,
  type Sort,
  type SortColumn,
  tagFilter,
  tagFilters,
} from '#core/api';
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
import { notFound } from '../failures.ts';
import { chargeResponse } from '../jobs/compute.ts';
import { prepareStack } from '../jobs/read-stack.ts';
import { createStack } from '../stack-model/change.ts';
import { withFetchedFiles } from '../stack-model/fetch-files.ts';
import { expiredUs, lookUp, projectOf } from '../stack-model/find.ts';
import {
  nameFrom,
  StackBody,
  type StackRequest,
  stackOptionsFrom,
} from '../stack-model/request.ts';
import { reasonOf, statusOf } from '../stack-model/status.ts';
import { validateStack } from '../stack-model/validate.ts';
import { normalizedStackRow, stackRevisionOf } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import { linkTo, stackPath, stackSummary } from '../views.ts';
import { previewRoute } from './preview.ts';
import { directionOf, refuseMisspeltFilters } from './query.ts';
import { SecretMasker } from './secret-masker.ts';

const pageMax = 1_000;

export function stacksRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.get('/stacks', {
      policy: 'stacks:index',
      handle: (request) => list(core, request),
    }),
    route.get('/stacks/detail', {
      policy: 'stacks:detail',
      handle: async (request) => {
        const { rows } = await select(core, request, { limit: 100, marker: null });
        const stacks = [];
        for (const row of rows)
          stacks.push(
            chargeResponse(
              core,
              await new SecretMasker(core, request, row).detail(await stackRevisionOf(core, row)),
            ),
          );
        return { body: { stacks } };
      },
    }),
    route.post('/stacks', {
      policy: 'stacks:create',
      body: StackBody,
      handle: (request) => create(core, request),
    }),
    previewRoute(core),
    ...lookupRoutes(core),
  ];
}

async function list(core: StackCore, request: Request) {
  const everywhere = queryFlag(request, 'global_tenant');
  if (everywhere && !request.may('stacks:global_index')) throw notFound('Stack', 'global_tenant');
  const { isAdmin } = callerOf(request);
  const requested = queryCount(request, 'limit');
  const limit = Math.min(requested || pageMax, pageMax);
  const page = await select(
    core,
    request,
    { limit, linksFullPage: Boolean(requested) },
    everywhere,
  );
  const stacks = [];
  for (const row of page.rows) {
    stacks.push(
      await new SecretMasker(core, request, row).summary(stackSummary(request, row, isAdmin)),
    );
    // Yield, because masking a reason may have parsed the stack's templates.
    if (row.failure !== null || row.cause !== null) await setImmediate();
  }
  // Heat counts all matches, also those before the marker.
  const all = queryFlag(request, 'with_count')
    ? await select(core, request, { limit: 0, marker: null, counted: true }, everywhere)
    : undefined;
  const links = page.next === undefined ? undefined : nextLinks(request, page.next);
  return { body: { stacks, links, count: all?.count } };
}

/** A deleted stack keeps its row, so it still serves as a marker. Filters may be repeated. */
function select(
  core: StackCore,
  request: Request,
  page: { limit: number; marker?: null; counted?: boolean; linksFullPage?: boolean },
  everywhere = false,
) {
  const { query } = request;
  refuseMisspeltFilters(query, [...Object.keys(fields), ...otherParameters]);
  const all = core.db.selectFrom('stack').selectAll();
  const where = [sql<boolean>`(deleted_at_us is null or deleted_at_us > ${expiredUs(core)})`];
  if (!queryFlag(request, 'show_deleted')) where.push(sql<boolean>`deleted_at_us is null`);
  if (!queryFlag(request, 'show_nested')) where.push(sql<boolean>`parent_id is null`);
  const fits = filterOf(query);
  return readPage(everywhere ? all : all.where('project_id', '=', projectOf(request)), {
    ...page,
    query,
    where,
    order: orderOf(query),
    unknownMarker: 'first-page',
    keep: (batch) => batch.map(normalizedStackRow).filter(fits),
  });
}

const fields: Readonly<Record<string, (stack: StackRow) => string>> = {
  id: (stack) => stack.id,
  name: (stack) => stack.name,
  stack_name: (stack) => stack.name,
  action: (stack) => stack.action,
  stack_action: (stack) => stack.action,
  status: statusOf,
  tenant: (stack) => stack.project_id,
  username: (stack) => stack.user_name,
  stack_owner: (stack) => stack.user_name,
  owner_id: (stack) => stack.parent_id ?? '',
  parent: (stack) => stack.parent_id ?? '',
  tenant_id: (stack) => stack.project_id,
  project_id: (stack) => stack.project_id,
  stack_user_project_id: (stack) => stack.project_id,
  stack_status_reason: reasonOf,
  timeout_mins: (stack) => String(stack.timeout_mins ?? ''),
};

/** Heat writes the tag filters with underscores, openstacksdk with hyphens. */
const underscored = (name: string) => name.replaceAll('-', '_');

const otherParameters = [
  ...['limit', 'marker', 'sort_keys', 'sort_key', 'sort_dir', 'with_count'],
  ...['global_tenant', 'show_deleted', 'show_nested', 'name~', 'stack_status', 'disable_rollback'],
  ...[...tagFilters, ...tagFilters.map(underscored)],
];

function filterOf(query: URLSearchParams): (stack: StackRow) => boolean {
  const tests = Object.entries(fields).flatMap(([name, read]) => {
    const values = query.getAll(name);
    if (values.length === 0) return [];
    const whole = (stack: StackRow) => `${stack.action}_${statusOf(stack)}`;
    return [
      (stack: StackRow) =>
        values.includes(read(stack)) || (name === 'status' && values.includes(whole(stack))),
    ];
  });
  // An extension, as in Cinder: a case-insensitive substring of the name.
  const part = query.get('name~')?.toLowerCase();
  if (part !== undefined) tests.push(({ name }) => name.toLowerCase().includes(part));
  const whole = query.getAll('stack_status');
  if (whole.length > 0)
    tests.push(
      (stack) =>
        whole.includes(`${stack.action}_${statusOf(stack)}`) || whole.includes(statusOf(stack)),
    );
  if (query.has('disable_rollback')) {
    const isDisabled = queryFlag({ query }, 'disable_rollback');
    tests.push(({ rollback }) => isDisabled === (Number(rollback) === 0));
  }
  const hasTags = tagFilter((name) => listIn(query, name, underscored(name)));
  return (stack) => tests.every((test) => test(stack)) && hasTags(parseList(stack.tags_json));
}

const listIn = (query: URLSearchParams, ...names: string[]): string[] =>
  names.flatMap((name) => query.getAll(name).join(',').split(',')).filter((one) => one !== '');

/** `statusOf` in SQL. */
const status = sql`case when failure is not null then 'FAILED' when wanted = settled then 'COMPLETE' else 'IN_PROGRESS' end`;

const sortColumns = new Map<string, SortColumn>([
  ['id', 'id'],
  ['stack_name', 'name'],
  ['name', 'name'],
  ['stack_status', sql`action || '_' || ${status}`],
  ['status', status],
  ['creation_time', 'created_at_us'],
  ['created_at', 'created_at_us'],
  ['updated_time', 'updated_at_us'],
  ['updated_at', 'updated_at_us'],
]);

/** Newest first by default. Like Heat, it ignores unknown sort keys. */
function orderOf(query: URLSearchParams): Sort[] {
  const direction = directionOf(query);
  const sorts = listIn(query, 'sort_keys', 'sort_key')
    .flatMap((key) => sortColumns.get(key) ?? [])
    .map((column): Sort => [column, direction ?? 'asc']);
  const byAge = sorts.length === 0 ? (direction ?? 'desc') : 'desc';
  return [...sorts, ['created_at_us', byAge], ['id', byAge === 'desc' ? 'asc' : 'desc']];
}

async function create(core: StackCore, request: Request<StackRequest>) {
  const caller = callerOf(request);
  const name = nameFrom(request.body);
  const body = await withFetchedFiles(core, request);
  const isAdopted = Boolean(body.adopt_stack_data);
  const { timeoutMins, rollback, tags } = stackOptionsFrom(request.body);
  const projectId = projectOf(request);
  const identity = { id: core.newId(), name, project_id: projectId };
  const prepared = await prepareStack(core, identity, body, {
    kind: isAdopted ? 'adopt' : 'create',
  });
  await validateStack(core, caller.token, prepared);
  const { content } = prepared;
  const delegation = await core.delegations.delegate(caller.token);
  const stack = await core.change((tx) =>
    createStack(
      core,
      tx,
      {
        id: identity.id,
        projectId,
        userId: caller.userId,
        userName: caller.userName,
        name,
        delegation,
        rollback: rollback ?? false,
        timeoutMins,
        tags: tags ?? [],
        ...(isAdopted ? { isAdopted } : {}),
      },
      content,
    ),
  );
  const self = linkTo(request, stackPath(stack));
  return {
    status: 201,
    headers: { Location: self.href },
    body: { stack: { id: stack.id, links: [self] } },
  };
}

function lookupRoutes(core: StackCore): Route<StackCaller>[] {
  const lookUpAt = (rest: string) => async (request: Request) => {
    const stack = await lookUp(core, request, parameter(request, 'stack_name'));
    const query = request.query.size === 0 ? '' : `?${request.query}`;
    const location = `${request.baseUrl}${stackPath(stack)}${rest}${query}`;
    const message = `The resource was found at ${location}`;
    const body = { code: '302 Found', title: 'Found', message };
    return { status: 302, headers: { Location: location }, body };
  };
  const methods = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'] as const;
  const below = ['resources', 'events', 'template', 'actions', 'environment', 'files'];
  const parts = [
    ...below.map((name) => ['GET', name] as const),
    ...below.slice(0, 4).map((name) => ['POST', name] as const),
  ];
  return [
    ...methods.map((method) =>
      route({ method, path: '/stacks/:stack_name', policy: 'stacks:lookup', handle: lookUpAt('') }),
    ),
    ...parts.map(([method, name]) =>
      route({
        method,
        path: `/stacks/:stack_name/${name}`,
        policy: 'stacks:lookup',
        handle: lookUpAt(`/${name}`),
      }),
    ),
  ];
}
