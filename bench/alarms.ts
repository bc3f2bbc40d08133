/** The cost of evaluating alarms, with measures in memory: `node bench/alarms.ts [ALARMS]`. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AlarmCore } from '../cloud/alarm/core.ts';
import type { AlarmRow } from '../cloud/alarm/tables.ts';
import { thresholdAlarmEvaluator } from '../cloud/alarm/watch/thresholds.ts';
import { MeteringCore } from '../cloud/metering/core.ts';
import { Recorder } from '../cloud/metering/monitors/recorder.ts';
import { meteringRules } from '../cloud/metering/policies.ts';
import { Readings } from '../cloud/metering/readings.ts';
import {
  createMetrics,
  defaultsOf,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
  threadPool,
} from '../common/index.ts';
import { Policy } from '../core/api/index.ts';
import { memoryDelegations } from '../core/api/testing/memory-delegations.ts';
import { Events, journalMigrations } from '../core/journal/index.ts';
import {
  createOperations,
  operationMigrations,
  operationSettings,
} from '../core/operations/index.ts';
import { createQuotas, quotaMigrations } from '../core/quotas/index.ts';
import { alarmMigrations } from '../core/schemas/alarm/migrations/index.ts';
import { alarmSettings } from '../core/schemas/alarm/settings.ts';
import { meteringMigrations } from '../core/schemas/metering/migrations/index.ts';
import { meteringSettings } from '../core/schemas/metering/settings.ts';
import { openState, stateSettings } from '../core/state/index.ts';
import { createMemoryCluster } from '../objects/testing/memory-cluster.ts';

const alarms = Number(process.argv[2] ?? 10_000);
const servers = 1_000;
const minuteUs = 60_000_000;
const project = 'p'.repeat(32);

let nowUs = Math.floor(Date.now() / 60_000) * minuteUs;
const clock = Object.assign(Object.create(systemClock), { nowUs: () => nowUs });
const common = { clock, random: systemRandom, log: silentLogger };
const folder = mkdtempSync(join(tmpdir(), 'pileus-alarms-'));
const state = await openState({
  path: join(folder, 'state.sqlite'),
  settings: defaultsOf(stateSettings),
  disk: systemDisk,
  clock,
  log: silentLogger,
  migrations: [
    ...[operationMigrations, quotaMigrations, journalMigrations],
    ...[meteringMigrations, alarmMigrations],
  ],
});
const quotas = createQuotas(state);
const metering = new MeteringCore({
  state,
  quotas,
  tables: createMemoryCluster().tables,
  ...common,
  settings: defaultsOf(meteringSettings),
  pool: threadPool,
});
const recorder = new Recorder(metering);
const ids: string[] = [];
for (let minute = 0; minute < 10; minute++, nowUs += minuteUs)
  for (let server = 0; server < servers; server++) {
    const meters = Array.from({ length: 10 }, (_, at) => ({
      name: `meter-${at}`,
      unit: '%',
      value: (server + minute) % 100,
    }));
    const sample = { type: 'generic', id: `server-${server}`, projectId: project, meters };
    ids[server] = await recorder.record(sample, nowUs);
  }

const readings = new Readings(metering, new Policy(meteringRules));
const core = new AlarmCore({
  state,
  quotas,
  ...common,
  settings: defaultsOf(alarmSettings),
  events: new Events(state, clock, systemRandom),
  operations: createOperations({
    state,
    owner: 'bench',
    metrics: createMetrics(),
    ...common,
    settings: defaultsOf(operationSettings),
  }),
  readings: {
    methods: readings.methods,
    checkSearch: (search) => readings.checkSearch(search),
    read: async (projectId, { of, ...span }) => {
      if (of.kind !== 'resource') throw new Error('not asked here');
      const resource = { metric: of.metric, type: of.resourceType, id: of.resourceId };
      return await readings.ofResource(projectId, resource, span);
    },
  },
  callAction: async () => undefined,
  delegations: memoryDelegations(),
});
const row = (at: number): AlarmRow => ({
  id: `alarm-${at}`,
  name: 'busy',
  description: '',
  type: 'gnocchi_resources_threshold',
  rule: JSON.stringify({
    metric: `meter-${at % 10}`,
    resource_id: ids[at % servers],
    resource_type: 'generic',
    aggregation_method: 'mean',
    comparison_operator: 'gt',
    threshold: 200,
    evaluation_periods: 3,
    granularity: 60,
  }),
  enabled: 1,
  severity: 'low',
  repeat_actions: 0,
  project_id: project,
  user_id: 'u',
  ok_actions: '[]',
  alarm_actions: '[]',
  insufficient_data_actions: '[]',
  time_constraints: '[]',
  state: 'ok',
  state_reason: '',
  delegation: null,
  state_at_us: 0,
  changed_at_us: 0,
  evaluated_at_us: 0,
  next_at_us: nowUs,
});
for (let at = 0; at < alarms; at += 100)
  await core.change((tx) =>
    tx
      .insertInto('alarm')
      .values(Array.from({ length: 100 }, (_, next) => row(at + next)))
      .execute(),
  );

const watch = thresholdAlarmEvaluator(core);
for (let round = 0; round < 3; round++, nowUs += minuteUs) {
  const cpu = process.cpuUsage();
  let steps = 1;
  while ((await watch.step(new AbortController().signal)) === 'busy') steps++;
  const { user, system } = process.cpuUsage(cpu);
  const ms = (user + system) / 1_000;
  console.log(
    `${alarms} alarms in ${steps} steps: ${ms.toFixed(0)} ms of CPU, ${(ms / 600).toFixed(1)} % of a core a minute`,
  );
}
await state.close();
rmSync(folder, { recursive: true });
process.exit();
