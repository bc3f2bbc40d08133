/** Stacks of a project: listed, created, previewed, and found by their names. */

import { setImmediate } from 'node:timers/promises';
import type { Route } from '#cloud/api';
import {
  callerOf,
  countAsked,
  isAsked,
  parameter,
  type Request,
  route,
  type StackCaller,
} from '../caller.ts';
import type { StackCore } from '../core.ts';
import { badRequest, notFound } from '../failures.ts';
import { forAnswer } from '../jobs/compute.ts';
import { prepareStack } from '../jobs/read-stack.ts';
import { createStack } from '../stacks/change.ts';
import { fetched } from '../stacks/fetched.ts';
import { lookUp, projectOf } from '../stacks/find.ts';
import { nameFrom, StackBody, type StackRequest, termsFrom } from '../stacks/request.ts';
import { reasonOf, statusOf } from '../stacks/status.ts';
import { validateStack } from '../stacks/validate.ts';
import { numbered, wantedOf } from '../stacks/view.ts';
import type { StackRow } from '../tables.ts';
import { linkTo, stackPath, stackSummary } from '../views.ts';
import { previewRoute } from './preview.ts';
import { directionOf, refuseUnknownFilters } from './query.ts';
import { Screen } from './screen.ts';

const pageMax = 1_000;

export function stacksRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route({
      method: 'GET',
      path: '/stacks',
      policy: 'stacks:index',
      handle: (request) => list(core, request),
    }),
    route({
      method: 'GET',
      path: '/stacks/detail',
      policy: 'stacks:detail',
      handle: async (request) => {
        const rows = await select(core, request, false);
        const stacks = [];
        for (const row of rows.slice(0, 100))
          stacks.push(
            forAnswer(core, await new Screen(core, request, row).detail(await wantedOf(core, row))),
          );
        return { body: { stacks } };
      },
    }),
    route({
      method: 'POST',
      path: '/stacks',
      policy: 'stacks:create',
      body: StackBody,
      handle: (request) => create(core, request),
    }),
    previewRoute(core),
    ...lookupRoutes(core),
  ];
}

async function list(core: StackCore, request: Request) {
  const everywhere = isAsked(request, 'global_tenant');
  if (everywhere && !request.may('stacks:global_index')) throw notFound('Stack', 'global_tenant');
  const rows = await select(core, request, everywhere);
  const { isAdmin } = callerOf(request);
  const limit = countAsked(request, 'limit');
  const marker = request.query.get('marker');
  const from = marker === null ? 0 : rows.findIndex(({ id }) => id === marker) + 1;
  const page = rows.slice(from, from + Math.min(limit || pageMax, pageMax));
  const last = page.at(-1);
  const next = new URLSearchParams(request.query);
  next.set('marker', last?.id ?? '');
  const path = request.url.split('?', 1)[0] ?? '';
  const stacks = [];
  for (const row of page) {
    stacks.push(await new Screen(core, request, row).summary(stackSummary(request, row, isAdmin)));
    // Masking a reason may have read the stack's templates.
    if (row.failure !== null || row.cause !== null) await setImmediate();
  }
  return {
    body: {
      stacks,
      ...(limit && page.length === limit
        ? { links: [linkTo(request, `${path}?${next}`, 'next')] }
        : {}),
      ...(isAsked(request, 'with_count') ? { count: rows.length } : {}),
    },
  };
}

/** Newest first, as upstream; filters may be given many times. */
async function select(core: StackCore, request: Request, everywhere: boolean): Promise<StackRow[]> {
  refuseUnknownFilters(request.query, [...Object.keys(fields), ...otherParameters]);
  let query = core.db.selectFrom('stack').selectAll();
  if (!everywhere) query = query.where('project_id', '=', projectOf(request));
  if (!isAsked(request, 'show_deleted')) query = query.where('deleted_at_us', 'is', null);
  if (!isAsked(request, 'show_nested')) query = query.where('parent_id', 'is', null);
  const rows = (await query.orderBy('created_at_us', 'desc').orderBy('id').execute()).map(numbered);
  const fits = filterOf(request.query);
  return sorted(rows.filter(fits), request.query);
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

/** openstacksdk writes them with hyphens. */
const tagFilters = ['tags', 'tags_any', 'not_tags', 'not_tags_any'];
const hyphenated = (name: string) => name.replaceAll('_', '-');

const otherParameters = [
  ...['limit', 'marker', 'sort_keys', 'sort_key', 'sort_dir', 'with_count'],
  ...['global_tenant', 'show_deleted', 'show_nested', 'name~', 'stack_status', 'disable_rollback'],
  ...[...tagFilters, ...tagFilters.map(hyphenated)],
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
  // Beside Heat's filters, as Cinder's: a part of the name, whatever its case.
  const part = query.get('name~')?.toLowerCase();
  if (part !== undefined) tests.push(({ name }) => name.toLowerCase().includes(part));
  const whole = query.getAll('stack_status');
  if (whole.length > 0)
    tests.push(
      (stack) =>
        whole.includes(`${stack.action}_${statusOf(stack)}`) || whole.includes(statusOf(stack)),
    );
  if (query.has('disable_rollback')) {
    const isDisabled = isAsked({ query }, 'disable_rollback');
    tests.push(({ rollback }) => isDisabled === (Number(rollback) === 0));
  }
  const tags = (name: string) =>
    [...query.getAll(name), ...query.getAll(hyphenated(name))]
      .flatMap((text) => text.split(','))
      .filter((tag) => tag !== '');
  const has = (stack: StackRow, tag: string) =>
    (JSON.parse(stack.tags_json) as string[]).includes(tag);
  const [all, any, notAll, notAny] = tagFilters.map(tags);
  return (stack) =>
    tests.every((test) => test(stack)) &&
    (all ?? []).every((tag) => has(stack, tag)) &&
    (!any?.length || any.some((tag) => has(stack, tag))) &&
    (!notAll?.length || !notAll.every((tag) => has(stack, tag))) &&
    !(notAny ?? []).some((tag) => has(stack, tag));
}

function sorted(rows: StackRow[], query: URLSearchParams): StackRow[] {
  const keys = [...query.getAll('sort_keys'), ...query.getAll('sort_key')].flatMap((key) =>
    key.split(','),
  );
  const direction = directionOf(query);
  const sign = direction === 'desc' ? -1 : 1;
  const reads: Readonly<Record<string, (stack: StackRow) => string | number>> = {
    id: (stack) => stack.id,
    stack_name: (stack) => stack.name,
    name: (stack) => stack.name,
    stack_status: (stack) => `${stack.action}_${statusOf(stack)}`,
    status: statusOf,
    creation_time: (stack) => Number(stack.created_at_us),
    created_at: (stack) => Number(stack.created_at_us),
    updated_time: (stack) => Number(stack.updated_at_us ?? 0),
    updated_at: (stack) => Number(stack.updated_at_us ?? 0),
  };
  const odd = keys.find((key) => key !== '' && !Object.hasOwn(reads, key));
  if (odd !== undefined)
    throw badRequest(`Invalid sort key "${odd}", must be one of: ${Object.keys(reads).join(', ')}`);
  const orders = keys.flatMap((key) => (key === '' ? [] : [reads[key]]));
  if (orders.length === 0) return direction === 'asc' ? rows.reverse() : rows;
  return rows.sort((one, other) => {
    for (const read of orders) {
      const [left, right] = [read?.(one) ?? '', read?.(other) ?? ''];
      if (left !== right) return left < right ? -sign : sign;
    }
    return 0;
  });
}

async function create(core: StackCore, request: Request<StackRequest>) {
  const caller = callerOf(request);
  const name = nameFrom(request.body);
  const body = await fetched(core, request);
  if (body.converge === true)
    throw badRequest('converge flag only supported in stack update (or update preview) request.');
  const isAdopted = Boolean(body.adopt_stack_data);
  const { timeoutMins, rollback, tags } = termsFrom(request.body);
  const projectId = projectOf(request);
  const place = { id: core.newId(), name, project_id: projectId };
  const prepared = await prepareStack(core, place, body, { kind: isAdopted ? 'adopt' : 'create' });
  await validateStack(core, caller.token, prepared);
  const { content } = prepared;
  const delegation = await core.delegations.delegate(caller.token);
  const stack = await core.change((tx) =>
    createStack(
      core,
      tx,
      {
        id: place.id,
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

/** `/stacks/NAME` leads to `/stacks/NAME/ID`. */
function lookupRoutes(core: StackCore): Route<StackCaller>[] {
  const lookUpAt = (rest: string) => async (request: Request) => {
    const stack = await lookUp(core, request, parameter(request, 'stack_name'));
    const query = request.query.size === 0 ? '' : `?${request.query}`;
    const location = `${request.baseUrl}${stackPath(stack)}${rest}${query}`;
    return { status: 302, headers: { Location: location }, body: null };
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
