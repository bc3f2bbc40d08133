/** What templates may be written with: types of resources, versions of the language, and whether a template is right. */
import type { Route } from '#cloud/api';
import { isAsked, parameter, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { badRequest, notFound } from '../failures.ts';
import type { Content } from '../stacks/content.ts';
import { fetched } from '../stacks/fetched.ts';
import { StackBody } from '../stacks/request.ts';
import { contentFrom } from '../stacks/request-content.ts';
import { cfnFormats, cfnFunctions } from '../template/cloud-formation.ts';
import type { Constraint } from '../template/constraints.ts';
import { type Environment, typeFor as standsFor, typeFor } from '../template/environment.ts';
import { describeFunction } from '../template/functions/descriptions.ts';
import { knownOf } from '../template/known.ts';
import type { Parameter } from '../template/parameters.ts';
import { startMatcher } from '../template/patterns.ts';
import { problem } from '../template/problem.ts';
import { readTemplate } from '../template/template.ts';
import { at, isMap, type Value } from '../template/value.ts';
import { findVersion, functionNames, versions } from '../template/versions.ts';
import { typeOf } from '../things/types.ts';
import { resourceTypes } from '../types/all.ts';
import type { Property, Schema } from '../types/schema.ts';
import type { ResourceType } from '../types/type.ts';
import { environmentView } from '../views.ts';
import { refuseUnknownFilters } from './query.ts';

const cfnVersions = Object.entries(cfnFormats).map(([name, date]) => `${name}.${date}`);

export function typeRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route({
      method: 'GET',
      path: '/resource_types',
      policy: 'stacks:list_resource_types',
      handle: listTypes,
    }),
    route({
      ...{ method: 'GET', path: '/resource_types/:type_name', policy: 'stacks:resource_schema' },
      handle: (request) => ({ body: schemaOf(typeNamed(request)) }),
    }),
    route({
      ...{
        method: 'GET',
        path: '/resource_types/:type_name/template',
        policy: 'stacks:generate_template',
      },
      handle: (request) => ({ body: templateOf(typeNamed(request)) }),
    }),
    route({
      ...{ method: 'GET', path: '/template_versions', policy: 'stacks:list_template_versions' },
      handle: () => ({
        body: {
          template_versions: [
            ...versions.map(({ date, names }) => ({
              ...{ version: `heat_template_version.${date}`, type: 'hot' },
              aliases: names.map((name) => `heat_template_version.${name}`),
            })),
            ...cfnVersions.map((version) => ({ version, type: 'cfn', aliases: [] })),
          ],
        },
      }),
    }),
    route({
      ...{
        method: 'GET',
        path: '/template_versions/:template_version/functions',
        policy: 'stacks:list_template_functions',
      },
      handle: functions,
    }),
    route({
      ...{ method: 'POST', path: '/validate', policy: 'stacks:validate_template', body: StackBody },
      isQuestion: true,
      handle: async (request) => ({
        body: validated(request, contentFrom(await fetched(core, request))),
      }),
    }),
  ];
}

const supportStatuses = ['UNKNOWN', 'SUPPORTED', 'DEPRECATED', 'UNSUPPORTED', 'HIDDEN'];

function listTypes(request: Request) {
  const { query } = request;
  refuseUnknownFilters(query, ['name', 'support_status', 'with_description']);
  const status = query.get('support_status') || 'SUPPORTED';
  if (!supportStatuses.includes(status))
    throw badRequest(`Invalid support status and should be one of ${supportStatuses.join(', ')}`);
  // Heat takes a pattern for the beginning of the name; a part of the name counts here too.
  const name = query.get('name') ?? '';
  const matches = startMatcher(name);
  const fits = (one: string) => one.includes(name) || matches(one);
  const found = status === 'SUPPORTED' ? [...resourceTypes.keys()].sort().filter(fits) : [];
  const types = isAsked(request, 'with_description')
    ? found.map((one) => ({ resource_type: one, description: '' }))
    : found;
  return { body: { resource_types: types } };
}

function typeNamed(request: Request): ResourceType {
  const name = parameter(request, 'type_name');
  const type = resourceTypes.get(typeFor({}, name, ''));
  if (type === undefined) throw notFound('Resource Type', name);
  return type;
}

const functionView = (name: string) => ({
  ...{ functions: name, description: describeFunction(name) },
});

function functions(request: Request) {
  const named = parameter(request, 'template_version');
  if (cfnVersions.includes(named))
    return {
      body: {
        template_functions: cfnFunctions.map(functionView),
      },
    };
  const version = findVersion(named.replace(/^heat_template_version\./, ''));
  if (version === undefined) throw notFound('Template with version', named);
  const names = new Set([
    ...functionNames(version.functions),
    ...(isAsked(request, 'with_condition_func') ? functionNames(version.conditions) : []),
  ]);
  return {
    body: {
      template_functions: [...names].sort().map(functionView),
    },
  };
}

const constraintsOf = (constraints: readonly Constraint[], finds?: string) => [
  ...constraints,
  ...(finds === undefined ? [] : [{ custom_constraint: finds }]),
];

function propertyView(property: Property): object {
  const {
    type,
    required,
    updates,
    immutable,
    default: otherwise,
    constraints = [],
    finds,
    item,
    fields,
  } = property;
  const all = constraintsOf(constraints, finds);
  return {
    ...{
      type,
      required: required === true,
      update_allowed: updates === true,
      immutable: immutable === true,
    },
    ...(otherwise === undefined ? {} : { default: otherwise }),
    ...(all.length === 0 ? {} : { constraints: all }),
    ...(item === undefined ? {} : { schema: { '*': propertyView(item) } }),
    ...(fields === undefined ? {} : { schema: propertyViews(fields) }),
  };
}

const propertyViews = (schema: Schema) =>
  Object.fromEntries(
    Object.entries(schema).map(([name, property]) => [name, propertyView(property)]),
  );

const support = { status: 'SUPPORTED', message: null, version: null, previous_status: null };

const schemaOf = ({ name, attributes, properties }: ResourceType) => ({
  resource_type: name,
  attributes: Object.fromEntries(
    Object.entries({ ...attributes, show: 'Detailed information about resource.' }).map(
      ([one, description]) => [one, { description }],
    ),
  ),
  properties: propertyViews(properties),
  support_status: support,
});

const parameterTypes = {
  ...{ string: 'string', integer: 'number', number: 'number', boolean: 'boolean' },
  ...{ list: 'comma_delimited_list', map: 'json', any: 'string' },
} as const;

/** A template of one resource, whose properties are its parameters. */
const templateOf = ({ name, properties, attributes }: ResourceType) => ({
  heat_template_version: '2016-10-14',
  description: `Initial template of ${name.split('::').at(-1)}`,
  parameters: Object.fromEntries(
    Object.entries(properties).map(([one, property]) => [
      one,
      {
        type: parameterTypes[property.type],
        ...(property.default === undefined ? {} : { default: property.default }),
        ...(property.constraints === undefined ? {} : { constraints: property.constraints }),
      },
    ]),
  ),
  resources: {
    [name.split('::').at(-1) ?? name]: {
      type: name,
      properties: Object.fromEntries(
        Object.keys(properties).map((one) => [one, { get_param: one }]),
      ),
    },
  },
  outputs: Object.fromEntries(
    Object.entries(attributes).map(([one, description]) => [
      one,
      { description, value: { get_attr: [name.split('::').at(-1) ?? name, one] } },
    ]),
  ),
});

interface NestedView {
  readonly resource: string;
  readonly Type: string;
}

const nestedMax = 5;

const apiTypes = {
  ...{ string: 'String', number: 'Number', boolean: 'Boolean' },
  ...{ comma_delimited_list: 'CommaDelimitedList', json: 'Json' },
} as const;

function parameterView(parameter_: Parameter, given: unknown) {
  const { constraints } = parameter_;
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
  const said = constraints.flatMap(({ description }) =>
    description === undefined ? [] : [description],
  );
  return {
    ...{ Type: apiTypes[parameter_.type], Description: parameter_.description },
    ...{ NoEcho: String(parameter_.hidden), Label: parameter_.label },
    ...(parameter_.default === undefined ? {} : { Default: parameter_.default }),
    ...(given === undefined ? {} : { Value: given }),
    ...(parameter_.tags.length === 0 ? {} : { Tags: parameter_.tags }),
    ...Object.assign({}, ...bounds),
    ...(said.length === 0 ? {} : { ConstraintDescription: said.join(' ') }),
  };
}

/** What a template asks for; nobody has to give its parameters for that. */
function validated(request: Request, content: Content) {
  const { environment } = content;
  const within = nestedIn(content);
  const registered = Object.fromEntries(within.map(({ Type }) => [Type, Type]));
  return {
    ...templateView(content),
    ...(isAsked(request, 'show_nested') && within.length > 0
      ? {
          NestedParameters: Object.fromEntries(
            within.map(({ resource, ...view }) => [resource, view]),
          ),
        }
      : {}),
    Environment: environmentView({
      ...environment,
      resource_registry: { ...registered, ...environment.resource_registry },
    }),
  };
}

function templateView({ template: given, environment, files }: Content) {
  const template = readTemplate(given);
  for (const [name, resource] of Object.entries(template.resources))
    typeIn(resource, name, environment, files);
  const { parameters } = environment;
  return {
    Description: template.description,
    Parameters: Object.fromEntries(
      [...template.parameters.values()].map((one) => [
        one.name,
        parameterView(one, at(parameters, one.name)),
      ]),
    ),
    ...(template.groups.length === 0 ? {} : { ParameterGroups: template.groups }),
  };
}

function typeIn(
  resource: Value,
  name: string,
  { resource_registry: registry }: Environment,
  files: Content['files'],
) {
  const type = isMap(resource) ? at(resource, 'type') : undefined;
  if (typeof type !== 'string')
    throw problem('Each resource must contain a type key.', undefined, ['resources', name]);
  const found = standsFor(registry, type, name);
  typeOf({ type, standsFor: found }, files);
  return found;
}

/** Resources that are templates themselves, with what those ask for, as deep as they go. */
function nestedIn({ template: text, environment, files }: Content, depth = 0): NestedView[] {
  if (depth > nestedMax) return [];
  const template = readTemplate(text);
  return Object.entries(template.resources).flatMap(([resource, given]) => {
    const type = typeIn(given, resource, environment, files);
    const source = Object.hasOwn(files, type) ? files[type] : undefined;
    if (source === undefined) return [];
    const properties = isMap(given) ? at(given, 'properties') : undefined;
    const parameters = isMap(properties) ? knownOf(properties, template, environment, files) : {};
    const content = { template: source, files, environment: { ...environment, parameters } };
    const within = nestedIn(content, depth + 1);
    return [
      {
        ...{ resource, Type: type, ...templateView(content) },
        ...(within.length === 0
          ? {}
          : {
              NestedParameters: Object.fromEntries(
                within.map(({ resource: name, ...view }) => [name, view]),
              ),
            }),
      },
    ];
  });
}
