/** Translates CloudFormation templates to HOT. */
import { partsOf } from './functions/text.ts';
import { jsonMapIn } from './json.ts';
import type { TemplateFunction } from './language.ts';
import { spend, spendOn } from './meter.ts';
import { type Path, problem } from './problem.ts';
import { at, isList, isMap, textOf } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';

export const cfnFormats: Readonly<Record<string, string>> = {
  AWSTemplateFormatVersion: '2010-09-09',
  HeatTemplateFormatVersion: '2012-12-12',
};

export const cfnFunctions: readonly string[] = [
  ...['Fn::And', 'Fn::Base64', 'Fn::Equals', 'Fn::FindInMap', 'Fn::GetAZs', 'Fn::GetAtt', 'Fn::If'],
  ...['Fn::Join', 'Fn::MemberListToMap', 'Fn::Not', 'Fn::Or', 'Fn::Replace'],
  ...['Fn::ResourceFacade', 'Fn::Select', 'Fn::Split', 'Ref'],
];

export const isCloudFormation = (data: ValueMap): boolean =>
  Object.keys(cfnFormats).some((name) => at(data, name) !== undefined);

const sections: Readonly<Record<string, string>> = {
  Description: 'description',
  Parameters: 'parameters',
  Conditions: 'conditions',
  Resources: 'resources',
  Outputs: 'outputs',
  ParameterGroups: 'parameter_groups',
};
const unread = [...Object.keys(cfnFormats), 'Mappings', 'Metadata'];

const keys: Readonly<Record<string, string>> = {
  Type: 'type',
  Properties: 'properties',
  Metadata: 'metadata',
  DependsOn: 'depends_on',
  DeletionPolicy: 'deletion_policy',
  UpdatePolicy: 'update_policy',
  Description: 'description',
  Value: 'value',
  Condition: 'condition',
};

export function fromCloudFormation(data: ValueMap): ValueMap {
  const odd = Object.keys(data).find((name) => !(name in sections) && !unread.includes(name));
  if (odd !== undefined) throw problem(`The template section is invalid: ${odd}`, undefined, [odd]);
  const map = (name: string): ValueMap => {
    const section = at(data, name) ?? {};
    if (isMap(section)) return section;
    throw problem(`"${name}" must contain a map`, undefined, [name]);
  };
  const translator = new Translator(map('Parameters'), map('Mappings'));
  const each = (name: string, translate: (value: Value) => Value): ValueMap =>
    Object.fromEntries(Object.entries(map(name)).map(([one, value]) => [one, translate(value)]));
  return {
    ...(at(data, 'Description') === undefined ? {} : { description: data.Description ?? '' }),
    parameters: each('Parameters', parameterFrom),
    conditions: each('Conditions', (value) => translator.condition(value)),
    resources: each('Resources', (value) => translator.entry(value)),
    outputs: each('Outputs', (value) => translator.entry(value)),
    ...(at(data, 'ParameterGroups') === undefined
      ? {}
      : { parameter_groups: data.ParameterGroups ?? [] }),
  };
}

export const cfnPath = (path: Path): Path =>
  path.map((step, index) => {
    const names = index === 0 ? sections : index === 2 ? keys : {};
    return Object.entries(names).find(([, own]) => own === step)?.[0] ?? step;
  });

export const cfnParameterTypes: Readonly<Record<string, string>> = {
  String: 'string',
  Number: 'number',
  Json: 'json',
  Boolean: 'boolean',
  CommaDelimitedList: 'comma_delimited_list',
};

function parameterFrom(input: Value): Value {
  if (!isMap(input)) return input;
  const { Type: type = 'String', ConstraintDescription: why, AllowedValues: values } = input;
  const bounds = (min: string, max: string): ValueMap =>
    Object.fromEntries(
      [
        ['min', at(input, min)],
        ['max', at(input, max)],
      ].flatMap(([name, bound]) => (bound === undefined ? [] : [[name, Number(bound)]])),
    );
  const described = why === undefined ? {} : { description: why };
  const length = bounds('MinLength', 'MaxLength');
  const range = bounds('MinValue', 'MaxValue');
  const pattern = at(input, 'AllowedPattern');
  return {
    // Types that name a resource, such as AWS::EC2::KeyPair::KeyName, are strings.
    type:
      cfnParameterTypes[textOf(type)] ??
      (textOf(type).startsWith('List<') ? 'comma_delimited_list' : 'string'),
    ...(at(input, 'Default') === undefined ? {} : { default: input.Default ?? null }),
    ...(at(input, 'Description') === undefined ? {} : { description: input.Description ?? '' }),
    ...(at(input, 'Label') === undefined ? {} : { label: input.Label ?? '' }),
    ...(at(input, 'NoEcho') === undefined ? {} : { hidden: input.NoEcho ?? false }),
    constraints: [
      ...(Object.keys(length).length === 0 ? [] : [{ length, ...described }]),
      ...(Object.keys(range).length === 0 ? [] : [{ range, ...described }]),
      ...(values === undefined ? [] : [{ allowed_values: values, ...described }]),
      ...(pattern === undefined ? [] : [{ allowed_pattern: pattern, ...described }]),
    ],
  };
}

const pseudo: Readonly<Record<string, string>> = {
  'AWS::Region': 'OS::region',
  'AWS::StackName': 'OS::stack_name',
  'AWS::StackId': 'OS::stack_id',
  'AWS::AccountId': 'OS::project_id',
};

const facades: Readonly<Record<string, string>> = {
  Metadata: 'metadata',
  DeletionPolicy: 'deletion_policy',
  UpdatePolicy: 'update_policy',
};

class Translator {
  private readonly parameters: ValueMap;
  private readonly mappings: ValueMap;

  constructor(parameters: ValueMap, mappings: ValueMap) {
    this.parameters = parameters;
    this.mappings = mappings;
  }

  entry(input: Value): Value {
    if (!isMap(input)) return input;
    return Object.fromEntries(
      Object.entries(input).map(([name, value]) => [keys[name] ?? name, this.value(value)]),
    );
  }

  condition(input: Value): Value {
    if (isList(input)) return input.map((one) => this.condition(one));
    if (!isMap(input)) return input;
    const [[name, argument] = ['', null], ...others] = Object.entries(input);
    if (others.length > 0) return input;
    if (name === 'Condition') return argument;
    if (name === 'Fn::Not')
      return { not: this.condition(isList(argument) ? (argument[0] ?? null) : argument) };
    if (name === 'Fn::And' || name === 'Fn::Or')
      return { [name === 'Fn::And' ? 'and' : 'or']: this.condition(argument) };
    if (name === 'Fn::Equals') return { equals: this.value(argument) };
    return this.value(input);
  }

  value(input: Value): Value {
    spend(1);
    if (isList(input)) return input.map((one) => this.value(one));
    if (!isMap(input)) return input;
    const [[name, argument] = ['', null], ...others] = Object.entries(input);
    const called = others.length === 0 ? this.call(name, argument) : undefined;
    return (
      called ??
      Object.fromEntries(Object.entries(input).map(([key, value]) => [key, this.value(value)]))
    );
  }

  private call(name: string, argument: Value): Value | undefined {
    const args = isList(argument) ? argument : [argument];
    const [first = null, second = null, third = null] = args;
    switch (name) {
      case 'Ref':
        return this.reference(textOf(argument));
      case 'Fn::GetAtt': {
        const [resource = '', ...rest] = isList(argument)
          ? argument
          : textOf(argument).split(/\.(.*)/s, 2);
        return { get_attr: [resource, ...rest].map((one) => this.value(one)) };
      }
      case 'Fn::Join':
        return { list_join: [first, this.value(second)] };
      case 'Fn::Split':
        return { str_split: [first, this.value(second)] };
      case 'Fn::Base64':
        return this.value(argument);
      case 'Fn::GetAZs':
        return ['nova'];
      case 'Fn::If':
        return { if: [this.condition(first), this.value(second), this.value(third)] };
      case 'Fn::Replace':
        return { str_replace: { params: this.value(first), template: this.value(second) } };
      case 'Fn::ResourceFacade':
        return { resource_facade: facades[textOf(argument)] ?? argument };
      case 'Fn::FindInMap':
        return { 'Fn::FindInMap': [this.mapping(first), this.value(second), this.value(third)] };
      case 'Fn::Select':
        return { 'Fn::Select': [this.value(first), this.value(second)] };
      case 'Fn::MemberListToMap':
        return { 'Fn::MemberListToMap': [first, second, this.value(third)] };
      default:
        if (name.startsWith('Fn::'))
          throw problem(
            `The function "${name}" is not supported. Use one that \`openstack orchestration template function list\` shows`,
          );
        return undefined;
    }
  }

  private reference(name: string): Value {
    if (Object.hasOwn(pseudo, name)) return { get_param: pseudo[name] ?? '' };
    return at(this.parameters, name) === undefined ? { get_resource: name } : { get_param: name };
  }

  private mapping(name: Value): Value {
    const mapping = typeof name === 'string' ? at(this.mappings, name) : undefined;
    if (mapping === undefined)
      throw problem(`There is no mapping ${textOf(name)}. Define it under Mappings`);
    return mapping;
  }
}

export const findInMap: TemplateFunction = ({ name, given, resolve }) => {
  const [map = null, first = null, second = null] = isList(given) ? given : [];
  let selected: Value | undefined = map;
  for (const key of [resolve(first, 1), resolve(second, 2)])
    selected = isMap(selected ?? null) ? at(selected as ValueMap, textOf(key)) : undefined;
  if (selected !== undefined) return selected;
  throw problem(
    `"${name}" found no entry for the keys ${textOf(resolve(first))}, ${textOf(resolve(second))}. Add it to the mapping`,
  );
};

/** Converts AWS's `.member.0.Name=key` and `.member.0.Value=door` to `{key: door}`. */
export const memberListToMap: TemplateFunction = ({ name, given, resolve }) => {
  const [key, value, list] = isList(given) ? given.map((one, index) => resolve(one, index)) : [];
  if (typeof key !== 'string' || typeof value !== 'string' || !isList(list))
    throw problem(
      `Wrong Arguments try: "{'${name}': ['Name', 'Value', ['.member.0.Name=key', '.member.0.Value=door']]}"`,
    );
  const members = new Map<number, Map<string, string>>();
  for (const one of list) {
    if (typeof one !== 'string') throw problem('Member list items must be strings');
    const [, number = '', field = '', text = ''] =
      /^\.member\.(\d+)\.([^=]*)=(.*)$/s.exec(one) ?? [];
    if (number === '') continue;
    members.set(Number(number), (members.get(Number(number)) ?? new Map()).set(field, text));
  }
  const inOrder = [...members].sort(([one], [other]) => one - other);
  return Object.fromEntries(
    inOrder.flatMap(([, member]): [string, string][] => {
      const [left, right] = [member.get(key), member.get(value)];
      return left === undefined || right === undefined ? [] : [[left, right]];
    }),
  );
};

/** Selects by index or key. A string is parsed as JSON, or else as a comma-separated list. */
export const selectOne: TemplateFunction = ({ name, given, resolve, scope }) => {
  const [index = null, from = null] = isList(given) ? given : [];
  const [key, all] = [resolve(index, 0), resolve(from, 1)];
  const isFirst = scope.edition === 1;
  const json = typeof all === 'string' && !isFirst ? jsonMapIn(`{"": ${all}}`)?.[''] : undefined;
  const within =
    isList(json) || isMap(json) ? spendOn(json) : typeof all === 'string' ? partsOf(all, ',') : all;
  if (isMap(within)) return at(within, textOf(key)) ?? '';
  if (within === null) return '';
  if (isList(within) && /^-?\d+$/.test(textOf(key)))
    return (isFirst ? within[Number(key)] : within.at(Number(key))) ?? '';
  throw problem(`Arguments to "${name}" must be of the form [index, collection]`);
};
