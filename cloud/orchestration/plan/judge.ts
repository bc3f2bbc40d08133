/** What becomes of a resource that is there when a revision wants it so: plans say it, and changes do it, by this one rule. */

import type { ResourceRecord } from '../stack-resources/state.ts';
import { at, isEqual, isList, isMap, textOf, type ValueMap } from '../template/value.ts';
import { resourceTypes } from '../types/all.ts';
import type { Configs, ResourceType } from '../types/type.ts';
import { type Comparison, compare, type PropertyChange } from './compare.ts';

export interface Wanted {
  readonly type: ResourceType;
  /** What the environment puts in the place of its type. */
  readonly standsFor: string;
  readonly properties: ValueMap;
  /** Properties that nobody knows yet. */
  readonly unknown?: ReadonlySet<string>;
  /** Of the files and the environment, where it is a stack. */
  readonly surroundings: string;
  /** Configurations that properties name. */
  readonly find: Configs['find'];
  /** A rollback of this very resource: what was changed in place is changed back in place, whatever its update policies say. */
  readonly isUndoing?: boolean;
}

export interface Judgement extends Comparison {
  /** Why, where no property says it. */
  readonly reason: string | undefined;
  /** Why the change cannot be made. The resource then stays as it is. */
  readonly refusal: string | undefined;
  /** Properties that may not have their applied value, and are set again. */
  readonly unsure: readonly string[];
}

/** In the data of a stack within: what it was made with beside its properties. */
export const surroundingsKey = 'surroundings';

/** In the progress of a check: properties that others have changed, as they are now. */
export const driftKey = 'drift';

/** In the progress of a check. A resource that a user marked unhealthy lacks it. */
export const checkedKey = 'isChecked';

/** In the progress of an update: the judgement's `unsure`. */
export const unsureKey = 'unsure';

export const driftOf = ({ status, action, state }: ResourceRecord): ValueMap => {
  const drift = status === 'FAILED' && action === 'CHECK' ? at(state.progress, driftKey) : {};
  return isMap(drift) ? drift : {};
};

export async function judge(current: ResourceRecord, wanted: Wanted): Promise<Judgement> {
  const { type, properties, unknown, isUndoing = false } = wanted;
  const { row, state, status } = current;
  const isStack = type.visit !== undefined;
  const drift = driftOf(current);
  const before = state.applied ?? (isStack ? state.wanted : {});
  const rules = isUndoing ? { ...type, replaces: undefined } : type;
  const compared = compare(rules, { ...before, ...drift }, properties, unknown);
  const unsure = unsureOf(current, type);
  const changes = [...compared.changes, ...setAgain(current, unsure, compared, properties)];
  const as = (effect: Comparison['effect'], reason?: string, refusal?: string): Judgement => ({
    effect,
    changes,
    reason,
    refusal,
    unsure,
  });
  if (!isSameType(row.stands_for, wanted.standsFor))
    return { ...as('replace', `Its type was ${row.type}`), changes: [] };
  if (status === 'FAILED' && isBroken(current, isStack)) return as('replace', row.reason);
  if (state.applied === null && !isStack) return as('replace', 'Its creation did not finish');
  const immutable = immutableIn(compared, current, type);
  if (immutable !== undefined) return as('update', undefined, immutable);
  if (type.isRenewed === true && !isUndoing)
    return as('replace', 'Every update replaces this resource');
  if (compared.effect === 'replace') return as('replace');
  const isChanged = compared.effect !== 'none';
  if (isChanged && !isUndoing && (await type.renews?.(before, properties, wanted.find)) === true)
    return as('replace', 'An input with replace_on_change has changed');
  const refusal = isUndoing ? undefined : type.forbids?.(before, properties);
  if (isChanged)
    return as('update', Object.keys(drift).length === 0 ? undefined : row.reason, refusal);
  if (status === 'FAILED') return as('update', row.reason);
  const isElsewhere =
    isStack &&
    (at(state.data, surroundingsKey) !== wanted.surroundings ||
      row.stands_for !== wanted.standsFor);
  return isElsewhere ? as('update', 'Its files or its environment have changed') : as('none');
}

/** As in Heat, all templates are one type: a nested stack survives when its file is renamed or sent from another directory. */
const isSameType = (one: string, other: string): boolean =>
  one === other || !(resourceTypes.has(one) || resourceTypes.has(other));

/** In Heat's words. A property that is not known yet may turn out unchanged. */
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

/** What of a stack within has failed is judged there; all of it is broken when somebody has said so, and no check. */
function isBroken(thing: ResourceRecord, isStack: boolean): boolean {
  const { action, state } = thing;
  if (isStack)
    return (
      action === 'CHECK' &&
      ['asked', checkedKey].every((key) => at(state.progress, key) === undefined)
    );
  const isOther = Object.keys(driftOf(thing)).length > 0;
  return ['CREATE', 'DELETE', 'CHECK'].includes(action) && !isOther;
}

export function unsureIn(progress: ValueMap): string[] {
  const names = at(progress, unsureKey);
  return isList(names) ? names.map(textOf) : [];
}

/** After an update that failed half way, the properties that it was about may have either value; and others have changed those that drifted. */
function unsureOf(thing: ResourceRecord, type: ResourceType): string[] {
  const { applied, wanted, progress } = thing.state;
  if (applied === null || thing.status !== 'FAILED') return [];
  const untouched = type.untouched?.(progress) ?? [];
  const attempted = Object.keys(applied).filter(
    (name) =>
      !untouched.includes(name) && !isEqual(at(applied, name) ?? null, at(wanted, name) ?? null),
  );
  return [...new Set([...unsureIn(progress), ...attempted, ...Object.keys(driftOf(thing))])];
}

function setAgain(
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
