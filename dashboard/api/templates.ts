/** Validates, previews and applies templates. */
import type { Call, Method } from './http.ts';
import type { Parameters, StackInput } from './stack-input.ts';
import { callOrchestration, pathOf, type StackRef, stacks } from './stacks.ts';

/** Errors are expected while the user is typing. */
const draftCall = (method: Method, body: unknown): Call => ({ method, body, mayBeRefused: true });

export const parametersOf = async (input: StackInput): Promise<Parameters> =>
  (await callOrchestration<{ Parameters: Parameters }>('/validate', draftCall('POST', input)))
    .Parameters;

export type Effect = 'create' | 'update' | 'replace' | 'delete';

export interface DataLoss {
  /** Prefixed with the nested stacks that contain the resource. */
  readonly resource: string;
  readonly certain: boolean;
  /** 0 if the resource cannot be restored. */
  readonly restorable_seconds: number;
}

export interface PropertyChange {
  readonly property: string;
  readonly before: unknown;
  /** Missing if the value is known only after the update. */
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

interface ChangeRecord {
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

/** Previews an update, with destructive changes first. */
export async function changesOf(ref: StackRef, input: StackInput): Promise<readonly Change[]> {
  const path = `${pathOf(ref)}/preview`;
  const { resource_changes: lists } = await callOrchestration<{
    resource_changes: Readonly<Record<Lists, readonly ChangeRecord[]>>;
  }>(path, draftCall('PATCH', input));
  return effects.flatMap(([list, effect]) =>
    lists[list]
      .filter((record) => list !== 'unchanged' || record.data_loss.length > 0)
      .map((record) => ({
        effect,
        resource: record.resource_name,
        type: record.resource_type,
        reason: record.reason,
        properties: record.property_changes,
        refusal: record.refusal,
        losses: record.data_loss,
      })),
  );
}

export async function changeStack(ref: StackRef, input: StackInput): Promise<void> {
  await callOrchestration(pathOf(ref), { method: 'PATCH', body: input });
  stacks.touch();
}

export async function previewStack(name: string, input: StackInput): Promise<readonly Change[]> {
  const body = { ...input, stack_name: name };
  const { stack } = await callOrchestration<{
    stack: { resources: readonly Pick<ChangeRecord, 'resource_name' | 'resource_type'>[] };
  }>('/stacks/preview', draftCall('POST', body));
  return stack.resources.map((record) => ({
    effect: 'create',
    resource: record.resource_name,
    type: record.resource_type,
    reason: null,
    properties: [],
    refusal: null,
    losses: [],
  }));
}

export async function createStack(name: string, input: StackInput): Promise<StackRef> {
  const body = { ...input, stack_name: name };
  const { stack } = await callOrchestration<{ stack: { id: string } }>('/stacks', {
    method: 'POST',
    body,
  });
  stacks.touch();
  return { id: stack.id, name };
}
