/** Several processes evaluate the same alarms. */

import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Clock, defaultsOf, noObservers, systemClock } from '#common';
import { Events, journalMigrations } from '#core/journal';
import { alarmMigrations } from '#core/schemas/alarm/migrations/index';
import { alarmSettings } from '#core/schemas/alarm/settings';
import { memoryDelegations } from '../../core/api/testing/memory-delegations.ts';
import {
  type ServiceCloud,
  startServiceCloud,
  testUserOf,
} from '../../core/api/testing/service-cloud.ts';
import { AlarmCore } from './core.ts';
import { alarmService } from './service.ts';
import { alarmActionWorkflow } from './watch/act.ts';
import { thresholdAlarmEvaluator } from './watch/thresholds.ts';

const url = 'http://pager.example/?key=hush';
let cloud: ServiceCloud<{ readonly core: AlarmCore }>;
let nowUs: number;
let evaluations: number;
let called: string[];

beforeEach(async () => {
  [nowUs, evaluations, called] = [Date.parse('2026-12-01T10:00:30Z') * 1_000, 0, []];
  const clock: Clock = Object.assign(Object.create(systemClock), { nowUs: () => nowUs });
  cloud = await startServiceCloud({
    migrations: [journalMigrations, alarmMigrations],
    start: async (parts) => {
      const core = new AlarmCore({
        ...parts,
        clock,
        settings: defaultsOf(alarmSettings),
        events: new Events(parts.state, parts.clock, parts.random),
        readings: {
          methods: new Set(['mean']),
          checkSearch: async () => undefined,
          read: async () => {
            evaluations++;
            return [{ atUs: 0, value: 95 }];
          },
        },
        callAction: async (call) => void called.push(call.url),
        delegations: memoryDelegations(),
        observers: noObservers,
      });
      parts.operations.add([alarmActionWorkflow(core)]);
      return { core, services: { '': alarmService(core, async (token) => testUserOf(token)) } };
    },
  });
  const rule = {
    metric: 'cpu',
    resource_id: 's',
    resource_type: 'instance',
    aggregation_method: 'mean',
    threshold: 80,
    comparison_operator: 'gt',
    evaluation_periods: 1,
    granularity: 60,
  };
  const created = await cloud.call('member', 'POST', '/v2/alarms', {
    name: 'busy',
    type: 'gnocchi_resources_threshold',
    alarm_actions: [url],
    gnocchi_resources_threshold_rule: rule,
  });
  expect(created.status).toBe(201);
});
afterEach(() => cloud.close());

it('exactly one process evaluates each period, and no operation stores an action URL', async () => {
  const { core } = cloud.service;
  const all = () =>
    Promise.all(
      [1, 2, 3].map(() => thresholdAlarmEvaluator(core).step(new AbortController().signal)),
    );
  for (const period of [1, 2]) {
    nowUs += 60_000_000;
    await all();
    expect(evaluations).toBe(period);
  }
  await cloud.settled();
  expect(called).toEqual([url]);
  const operations = await cloud.state.db
    .$extendTables<{ operation: { id: string } }>()
    .selectFrom('operation')
    .selectAll()
    .execute();
  expect(operations).toHaveLength(1);
  expect(JSON.stringify(operations)).not.toContain('hush');
});
