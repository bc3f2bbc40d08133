/** Changes an alarm's state, writes its history and starts its actions in one transaction. */

import { insertRows } from '#core/state';
import type { AlarmCore, Tx } from '../core.ts';
import type { AlarmState, StateTransition } from '../rules/evaluate.ts';
import type { AlarmRow } from '../tables.ts';
import { actionWorkflowName } from './act.ts';

export const actionsOf = {
  ok: 'ok_actions',
  alarm: 'alarm_actions',
  'insufficient data': 'insufficient_data_actions',
} as const satisfies Readonly<Record<AlarmState, keyof AlarmRow>>;

/** Does nothing if the alarm was deleted, or its state changed, since it was read. */
export async function changeState(
  core: AlarmCore,
  tx: Tx,
  alarm: AlarmRow,
  { state, reason, data }: StateTransition,
): Promise<void> {
  const { id, project_id: projectId, severity } = alarm;
  const nowUs = core.nowUs();
  if (state !== alarm.state) {
    const { numUpdatedRows } = await tx
      .updateTable('alarm')
      .set({ state, state_reason: reason, state_at_us: nowUs })
      .where('id', '=', id)
      .where('state', '=', alarm.state)
      .executeTakeFirstOrThrow();
    if (numUpdatedRows === 0n) return;
    await writeAlarmHistory(core, tx, {
      alarm,
      type: 'state transition',
      userId: '',
      projectId: '',
      detail: { state, transition_reason: reason },
    });
    await core.events.emit(tx, {
      type: 'alarm.state_transition',
      resource: { type: 'alarm', id },
      projectId,
      payload: { name: alarm.name, state, previous: alarm.state, reason },
    });
  }
  const kind = actionsOf[state];
  const actions = JSON.parse(alarm[kind]) as readonly string[];
  const body = {
    alarm_id: id,
    alarm_name: alarm.name,
    severity,
    previous: alarm.state,
    current: state,
    reason,
    reason_data: data,
  };
  for (const action of actions.keys())
    await core.operations.start(
      {
        workflow: actionWorkflowName,
        projectId,
        resource: { type: 'alarm', id },
        input: { alarmId: id, kind, action, body },
      },
      tx,
    );
}

export interface AlarmHistoryEntry {
  readonly alarm: Pick<AlarmRow, 'id' | 'project_id' | 'severity'>;
  readonly type: 'creation' | 'rule change' | 'state transition' | 'deletion';
  readonly detail: Readonly<Record<string, unknown>>;
  /** Empty for changes that the service made itself. */
  readonly userId: string;
  readonly projectId: string;
}

export async function writeAlarmHistory(
  core: AlarmCore,
  tx: Tx,
  change: AlarmHistoryEntry,
): Promise<void> {
  const { alarm, type, detail, userId, projectId } = change;
  await insertRows(tx, 'alarm_change', {
    id: core.newId(),
    alarm_id: alarm.id,
    type,
    detail: JSON.stringify(detail),
    user_id: userId,
    project_id: projectId,
    on_behalf_of: alarm.project_id,
    severity: alarm.severity,
    at_us: core.nowUs(),
  });
}
