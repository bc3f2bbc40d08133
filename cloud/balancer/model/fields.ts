/** Parses request attributes. As in Octavia, values may be strings and null means the default. */

import { parseCidr, parseIp, renderCidr } from '#cloud/network';
import type { Failure } from '#common';
import { invalid, readFlag } from '#core/api';

export type Input = Readonly<Record<string, unknown>>;
/** Gets undefined for an attribute that is absent. */
export type Field<T> = (value: unknown, name: string) => T;
export type Fields = Readonly<Record<string, Field<unknown>>>;
export type Values<F extends Fields> = { -readonly [Name in keyof F]: ReturnType<F[Name]> };

function refusal(name: string, value: unknown, expected: string): Failure {
  const shown = typeof value === 'string' ? value : JSON.stringify(value ?? null);
  const problem = value == null ? 'Mandatory field missing.' : `Value should be ${expected}`;
  return invalid(
    `Invalid input for field/attribute ${name}. Value: '${shown.slice(0, 100)}'. ${problem}`,
    { problem: 'value-invalid', field: name },
  );
}

export const field =
  <T>(expected: string, parse: (value: unknown) => T | undefined): Field<T> =>
  (value, name) => {
    const parsed = value == null ? undefined : parse(value);
    if (parsed === undefined) throw refusal(name, value, expected);
    return parsed;
  };

export const withDefault =
  <T>(read: Field<T>, fallback: NoInfer<T>): Field<T> =>
  (value, name) =>
    value == null ? fallback : read(value, name);

/** Terraform clears an attribute with an empty string. */
export const nullable =
  <T>(read: Field<T>): Field<T | null> =>
  (value, name) =>
    value == null || value === '' ? null : read(value, name);

export const matching = (pattern: RegExp, expected: string, lengthMax = 255): Field<string> =>
  field(`${expected} of at most ${lengthMax} characters`, (value) =>
    typeof value === 'string' &&
    [...value].length <= lengthMax &&
    value.isWellFormed() &&
    pattern.test(value)
      ? value
      : undefined,
  );

export const integer = (min: number, max: number): Field<number> =>
  field(`an integer from ${min} to ${max}`, (value) => {
    const number = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value;
    return typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max
      ? number
      : undefined;
  });

export const oneOf = <const T extends string | number>(...choices: readonly T[]): Field<T> =>
  field(`one of: ${choices.join(', ')}`, (value) =>
    choices.find((one) => one === value || (typeof value === 'string' && one === Number(value))),
  );

export const flag =
  (fallback: boolean): Field<boolean> =>
  (value, name) => {
    const refuse = (): Failure => refusal(name, value, 'true or false');
    if (typeof value === 'object' && value !== null) throw refuse();
    return readFlag(value, fallback, refuse);
  };

/** Without duplicates; empty by default. */
export const listOf =
  <T>(read: Field<T>, lengthMax: number): Field<readonly T[]> =>
  (value, name) => {
    if (value == null) return [];
    if (!Array.isArray(value) || value.length > lengthMax)
      throw refusal(name, value, `a list of at most ${lengthMax} entries`);
    return [...new Set(value.map((one) => read(one, name)))];
  };

export const isInput = (value: unknown): value is Input =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const object = field('an object', (value) => (isInput(value) ? value : undefined));
export const text = matching(/^[^\0]*$/, 'text');
export const uuid = matching(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/, 'a UUID', 36);

/** Not normalized, because clients compare it with what they sent. */
export const address = field('an IPv4 or IPv6 address', (value) =>
  typeof value === 'string' && /^[\da-f.:]+$/i.test(value) && parseIp(value) ? value : undefined,
);

export const cidr = field('an IPv4 or IPv6 CIDR', (value) => {
  const parsed = typeof value === 'string' ? parseCidr(value) : undefined;
  return parsed && renderCidr(parsed);
});

export function readChanges<F extends Fields>(fields: F, input: Input): Partial<Values<F>> {
  const entries = Object.entries(input).map(([name, value]) => {
    const read = Object.hasOwn(fields, name) ? fields[name] : undefined;
    if (read === undefined)
      throw invalid(`Unknown or read-only attribute: ${name.slice(0, 64)}. Remove it.`);
    return [name, read(value, name)];
  });
  return Object.fromEntries(entries);
}

export function readAll<F extends Fields>(fields: F, input: Input): Values<F> {
  const absent = Object.fromEntries(Object.keys(fields).map((name) => [name, undefined]));
  return readChanges(fields, { ...absent, ...input }) as Values<F>;
}
