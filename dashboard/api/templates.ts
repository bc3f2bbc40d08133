/** Validates, previews and applies templates. */
import type { Call, Method } from './http.ts';
import type { Parameters, StackInput } from './stack-input.ts';
import { ask, pathOf, type StackRef, stacks } from './stacks.ts';

/** Errors are expected while the user is typing. */
const asked = (method: Method, body: unknown): Call => ({ method, body, mayBeRefused: true });

export const parametersOf = async (wanted: StackInput): Promise<Parameters> =>
  (await ask<{ Parameters: Parameters }>('/validate', asked('POST', wanted))).Parameters;

export type Effect = 'create' | 'update' | 'replace' | 'delete';

export interface DataLoss {
  /** With the nested stacks that it is in. */
  readonly resource: string;
  readonly certain: boolean;
  /** 0 if it cannot be restored. */
  readonly restorable_seconds: number;
}

export interface PropertyChange {
  readonly property: string;
  readonly before: unknown;
  /** Missing if it is known only after the update. */
  readonly after?: unknown;
  readonly replaces: boolean;
}

export interface Change {
  readonly effect: Effect;
  readonly resource: string;
  readonly type: string;
  readonly reason: string | null;
  readonly properties: readonly PropertyChange[];
  /** Why the update would fail here. */
  readonly refusal: string | null;
  readonly losses: readonly DataLoss[];
}

interface ToldChange {
  readonly resource_name: string;
  readonly resource_type: string;
  readonly reason: string | null;
  readonly property_changes: readonly PropertyChange[];
  readonly refusal: string | null;
  readonly data_loss: readonly DataLoss[];
}

type Lists = 'added' | 'updated' | 'replaced' | 'deleted' | 'unchanged';
const effects: readonly (readonly [Lists, Effect])[] = [
  ['deleted', 'delete'],
  ['replaced', 'replace'],
  ['updated', 'update'],
  // An unchanged nested stack may still delete what a failed update had replaced in it.
  ['unchanged', 'update'],
  ['added', 'create'],
];

/** What would happen to a stack that is there; what takes something away comes first. */
export async function changesOf(place: StackRef, wanted: StackInput): Promise<readonly Change[]> {
  const path = `${pathOf(place)}/preview`;
  const { resource_changes: lists } = await ask<{
    resource_changes: Readonly<Record<Lists, readonly ToldChange[]>>;
  }>(path, asked('PATCH', wanted));
  return effects.flatMap(([list, effect]) =>
    lists[list]
      .filter((told) => list !== 'unchanged' || told.data_loss.length > 0)
      .map((told) => ({
        effect,
        resource: told.resource_name,
        type: told.resource_type,
        reason: told.reason,
        properties: told.property_changes,
        refusal: told.refusal,
        losses: told.data_loss,
      })),
  );
}

export async function changeStack(place: StackRef, wanted: StackInput): Promise<void> {
  await ask(pathOf(place), { method: 'PATCH', body: wanted });
  stacks.touch();
}

/** What would be made. */
export async function previewStack(name: string, wanted: StackInput): Promise<readonly Change[]> {
  const body = { ...wanted, stack_name: name };
  const { stack } = await ask<{
    stack: { resources: readonly Pick<ToldChange, 'resource_name' | 'resource_type'>[] };
  }>('/stacks/preview', asked('POST', body));
  return stack.resources.map((told) => ({
    effect: 'create',
    resource: told.resource_name,
    type: told.resource_type,
    reason: null,
    properties: [],
    refusal: null,
    losses: [],
  }));
}

export async function createStack(name: string, wanted: StackInput): Promise<StackRef> {
  const body = { ...wanted, stack_name: name };
  const { stack } = await ask<{ stack: { id: string } }>('/stacks', { method: 'POST', body });
  stacks.touch();
  return { id: stack.id, name };
}
