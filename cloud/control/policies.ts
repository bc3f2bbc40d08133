/** Policy rules of the control API: projects access their own records, administrators all. */
import type { PolicyRules } from '#cloud/api';

const own = (role: string) => `(role:${role} and project_id:%(target.project_id)s)`;

export const controlRules: PolicyRules = {
  admin_required: 'role:admin',
  'operation:list': 'rule:admin_required or role:reader',
  'operation:list_all': 'rule:admin_required',
  'operation:get': `rule:admin_required or ${own('reader')}`,
  'operation:cancel': `rule:admin_required or ${own('member')}`,
  'event:list': 'rule:admin_required or role:reader',
  'event:list_all': 'rule:admin_required',
  'audit:list': 'rule:admin_required',
  'log:list': 'rule:admin_required',
  'usage:list': 'rule:admin_required or role:reader',
  'usage:list_all': 'rule:admin_required',
  'bucket_access:list': 'rule:admin_required or role:member',
  'bucket_access:list_users': 'rule:admin_required',
  'bucket_code:set': 'rule:admin_required',
  'bucket_restore:get': 'rule:admin_required or role:reader',
  'bucket_restore:start': 'rule:admin_required or role:member',
  'bucket_restore:cancel': 'rule:admin_required or role:member',
  'search:own': 'rule:admin_required or role:reader',
  'search:all': 'rule:admin_required',
  'replication:get': 'rule:admin_required or role:reader',
  // Read access to the cluster reveals paths and addresses, but no secrets.
  'cloud:get': 'rule:admin_required',
  'device:add': 'rule:admin_required',
  'disk:add': 'rule:device:add and rule:ring:apply',
  'ring:plan': 'rule:admin_required',
  'ring:apply': 'rule:admin_required',
  'ring:pause': 'rule:admin_required',
  'ring:resume': 'rule:admin_required',
  'ring:undo': 'rule:admin_required',
  'node:add': 'rule:admin_required',
  'node:remove': 'rule:admin_required',
  // A cluster member gets every key, and the admin of any project can grant itself any role.
  'member:invite': '!',
  'machine:maintenance': 'rule:admin_required',
  'region:list': '',
  'region:update': 'rule:admin_required',
  'region:verify': 'rule:admin_required',
  'region:remove': 'rule:admin_required',
  'host:add': 'rule:admin_required',
  'host:update': 'rule:admin_required',
  'host:empty': 'rule:admin_required',
  'host:remove': 'rule:admin_required',
};
