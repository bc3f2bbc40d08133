/** Plans an update: the effect on each resource and its reason, without changing anything. */
import { isFailure } from '#common';
import type { Content } from '../core.ts';
import { readDefinition, withLine } from '../jobs/read-stack.ts';
import { compare, type PropertyChange } from '../plan/compare.ts';
import { currentOf } from '../plan/order.ts';
import { LiveResource } from '../resource-runtime/live-resource.ts';
import { propertiesPath } from '../resource-runtime/properties.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { withChange } from '../resource-runtime/state.ts';
import { typeOf } from '../resource-runtime/types.ts';
import { StackValues } from '../resource-runtime/values.ts';
import type { ResourceDefinition, StackDefinition } from '../template/definition.ts';
import { UnknownValue } from '../template/language.ts';
import { isLimit } from '../template/problem.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { ResourceType } from '../types/type.ts';
import { type Choice, choose } from '../workflows/choose.ts';
import { inheritedHashOf, nestedContent, persistentContent } from './content.ts';
import {
  cleanupLosses,
  type DataLoss,
  lossesOfDeletion,
  lossOf,
  nestedLosses,
  nestedView,
  prefixedLosses,
  uncertainLosses,
} from './losses.ts';
import type { StackView } from './view.ts';

export type Effect = 'create' | 'update' | 'replace' | 'delete' | 'none';

export interface PlannedChange {
  readonly name: string;
  readonly type: string;
  readonly effect: Effect;
  readonly physicalId: string | null;
  readonly changes: readonly PropertyChange[];
  readonly reason: string | undefined;
  /** Why the update would fail at this resource, or at one nested in it. */
  readonly refusal: string | undefined;
  readonly losses: readonly DataLoss[];
}

interface Planning {
  readonly view: StackView;
  readonly definition: StackDefinition;
  readonly content: Content;
  readonly token: string;
  readonly surroundings: string;
}

interface Foreseen {
  readonly type: ResourceType;
  readonly after: ValueMap;
  readonly unknown: ReadonlySet<string>;
}

export async function planChanges(
  known: StackView,
  definition: StackDefinition,
  content: Content,
  token: string,
): Promise<PlannedChange[]> {
  // The plan is for an ordinary update, even if the last revision was a rollback.
  const view = { ...known, content: persistentContent(known.content) };
  const planning = { view, definition, content, token, surroundings: inheritedHashOf(content) };
  const planned = new Map<string, PlannedChange>();
  const returning = new Map<string, ResourceRecord>();
  const valuesNow = () => {
    const back = [...returning.values()].map((one) => withChange(one, { is_current: 1 }));
    return new StackValues(
      { ...view, records: [...view.records, ...back] },
      token,
      (name, what) => {
        const { effect, changes = [] } = planned.get(name) ?? {};
        if (returning.has(name)) return what === 'attribute' && changes.length > 0;
        return (
          effect === 'create' ||
          effect === 'replace' ||
          (what === 'attribute' && effect === 'update')
        );
      },
    );
  };
  let values = valuesNow();
  for (const resource of inOrder(definition)) {
    const { change, chosen } = await plan(planning, values, resource);
    planned.set(resource.name, change);
    if (chosen === undefined || chosen.isCurrent) continue;
    returning.set(resource.name, chosen);
    values = valuesNow();
  }
  const all = [...planned.values()];
  for (const resource of view.records) {
    const stays = resource.isCurrent
      ? planned.has(resource.name)
      : returning.get(resource.name)?.id === resource.id;
    if (stays) continue;
    const losses = await lossesOfDeletion(view, resource);
    if (resource.isCurrent || losses.length > 0) all.push(deletionOf(resource, losses));
  }
  return all;
}

const deletionOf = (
  { name, row, isCurrent }: ResourceRecord,
  losses: DataLoss[],
): PlannedChange => ({
  name,
  type: row.type,
  effect: 'delete',
  physicalId: row.physical_id,
  changes: [],
  reason: isCurrent ? 'Removed from the template' : 'An earlier update replaced it',
  refusal: undefined,
  losses,
});

function inOrder({ resources }: StackDefinition): ResourceDefinition[] {
  const ordered = new Map<string, ResourceDefinition>();
  const visit = (resource: ResourceDefinition | undefined): void => {
    if (resource === undefined || ordered.has(resource.name)) return;
    for (const name of resource.requires) visit(resources.get(name));
    ordered.set(resource.name, resource);
  };
  for (const resource of resources.values()) visit(resource);
  return [...ordered.values()];
}

async function plan(
  planning: Planning,
  values: StackValues,
  resource: ResourceDefinition,
): Promise<{ readonly change: PlannedChange; readonly chosen?: ResourceRecord }> {
  const { view, definition, content } = planning;
  const { name, standsFor } = resource;
  const current = currentOf(view.records).get(name);
  const identity = { name, type: resource.type, physicalId: current?.row.physical_id ?? null };
  const harmless = { ...identity, changes: [], reason: undefined, refusal: undefined, losses: [] };
  try {
    if (resource.externalId !== null)
      return { change: { ...harmless, effect: current === undefined ? 'create' : 'none' } };
    const foreseen = await foresee(planning, values, resource);
    const { type, after, unknown } = foreseen;
    if (current === undefined) {
      const { changes } = compare(type, {}, after, unknown);
      return {
        change: { ...harmless, effect: 'create', changes, reason: 'Added to the template' },
      };
    }
    const choice = await choose(view, current, {
      type,
      standsFor,
      properties: after,
      unknown,
      surroundings: planning.surroundings,
      converges: content.converge === true,
    });
    const { resource: record, judged } = choice;
    const { effect, changes, reason } = judged;
    const change = {
      ...identity,
      effect,
      changes,
      reason,
      ...(await harmOf(planning, choice, foreseen)),
    };
    if (record.isCurrent || judged.refusal !== undefined) return { change };
    const back = `It returns to ${record.row.physical_id}, which an earlier update replaced`;
    const losses = [...(await lossesOfDeletion(view, current)), ...change.losses];
    return { change: { ...change, effect: 'replace', reason: back, losses }, chosen: record };
  } catch (error) {
    throw await withLine(view, definition, error);
  }
}

async function foresee(
  { definition, content }: Planning,
  values: StackValues,
  resource: ResourceDefinition,
): Promise<Foreseen> {
  const type = typeOf(resource, content.files);
  const unknown = new Set<string>();
  const resolved: Record<string, Value> = {};
  for (const [property, value] of Object.entries(resource.properties))
    try {
      const path = [...propertiesPath(resource.name), property];
      resolved[property] = await values.resolve(value, path, definition);
    } catch (error) {
      if (!(error instanceof UnknownValue)) throw error;
      unknown.add(property);
    }
  return { type, after: await values.checked(type, resource, resolved, unknown), unknown };
}

type Harm = Pick<PlannedChange, 'losses' | 'refusal'>;

async function harmOf(planning: Planning, choice: Choice, foreseen: Foreseen): Promise<Harm> {
  const { view } = planning;
  const { resource, judged } = choice;
  const { effect, changes, refusal, reason } = judged;
  const { type, after } = foreseen;
  const known = changes.filter((one) => one.after !== undefined);
  if (refusal !== undefined) return { refusal, losses: [] };
  if (effect === 'none') return { refusal, losses: await cleanupLosses(view, resource) };
  if (effect === 'replace') {
    const isSameType = resource.row.stands_for === type.name;
    const isPreserved =
      isSameType && type.holds?.isTakenOver?.(resource.state.applied ?? {}, after);
    const losses = isPreserved === true ? [] : await lossesOfDeletion(view, resource);
    const isCertain = reason !== undefined || known.some(({ replaces }) => replaces);
    return { refusal, losses: isCertain ? losses : uncertainLosses(losses) };
  }
  if (type.visit !== undefined) return await harmWithin(planning, resource, foreseen);
  const { holds } = type;
  if (holds === undefined) return { refusal, losses: [] };
  const overwritten = (some: readonly PropertyChange[]) =>
    holds.overwritten?.(
      resource.state.applied ?? {},
      after,
      some.map(({ property }) => property),
    );
  const losses = lossOf(view, resource, holds, overwritten(changes));
  return { refusal, losses: overwritten(known) === undefined ? uncertainLosses(losses) : losses };
}

/** Plans the nested stack. If its inputs are not known yet, any of its data may be lost. */
async function harmWithin(
  { view, content, token }: Planning,
  resource: ResourceRecord,
  { type, after, unknown }: Foreseen,
): Promise<Harm> {
  const { core, stack, records: siblings } = view;
  const nested = await nestedView(view, resource);
  if (nested === undefined) return { refusal: undefined, losses: [] };
  const around = { core, stack, siblings, content, token };
  const live = new LiveResource(resource, around, after, resource.state.applied ?? {});
  const spec =
    unknown.size > 0
      ? undefined
      : ((await type.nestedStackAfterUpdate?.(live)) ?? type.nestedStack?.(after));
  if (spec === undefined)
    return { refusal: undefined, losses: uncertainLosses(await nestedLosses(view, resource)) };
  try {
    const within = nestedContent(content, spec, resource.name, 'UPDATE');
    const definition = await readDefinition(nested, within);
    const changes = await planChanges(nested, definition, within, token);
    const refused = changes.find((one) => one.refusal !== undefined);
    const losses = changes.flatMap((one) => one.losses);
    return {
      refusal: refused && `resources.${refused.name}: ${refused.refusal}`,
      losses: prefixedLosses(resource.name, losses),
    };
  } catch (error) {
    if (!isFailure(error, 'invalid') || isLimit(error)) throw error;
    return { refusal: error.message, losses: [] };
  }
}
