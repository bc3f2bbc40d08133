/** The API representations of stacks, resources and events. */

import { messageOf } from '#common';
import type { Request } from './caller.ts';
import type { ResourceRecord } from './resource-runtime/resource-record.ts';
import type { StackValues } from './resource-runtime/values.ts';
import { reasonOf, statusOf } from './stack-model/status.ts';
import type { StackView } from './stack-model/view.ts';
import type { StackEventRow, StackRow } from './tables.ts';
import type { OutputDefinition, ResourceDefinition } from './template/definition.ts';
import type { Environment } from './template/environment.ts';
import { UnknownValue } from './template/language.ts';
import { parameterText } from './template/parameters.ts';
import { textOf } from './template/value.ts';
import type { Value, ValueMap } from './template/value-types.ts';
import { timeOf } from './time-of.ts';
import { displayedStatus } from './workflows/hooks.ts';

type Base = Pick<Request, 'baseUrl'>;

const timeOrNull = (us: number | null) => (us === null ? null : timeOf(us));

export const stackPath = ({
  project_id: project,
  name,
  id,
}: Pick<StackRow, 'project_id' | 'name' | 'id'>): string =>
  `/v1/${project}/stacks/${encodeURIComponent(name)}/${id}`;

export const linkTo = ({ baseUrl }: Base, path: string, rel = 'self') => ({
  href: `${baseUrl}${path}`,
  rel,
});

const tagsOf = ({ tags_json: tags }: StackRow): string[] | null => {
  const all = JSON.parse(tags) as string[];
  return all.length === 0 ? null : all;
};

export const stackSummary = (request: Base, stack: StackRow, withProject = false) => ({
  id: stack.id,
  links: [linkTo(request, stackPath(stack))],
  ...(withProject ? { project: stack.project_id } : {}),
  stack_name: stack.name,
  description: '',
  stack_status: `${stack.action}_${statusOf(stack)}`,
  stack_status_reason: reasonOf(stack),
  creation_time: timeOf(stack.created_at_us),
  updated_time: timeOrNull(stack.updated_at_us),
  deletion_time: timeOrNull(stack.deleted_at_us),
  stack_owner: stack.user_name,
  parent: stack.parent_id,
  stack_user_project_id: stack.project_id,
  tags: tagsOf(stack),
});

export const stackDetail = (
  request: Base,
  { stack, definition }: Pick<StackView, 'stack' | 'definition'>,
) => {
  const { template, parameters } = definition;
  const shown = [...parameters].map(([name, value]) => {
    const declared = template.parameters.get(name);
    return [name, declared === undefined ? textOf(value) : parameterText(declared, value)];
  });
  const hidden = new Set(['OS::region']);
  return {
    ...stackSummary(request, stack),
    description: template.description,
    template_description: template.description,
    parameters: Object.fromEntries(shown.filter(([name = '']) => !hidden.has(name))),
    capabilities: [],
    notification_topics: [],
    disable_rollback: stack.rollback === 0,
    timeout_mins: stack.timeout_mins === null ? null : Number(stack.timeout_mins),
  };
};

interface OutputView {
  readonly output_key: string;
  readonly description: string;
  readonly output_value: Value;
  readonly output_error?: string;
}

export async function outputOf(values: StackValues, output: OutputDefinition): Promise<OutputView> {
  const summary = { output_key: output.name, description: output.description };
  try {
    return {
      ...summary,
      output_value: await values.resolve(output.value, ['outputs', output.name, 'value']),
    };
  } catch (error) {
    // An output that is not known yet is null. Any other failure is reported as `output_error`.
    return {
      ...summary,
      output_value: null,
      ...(error instanceof UnknownValue ? {} : { output_error: messageOf(error) }),
    };
  }
}

export const resourcePath = (stack: StackRow, name: string): string =>
  `${stackPath(stack)}/resources/${encodeURIComponent(name)}`;

export interface ResourceParts {
  readonly attributes?: ValueMap;
  readonly nested?: StackRow | undefined;
  readonly requiredBy: readonly string[];
  readonly description?: string;
}

export const resourceView = (
  request: Base,
  stack: StackRow,
  resource: ResourceRecord,
  parts: ResourceParts,
) => resourceFields(request, stack, resource.row, displayedStatus(resource), parts);

/** A resource that has not started, because it waits for its dependencies. */
export const pendingResourceView = (
  request: Base,
  stack: StackRow,
  { name, type, description }: ResourceDefinition,
  requiredBy: readonly string[],
) => {
  const at = stack.updated_at_us ?? stack.created_at_us;
  const row = { name, type, physical_id: null, reason: '', created_at_us: at, updated_at_us: at };
  const state = { action: 'INIT', status: 'COMPLETE' } as const;
  return resourceFields(request, stack, row, state, { requiredBy, description });
};

type ShownRow = Pick<
  ResourceRecord['row'],
  'name' | 'type' | 'physical_id' | 'reason' | 'created_at_us' | 'updated_at_us'
>;

const resourceFields = (
  request: Base,
  stack: StackRow,
  row: ShownRow,
  { action, status }: { readonly action: string; readonly status: string },
  parts: ResourceParts,
) => ({
  resource_name: row.name,
  logical_resource_id: row.name,
  physical_resource_id: row.physical_id ?? '',
  resource_type: row.type,
  resource_status: `${action}_${status}`,
  resource_status_reason: row.reason,
  creation_time: timeOf(row.created_at_us),
  updated_time: timeOf(row.updated_at_us),
  required_by: parts.requiredBy,
  links: [
    linkTo(request, resourcePath(stack, row.name)),
    linkTo(request, stackPath(stack), 'stack'),
    ...(parts.nested === undefined ? [] : [linkTo(request, stackPath(parts.nested), 'nested')]),
  ],
  ...(stack.parent_resource === null ? {} : { parent_resource: stack.parent_resource }),
  ...(parts.description === undefined ? {} : { description: parts.description }),
  ...(parts.attributes === undefined ? {} : { attributes: parts.attributes }),
});

export const eventView = (
  request: Base,
  stack: StackRow,
  event: StackEventRow,
  detail?: Value,
) => ({
  id: event.id,
  event_time: timeOf(event.at_us),
  resource_name: event.resource_name,
  logical_resource_id: event.resource_name,
  resource_status: `${event.action}_${event.status}`,
  resource_status_reason: event.reason,
  physical_resource_id: event.physical_id,
  links: [
    linkTo(request, `${resourcePath(stack, event.resource_name)}/events/${event.id}`),
    linkTo(request, resourcePath(stack, event.resource_name), 'resource'),
    linkTo(request, stackPath(stack), 'stack'),
  ],
  ...(detail === undefined ? {} : { resource_type: event.type, resource_properties: detail }),
});

/** The registry always includes `resources`, even if it is empty. */
export const environmentView = (environment: Environment) => ({
  parameters: environment.parameters,
  parameter_defaults: environment.parameter_defaults,
  resource_registry: { resources: {}, ...environment.resource_registry },
  event_sinks: environment.event_sinks,
});

/** Heat's response to an asynchronous change. openstacksdk cannot read a body of `null`. */
export const accepted = {
  status: 202,
  body: {
    code: '202 Accepted',
    title: 'Accepted',
    message: 'The request is accepted for processing.',
  },
} as const;
