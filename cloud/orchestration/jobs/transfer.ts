/** Passes values to threads. A clone would make a `Numeral` a map, so it goes as a `String`. */
import { depthMax, tooDeep } from '../template/meter.ts';
import { Numeral } from '../template/value-types.ts';

export const packed = <T>(data: T): T =>
  converted(data, (one) => (one instanceof Numeral ? Object(one.text) : undefined));

export const unpacked = <T>(data: T): T =>
  converted(data, (one) => (one instanceof String ? new Numeral(String(one)) : undefined));

/** Bounds the depth of JSON that passes through no job, since all value code is recursive. */
export function refuseDeep(value: unknown, depth = 0): void {
  if (typeof value !== 'object' || value === null) return;
  if (depth > depthMax) throw tooDeep();
  for (const item of Array.isArray(value) ? value : Object.values(value))
    refuseDeep(item, depth + 1);
}

/** Jobs wrap values in a few levels of their own. */
const levelsMax = depthMax + 20;

/** Copies only the containers that lead to a replaced object, and preserves sharing. */
function converted<T>(data: T, replace: (one: object) => unknown): T {
  const known = new Map<object, unknown>();
  const visit = (one: unknown, depth: number): unknown => {
    if (typeof one !== 'object' || one === null) return one;
    if (depth > levelsMax) throw tooDeep();
    return known.getOrInsertComputed(one, () => replace(one) ?? within(one, depth + 1));
  };
  const within = (one: object, depth: number): object => {
    const items: unknown[] =
      one instanceof Map ? [...one.values()] : Array.isArray(one) ? one : Object.values(one);
    let copy: unknown[] | undefined;
    for (let index = 0; index < items.length; index++) {
      const item = visit(items[index], depth);
      if (Object.is(item, items[index])) continue;
      copy ??= [...items];
      copy[index] = item;
    }
    if (copy === undefined || Array.isArray(one)) return copy ?? one;
    const keys = one instanceof Map ? [...one.keys()] : Object.keys(one);
    const entries = keys.map((key, index) => [key, copy[index]] as const);
    return one instanceof Map ? new Map(entries) : Object.fromEntries(entries);
  };
  return visit(data, 0) as T;
}
