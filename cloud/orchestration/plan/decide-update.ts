/** Decides how a revision changes an existing resource. Plans and updates share this rule. */

import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import { at, isEqual, isList, isMap, textOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import { resourceTypes } from '../types/all.ts';
import type { Configs, ResourceType } from '../types/type.ts';
import { type Comparison, compare, type PropertyChange } from './compare.ts';

export interface DesiredResource {
  readonly type: ResourceType;
  /** The type after the resource registry is applied. */
  readonly standsFor: string;
  readonly properties: ValueMap;
  readonly unknown?: ReadonlySet<string>;
  /** For a nested stack: a hash of the files and the environment. */
  readonly surroundings: string;
  readonly find: Configs['find'];
  /** In a rollback, an update in place is reverted in place, regardless of update policies. */
  readonly isUndoing?: boolean;
}

export interface UpdateDecision extends Comparison {
  readonly reason: string | undefined;
  /** Why the change cannot be made. The resource then stays as it is. */
  readonly refusal: string | undefined;
  /** Properties that may differ from their applied value, and are set again. */
  readonly unsure: readonly string[];
}

/** In a nested stack's data: the hash of the files and environment that it was built with. */
export const inheritedHashKey = 'surroundings';

/** In the progress of a check: the current values of drifted properties. */
export const driftKey = 'drift';

/** In the progress of a check. It is absent if a user marked the resource unhealthy. */
export const checkedKey = 'isChecked';

/** In the progress of an update: the properties to set again (`unsure`). */
export const reapplyKey = 'unsure';

export const driftOf = ({ status, action, state }: ResourceRecord): ValueMap => {
  const drift = status === 'FAILED' && action === 'CHECK' ? at(state.progress, driftKey) : {};
  return isMap(drift) ? drift : {};
};

export async function decideUpdate(
  current: ResourceRecord,
  target: DesiredResource,
): Promise<UpdateDecision> {
  const { type, properties, unknown, isUndoing = false } = target;
  const { row, state, status } = current;
  const isStack = type.visit !== undefined;
  const drift = driftOf(current);
  const before = state.applied ?? (isStack ? state.wanted : {});
  const rules = isUndoing ? { ...type, replaces: undefined } : type;
  const compared = compare(rules, { ...before, ...drift }, properties, unknown);
  const unsure = unsureOf(current, type);
  const changes = [...compared.changes, ...reapplied(current, unsure, compared, properties)];
  const as = (effect: Comparison['effect'], reason?: string, refusal?: string): UpdateDecision => ({
    effect,
    changes,
    reason,
    refusal,
    unsure,
  });
  if (!isSameType(row.stands_for, target.standsFor))
    return { ...as('replace', `Its type was ${row.type}`), changes: [] };
  if (status === 'FAILED' && isBroken(current, isStack)) return as('replace', row.reason);
  if (state.applied === null && !isStack) return as('replace', 'Its creation did not finish');
  const immutable = immutableIn(compared, current, type);
  if (immutable !== undefined) return as('update', undefined, immutable);
  if (type.isRenewed === true && !isUndoing)
    return as('replace', 'Every update replaces this resource');
  if (compared.effect === 'replace') return as('replace');
  const isChanged = compared.effect !== 'none';
  if (isChanged && !isUndoing && (await type.renews?.(before, properties, target.find)) === true)
    return as('replace', 'An input with replace_on_change has changed');
  const refusal = isUndoing ? undefined : type.updateRefusal?.(before, properties);
  if (isChanged)
    return as('update', Object.keys(drift).length === 0 ? undefined : row.reason, refusal);
  if (status === 'FAILED') return as('update', row.reason);
  const isElsewhere =
    isStack &&
    (at(state.data, inheritedHashKey) !== target.surroundings ||
      row.stands_for !== target.standsFor);
  return isElsewhere ? as('update', 'Its files or its environment have changed') : as('none');
}

/** As in Heat, all templates are one type, so a nested stack survives a move of its file. */
const isSameType = (one: string, other: string): boolean =>
  one === other || !(resourceTypes.has(one) || resourceTypes.has(other));

/** Uses Heat's message. Unknown properties are skipped, as they may turn out unchanged. */
function immutableIn(
  { changes }: Comparison,
  { row }: ResourceRecord,
  type: ResourceType,
): string | undefined {
  const names = changes
    .filter(({ property, after }) => after !== undefined && type.properties[property]?.immutable)
    .map(({ property }) => property);
  if (names.length === 0) return undefined;
  return `Update to properties ${names.sort().join(', ')} of ${row.name} (${row.type}) is not supported.`;
}

/** A nested stack repairs its own resources, and is replaced only if marked unhealthy. */
function isBroken(resource: ResourceRecord, isStack: boolean): boolean {
  const { action, state } = resource;
  if (isStack)
    return (
      action === 'CHECK' &&
      ['asked', checkedKey].every((key) => at(state.progress, key) === undefined)
    );
  const isOther = Object.keys(driftOf(resource)).length > 0;
  return ['CREATE', 'DELETE', 'CHECK'].includes(action) && !isOther;
}

export function propertiesToReapply(progress: ValueMap): string[] {
  const names = at(progress, reapplyKey);
  return isList(names) ? names.map(textOf) : [];
}

/** The properties of a failed update may have either value, and drifted ones have another. */
function unsureOf(resource: ResourceRecord, type: ResourceType): string[] {
  const { applied, wanted, progress } = resource.state;
  if (applied === null || resource.status !== 'FAILED') return [];
  const untouched = type.untouched?.(progress) ?? [];
  const attempted = Object.keys(applied).filter(
    (name) =>
      !untouched.includes(name) && !isEqual(at(applied, name) ?? null, at(wanted, name) ?? null),
  );
  return [
    ...new Set([...propertiesToReapply(progress), ...attempted, ...Object.keys(driftOf(resource))]),
  ];
}

function reapplied(
  { state }: ResourceRecord,
  unsure: readonly string[],
  { changes }: Comparison,
  properties: ValueMap,
): PropertyChange[] {
  return unsure
    .filter((name) => !changes.some(({ property }) => property === name))
    .map((property) => ({
      property,
      before: at(state.wanted, property) ?? null,
      after: at(properties, property) ?? null,
      replaces: false,
    }));
}
