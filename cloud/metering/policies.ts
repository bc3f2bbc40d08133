/** Gnocchi's policy rules, except that writes need the role `member`. */
import type { PolicyRules } from '#core/api';

const mayRead = 'rule:admin_or_service or rule:creator or rule:resource_owner';
const mayReadMetric = 'rule:admin_or_service or rule:creator or rule:metric_owner';
const mayChange = 'rule:admin_or_service or (role:member and rule:creator)';
const anybody = '@';

export const meteringRules: PolicyRules = {
  context_is_admin: 'role:admin',
  admin_or_service: 'role:admin or role:service',
  creator: 'user:%(creator)s or project_id:%(created_by_project_id)s',
  resource_owner: 'project_id:%(project_id)s',
  metric_owner: 'project_id:%(resource.project_id)s',

  'get status': 'role:admin',

  'create resource': 'role:admin or role:service or role:member',
  'create resource of others': 'rule:admin_or_service',
  'get resource': mayRead,
  'update resource': mayChange,
  'delete resource': mayChange,
  'delete resources': mayChange,
  'list resource': mayRead,
  'search resource': mayRead,

  'create resource type': 'rule:admin_or_service',
  'get resource type': anybody,
  'update resource type': 'rule:admin_or_service',
  'delete resource type': 'role:admin',
  'list resource type': anybody,

  'create archive policy': 'rule:admin_or_service',
  'get archive policy': anybody,
  'update archive policy': 'role:admin',
  'delete archive policy': 'role:admin',
  'list archive policy': anybody,
  'create archive policy rule': 'role:admin',
  'get archive policy rule': anybody,
  'update archive policy rule': 'role:admin',
  'delete archive policy rule': 'role:admin',
  'list archive policy rule': anybody,

  'create metric': 'role:admin or role:service or role:member',
  'get metric': mayReadMetric,
  'delete metric': mayChange,
  'list metric': mayReadMetric,
  'search metric': mayReadMetric,
  'get measures': mayReadMetric,
  'post measures': mayChange,
};
