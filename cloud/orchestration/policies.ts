/** Policy rules, as Heat's secure defaults: members change their project's stacks, readers read. */
import type { PolicyRules } from '#cloud/api';

const member = 'role:member and project_id:%(project_id)s';
const reader = 'role:reader and project_id:%(project_id)s';

const named = (names: readonly string[], rule: string): PolicyRules =>
  Object.fromEntries(names.map((name) => [name, rule]));

export const stackRules: PolicyRules = {
  ...named(
    ['index', 'detail', 'show', 'template', 'environment', 'files', 'lookup'].map(
      (name) => `stacks:${name}`,
    ),
    reader,
  ),
  ...named(
    [
      ...['list_outputs', 'show_output', 'list_snapshots', 'show_snapshot', 'list_resource_types'],
      ...[
        'list_template_versions',
        'list_template_functions',
        'resource_schema',
        'generate_template',
      ],
    ].map((name) => `stacks:${name}`),
    reader,
  ),
  ...named(
    [
      ...[
        'create',
        'update',
        'update_patch',
        'delete',
        'preview',
        'preview_update',
        'preview_update_patch',
      ],
      ...[
        'abandon',
        'export',
        'validate_template',
        'snapshot',
        'delete_snapshot',
        'restore_snapshot',
      ],
    ].map((name) => `stacks:${name}`),
    member,
  ),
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
