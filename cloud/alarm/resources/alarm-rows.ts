/** Conversion between alarm rows and their API representation. */
import Type, { type Static } from 'typebox';
import { isoMicros } from '#common';
import type { AlarmCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { checkType, parseWithSchema, ruleOf } from '../rules/rule.ts';
import { checkConstraint, timeConstraint } from '../rules/schedule.ts';
import type { AlarmRow } from '../tables.ts';
import type { FilterFields } from './queries.ts';

const states = ['ok', 'alarm', 'insufficient data'] as const;
export const alarmState = Type.Enum([...states]);

const actions = Type.Array(Type.String({ minLength: 1, maxLength: 2_048 }), {
  maxItems: 50,
  default: [],
});

const known = Type.Object({
  name: Type.String({ minLength: 1, maxLength: 255 }),
  type: Type.String(),
  description: Type.Optional(Type.String({ maxLength: 1_024 })),
  enabled: Type.Boolean({ default: true }),
  severity: Type.Enum(['low', 'moderate', 'critical'], { default: 'low' }),
  state: Type.Enum([...states], { default: 'insufficient data' }),
  repeat_actions: Type.Boolean({ default: false }),
  ok_actions: actions,
  alarm_actions: actions,
  insufficient_data_actions: actions,
  time_constraints: Type.Array(timeConstraint, { maxItems: 50, default: [] }),
  project_id: Type.Optional(Type.String({ maxLength: 64 })),
  user_id: Type.Optional(Type.String({ maxLength: 64 })),
});

/** Read-only fields. They are ignored, because PUT must accept the body that GET returns. */
const ignored = ['alarm_id', 'timestamp', 'state_timestamp', 'state_reason', 'evaluate_timestamp'];

export const alarmBody = Type.Record(Type.String(), Type.Unknown());
export type AlarmBody = Static<typeof alarmBody>;

const schemes = ['http:', 'https:', 'trust+http:', 'trust+https:', 'log:'];

export interface AlarmInput
  extends Omit<
    AlarmRow,
    | 'id'
    | 'state_reason'
    | 'state_at_us'
    | 'changed_at_us'
    | 'evaluated_at_us'
    | 'next_at_us'
    | 'delegation'
    | 'project_id'
    | 'user_id'
  > {
  readonly project_id: string | undefined;
  readonly user_id: string | undefined;
}

export function parseAlarmInput(core: AlarmCore, body: AlarmBody, mayLog: boolean): AlarmInput {
  const fields = Object.fromEntries(
    Object.entries(body).filter(([name, value]) => value !== null && !ignored.includes(name)),
  );
  const type = String(fields.type ?? '');
  checkType(type);
  const rules = Object.keys(fields).filter((name) => name.endsWith('_rule'));
  const [first = '', second] = rules;
  if (second !== undefined) throw invalid(`${first} and ${second} cannot be set at the same time`);
  const rule = ruleOf(type, fields[`${type}_rule`], core.readings.methods);
  const rest = Object.fromEntries(Object.entries(fields).filter(([name]) => name !== first));
  const unknown = Object.keys(rest).find((name) => !Object.hasOwn(known.properties, name));
  if (unknown !== undefined) throw invalid(`Unknown attribute: ${unknown.slice(0, 64)}`);
  const alarm = parseWithSchema(known, rest, 'alarm');
  const constraints = alarm.time_constraints.map(checkConstraint);
  if (new Set(constraints.map(({ name }) => name)).size < constraints.length)
    throw invalid('Time constraint names must be unique for a given alarm.');
  const listed = (all: readonly string[]) =>
    JSON.stringify([...new Set(all)].map((action) => checkedAction(action, mayLog)));
  return {
    name: alarm.name,
    type,
    rule: JSON.stringify(rule),
    severity: alarm.severity,
    description: alarm.description ?? usualDescription(type, rule),
    enabled: Number(alarm.enabled),
    repeat_actions: Number(alarm.repeat_actions),
    ok_actions: listed(alarm.ok_actions),
    alarm_actions: listed(alarm.alarm_actions),
    insufficient_data_actions: listed(alarm.insufficient_data_actions),
    time_constraints: JSON.stringify(constraints),
    state: alarm.state,
    project_id: alarm.project_id,
    user_id: alarm.user_id,
  };
}

const usualDescription = (type: string, rule: unknown): string =>
  type === 'event'
    ? `Alarm when ${(rule as { event_type: string }).event_type} event occurred.`
    : `${type} alarm rule`;

function checkedAction(action: string, mayLog: boolean): string {
  if (!URL.canParse(action)) throw invalid(`Unable to parse action ${action.slice(0, 200)}`);
  const { protocol, username } = new URL(action);
  if (!schemes.includes(protocol)) throw invalid(`Unsupported action ${action.slice(0, 200)}`);
  if (protocol === 'log:' && !mayLog)
    throw invalid(`You are not authorized to create action: ${action.slice(0, 200)}`);
  if (protocol.startsWith('trust+') && username !== '')
    throw invalid('trust URL cannot contain a trust ID.');
  return action;
}

export const timeOf = (us: number): string => isoMicros(us, '');

export function alarmView(row: AlarmRow) {
  return {
    alarm_id: row.id,
    name: row.name,
    description: row.description,
    type: row.type,
    enabled: row.enabled === 1,
    severity: row.severity,
    ok_actions: JSON.parse(row.ok_actions) as unknown,
    alarm_actions: JSON.parse(row.alarm_actions) as unknown,
    insufficient_data_actions: JSON.parse(row.insufficient_data_actions) as unknown,
    repeat_actions: row.repeat_actions === 1,
    time_constraints: JSON.parse(row.time_constraints) as unknown,
    project_id: row.project_id,
    user_id: row.user_id,
    timestamp: timeOf(row.changed_at_us),
    evaluate_timestamp: timeOf(row.evaluated_at_us),
    state: row.state,
    state_reason: row.state_reason,
    state_timestamp: timeOf(row.state_at_us),
    [`${row.type}_rule`]: JSON.parse(row.rule) as unknown,
  };
}

export function alarmHistoryView(row: AlarmRow): Readonly<Record<string, unknown>> {
  const name = `${row.type}_rule`;
  const entries = Object.entries(alarmView(row)).filter(([key]) => !key.includes('timestamp'));
  return Object.fromEntries(entries.map(([key, value]) => [key === name ? 'rule' : key, value]));
}

export const alarmFields: FilterFields = {
  alarm_id: ['id', 'text'],
  name: ['name', 'text'],
  description: ['description', 'text'],
  type: ['type', 'text'],
  enabled: ['enabled', 'flag'],
  state: ['state', 'text'],
  state_reason: ['state_reason', 'text'],
  severity: ['severity', 'text'],
  user_id: ['user_id', 'text'],
  project_id: ['project_id', 'text'],
  timestamp: ['changed_at_us', 'time'],
  state_timestamp: ['state_at_us', 'time'],
  repeat_actions: ['repeat_actions', 'flag'],
};
