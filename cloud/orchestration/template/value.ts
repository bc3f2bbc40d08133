/** Template values, and their conversion to text as in Python, which templates rely on. */
import { spend } from './meter.ts';
import { Numeral, type Value, type ValueMap } from './value-types.ts';

export const isNumber = (value: unknown): value is number | Numeral =>
  typeof value === 'number' || value instanceof Numeral;

export const floatOf = (number: number): number | Numeral =>
  Number.isInteger(number) && Math.abs(number) < 1e16 ? new Numeral(number.toFixed(1)) : number;

export function integerOf(whole: bigint): number | Numeral {
  return Number.isSafeInteger(Number(whole)) ? Number(whole) : new Numeral(String(whole));
}

export function numberFrom(text: string): number | Numeral {
  const number = Number(text);
  if (/[.eE]/.test(text)) return floatOf(number);
  return Number.isSafeInteger(number) || !Number.isFinite(number)
    ? number
    : integerOf(BigInt(text));
}

export function isMap(value: unknown): value is ValueMap {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isNumber(value);
}

export const isScalar = (value: Value | undefined): boolean =>
  value !== undefined && (typeof value !== 'object' || value instanceof Numeral);

export const isList = (value: Value | undefined): value is readonly Value[] => Array.isArray(value);

/** Reads own properties only, so that a name such as `constructor` finds nothing. */
export function at(map: ValueMap, name: string): Value | undefined {
  return Object.hasOwn(map, name) ? map[name] : undefined;
}

export const mapIn = (value: Value | undefined): ValueMap => (isMap(value) ? value : {});

export const mapsIn = (value: Value | undefined): ValueMap[] =>
  isList(value) ? value.filter(isMap) : [];

export function mapAt(map: ValueMap | undefined, name: string): ValueMap | undefined {
  const value = map && at(map, name);
  return isMap(value) ? value : undefined;
}

/** Python's `str()`. */
export function textOf(value: Value): string {
  if (value === null) return 'None';
  if (typeof value === 'string') return value;
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  return typeof value === 'number' ? String(value) : jsonOf(value);
}

/** Python's `json.dumps(value, sort_keys=True)`. */
export function jsonOf(value: Value): string {
  spend(1);
  if (isList(value)) return `[${value.map(jsonOf).join(', ')}]`;
  if (isMap(value)) {
    const names = Object.keys(value).sort();
    return `{${names.map((name) => `${ascii(name)}: ${jsonOf(value[name] ?? null)}`).join(', ')}}`;
  }
  return typeof value === 'string' ? ascii(value) : JSON.stringify(value);
}

function ascii(text: string): string {
  spend(0, text.length);
  return JSON.stringify(text).replace(/[\u007f-\uffff]/g, (one) => {
    spend(1, 5);
    return `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

export function isEqual(one: Value, other: Value): boolean {
  if (isList(one))
    return (
      isList(other) &&
      one.length === other.length &&
      one.every((item, index) => isEqual(item, other[index] ?? null))
    );
  if (isMap(one)) {
    if (!isMap(other)) return false;
    const names = Object.keys(one);
    return (
      names.length === Object.keys(other).length &&
      names.every(
        (name) => Object.hasOwn(other, name) && isEqual(one[name] ?? null, other[name] ?? null),
      )
    );
  }
  if (one instanceof Numeral && other instanceof Numeral) return one.text === other.text;
  return isNumber(one) && isNumber(other) ? Number(one) === Number(other) : one === other;
}

/** Converts each value of a map to text. */
export const textMapIn = (value: Value | undefined): Record<string, string> =>
  Object.fromEntries(Object.entries(mapIn(value)).map(([name, one]) => [name, textOf(one)]));

export const textListIn = (value: Value | undefined): string[] =>
  isList(value) ? value.map(textOf) : [];
