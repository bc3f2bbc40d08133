/** The jobs of `template validate` and `resource type list`. */

import type { Content } from '../core.ts';
import { typeOf } from '../resource-runtime/types.ts';
import type { StackRequest } from '../stack-model/request.ts';
import { type Environment, typeFor } from '../template/environment.ts';
import { knownValuesOf } from '../template/known.ts';
import { spend, spendOn } from '../template/meter.ts';
import type { Parameter } from '../template/parameters.ts';
import { startingWith } from '../template/patterns.ts';
import { problem } from '../template/problem.ts';
import { readTemplate } from '../template/template.ts';
import { at, isMap } from '../template/value.ts';
import type { Value } from '../template/value-types.ts';
import { resourceTypes } from '../types/all.ts';
import type { Job } from './job.ts';
import { contentFrom } from './request-content.ts';

/** Heat matches a pattern against the start of the name. A substring also matches here. */
export const typeNamesJob: Job<string, string[]> = {
  name: 'type-names',
  run: (name) => {
    const all = [...resourceTypes.keys()].sort();
    const matching = new Set(startingWith(name, all));
    return all.filter((one) => one.includes(name) || matching.has(one));
  },
};

/** Describes a template's parameters. The request need not supply their values. */
export const validateJob: Job<
  { readonly body: StackRequest; readonly showsNested: boolean },
  { readonly view: object; readonly environment: Environment }
> = {
  name: 'validate',
  run: ({ body, showsNested }) => {
    const content = contentFrom(body);
    const { environment } = content;
    const within = nestedIn(content, showsNested);
    const registered = Object.fromEntries(within.map(({ Type }) => [Type, Type]));
    const registry = { ...registered, ...environment.resource_registry };
    return {
      view: { ...templateView(content), ...(showsNested && nestedView(within)) },
      environment: { ...environment, resource_registry: registry },
    };
  },
};

interface NestedView {
  readonly resource: string;
  readonly Type: string;
}

const nestedMax = 5;

const apiTypes = {
  string: 'String',
  number: 'Number',
  boolean: 'Boolean',
  comma_delimited_list: 'CommaDelimitedList',
  json: 'Json',
} as const;

function parameterView(parameter: Parameter, value: unknown) {
  const { constraints } = parameter;
  const bounds = constraints.flatMap(
    ({
      length,
      range,
      modulo,
      allowed_values: values,
      allowed_pattern: pattern,
      custom_constraint: custom,
    }) => [
      ...(length === undefined ? [] : [{ MinLength: length.min, MaxLength: length.max }]),
      ...(range === undefined ? [] : [{ MinValue: range.min, MaxValue: range.max }]),
      ...(modulo === undefined ? [] : [{ Step: modulo.step, Offset: modulo.offset }]),
      ...(values === undefined ? [] : [{ AllowedValues: values }]),
      ...(pattern === undefined ? [] : [{ AllowedPattern: pattern }]),
      ...(custom === undefined ? [] : [{ CustomConstraint: custom }]),
    ],
  );
  const descriptions = constraints.flatMap(({ description }) =>
    description === undefined ? [] : [description],
  );
  return {
    Type: apiTypes[parameter.type],
    Description: parameter.description,
    NoEcho: String(parameter.hidden),
    Label: parameter.label,
    ...(parameter.default === undefined ? {} : { Default: parameter.default }),
    ...(value === undefined ? {} : { Value: value }),
    ...(parameter.tags.length === 0 ? {} : { Tags: parameter.tags }),
    ...Object.fromEntries(bounds.flatMap(Object.entries)),
    ...(descriptions.length === 0 ? {} : { ConstraintDescription: descriptions.join(' ') }),
  };
}

function templateView({ template: source, environment: { parameters } }: Content): object {
  const template = readTemplate(source);
  const view = {
    Description: template.description,
    Parameters: Object.fromEntries(
      [...template.parameters.values()].map((one) => [
        one.name,
        parameterView(one, at(parameters, one.name)),
      ]),
    ),
    ...(template.groups.length === 0 ? {} : { ParameterGroups: template.groups }),
  };
  spendOn(view as Value);
  return view;
}

const nestedView = (within: readonly NestedView[]) =>
  within.length === 0
    ? {}
    : {
        NestedParameters: Object.fromEntries(
          within.map(({ resource, ...view }) => [resource, view]),
        ),
      };

function typeIn(
  resource: Value,
  name: string,
  { resource_registry: registry }: Environment,
  files: Content['files'],
) {
  const type = isMap(resource) ? at(resource, 'type') : undefined;
  if (typeof type !== 'string')
    throw problem('Each resource must contain a type key.', undefined, ['resources', name]);
  const resolved = typeFor(registry, type, name);
  typeOf({ type, standsFor: resolved }, files);
  return resolved;
}

function nestedIn(around: Content, isShown: boolean, depth = 0): NestedView[] {
  const { template: text, environment, files } = around;
  if (depth > nestedMax) return [];
  const template = readTemplate(text);
  return Object.entries(template.resources).flatMap(([resource, snippet]) => {
    spend(20);
    const type = typeIn(snippet, resource, environment, files);
    const source = Object.hasOwn(files, type) ? files[type] : undefined;
    if (source === undefined) return [];
    const properties = isMap(snippet) ? at(snippet, 'properties') : undefined;
    const parameters = isMap(properties)
      ? knownValuesOf(properties, template, environment, files)
      : {};
    const content = { template: source, files, environment: { ...environment, parameters } };
    const within = nestedIn(content, isShown, depth + 1);
    const view = isShown && { ...templateView(content), ...nestedView(within) };
    return [{ resource, Type: type, ...view }];
  });
}
