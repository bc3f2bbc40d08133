/** Alarms. */

import { Collection } from '../../live/collection.ts';
import { call, unless } from '../http.ts';
import { isStorageOnly } from '../session.ts';

const path = '/api/alarming/v2/alarms';

export type AlarmState = 'ok' | 'alarm' | 'insufficient data';

interface Threshold {
  readonly metric?: string;
  readonly metrics?: readonly string[];
  readonly resource_id?: string;
  readonly comparison_operator?: string;
  readonly threshold?: number;
  readonly event_type?: string;
}

interface ApiRecord {
  readonly alarm_id: string;
  readonly name: string;
  readonly project_id: string;
  readonly type: string;
  readonly enabled: boolean;
  readonly state: AlarmState;
  readonly state_reason: string;
  readonly state_timestamp: string;
  readonly [rule: `${string}_rule`]: Threshold | undefined;
}

export interface Alarm extends Omit<ApiRecord, 'alarm_id'> {
  readonly id: string;
}

async function listAlarms(query: string): Promise<readonly Alarm[]> {
  if (isStorageOnly()) return [];
  // The service is optional.
  const records = await unless(
    404,
    call<readonly ApiRecord[]>(path + query, { mayBeRefused: true }),
  );
  return (records ?? []).map(({ alarm_id: id, ...alarm }) => ({ id, ...alarm }));
}

export const alarms = new Collection<Alarm>(() => listAlarms(''));

export const firingAlarms = new Collection<Alarm>(async () =>
  (await listAlarms('?q.field=all_projects&q.value=true&q.field=state&q.value=alarm')).filter(
    isFiring,
  ),
);

export const isFiring = ({ enabled, state }: Alarm): boolean => enabled && state === 'alarm';
export const ruleOf = (alarm: Alarm): Threshold => alarm[`${alarm.type}_rule`] ?? {};

export interface CpuAlarmSpec {
  readonly name: string;
  readonly serverId: string;
  /** CPU utilization in percent, and the duration in minutes. */
  readonly above: number;
  readonly minutes: number;
  /** The webhook; empty for none. */
  readonly url: string;
}

export async function createAlarm(alarm: CpuAlarmSpec): Promise<void> {
  const { name, serverId, above, minutes, url } = alarm;
  const rule = {
    metric: 'cpu_util',
    resource_type: 'instance',
    resource_id: serverId,
    aggregation_method: 'mean',
    granularity: 60,
    evaluation_periods: minutes,
    comparison_operator: 'gt',
    threshold: above,
  };
  const type = 'gnocchi_resources_threshold';
  const body = { name, type, [`${type}_rule`]: rule, alarm_actions: url === '' ? [] : [url] };
  await call(path, { method: 'POST', body });
  alarms.touch();
}

/** The API updates an alarm only as a whole. */
export async function switchAlarm({ id }: Pick<Alarm, 'id'>, enabled: boolean): Promise<void> {
  const { alarm_id: _, ...alarm } = await call<ApiRecord>(`${path}/${id}`);
  await call(`${path}/${id}`, { method: 'PUT', body: { ...alarm, enabled } });
  alarms.touch();
}

export async function deleteAlarm(id: string, isClosing = false): Promise<void> {
  await call(`${path}/${id}`, { method: 'DELETE', keepalive: isClosing });
  alarms.touch();
}
