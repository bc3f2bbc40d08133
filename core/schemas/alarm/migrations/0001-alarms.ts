/** Alarms, their history, and the position in the event feed. */
import { createTable, type MigrationDb } from '#core/state';

export async function createAlarmTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'alarm')
    .text('id', { primaryKey: true })
    .text('name description type rule severity ok_actions alarm_actions insufficient_data_actions')
    .text('time_constraints project_id user_id state state_reason')
    .integer('enabled repeat_actions')
    .bigint('state_at_us changed_at_us evaluated_at_us next_at_us?')
    .text('delegation?')
    .index('project_id type', { name: 'alarm_by_project' })
    .index('next_at_us', { name: 'alarm_by_next' })
    .execute();
  await createTable(db, 'alarm_change')
    .text('id', { primaryKey: true })
    .text('alarm_id type detail user_id project_id on_behalf_of severity')
    .bigint('at_us')
    .index('alarm_id at_us', { name: 'alarm_change_by_alarm' })
    .index('at_us', { name: 'alarm_change_by_time' })
    .execute();
  await createTable(db, 'alarm_feed').integer('id', { primaryKey: true }).text('cursor').execute();
}
