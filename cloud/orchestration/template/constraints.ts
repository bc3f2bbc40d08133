/** Constraints on template parameters and resource properties. */

import type { Edition } from './edition.ts';
import { spend, spendOn, spendScan } from './meter.ts';
import { matches } from './patterns.ts';
import { problem } from './problem.ts';
import { at, isList, isMap, isScalar, jsonOf, textOf } from './value.ts';
import { ValueSet } from './value-set.ts';
import type { Value } from './value-types.ts';

export interface Constraint {
  readonly length?: Bounds;
  readonly range?: Bounds;
  readonly modulo?: { readonly step: number; readonly offset: number };
  readonly allowed_values?: readonly Value[];
  readonly allowed_pattern?: string;
  /** Such as `nova.flavor`: the value must name a resource that exists. */
  readonly custom_constraint?: string;
  readonly description?: string;
}

interface Bounds {
  readonly min?: number;
  readonly max?: number;
}

/** Fails with Heat's message. Constraints that need a service are checked elsewhere. */
export function constrain(value: Value, constraints: readonly Constraint[]): void {
  for (const constraint of constraints) {
    spend(1);
    spendScan(typeof value === 'string' ? 8 * value.length : 0);
    const why = refusalOf(value, constraint);
    if (why !== undefined) throw problem(constraint.description ?? why);
  }
}

function refusalOf(value: Value, constraint: Constraint): string | undefined {
  const { length, range, modulo, allowed_values: allowed, allowed_pattern: pattern } = constraint;
  if (length !== undefined) {
    const size = sizeOf(value);
    if (!isWithin(size, length)) return `length (${size}) is out of range (${bounds(length)})`;
  }
  if (range !== undefined && !isWithin(Number(value), range))
    return `${textOf(value)} is out of range (${bounds(range)})`;
  if (modulo !== undefined) {
    const { step, offset } = modulo;
    const rest = Number(value) - step * Math.floor(Number(value) / step);
    if (rest !== offset)
      return `${textOf(value)} is not a multiple of ${step} with an offset of ${offset}`;
  }
  if (allowed !== undefined && !isAllowed(value, allowed))
    return `${jsonOf(value)} is not an allowed value ${jsonOf(allowed)}`;
  if (pattern !== undefined && !matches(pattern, textOf(value)))
    return `"${textOf(value)}" does not match pattern "${pattern}"`;
  return undefined;
}

function sizeOf(value: Value): number {
  if (isList(value)) return value.length;
  if (isMap(value)) return spendOn(Object.keys(value)).length;
  let count = 0;
  for (const _ of textOf(value)) count++;
  return count;
}

const isWithin = (value: number, { min, max }: Bounds): boolean =>
  (min === undefined || value >= min) && (max === undefined || value <= max);

const bounds = ({ min, max }: Bounds): string => `min: ${min ?? 'None'}, max: ${max ?? 'None'}`;

function isAllowed(value: Value, allowed: readonly Value[]): boolean {
  const values = new ValueSet(allowed);
  const texts = new Set(allowed.filter(isScalar).map(textOf));
  const test = (one: Value): boolean =>
    isList(one) ? one.every(test) : values.has(one) || texts.has(textOf(one));
  return test(value);
}

const kinds = [
  'length',
  'range',
  'modulo',
  'allowed_values',
  'allowed_pattern',
  'custom_constraint',
];

/** Returns the constraints of each list entry. Edition 1 reads only the first of an entry. */
export function readConstraints(
  input: Value | undefined,
  name: string,
  edition: Edition,
): Constraint[][] {
  if (input === undefined || input === null) return [];
  if (!isList(input))
    throw problem(`Invalid parameter constraints for parameter ${name}, expected a list`);
  return input.map((one) => {
    if (!isMap(one)) throw problem('Invalid parameter constraints, expected a mapping');
    const odd = Object.keys(one).find((key) => key !== 'description' && !kinds.includes(key));
    if (odd !== undefined) throw problem(`Invalid key '${odd}' for parameter constraints`);
    const description = at(one, 'description');
    const described = typeof description === 'string' ? { description } : {};
    const present = kinds.filter((kind) => at(one, kind) !== undefined);
    if (present.length === 0) throw problem('No constraint expressed');
    return present
      .slice(0, edition === 1 ? 1 : undefined)
      .map((kind) => ({ ...constraintOf(kind, one[kind] ?? null), ...described }));
  });
}

function constraintOf(kind: string, value: Value): Constraint {
  if (kind === 'length' || kind === 'range') return { [kind]: boundsOf(value, kind) };
  if (kind === 'modulo') return { modulo: moduloOf(value) };
  if (kind === 'allowed_values') {
    if (!isList(value)) throw problem('AllowedValues must be a list');
    return { allowed_values: value };
  }
  if (typeof value !== 'string') throw problem(`${kind} must be a string`);
  return { [kind]: value };
}

function numbersOf(value: Value, keys: readonly string[], what: string): Record<string, number> {
  if (!isMap(value)) throw problem(`Invalid ${what} constraint, expected a mapping`);
  return Object.fromEntries(
    Object.entries(value)
      .filter(([, one]) => one !== null)
      .map(([key, one]) => {
        if (!keys.includes(key)) throw problem(`Invalid key '${key}' for ${what} constraint`);
        const number = typeof one === 'boolean' || one === '' ? Number.NaN : Number(one);
        if (Number.isNaN(number)) throw problem(`${keys.join('/')} must be numeric`);
        return [key, number];
      }),
  );
}

function boundsOf(value: Value, what: string): Bounds {
  const bounds = numbersOf(value, ['min', 'max'], what);
  if (Object.keys(bounds).length === 0)
    throw problem(`A ${what} constraint must have a min value and/or a max value specified.`);
  return bounds;
}

function moduloOf(value: Value): { step: number; offset: number } {
  const { step, offset } = numbersOf(value, ['step', 'offset'], 'modulo');
  if (step === undefined || offset === undefined)
    throw problem('A modulo constraint must have a step value and an offset value specified.');
  if (step === 0) throw problem('step cannot be 0.');
  if (Math.abs(offset) >= Math.abs(step))
    throw problem('offset must be smaller (by absolute value) than step.');
  if (step * offset < 0) throw problem('step and offset must be both positive or both negative.');
  return { step, offset };
}
