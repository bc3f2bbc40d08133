/** Template parameters: their declarations, and the conversion of supplied values. */

import { type Constraint, constrain, readConstraints } from './constraints.ts';
import { checkFormat } from './custom-constraints.ts';
import type { Edition } from './edition.ts';
import { partsOf } from './functions/text.ts';
import { parseJson, withPlainNumbers } from './json.ts';
import { mask } from './mask.ts';
import { spend, spendOn } from './meter.ts';
import { isLimit, problem, withErrorPath } from './problem.ts';
import { at, isList, isMap, isNumber, isScalar, jsonOf, numberFrom, textOf } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';

const types = ['string', 'number', 'comma_delimited_list', 'json', 'boolean'] as const;
export type ParameterType = (typeof types)[number];

export interface Parameter {
  readonly name: string;
  readonly type: ParameterType;
  readonly label: string;
  readonly description: string;
  readonly default: Value | undefined;
  readonly hidden: boolean;
  readonly immutable: boolean;
  readonly constraints: readonly Constraint[];
  readonly tags: readonly Value[];
}

const keys = [
  'type',
  'description',
  'default',
  'schema',
  'constraints',
  'hidden',
  'label',
  'immutable',
  'tags',
];

export function readParameters(
  section: Value | undefined,
  edition: Edition,
): Map<string, Parameter> {
  if (section === undefined || section === null) return new Map();
  if (!isMap(section))
    throw problem('"parameters" must contain a map of parameters', undefined, ['parameters']);
  return new Map(
    Object.entries(section).map(([name, declaration]) => {
      try {
        return [name, readParameter(name, declaration, edition)];
      } catch (error) {
        throw withErrorPath(error, ['parameters', name]);
      }
    }),
  );
}

function readParameter(name: string, declaration: Value, edition: Edition): Parameter {
  if (!isMap(declaration)) throw problem(`Invalid parameter (${name}), expected a mapping`);
  const odd = Object.keys(declaration).find((key) => !keys.includes(key));
  if (odd !== undefined) throw problem(`Invalid key '${odd}' for parameter (${name})`);
  const typeName = at(declaration, 'type');
  if (typeName === undefined) throw problem(`Missing parameter type for parameter: ${name}`);
  const type = types.find((one) => one === typeName);
  if (type === undefined) throw problem(`Invalid type (${textOf(typeName)})`);
  const tags = at(declaration, 'tags') ?? [];
  if (!isList(tags)) throw problem(`Tags property should be a list for parameter: ${name}`);
  const written = readConstraints(at(declaration, 'constraints'), name, edition);
  const parameter: Parameter = {
    name,
    type,
    tags,
    label: textOf(at(declaration, 'label') ?? name),
    description: textOf(at(declaration, 'description') ?? ''),
    default: at(declaration, 'default') ?? undefined,
    hidden: isTrue(at(declaration, 'hidden')),
    immutable: isTrue(at(declaration, 'immutable')),
    constraints: written.flatMap((kinds) => kinds.slice(0, 1)),
  };
  if (parameter.default !== undefined) {
    try {
      constrain(converted(type, parameter.default), parameter.constraints);
    } catch (error) {
      if (isLimit(error)) throw error;
      const why = error instanceof Error ? error.message : '';
      throw problem(
        `Parameter '${name}' is invalid: Invalid default ${textOf(parameter.default)} (${why})`,
      );
    }
  }
  // The other constraints apply when the default is used, so that any edition can read this.
  return { ...parameter, constraints: written.flat() };
}

export const isTrue = (value: Value | undefined): boolean =>
  /^(?:true|yes|on|1|y|t)$/i.test(textOf(value ?? false));

export interface ParameterInputs {
  readonly parameters: ValueMap;
  readonly defaults: ValueMap;
}

export function resolveParameters(
  declared: ReadonlyMap<string, Parameter>,
  inputs: ParameterInputs,
  edition: Edition,
): ReadonlyMap<string, Value> {
  const unknown = Object.keys(inputs.parameters).find((name) => !declared.has(name));
  if (unknown !== undefined)
    throw problem(
      `The Parameter (${unknown}) was not defined in template.`,
      'unknown-parameter',
      [],
    );
  return new Map(
    [...declared.values()].map((parameter) => {
      const { name } = parameter;
      const value = at(inputs.parameters, name) ?? at(inputs.defaults, name) ?? parameter.default;
      if (value === undefined || value === null)
        throw problem(`The Parameter (${name}) was not provided.`, 'parameter-missing', []);
      try {
        return [name, typed(parameter, value, edition)];
      } catch (error) {
        if (isLimit(error)) throw withErrorPath(error, ['parameters', name]);
        const why = error instanceof Error ? error.message : '';
        // The message must not quote a hidden value, because it is logged and shown.
        const shown = parameter.hidden ? 'its value is not allowed' : why;
        throw problem(`Parameter '${name}' is invalid: ${shown}`, undefined, []);
      }
    }),
  );
}

function typed({ type, constraints }: Parameter, value: Value, edition: Edition): Value {
  spend(2);
  const result = converted(type, spendOn(value));
  constrain(result, constraints);
  if (edition === 1) return withPlainNumbers(result);
  for (const { custom_constraint: format, description } of constraints)
    if (format !== undefined) checkFormat(format, result, description);
  return result;
}

export function converted(type: ParameterType, value: Value): Value {
  switch (type) {
    case 'string':
      return textOf(value);
    case 'number':
      return numberIn(value);
    case 'boolean':
      return asBoolean(value);
    case 'comma_delimited_list':
      if (isList(value)) return value.map(textOf);
      if (!isScalar(value)) throw problem('Value must be a comma-delimited list string');
      return textOf(value) === '' ? [] : partsOf(textOf(value), ',');
    case 'json':
      if (typeof value !== 'string') return value;
      try {
        return value === '' ? '' : spendOn(parseJson(value));
      } catch (error) {
        if (isLimit(error)) throw error;
        throw problem(`Value must be valid JSON: ${error instanceof Error ? error.message : ''}`);
      }
  }
}

function numberIn(value: Value): Value {
  const number = asNumber(value);
  return typeof value === 'string' ? numberFrom(value.trim()) : isNumber(value) ? value : number;
}

export function asNumber(value: Value): number {
  const number =
    isNumber(value) || typeof value === 'boolean'
      ? Number(value)
      : typeof value === 'string' &&
          /^\s*[-+]?(\d[\d_]*(\.\d*)?|\.\d+)([eE][-+]?\d+)?\s*$/.test(value)
        ? Number(value)
        : Number.NaN;
  if (Number.isNaN(number)) throw problem(`could not convert string to float: '${textOf(value)}'`);
  return number;
}

const truths: Readonly<Record<string, boolean>> = {
  '1': true,
  t: true,
  true: true,
  on: true,
  y: true,
  yes: true,
  '0': false,
  f: false,
  false: false,
  off: false,
  n: false,
  no: false,
};

export function asBoolean(value: Value): boolean {
  const text = textOf(value).trim().toLowerCase();
  const result = Object.hasOwn(truths, text) ? truths[text] : undefined;
  if (result !== undefined) return result;
  throw problem(
    `Unrecognized value '${textOf(value)}', acceptable values are: ${Object.keys(truths)
      .sort()
      .map((one) => `'${one}'`)
      .join(', ')}`,
  );
}

/** The API representation: a string, masked if the parameter is hidden. */
export function parameterText(parameter: Parameter, value: Value): string {
  if (parameter.hidden) return mask;
  if (parameter.type === 'comma_delimited_list' && isList(value))
    return value.map(textOf).join(',');
  return parameter.type === 'json' ? jsonOf(value) : textOf(value);
}
