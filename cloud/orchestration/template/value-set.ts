/** A set of values under `isEqual`, for comparing lists in linear time. */
import { spend, spendScan } from './meter.ts';
import { isEqual, isList, isMap } from './value.ts';
import type { Value } from './value-types.ts';

export class ValueSet {
  private readonly buckets = new Map<string | number, Value[]>();

  constructor(values: readonly Value[] = []) {
    for (const value of values) this.add(value);
  }

  has(value: Value): boolean {
    return isIn(this.buckets.get(keyOf(value)) ?? [], value);
  }

  /** Returns whether the value was new. */
  add(value: Value): boolean {
    const key = keyOf(value);
    const bucket = this.buckets.get(key);
    if (bucket === undefined) this.buckets.set(key, [value]);
    else if (isIn(bucket, value)) return false;
    else bucket.push(value);
    return true;
  }
}

function isIn(bucket: readonly Value[], value: Value): boolean {
  spend(bucket.length);
  return bucket.some((one) => isEqual(one, value));
}

/** Equal values have equal keys. Collisions are rare: huge integers, or strings like a list key. */
function keyOf(value: Value): string | number {
  spend(1);
  if (typeof value === 'string') {
    spendScan(value.length);
    return value;
  }
  if (isList(value)) return `[${value.map(partOf)}]`;
  if (isMap(value)) {
    const names = Object.keys(value).sort();
    return `{${names.map((name) => `${partOf(name)}:${partOf(value[name] ?? null)}`)}}`;
  }
  return value === null || typeof value === 'boolean' ? String(value) : Number(value);
}

const partOf = (value: Value): string | number =>
  typeof value === 'string' ? `${value.length}"${keyOf(value)}` : keyOf(value);
