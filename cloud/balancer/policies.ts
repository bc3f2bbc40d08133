/** Octavia's policy rules. They accept Keystone's default roles as well as Octavia's own. */
import type { PolicyRules } from '#core/api';

export const ruleOf = (resource: string, action: string): string =>
  `os_load-balancer_api:${resource}:${action}`;

function rules(resources: string, actions: string, level: string): PolicyRules {
  const names = resources
    .split(' ')
    .flatMap((resource) => actions.split(' ').map((action) => ruleOf(resource, action)));
  return Object.fromEntries(names.map((name) => [name, `rule:load-balancer:${level}`]));
}

const owned = 'loadbalancer listener pool member healthmonitor l7policy l7rule';

export const balancerRules: PolicyRules = {
  'load-balancer:admin': 'role:admin or role:load-balancer_admin',
  'load-balancer:owner': 'project_id:%(project_id)s',
  'load-balancer:write':
    'rule:load-balancer:admin or (rule:load-balancer:owner and (role:member or role:load-balancer_member))',
  'load-balancer:read-global':
    'rule:load-balancer:admin or role:load-balancer_global_observer or (role:reader and system_scope:all)',
  'load-balancer:read':
    'rule:load-balancer:write or rule:load-balancer:read-global or (rule:load-balancer:owner and (role:reader or role:load-balancer_observer))',
  ...rules(`${owned} quota flavor availability-zone`, 'get_all get_one', 'read'),
  ...rules(`${owned} quota`, 'get_all-global', 'read-global'),
  ...rules(owned, 'post put delete', 'write'),
  ...rules('loadbalancer listener', 'get_stats', 'read'),
  ...rules('loadbalancer', 'get_status', 'read'),
  ...rules('loadbalancer amphora', 'put_failover', 'admin'),
  ...rules('quota', 'get_defaults', 'read'),
  ...rules('quota', 'put delete', 'admin'),
  ...rules('provider', 'get_all', 'read'),
  ...rules('provider-flavor provider-availability-zone', 'get_all', 'admin'),
  ...rules('flavor flavor-profile', 'post put delete', 'admin'),
  ...rules('flavor-profile availability-zone-profile amphora', 'get_all get_one', 'admin'),
};
