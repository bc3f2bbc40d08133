/** Stacks, their resources and their events. */

import { Collection, type Named } from '../live/collection.ts';
import { type PageRequest, pageQuery } from '../live/use-loaded.ts';
import { type Call, call, Problem } from './http.ts';
import { own } from './session.ts';
import { keepingNumbers } from './written-number.ts';

export interface Stack extends Named {
  /** `CREATE_IN_PROGRESS`: what is done, and how it goes. */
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

export interface WholeStack extends Stack {
  readonly description: string;
  readonly parameters: Readonly<Record<string, string>>;
  readonly outputs: readonly Output[];
}

interface Told {
  readonly id: string;
  readonly stack_name: string;
  readonly stack_status: string;
  readonly stack_status_reason: string;
  readonly creation_time: string;
  readonly updated_time: string | null;
}

export const ask = <T>(path: string, options: Call = {}): Promise<T> =>
  call<T>(`/api/orchestration/v1/${own('project')}${path}`, options);

/** Both are wanted in the address of a stack. */
export type StackRef = Pick<Stack, 'id' | 'name'>;

export const pathOf = ({ name, id }: StackRef): string =>
  `/stacks/${encodeURIComponent(name)}/${id}`;

const stackOf = (told: Told): Stack => ({
  id: told.id,
  name: told.stack_name,
  status: told.stack_status,
  reason: told.stack_status_reason,
  created: told.creation_time,
  updated: told.updated_time,
});

export const stacks = new Collection<Stack>(async () =>
  (await ask<{ stacks: readonly Told[] }>('/stacks')).stacks.map(stackOf),
);

export async function findStack(place: StackRef): Promise<WholeStack> {
  const { stack } = await ask<{
    stack: Told & Pick<WholeStack, 'description' | 'parameters'> & Partial<WholeStack>;
  }>(pathOf(place));
  // The API goes on showing a stack for a while after it has gone.
  if (stack.stack_status === 'DELETE_COMPLETE') throw new Problem('', { status: 404 });
  const { description, parameters, outputs = [] } = stack;
  return {
    ...stackOf(stack),
    description: said(description),
    parameters,
    outputs: outputs.map((one) => ({ ...one, description: said(one.description) })),
  };
}

/** What the API says where a template says nothing. */
const said = (description: string): string =>
  /^No description( given)?$/.test(description) ? '' : description;

export interface Resource {
  /** Its name in the template. */
  readonly id: string;
  readonly type: string;
  readonly status: string;
  readonly reason: string;
  /** What other services call it. */
  readonly physicalId: string;
  /** Names of those that must be there first. */
  readonly needs: readonly string[];
  /** The stack that it is, where it is one. */
  readonly within: StackRef | undefined;
}

interface ToldResource {
  readonly resource_name: string;
  readonly resource_type: string;
  readonly resource_status: string;
  readonly resource_status_reason: string;
  readonly physical_resource_id: string;
  readonly required_by: readonly string[];
  readonly links: readonly { readonly rel: string; readonly href: string }[];
}

export async function resourcesOf(place: StackRef): Promise<readonly Resource[]> {
  const { resources } = await ask<{ resources: readonly ToldResource[] }>(
    `${pathOf(place)}/resources`,
  );
  return resources.map((told) => ({
    id: told.resource_name,
    type: told.resource_type,
    physicalId: told.physical_resource_id,
    status: told.resource_status,
    reason: told.resource_status_reason,
    needs: resources
      .filter((other) => other.required_by.includes(told.resource_name))
      .map((other) => other.resource_name),
    within: placeIn(told.links.find(({ rel }) => rel === 'nested')?.href),
  }));
}

function placeIn(address: string | undefined): StackRef | undefined {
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
  place: StackRef,
  page: PageRequest<StackEvent>,
): Promise<readonly StackEvent[]> =>
  (
    await ask<{ events: readonly StackEvent[] }>(
      `${pathOf(place)}/events?sort_dir=desc&${pageQuery(page)}`,
    )
  ).events;

export const templateOf = (place: StackRef): Promise<unknown> =>
  ask(`${pathOf(place)}/template`, { reviver: keepingNumbers });

export const isUnderWay = ({ status }: Pick<Stack, 'status'>): boolean =>
  status.endsWith('IN_PROGRESS');

export type StackAction = 'cancel_update' | 'suspend' | 'resume' | 'check';

export async function actOn(place: StackRef, action: StackAction): Promise<void> {
  await ask(`${pathOf(place)}/actions`, { method: 'POST', body: { [action]: null } });
  stacks.touch();
}

export async function deleteStack(place: StackRef): Promise<void> {
  await ask(pathOf(place), { method: 'DELETE' });
  stacks.touch();
}
