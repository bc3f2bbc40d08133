/** Stacks, their resources and their events. */

import { Collection, type Named } from '../live/collection.ts';
import { type PageRequest, pageQuery } from '../live/use-loaded.ts';
import { type Call, call, Problem } from './http.ts';
import { sessionIdOf } from './session.ts';
import { keepingNumbers } from './written-number.ts';

export interface Stack extends Named {
  /** The action and its state, such as `CREATE_IN_PROGRESS`. */
  readonly status: string;
  readonly reason: string;
  readonly created: string;
  readonly updated: string | null;
}

export interface Output {
  readonly output_key: string;
  readonly output_value: unknown;
  readonly output_error?: string;
  readonly description: string;
}

export interface StackDetails extends Stack {
  readonly description: string;
  readonly parameters: Readonly<Record<string, string>>;
  readonly outputs: readonly Output[];
}

interface ApiRecord {
  readonly id: string;
  readonly stack_name: string;
  readonly stack_status: string;
  readonly stack_status_reason: string;
  readonly creation_time: string;
  readonly updated_time: string | null;
}

export const callOrchestration = <T>(path: string, options: Call = {}): Promise<T> =>
  call<T>(`/api/orchestration/v1/${sessionIdOf('project')}${path}`, options);

/** A stack's URL needs both the name and the ID. */
export type StackRef = Pick<Stack, 'id' | 'name'>;

export const pathOf = ({ name, id }: StackRef): string =>
  `/stacks/${encodeURIComponent(name)}/${id}`;

const stackOf = (record: ApiRecord): Stack => ({
  id: record.id,
  name: record.stack_name,
  status: record.stack_status,
  reason: record.stack_status_reason,
  created: record.creation_time,
  updated: record.updated_time,
});

export const stacks = new Collection<Stack>(async () =>
  (await callOrchestration<{ stacks: readonly ApiRecord[] }>('/stacks')).stacks.map(stackOf),
);

export async function findStack(ref: StackRef): Promise<StackDetails> {
  const { stack } = await callOrchestration<{
    stack: ApiRecord & Pick<StackDetails, 'description' | 'parameters'> & Partial<StackDetails>;
  }>(pathOf(ref));
  // The API still returns a deleted stack for a while.
  if (stack.stack_status === 'DELETE_COMPLETE') throw new Problem('', { status: 404 });
  const { description, parameters, outputs = [] } = stack;
  return {
    ...stackOf(stack),
    description: descriptionOf(description),
    parameters,
    outputs: outputs.map((one) => ({ ...one, description: descriptionOf(one.description) })),
  };
}

/** Drops the API's placeholder for a missing description. */
const descriptionOf = (description: string): string =>
  /^No description( given)?$/.test(description) ? '' : description;

export interface Resource {
  /** The resource's name in the template. */
  readonly id: string;
  readonly type: string;
  readonly status: string;
  readonly reason: string;
  /** The resource's ID in the service that owns it. */
  readonly physicalId: string;
  /** The names of the resource's dependencies. */
  readonly needs: readonly string[];
  readonly within: StackRef | undefined;
}

interface ResourceRecord {
  readonly resource_name: string;
  readonly resource_type: string;
  readonly resource_status: string;
  readonly resource_status_reason: string;
  readonly physical_resource_id: string;
  readonly required_by: readonly string[];
  readonly links: readonly { readonly rel: string; readonly href: string }[];
}

export async function resourcesOf(ref: StackRef): Promise<readonly Resource[]> {
  const { resources } = await callOrchestration<{ resources: readonly ResourceRecord[] }>(
    `${pathOf(ref)}/resources`,
  );
  return resources.map((record) => ({
    id: record.resource_name,
    type: record.resource_type,
    physicalId: record.physical_resource_id,
    status: record.resource_status,
    reason: record.resource_status_reason,
    needs: resources
      .filter((other) => other.required_by.includes(record.resource_name))
      .map((other) => other.resource_name),
    within: refIn(record.links.find(({ rel }) => rel === 'nested')?.href),
  }));
}

function refIn(address: string | undefined): StackRef | undefined {
  const [name, id] = address?.split('/').slice(-2) ?? [];
  return name === undefined || id === undefined
    ? undefined
    : { name: decodeURIComponent(name), id };
}

export interface StackEvent {
  readonly id: string;
  readonly event_time: string;
  readonly resource_name: string;
  readonly resource_status: string;
  readonly resource_status_reason: string;
}

/** The latest first. */
export const eventsOf = async (
  ref: StackRef,
  page: PageRequest<StackEvent>,
): Promise<readonly StackEvent[]> =>
  (
    await callOrchestration<{ events: readonly StackEvent[] }>(
      `${pathOf(ref)}/events?sort_dir=desc&${pageQuery(page)}`,
    )
  ).events;

export const templateOf = (ref: StackRef): Promise<unknown> =>
  callOrchestration(`${pathOf(ref)}/template`, { reviver: keepingNumbers });

export const isStackInProgress = ({ status }: Pick<Stack, 'status'>): boolean =>
  status.endsWith('IN_PROGRESS');

export type StackAction = 'cancel_update' | 'suspend' | 'resume' | 'check';

export async function runStackAction(ref: StackRef, action: StackAction): Promise<void> {
  await callOrchestration(`${pathOf(ref)}/actions`, { method: 'POST', body: { [action]: null } });
  stacks.touch();
}

export async function deleteStack(ref: StackRef): Promise<void> {
  await callOrchestration(pathOf(ref), { method: 'DELETE' });
  stacks.touch();
}
