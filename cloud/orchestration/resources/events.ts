/** Stack event routes. Clients poll them to see when a change has ended. */

import { sql } from 'kysely';
import { type Route, readPage } from '#core/api';
import { findRow } from '#core/state';
import { parameter, queryCount, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { stackFailure } from '../failures.ts';
import { stackOf } from '../stack-model/find.ts';
import { normalizedStackRow } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import { eventView, linkTo, stackPath } from '../views.ts';
import { directionOf, refuseMisspeltFilters } from './query.ts';
import { SecretMasker } from './secret-masker.ts';

const own = '/stacks/:stack_name/:stack_id';

const reason = ['resource_status_reason'] as const;

const filters = {
  resource_name: 'resource_name',
  resource_action: 'action',
  resource_status: 'status',
  resource_type: 'type',
};

/** Events are always sorted by time. */
const parameters = ['limit', 'marker', 'sort_keys', 'sort_key', 'sort_dir', 'nested_depth'];

export function eventRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.get(`${own}/events`, {
      policy: 'events:index',
      handle: async (request) => ({ body: { events: await list(core, request, undefined) } }),
    }),
    route.get(`${own}/resources/:resource_name/events`, {
      policy: 'events:index',
      handle: async (request) => {
        const name = parameter(request, 'resource_name');
        const events = await list(core, request, name);
        if (events.length === 0)
          throw stackFailure('page-missing', { why: `No events found for resource ${name}` });
        return { body: { events } };
      },
    }),
    route.get(`${own}/resources/:resource_name/events/:event_id`, {
      policy: 'events:show',
      handle: async (request) => {
        const stack = await stackOf(core, request);
        const id = parameter(request, 'event_id');
        const event = await findRow(core.db, 'stack_event', {
          stack_id: stack.id,
          resource_name: parameter(request, 'resource_name'),
          id,
        });
        if (event === undefined)
          throw stackFailure('page-missing', { why: `No event ${id} found` });
        const views = [eventView(request, stack, event, {})];
        const [shown] = await new SecretMasker(core, request, stack).rows(views, reason);
        return { body: { event: shown } };
      },
    }),
  ];
}

async function family(core: StackCore, root: StackRow, depth: number): Promise<StackRow[]> {
  const all = [root];
  let level = [root.id];
  for (let at = 0; at < depth && level.length > 0; at++) {
    const rows = await core.db
      .selectFrom('stack')
      .selectAll()
      .where('parent_id', 'in', level)
      .execute();
    all.push(...rows.map(normalizedStackRow));
    level = rows.map(({ id }) => id);
  }
  return all;
}

async function list(core: StackCore, request: Request, resource: string | undefined) {
  const root = await stackOf(core, request);
  const depth = Math.min(queryCount(request, 'nested_depth') ?? 0, core.settings.depthMax);
  const stacks = new Map((await family(core, root, depth)).map((stack) => [stack.id, stack]));
  const { query } = request;
  refuseMisspeltFilters(query, [...Object.keys(filters), ...parameters]);
  const direction = directionOf(query) ?? 'asc';
  const where = Object.entries(filters)
    .filter(([name]) => query.has(name))
    .map(([name, column]) => sql<boolean>`${sql.ref(column)} in (${sql.join(query.getAll(name))})`);
  if (resource !== undefined) where.push(sql<boolean>`resource_name = ${resource}`);
  const events = core.db.selectFrom('stack_event').selectAll();
  const { rows } = await readPage(events.where('stack_id', 'in', [...stacks.keys()]), {
    query,
    where,
    order: ['at_us', 'number', 'id'].map((column) => [column, direction]),
    limit: queryCount(request, 'limit') ?? stacks.size * core.settings.eventsPerStack,
    // A marker that was pruned is older than every remaining event of its stack.
    unknownMarker: 'first-page',
  });
  const views = rows.map((event) => {
    const view = eventView(request, stacks.get(event.stack_id) ?? root, event);
    return depth === 0
      ? view
      : { ...view, links: [...view.links, linkTo(request, stackPath(root), 'root_stack')] };
  });
  return await new SecretMasker(core, request, root).rows(views, reason);
}
