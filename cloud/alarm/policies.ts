/** Policy rules, as in Aodh. */
import type { PolicyRules } from '#core/api';

const mayRead = 'rule:project_reader_or_admin';
const mayChange = 'rule:project_member_or_admin';

export const alarmRules: PolicyRules = {
  context_is_admin: 'role:admin',
  project_reader: 'role:reader and project_id:%(project_id)s',
  project_member: 'role:member and project_id:%(project_id)s',
  project_reader_or_admin: 'rule:project_reader or rule:context_is_admin',
  project_member_or_admin: 'rule:project_member or rule:context_is_admin',

  'telemetry:get_alarm': mayRead,
  'telemetry:get_alarms': mayRead,
  'telemetry:get_alarms:all_projects': 'rule:context_is_admin',
  'telemetry:query_alarm': mayRead,
  'telemetry:create_alarm': mayChange,
  'telemetry:change_alarm': mayChange,
  'telemetry:delete_alarm': mayChange,
  'telemetry:get_alarm_state': mayRead,
  'telemetry:change_alarm_state': mayChange,
  'telemetry:alarm_history': mayRead,
  'telemetry:query_alarm_history': mayRead,
  'telemetry:get_quotas': mayRead,
  'telemetry:update_quotas': 'rule:context_is_admin',
  'telemetry:delete_quotas': 'rule:context_is_admin',
};
