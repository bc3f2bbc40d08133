/** Alarm routes: create, list, update, delete and set state. */

import { type Route, readPage } from '#core/api';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import {
  type AlarmCaller,
  alarmUserOf,
  isAdmin,
  json,
  parameter,
  type Request,
  route,
} from '../caller.ts';
import { type AlarmCore, alarmQuota, type Tx } from '../core.ts';
import { alarmFailure, invalid, missing } from '../failures.ts';
import { ruleProblem } from '../rule-problems.ts';
import type { AlarmRow } from '../tables.ts';
import { type AlarmHistoryEntry, writeAlarmHistory } from '../watch/change-state.ts';
import { feedLock, followFeed } from '../watch/events.ts';
import { nextTimeOf } from '../watch/thresholds.ts';
import { canSeeActions, delegationFor, withMaskedActions } from './actions.ts';
import {
  type AlarmBody,
  type AlarmInput,
  alarmBody,
  alarmFields,
  alarmHistoryView,
  alarmState,
  alarmView,
  parseAlarmInput,
} from './alarm-rows.ts';
import {
  type ComplexQuery,
  complexQuery,
  filterCondition,
  flagIn,
  orderOf,
  parseAlarmPage,
  parseComplexFilter,
  parseSimpleFilters,
} from './queries.ts';

export const ownProject = (request: Request) => ({ project_id: alarmUserOf(request).projectId });

export function alarmRoutes(core: AlarmCore): Route<AlarmCaller>[] {
  const path = '/v2/alarms/:alarm_id';
  const target = async (request: Request) => {
    const row = await findAlarm(core, request);
    return row === undefined ? ownProject(request) : { project_id: row.project_id };
  };
  return [
    route.get('/v2/alarms', {
      policy: 'telemetry:get_alarms',
      target: ownProject,
      handle: async (request) => ({ body: (await listed(core, request)).map(viewFor(request)) }),
    }),
    route.post('/v2/alarms', {
      policy: 'telemetry:create_alarm',
      target: ownProject,
      mediaTypes: json,
      body: alarmBody,
      handle: async (request) => {
        const row = await createAlarm(core, request, request.body);
        const headers = { Location: `${request.baseUrl}/v2/alarms/${row.id}` };
        return { status: 201, headers, body: alarmView(row) };
      },
    }),
    route.post('/v2/query/alarms', {
      isQuestion: true,
      policy: 'telemetry:query_alarm',
      target: ownProject,
      mediaTypes: json,
      body: complexQuery,
      handle: async (request) => ({
        body: (await queried(core, request, request.body)).map(viewFor(request)),
      }),
    }),
    route.get(path, {
      policy: 'telemetry:get_alarm',
      target,
      handle: async (request) => ({ body: viewFor(request)(await alarmOf(core, request)) }),
    }),
    route.put(path, {
      policy: 'telemetry:change_alarm',
      target,
      mediaTypes: json,
      body: alarmBody,
      handle: async (request) => ({
        body: alarmView(await changeAlarm(core, request, request.body)),
      }),
    }),
    route.delete(path, {
      policy: 'telemetry:delete_alarm',
      target,
      handle: async (request) => {
        const alarm = await alarmOf(core, request);
        await core.change(async (tx) => {
          await deleteRows(tx, 'alarm', { id: alarm.id });
          await core.quotas.release(tx, alarm.id);
          await note(core, tx, request, {
            alarm,
            type: 'deletion',
            detail: { state: alarm.state },
          });
        });
        return { status: 204 };
      },
    }),
    route.get(`${path}/state`, {
      policy: 'telemetry:get_alarm_state',
      target,
      handle: async (request) => ({ body: (await alarmOf(core, request)).state }),
    }),
    route.put(`${path}/state`, {
      policy: 'telemetry:change_alarm_state',
      target,
      mediaTypes: json,
      body: alarmState,
      handle: async (request) => {
        const alarm = await alarmOf(core, request);
        const state = request.body;
        await core.change(async (tx) => {
          await tx
            .updateTable('alarm')
            .set({ state, state_reason: byHand, state_at_us: core.nowUs() })
            .where('id', '=', alarm.id)
            .execute();
          const detail = { state, state_reason: byHand };
          await note(core, tx, request, { alarm, type: 'state transition', detail });
        });
        return { body: state };
      },
    }),
  ];
}

const viewFor = (request: Request) => (row: AlarmRow) =>
  canSeeActions(request, row.project_id) ? alarmView(row) : withMaskedActions(alarmView(row));

const byHand = 'Manually set via API';

async function note(
  core: AlarmCore,
  tx: Tx,
  request: Request,
  change: Omit<AlarmHistoryEntry, 'userId' | 'projectId'>,
): Promise<void> {
  const { userId, projectId } = alarmUserOf(request);
  await writeAlarmHistory(core, tx, { ...change, userId, projectId });
}

async function findAlarm(core: AlarmCore, request: Request): Promise<AlarmRow | undefined> {
  const row = await findRow(core.db, 'alarm', { id: parameter(request, 'alarm_id') });
  const isVisible = row?.project_id === alarmUserOf(request).projectId || isAdmin(request);
  return isVisible ? row : undefined;
}

export async function alarmOf(core: AlarmCore, request: Request): Promise<AlarmRow> {
  const row = await findAlarm(core, request);
  if (row === undefined)
    throw missing(`Alarm ${parameter(request, 'alarm_id').slice(0, 64)} not found`);
  return row;
}

async function listed(core: AlarmCore, request: Request): Promise<readonly AlarmRow[]> {
  const { projectId } = alarmUserOf(request);
  const filters = parseSimpleFilters(request);
  const everywhere = filters.some(
    ({ field, value }) => field === 'all_projects' && flagIn(field, value),
  );
  if (everywhere && !request.may('telemetry:get_alarms:all_projects'))
    throw alarmFailure('forbidden-action');
  const named = filters.find(({ field }) => field === 'project_id');
  if (named !== undefined && named.value !== projectId && !isAdmin(request))
    throw notYours(named.value);
  const conditions = filters
    .filter(({ field }) => field !== 'all_projects')
    .map((one) => {
      if (one.op !== 'eq')
        throw invalid("Invalid input for field/attribute op. Only 'eq' is allowed");
      return filterCondition(alarmFields, one);
    });
  if (!everywhere && named === undefined)
    conditions.push(
      filterCondition(alarmFields, { field: 'project_id', op: 'eq', value: projectId }),
    );
  return await findAlarms(core, conditions, request.query);
}

const notYours = (projectId: string) => alarmFailure('forbidden-action', { projectId });

async function queried(
  core: AlarmCore,
  request: Request,
  search: ComplexQuery,
): Promise<readonly AlarmRow[]> {
  const conditions =
    typeof search.filter === 'string' ? [parseComplexFilter(alarmFields, search.filter)] : [];
  const { projectId } = alarmUserOf(request);
  if (!isAdmin(request))
    conditions.push(
      filterCondition(alarmFields, { field: 'project_id', op: 'eq', value: projectId }),
    );
  return await findAlarms(core, conditions, orderOf(search));
}

async function findAlarms(
  core: AlarmCore,
  conditions: readonly ReturnType<typeof filterCondition>[],
  query: URLSearchParams,
): Promise<readonly AlarmRow[]> {
  const { limitMax } = core.settings;
  const listing = parseAlarmPage(query, { table: 'alarm', fields: alarmFields, limitMax });
  const all = core.db.selectFrom('alarm').selectAll();
  return (await readPage(all, { ...listing, where: conditions })).rows;
}

/** Only an administrator may create an alarm for another project or user. */
function ownersOf(request: Request, { project_id, user_id }: AlarmInput) {
  const { projectId, userId } = alarmUserOf(request);
  const isFree = isAdmin(request);
  const other = project_id ?? projectId;
  if (other !== projectId && !isFree) throw notYours(other);
  return { project_id: other, user_id: isFree ? (user_id ?? userId) : userId };
}

async function createAlarm(core: AlarmCore, request: Request, body: AlarmBody): Promise<AlarmRow> {
  const written = parseAlarmInput(core, body, isAdmin(request));
  await checkRule(core, written);
  const nowUs = core.nowUs();
  const row: AlarmRow = {
    ...written,
    ...ownersOf(request, written),
    id: core.newId(),
    state_reason: 'Not evaluated yet',
    state_at_us: nowUs,
    changed_at_us: nowUs,
    evaluated_at_us: nowUs,
    next_at_us: nextTimeOf(core, written, nowUs),
    delegation: await delegationFor(core, request, written),
  };
  const cursor = row.type === 'event' ? await core.events.end() : undefined;
  return await core.change(
    async (tx) => {
      const holder = { scope: row.project_id, holder: row.id };
      await core.quotas.reserve(tx, holder, { [alarmQuota]: 1 });
      await insertRows(tx, 'alarm', row);
      if (cursor !== undefined) await followFeed(tx, cursor);
      await note(core, tx, request, {
        alarm: row,
        type: 'creation',
        detail: alarmHistoryView(row),
      });
      return row;
    },
    cursor === undefined ? core.quotas.lockOf(row.project_id) : feedLock,
  );
}

async function checkRule(core: AlarmCore, written: AlarmInput): Promise<void> {
  const problem = await ruleProblem(core, written);
  if (problem !== undefined) throw invalid(problem);
}

async function changeAlarm(core: AlarmCore, request: Request, body: AlarmBody): Promise<AlarmRow> {
  const before = await alarmOf(core, request);
  const written = parseAlarmInput(core, body, isAdmin(request));
  // An alarm with an invalid stored rule can still be renamed or disabled.
  if (written.rule !== before.rule) await checkRule(core, written);
  const nowUs = core.nowUs();
  const isSet = written.state !== before.state;
  const row: AlarmRow = {
    ...before,
    ...written,
    project_id: before.project_id,
    user_id: before.user_id,
    changed_at_us: nowUs,
    ...(isSet ? { state_reason: byHand, state_at_us: nowUs } : {}),
    next_at_us: nextTimeOf(core, written, nowUs),
    delegation: await delegationFor(core, request, written, before),
  };
  const cursor = row.type === 'event' ? await core.events.end() : undefined;
  const former = alarmHistoryView(before);
  const detail = Object.fromEntries(
    Object.entries(alarmHistoryView(row)).filter(
      ([name, value]) => JSON.stringify(value) !== JSON.stringify(former[name]),
    ),
  );
  return await core.change(async (tx) => {
    await updateRows(tx, 'alarm', { id: row.id }, row);
    if (cursor !== undefined) await followFeed(tx, cursor);
    if (Object.keys(detail).length > 0)
      await note(core, tx, request, { alarm: row, type: 'rule change', detail });
    return row;
  }, feedLock);
}
