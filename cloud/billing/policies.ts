/** Policy rules: CloudKitty's for reports. Only operators set prices and issue invoices. */
import type { PolicyRules } from '#core/api';

const mayRead = 'rule:project_reader_or_admin';

export const billingRules: PolicyRules = {
  context_is_admin: 'role:admin',
  project_reader_api: 'role:reader and project_id:%(project_id)s',
  project_member_or_admin: '(role:member and project_id:%(project_id)s) or rule:context_is_admin',
  project_reader_or_admin: 'rule:project_reader_api or rule:context_is_admin',

  'report:list_tenants': 'role:admin',
  'report:get_summary': mayRead,
  'report:get_total': mayRead,
  'storage:list_data_frames': mayRead,
  'summary:get_summary': mayRead,
  'dataframes:get': mayRead,
  'scope:get_state': 'role:admin',
  'rating:quote': '@',
  'rating:list_modules': 'role:admin',
  'rating:get_module': 'role:admin',
  'rating:update_module': 'role:admin',
  'info:list_metrics_info': '@',
  'info:get_metric_info': '@',
  'info:get_config': '@',

  'price-book:get': '@',
  'price-book:create': 'role:admin',
  'price-book:update': 'role:admin',
  'price-book:delete': 'role:admin',
  'invoice:get': mayRead,
  'invoice:create': 'role:admin',
  'invoice:correct': 'role:admin',
  'budget:get': mayRead,
  'budget:set': 'rule:project_member_or_admin',
  'budget:all_projects': 'role:admin',
  'customer:get': mayRead,
  'customer:set': 'role:admin',
  'credit:get': mayRead,
  'credit:set': 'role:admin',
};
