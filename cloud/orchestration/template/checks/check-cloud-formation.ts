/** Refuses what the translation of a CloudFormation template would leave out. */
import { suggest } from '#common';
import { cfnFormats, cfnParameterTypes } from '../cloud-formation.ts';
import { type Path, problem, withErrorPath } from '../problem.ts';
import { at, isList, isMap, textOf } from '../value.ts';
import type { Value, ValueMap } from '../value-types.ts';

const parameterKeys = [
  ...['Type', 'Default', 'NoEcho', 'Description', 'Label', 'ConstraintDescription'],
  ...['AllowedValues', 'AllowedPattern', 'MinLength', 'MaxLength', 'MinValue', 'MaxValue'],
];

const argumentCounts: ReadonlyMap<string, number> = new Map([
  ['Fn::Not', 1],
  ...['Fn::Join', 'Fn::Split', 'Fn::Replace', 'Fn::Select'].map((name) => [name, 2] as const),
  ...['Fn::If', 'Fn::FindInMap', 'Fn::MemberListToMap'].map((name) => [name, 3] as const),
]);

export function checkCloudFormation(data: ValueMap): void {
  for (const [key, date] of Object.entries(cfnFormats)) {
    const version = textOf(at(data, key) ?? date);
    if (version !== date)
      throw problem(
        `The template version is invalid: "${key}: ${version}". "${key}" should be: ${date}`,
        'template-version',
        [key],
      );
  }
  const parameters = at(data, 'Parameters');
  for (const [name, declaration] of Object.entries(isMap(parameters) ? parameters : {})) {
    const why = isMap(declaration) ? parameterProblem(name, declaration) : undefined;
    if (why !== undefined) throw withErrorPath(problem(why), ['parameters', name]);
  }
  for (const section of ['Conditions', 'Resources', 'Outputs'])
    checkCounts(at(data, section) ?? null, [section]);
}

function parameterProblem(name: string, declaration: ValueMap): string | undefined {
  const odd = Object.keys(declaration).find((key) => !parameterKeys.includes(key));
  if (odd !== undefined)
    return `Invalid key '${odd}' for parameter (${name})${suggest(odd, parameterKeys)}`;
  const type = textOf(at(declaration, 'Type') ?? 'String');
  if (!Object.hasOwn(cfnParameterTypes, type) && !/^(?:AWS::|List<)/.test(type))
    return `Invalid type (${type})`;
  const hidden = textOf(at(declaration, 'NoEcho') ?? false);
  return /^(?:true|false)$/i.test(hidden)
    ? undefined
    : `"NoEcho" must be true or false, not "${hidden}"`;
}

function checkCounts(value: Value, path: Path): void {
  if (!isList(value) && !isMap(value)) return;
  const entries: [string, Value][] = Object.entries(value);
  for (const [key, item] of entries) {
    const expected = entries.length === 1 ? argumentCounts.get(key) : undefined;
    const count = isList(item) ? item.length : 1;
    if (expected !== undefined && count !== expected)
      throw withErrorPath(
        problem(`Incorrect arguments to "${key}": it takes ${expected}, not ${count}`),
        [...path, key],
      );
    checkCounts(item, [...path, key]);
  }
}
