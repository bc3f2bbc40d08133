/** Tests of the alarm rules, and of the alarm service through its API. */
// @also postgresql

import { Readable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type Clock, defaultsOf, Failure, noObservers, systemClock } from '#common';
import { passGate } from '#common/outgoing-gate';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { Events, journalMigrations } from '#core/journal';
import type { StepContext } from '#core/operations';
import { alarmMigrations } from '#core/schemas/alarm/migrations/index';
import { alarmSettings } from '#core/schemas/alarm/settings';
import { memoryDelegations } from '../../core/api/testing/memory-delegations.ts';
import {
  projects,
  type ServiceCloud,
  startServiceCloud,
  testUserOf,
} from '../../core/api/testing/service-cloud.ts';
import { engines } from '../../core/state/testing/engines.ts';
import { type ActionCall, AlarmCore } from './core.ts';
import { invalidStoredAlarms } from './rule-problems.ts';
import { evaluateThreshold, thresholdTransition } from './rules/evaluate.ts';
import { eventNamesOf, matchesEventRule } from './rules/events.ts';
import { evaluationWindow, type MeasureQuery, nextEvaluationUs } from './rules/measure-query.ts';
import { ruleOf, type ThresholdRule } from './rules/rule.ts';
import { isWithinTimeConstraints } from './rules/schedule.ts';
import { alarmService } from './service.ts';
import { alarmActionWorkflow } from './watch/act.ts';
import { changeState } from './watch/change-state.ts';
import { eventAlarmEvaluator } from './watch/events.ts';
import { historyExpiry } from './watch/expire-history.ts';
import { thresholdAlarmEvaluator } from './watch/thresholds.ts';

const methods = new Set(['mean', 'max', 'rate:mean']);
const us = (text: string) => Date.parse(`${text}Z`) * 1_000;

const cpu = {
  metric: 'cpu_util',
  resource_id: 's',
  resource_type: 'instance',
  aggregation_method: 'mean',
  threshold: 80,
  comparison_operator: 'gt',
  evaluation_periods: 2,
  granularity: 60,
};

describe('rules', () => {
  it('give the same states and reasons as Aodh', () => {
    const rule = { type: 'gnocchi_resources_threshold', ...cpu } as ThresholdRule;
    const verdict = (state: string, values: readonly number[], repeats = false) =>
      thresholdTransition({ state, repeats }, evaluateThreshold(rule, values));
    expect(verdict('insufficient data', [1, 90, 91])).toMatchObject({
      state: 'alarm',
      reason: 'Transition to alarm due to 2 samples outside threshold, most recent: 91',
      data: { type: 'threshold', disposition: 'outside', count: 2, most_recent: 91 },
    });
    expect(verdict('alarm', [90, 91])).toBeUndefined();
    expect(verdict('alarm', [90, 91], true)?.reason).toMatch(/^Remaining as alarm/);
    // Once the state is known, a single deviating period does not change it.
    expect(verdict('ok', [10, 91])).toBeUndefined();
    expect(verdict('insufficient data', [10, 91])?.state).toBe('alarm');
    expect(verdict('ok', [91])).toMatchObject({
      state: 'insufficient data',
      reason: '2 datapoints are unknown',
    });
  });

  it('are accepted in the form that clients send, or refused with a reason', () => {
    const { threshold, granularity, ...rest } = cpu;
    const loose = { ...rest, threshold: String(threshold), granularity: String(granularity) };
    expect(ruleOf('gnocchi_resources_threshold', loose, methods)).toEqual(cpu);
    const composite = { or: [{ type: 'gnocchi_resources_threshold', ...cpu }, { and: [] }] };
    for (const [type, rule, why] of [
      ['gnocchi_resources_threshold', { ...cpu, aggregation_method: 'odd' }, 'should be in'],
      ['gnocchi_resources_threshold', { ...cpu, evaluation_periods: 0 }, 'evaluation_periods'],
      ['gnocchi_resources_threshold', { ...cpu, more: 1 }, '_rule.more: unknown attribute'],
      ['gnocchi_resources_threshold', { ...cpu, threshold: '' }, 'threshold: not a valid number'],
      ['gnocchi_resources_threshold', { ...cpu, granularity: 1.5 }, 'granularity: not a valid'],
      ['gnocchi_resources_threshold', { ...cpu, comparison_operator: '>' }, 'one of: lt, le'],
      ['composite', composite, '"and" or "or"'],
      ['composite', { and: [{ ...cpu }] }, 'type must be set'],
      ['event', { query: [{ field: 'a b', value: '' }] }, 'event_rule'],
    ] as const)
      expect(() => ruleOf(type, rule, methods)).toThrow(withCode('invalid', why));
  });

  it('query whole periods, and are evaluated after the next period ends', () => {
    const now = us('2026-12-01T10:00:30');
    expect(evaluationWindow({ granularity: 60, evaluation_periods: 2 }, now)).toEqual({
      fromUs: us('2026-12-01T09:57:00'),
      toUs: us('2026-12-01T10:00:00'),
    });
    expect(nextEvaluationUs(60, now, 2_000)).toBe(us('2026-12-01T10:01:02'));
    expect(nextEvaluationUs(60, us('2026-12-01T10:01:01'), 2_000)).toBe(us('2026-12-01T10:01:02'));
  });

  it('apply only within their time constraints', () => {
    const night = {
      name: 'night',
      start: '0 23 * * *',
      duration: 7_200,
      timezone: 'Europe/Ljubljana',
    };
    for (const [time, holds] of [
      ['2026-07-01T20:59:59', false],
      ['2026-07-01T21:00:00', true],
      ['2026-07-01T23:00:00', true],
      ['2026-07-01T23:00:01', false],
      ['2026-12-01T21:30:00', false],
      ['2026-12-01T22:30:00', true],
    ] as const)
      expect([time, isWithinTimeConstraints([night], us(time))]).toEqual([time, holds]);
  });

  it('match events by their native and their OpenStack names', () => {
    expect(eventNamesOf('server.create.end')).toEqual([
      'server.create.end',
      'compute.instance.create.end',
    ]);
    const event = {
      id: 'e',
      cursor: '',
      atUs: 0,
      type: 'server.create.end',
      projectId: 'p',
      resource: { type: 'server', id: 's' },
      payload: { name: 'web', size: 3 },
    };
    const query = (field: string, op: string, value: string, type = '') =>
      [{ field, op, value, type }] as never;
    expect(matchesEventRule({ event_type: 'compute.instance.*', query: [] }, event)).toBe(true);
    expect(matchesEventRule({ event_type: 'volume.*', query: [] }, event)).toBe(false);
    const all = '*';
    expect(
      matchesEventRule({ event_type: all, query: query('traits.name', 'eq', 'web') }, event),
    ).toBe(true);
    const large = query('traits.size', 'gt', '10', 'integer');
    expect(matchesEventRule({ event_type: all, query: large }, event)).toBe(false);
    expect(
      matchesEventRule({ event_type: all, query: query('traits.none', 'ne', 'x') }, event),
    ).toBe(false);
  });
});

const { one, two } = projects;

describe.each(engines)('the alarm service on %s', (engine) => {
  let cloud: ServiceCloud<{ readonly core: AlarmCore; readonly events: Events }>;
  let core: AlarmCore;
  let nowUs: number;
  /** A forward jump that is not confirmed. */
  let jumpUs = 0;
  let values: readonly number[] | undefined;
  let queries: MeasureQuery[];
  let calls: Omit<ActionCall, 'signal'>[];
  beforeEach(async () => {
    nowUs = us('2026-12-01T10:00:30');
    [values, queries, calls] = [undefined, [], []];
    const clock: Clock = Object.assign(Object.create(systemClock), {
      nowUs: () => nowUs + jumpUs,
      earliestUs: () => nowUs,
    });
    let isDown = true;
    cloud = await startServiceCloud({
      engine,
      migrations: [journalMigrations, alarmMigrations],
      start: async (parts) => {
        const events = new Events(parts.state, parts.clock, parts.random);
        const created = new AlarmCore({
          ...parts,
          events,
          clock,
          settings: { ...defaultsOf(alarmSettings), alarmsPerProject: 3 },
          readings: {
            methods,
            checkSearch: async ({ query }) => {
              if (JSON.stringify(query).includes('typo'))
                throw new Failure('invalid', 'invalid', 'no typo attribute');
            },
            read: async (projectId, question) => {
              queries.push(question);
              if (values === undefined || projectId !== one)
                throw new Failure('missing', 'no-metric', 'There is no such metric');
              return values.map((value, at) => ({ atUs: at, value }));
            },
          },
          callAction: async ({ signal: _, ...call }) => {
            passGate({ isClosed: () => call.url.endsWith('/held') }, 'call webhooks');
            // Every other call fails, starting with the first.
            isDown = !isDown;
            if (!isDown) throw new Failure('unreachable', 'away', 'Nobody is there');
            calls.push(call);
          },
          delegations: memoryDelegations(),
          observers: noObservers,
        });
        parts.operations.add([alarmActionWorkflow(created)]);
        const service = alarmService(created, async (token) => testUserOf(token));
        return { core: created, events, services: { '': service } };
      },
    });
    core = cloud.service.core;
  });
  afterEach(() => cloud.close());

  const call = (token: string, method: string, path: string, body?: unknown) =>
    cloud.call(
      ...([token, method, `/v2${path}`] as const),
      ...(body === undefined ? [] : [JSON.stringify(body), { 'Content-Type': 'application/json' }]),
    );
  const create = async (more: object = {}) => {
    const alarm = {
      name: 'busy',
      type: 'gnocchi_resources_threshold',
      gnocchi_resources_threshold_rule: cpu,
      ...more,
    };
    const created = await call('member', 'POST', '/alarms', alarm);
    expect(created.status, JSON.stringify(created.body)).toBe(201);
    return created.body;
  };
  const runOnce = (watch: typeof thresholdAlarmEvaluator) =>
    watch(core).step(new AbortController().signal);

  it('sends an unchanged trust action with no more roles than its author has', async () => {
    const tokenAfter = async (alarm: { alarm_id: string }, change: object) => {
      await call('admin', 'PUT', `/alarms/${alarm.alarm_id}`, { ...alarm, ...change, state: 'ok' });
      const row = await core.db.selectFrom('alarm').selectAll().executeTakeFirstOrThrow();
      const verdict = { state: 'alarm', reason: '', data: {} } as const;
      calls.length = 0;
      await core.change((tx) => changeState(core, tx, row, verdict));
      await until(() => expect(calls.length).toBe(1));
      return calls[0]?.token;
    };
    const alarm = await create({ alarm_actions: ['trust+http://heat/signal'] });
    expect(await tokenAfter(alarm, { name: 'renamed' })).toBe('member');
    const alarm_actions = ['trust+http://heat/other'];
    expect(await tokenAfter(alarm, { alarm_actions })).toBe('admin as member');
  });

  it("a restored copy's action waits, and uses up no retry", async () => {
    const { alarm_id: alarmId } = await create({ alarm_actions: ['http://x/held'] });
    const input = { alarmId, kind: 'alarm_actions', action: 0, body: {} };
    const context = { input } as StepContext<unknown>;
    expect(await alarmActionWorkflow(core).steps[0]?.run(context)).toEqual({
      againAfterMs: 30_000,
    });
  });

  it('shows readers no URL that works without a token', async () => {
    const trusted = 'trust+http://heat/signal';
    const { alarm_id: id } = await create({ ok_actions: ['https://u:hush@x/hush?hush', trusted] });
    const reads: readonly (readonly [string, string, object?])[] = [
      ...['', `/${id}`, `/${id}/history`].map((rest) => ['GET', `/alarms${rest}`] as const),
      ...['', '/history'].map((rest) => ['POST', `/query/alarms${rest}`, {}] as const),
    ];
    for (const read of reads) {
      expect((await call('member', ...read)).text).toContain('hush');
      const { text } = await call('reader', ...read);
      expect(text).not.toContain('hush');
      for (const shown of ['https://x/******', trusted]) expect(text).toContain(shown);
    }
    const filter = JSON.stringify({ '>': { detail: '{' } });
    expect((await call('member', 'POST', '/query/alarms/history', { filter })).status).toBe(200);
    expect((await call('reader', 'POST', '/query/alarms/history', { filter })).status).toBe(400);
  });

  it('evaluates after each period, and retries an action until it is accepted', async () => {
    const actions = { alarm_actions: ['trust+http://heat/signal'], ok_actions: ['http://x/ok'] };
    const alarm = await create(actions);
    expect(alarm).toMatchObject({ state: 'insufficient data', state_reason: 'Not evaluated yet' });
    values = [85, 95];
    await runOnce(thresholdAlarmEvaluator);
    expect(queries).toEqual([]);
    nowUs = us('2026-12-01T10:01:02');
    await runOnce(thresholdAlarmEvaluator);
    expect(queries).toMatchObject([{ granularitySeconds: 60, toUs: us('2026-12-01T10:01:00') }]);
    await until(() => expect(calls.length).toBe(1));
    expect(calls[0]).toMatchObject({ url: 'http://heat/signal', token: 'member' });
    expect(JSON.parse(calls[0]?.body ?? '')).toMatchObject({
      alarm_id: alarm.alarm_id,
      alarm_name: 'busy',
      severity: 'low',
      previous: 'insufficient data',
      current: 'alarm',
    });
    // The state changes neither within the same period nor after the next one.
    await runOnce(thresholdAlarmEvaluator);
    nowUs += 60_000_000;
    await runOnce(thresholdAlarmEvaluator);
    expect(queries).toHaveLength(2);
    values = [5, 6];
    nowUs += 60_000_000;
    await runOnce(thresholdAlarmEvaluator);
    await until(() => expect(calls.length).toBe(2));
    expect(calls[1]).toMatchObject({ url: 'http://x/ok', token: undefined });
    values = undefined;
    nowUs += 60_000_000;
    await runOnce(thresholdAlarmEvaluator);
    const { body } = await call('reader', 'GET', `/alarms/${alarm.alarm_id}`);
    expect(body).toMatchObject({
      state: 'insufficient data',
      state_reason: 'There is no such metric',
    });
    const history = await call('reader', 'GET', `/alarms/${alarm.alarm_id}/history`);
    const types = history.body.map(({ type, detail }: { type: string; detail: string }) => [
      ...[type, JSON.parse(detail).state],
    ]);
    expect(types).toEqual([
      ['state transition', 'insufficient data'],
      ['state transition', 'ok'],
      ['state transition', 'alarm'],
      ['creation', 'insufficient data'],
    ]);
  });

  it('triggers once for each event, under either event name', async () => {
    const emit = (type: string, projectId: string) =>
      cloud.state.transaction((tx) =>
        cloud.service.events.emit(tx, { type, projectId, payload: { name: 'web' } }),
      );
    await emit('server.create.end', one);
    const rule = { event_type: 'compute.instance.create.*' };
    const alarm = await create({
      type: 'event',
      event_rule: rule,
      alarm_actions: ['http://x/'],
      gnocchi_resources_threshold_rule: null,
    });
    await runOnce(eventAlarmEvaluator);
    expect((await call('member', 'GET', `/alarms/${alarm.alarm_id}/state`)).body).toBe(
      'insufficient data',
    );
    await emit('server.create.end', two);
    await emit('server.create.end', one);
    await emit('server.create.end', one);
    await runOnce(eventAlarmEvaluator);
    await runOnce(eventAlarmEvaluator);
    expect((await call('member', 'GET', `/alarms/${alarm.alarm_id}/state`)).body).toBe('alarm');
    await until(() => expect(calls.length).toBe(1));
    const { reason_data: data } = JSON.parse(calls[0]?.body ?? '');
    expect(data.event.event_type).toBe('compute.instance.create.end');
    await call('member', 'DELETE', `/alarms/${alarm.alarm_id}`);
    await emit('server.create.end', one);
    await runOnce(eventAlarmEvaluator);
    expect(await core.db.selectFrom('alarm_feed').selectAll().execute()).toEqual([]);
  });

  it('drops the actions of a project with too many pending, and serves other projects', async () => {
    const alarm = { name: 'any', type: 'event', event_rule: { event_type: 'volume.*' } };
    const more = { repeat_actions: true, alarm_actions: ['http://x/'] };
    await call('member', 'POST', '/alarms', { ...alarm, ...more });
    await call('other', 'POST', '/alarms', { ...alarm, ...more });
    const start = core.operations.start.bind(core.operations);
    const searches: unknown[] = [];
    vi.spyOn(core.operations, 'start').mockImplementation(async (operation, tx) => {
      searches.push(operation.projectId);
      if (operation.projectId === one) throw new Failure('busy', 'too-many-operations', 'Full');
      return await start(operation, tx);
    });
    await cloud.state.transaction(async (tx) => {
      for (const projectId of [one, one, two])
        await cloud.service.events.emit(tx, { type: 'volume.create.end', projectId });
    });
    await runOnce(eventAlarmEvaluator);
    expect(searches).toEqual([one, two]);
    await until(async () => expect(await calls.map(({ projectId }) => projectId)).toEqual([two]));
  });

  it('evaluates composite rules', async () => {
    const part = { type: 'gnocchi_resources_threshold', ...cpu };
    const composite = { and: [part, { or: [{ ...part, threshold: 5 }, part] }] };
    const alarm = await create({
      type: 'composite',
      composite_rule: composite,
      gnocchi_resources_threshold_rule: null,
    });
    values = [50, 50];
    nowUs += 60_000_000;
    await runOnce(thresholdAlarmEvaluator);
    const { body } = await call('member', 'GET', `/alarms/${alarm.alarm_id}`);
    expect([body.state, body.state_reason]).toEqual([
      'ok',
      expect.stringContaining('(rule1 and (rule2 or rule3))'),
    ]);
  });

  it('refuses filters and rules that it cannot apply, and lists such stored rules', async () => {
    const query = [{ field: 'traits.size', op: 'gt', type: 'integer', value: '1O' }];
    const { resource_id: _, ...search } = { ...cpu, query: '{"=": {"typo": 1}}' };
    const composite_rule = {
      or: [{ type: 'gnocchi_aggregation_by_resources_threshold', ...search }],
    };
    for (const [path, body, why] of [
      ['/alarms?state=alarm', undefined, 'Unknown argument'],
      ['/alarms?q.field=state', undefined, 'q.value'],
      ['/alarms?q.field=all_projects&q.value=all', undefined, 'all_projects'],
      ['/alarms?q.field=timestamp&q.value=2026-02-30', undefined, 'timestamp'],
      ['/query/alarms', { filters: '{}' }, 'filters'],
      ['/query/alarms', { filter: '{"=": {"name": ["a"]}}' }, 'name'],
      ['/alarms', { name: 'a', type: 'event', event_rule: { query } }, '1O'],
      ['/alarms', { name: 'a', type: 'composite', composite_rule }, 'typo'],
    ] as const) {
      const answer = await call('member', body === undefined ? 'GET' : 'POST', path, body);
      expect([answer.status, JSON.stringify(answer.body)]).toEqual([
        400,
        expect.stringContaining(why),
      ]);
    }
    const path = `/alarms/${(await create()).alarm_id}`;
    const listed = () =>
      Readable.from(invalidStoredAlarms(core, new AbortController().signal)).toArray();
    expect(await listed()).toEqual([]);
    const rule = JSON.stringify(ruleOf('event', { query }, methods));
    await core.db.updateTable('alarm').set({ type: 'event', rule }).execute();
    expect(await listed()).toMatchObject([{ cause: expect.stringContaining('1O') }]);
    const stored = (await call('member', 'GET', path)).body;
    expect((await call('member', 'PUT', path, { ...stored, enabled: false })).status).toBe(200);
  });

  it('keeps its history when the clock jumps forward, and evaluates again when it is set back', async () => {
    const path = `/alarms/${(await create()).alarm_id}/history`;
    const expiry = historyExpiry(core);
    const yearsUs = 2 * 365 * 86_400_000_000;
    jumpUs = yearsUs;
    await expiry.step(new AbortController().signal);
    expect((await call('member', 'GET', path)).body).toHaveLength(1);
    await runOnce(thresholdAlarmEvaluator);
    jumpUs = 0;
    await runOnce(thresholdAlarmEvaluator);
    await runOnce(thresholdAlarmEvaluator);
    expect(queries).toHaveLength(2);
    // A process that starts two years later.
    nowUs += yearsUs;
    await runOnce(historyExpiry);
    const left = (await call('member', 'GET', path)).body;
    expect(left.map(({ type }: { type: string }) => type)).not.toContain('creation');
  });

  it('lists, updates and counts alarms separately for each project', async () => {
    const first = await create();
    const second = await create({ name: 'böse “Ä”', severity: 'critical', enabled: false });
    const named = async (token: string, path: string) =>
      (await call(token, 'GET', path)).body.map(({ name }: { name: string }) => name);
    expect(await named('member', '/alarms?sort=name:asc')).toEqual(['busy', 'böse “Ä”']);
    expect(await named('member', '/alarms?sort=name&limit=1')).toEqual(['busy']);
    const next = `/alarms?sort=name:asc&marker=${first.alarm_id}`;
    expect(await named('member', next)).toEqual(['böse “Ä”']);
    const off = '/alarms?q.field=enabled&q.op=eq&q.value=false&q.field=severity&q.value=critical';
    expect(await named('member', off)).toEqual(['böse “Ä”']);
    expect(await named('other', '/alarms')).toEqual([]);
    const everywhere = '/alarms?q.field=all_projects&q.value=true';
    expect(await named('admin', everywhere)).toHaveLength(2);
    expect((await call('member', 'GET', everywhere)).status).toBe(403);
    expect((await call('member', 'GET', '/alarms?q.field=x&q.value=1')).status).toBe(400);
    const filter = JSON.stringify({
      and: [{ '=': { name: second.name } }, { not: { in: { state: ['ok'] } } }],
    });
    const query = { filter, orderby: '[{"name": "DESC"}]', limit: 5 };
    const matches = await call('reader', 'POST', '/query/alarms', query);
    expect(matches.body).toMatchObject([{ alarm_id: second.alarm_id }]);
    expect((await call('other', 'POST', '/query/alarms', query)).body).toEqual([]);

    // PUT accepts the body that GET returns.
    const path = `/alarms/${first.alarm_id}`;
    const changed = await call('member', 'PUT', path, { ...first, name: 'new', state: 'ok' });
    expect(changed.body).toMatchObject({ name: 'new', state_reason: 'Manually set via API' });
    expect((await call('member', 'PUT', `${path}/state`, 'alarm')).body).toBe('alarm');
    for (const [token, method, status] of [
      ['reader', 'PUT', 403],
      ['other', 'GET', 404],
      ['other', 'PUT', 404],
      ['other', 'DELETE', 404],
    ] as const) {
      const body = method === 'PUT' ? first : undefined;
      expect([token, method, (await call(token, method, path, body)).status]).toEqual([
        ...[token, method, status],
      ]);
    }
    const log = { ...first, alarm_actions: ['log://'] };
    expect((await call('member', 'POST', '/alarms', log)).status).toBe(400);
    const foreign = { ...first, project_id: two };
    expect((await call('member', 'POST', '/alarms', foreign)).status).toBe(403);
    const lost = { ...first, type: 'prometheus', prometheus_rule: {} };
    expect((await call('member', 'POST', '/alarms', lost)).status).toBe(501);

    await create();
    expect((await call('member', 'POST', '/alarms', first)).status).toBe(403);
    const quotas = [{ resource: 'alarms', limit: 9 }];
    const set = await call('admin', 'POST', '/quotas', { project_id: one, quotas });
    expect([set.status, set.body]).toEqual([201, { project_id: one, quotas }]);
    expect((await call('member', 'GET', '/quotas')).body.quotas).toEqual(quotas);
    expect((await call('member', 'POST', '/alarms', first)).status).toBe(201);
  });
});
