/** Policy rules, as Heat's secure defaults: members change their project's stacks, readers read. */
import type { PolicyRules } from '#core/api';

const member = 'role:member and project_id:%(project_id)s';
const reader = 'role:reader and project_id:%(project_id)s';

const named = (names: readonly string[], rule: string): PolicyRules =>
  Object.fromEntries(names.map((name) => [name, rule]));

const ofStacks = (names: readonly string[], rule: string): PolicyRules =>
  Object.fromEntries(names.map((name) => [`stacks:${name}`, rule]));

export const stackRules: PolicyRules = {
  ...ofStacks(['index', 'detail', 'show', 'template', 'environment', 'files', 'lookup'], reader),
  ...ofStacks(['list_outputs', 'show_output', 'list_snapshots', 'show_snapshot'], reader),
  ...ofStacks(['list_resource_types', 'list_template_versions', 'list_template_functions'], reader),
  ...ofStacks(['resource_schema', 'generate_template'], reader),
  ...ofStacks(['create', 'update', 'update_patch', 'delete'], member),
  ...ofStacks(['preview', 'preview_update', 'preview_update_patch'], member),
  ...ofStacks(['abandon', 'export', 'validate_template'], member),
  ...ofStacks(['snapshot', 'delete_snapshot', 'restore_snapshot'], member),
  'stacks:global_index': 'role:admin',
  ...named(
    ['resource:index', 'resource:show', 'resource:metadata', 'events:index', 'events:show'],
    reader,
  ),
  'resource:signal': `(${member}) or (role:heat_stack_user and project_id:%(project_id)s)`,
  'resource:mark_unhealthy': member,
  ...named(['actions:action'], member),
  'build_info:build_info': reader,
  ...named(['software_configs:index', 'software_configs:show'], reader),
  ...named(['software_configs:create', 'software_configs:delete'], member),
  software_deployments: member,
  'service:index': 'role:admin',
};
