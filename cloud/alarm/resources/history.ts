/** Alarm history routes: for one alarm, or by complex query. */

import { type Route, readPage } from '#core/api';
import { type AlarmCaller, alarmUserOf, isAdmin, json, type Request, route } from '../caller.ts';
import type { AlarmCore } from '../core.ts';
import type { AlarmChangeRow } from '../tables.ts';
import { canSeeActions, withMaskedActions } from './actions.ts';
import { timeOf } from './alarm-rows.ts';
import { alarmOf, ownProject } from './alarms.ts';
import {
  complexQuery,
  type FilterFields,
  filterCondition,
  orderOf,
  parseAlarmPage,
  parseComplexFilter,
  parseSimpleFilters,
} from './queries.ts';

const fields: FilterFields = {
  event_id: ['id', 'text'],
  alarm_id: ['alarm_id', 'text'],
  type: ['type', 'text'],
  detail: ['detail', 'text'],
  user_id: ['user_id', 'text'],
  project_id: ['project_id', 'text'],
  on_behalf_of: ['on_behalf_of', 'text'],
  severity: ['severity', 'text'],
  timestamp: ['at_us', 'time'],
};

const { detail: _, ...readersFields } = fields;

/** Comparisons with `detail` would reveal the actions in it, character by character. */
const fieldsFor = (request: Request): FilterFields =>
  canSeeActions(request, alarmUserOf(request).projectId) ? fields : readersFields;

const detailFor = (request: Request, { detail, on_behalf_of: projectId }: AlarmChangeRow) =>
  canSeeActions(request, projectId)
    ? detail
    : JSON.stringify(withMaskedActions(JSON.parse(detail)));

const view = (request: Request, row: AlarmChangeRow) => ({
  event_id: row.id,
  alarm_id: row.alarm_id,
  type: row.type,
  detail: detailFor(request, row),
  user_id: row.user_id,
  project_id: row.project_id,
  on_behalf_of: row.on_behalf_of,
  severity: row.severity,
  timestamp: timeOf(row.at_us),
});

export function historyRoutes(core: AlarmCore): Route<AlarmCaller>[] {
  return [
    route.get('/v2/alarms/:alarm_id/history', {
      policy: 'telemetry:alarm_history',
      target: async (request) => ({ project_id: (await alarmOf(core, request)).project_id }),
      handle: async (request) => {
        const { id } = await alarmOf(core, request);
        const conditions = parseSimpleFilters(request).map((one) =>
          filterCondition(fieldsFor(request), one),
        );
        const own = filterCondition(fields, { field: 'alarm_id', op: 'eq', value: id });
        return { body: await changes(core, request, [own, ...conditions], request.query) };
      },
    }),
    route.post('/v2/query/alarms/history', {
      isQuestion: true,
      policy: 'telemetry:query_alarm_history',
      target: ownProject,
      mediaTypes: json,
      body: complexQuery,
      handle: async (request) => {
        const { filter } = request.body;
        const conditions =
          typeof filter === 'string' ? [parseComplexFilter(fieldsFor(request), filter)] : [];
        return {
          body: await changes(
            core,
            request,
            [...conditions, ...visible(request)],
            orderOf(request.body),
          ),
        };
      },
    }),
  ];
}

const visible = (request: Request) =>
  isAdmin(request)
    ? []
    : [
        filterCondition(fields, {
          field: 'on_behalf_of',
          op: 'eq',
          value: alarmUserOf(request).projectId,
        }),
      ];

async function changes(
  core: AlarmCore,
  request: Request,
  conditions: readonly ReturnType<typeof filterCondition>[],
  query: URLSearchParams,
) {
  const { limitMax } = core.settings;
  const listing = parseAlarmPage(query, {
    table: 'alarm_change',
    fields: fieldsFor(request),
    limitMax,
  });
  const all = core.db.selectFrom('alarm_change').selectAll();
  const { rows } = await readPage(all, { ...listing, where: conditions });
  return rows.map((row) => view(request, row));
}
