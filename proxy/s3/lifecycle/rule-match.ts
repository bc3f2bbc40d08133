/** Whether a lifecycle rule matches an object, and when it is due. */
import type { Container, Fields } from '#objects';
import {
  type LifecycleFilter,
  type LifecycleRule,
  type LifecycleSchedule,
  transitionMinimum,
} from '../config/lifecycle.ts';
import { tagsOf } from '../config/tags.ts';

export interface FilterSubject {
  readonly name: string;
  readonly size: number;
  readonly system: Fields;
}

export function matchesObject(filter: LifecycleFilter, object: FilterSubject): boolean {
  const { prefix, tags, sizeAbove, sizeBelow } = filter;
  if (!object.name.startsWith(prefix)) return false;
  if (sizeAbove !== undefined && object.size <= sizeAbove) return false;
  if (sizeBelow !== undefined && object.size >= sizeBelow) return false;
  if (tags.length === 0) return true;
  const has = new Map(tagsOf(object.system));
  return tags.every(([key, value]) => has.get(key) === value);
}

const smallBytes = 131_072;
const archives: ReadonlySet<string> = new Set(['GLACIER', 'DEEP_ARCHIVE']);

/**
 * Small objects are not transitioned, unless the rule has a size filter or predates this default.
 */
export function mayTransition(
  { system }: Pick<Container, 'system'>,
  { filter }: LifecycleRule,
  { size, to }: { readonly size: number; readonly to: string },
): boolean {
  const minimum = system[transitionMinimum.field];
  if (size >= smallBytes || minimum === undefined) return true;
  if (filter.sizeAbove !== undefined || filter.sizeBelow !== undefined) return true;
  return minimum === 'varies_by_storage_class' && archives.has(to);
}

/** S3 rounds up to the next midnight. Shortened days, used for testing, are not rounded. */
export function dueMs(when: LifecycleSchedule, fromMs: number, dayMs: number): number {
  if (when.dateMs !== undefined) return when.dateMs;
  const due = fromMs + (when.days ?? 0) * dayMs;
  return dayMs === 86_400_000 ? Math.ceil(due / dayMs) * dayMs : due;
}

export function commonPrefix(rules: readonly LifecycleRule[]): { readonly prefix?: string } {
  const characters = [...(rules[0]?.filter.prefix ?? '')];
  while (!rules.every(({ filter }) => filter.prefix.startsWith(characters.join(''))))
    characters.pop();
  return characters.length === 0 ? {} : { prefix: characters.join('') };
}
