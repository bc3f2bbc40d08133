/** Routes for resource types, template versions and template validation. */
import type { Route } from '#core/api';
import { parameter, queryFlag, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { badRequest, notFound } from '../failures.ts';
import { compute } from '../jobs/compute.ts';
import { typeNamesJob, validateJob } from '../jobs/validate.ts';
import { withFetchedFiles } from '../stack-model/fetch-files.ts';
import { projectOf } from '../stack-model/find.ts';
import { StackBody, type StackRequest } from '../stack-model/request.ts';
import { cfnFormats, cfnFunctions } from '../template/cloud-formation.ts';
import type { Constraint } from '../template/constraints.ts';
import { typeFor } from '../template/environment.ts';
import { describeFunction } from '../template/functions/descriptions.ts';
import { findVersion, functionNames, versions } from '../template/versions.ts';
import { resourceTypes } from '../types/all.ts';
import type { Property, Schema } from '../types/schema.ts';
import type { ResourceType } from '../types/type.ts';
import { environmentView } from '../views.ts';
import { refuseMisspeltFilters } from './query.ts';

const cfnVersions = Object.entries(cfnFormats).map(([name, date]) => `${name}.${date}`);

export function typeRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.get('/resource_types', {
      policy: 'stacks:list_resource_types',
      handle: (request) => listTypes(core, request),
    }),
    route.get('/resource_types/:type_name', {
      policy: 'stacks:resource_schema',
      handle: (request) => ({ body: schemaOf(typeNamed(request)) }),
    }),
    route.get('/resource_types/:type_name/template', {
      policy: 'stacks:generate_template',
      handle: (request) => ({ body: templateOf(typeNamed(request)) }),
    }),
    route.get('/template_versions', {
      policy: 'stacks:list_template_versions',
      handle: () => ({
        body: {
          template_versions: [
            ...versions.map(({ date, names }) => ({
              version: `heat_template_version.${date}`,
              type: 'hot',
              aliases: names.map((name) => `heat_template_version.${name}`),
            })),
            ...cfnVersions.map((version) => ({ version, type: 'cfn', aliases: [] })),
          ],
        },
      }),
    }),
    route.get('/template_versions/:template_version/functions', {
      policy: 'stacks:list_template_functions',
      handle: functions,
    }),
    route.post('/validate', {
      policy: 'stacks:validate_template',
      body: StackBody,
      isQuestion: true,
      handle: (request) => validate(core, request),
    }),
  ];
}

const supportStatuses = ['UNKNOWN', 'SUPPORTED', 'DEPRECATED', 'UNSUPPORTED', 'HIDDEN'];

async function listTypes(core: StackCore, request: Request) {
  const { query } = request;
  refuseMisspeltFilters(query, ['name', 'version', 'support_status', 'with_description']);
  const status = query.get('support_status') || 'SUPPORTED';
  if (!supportStatuses.includes(status))
    throw badRequest(`Invalid support status and should be one of ${supportStatuses.join(', ')}`);
  const stack = { project_id: projectOf(request) };
  const named = await compute({ core, stack }, typeNamesJob, query.get('name') ?? '');
  // Every type is supported, and none has a Heat version.
  const matching = status === 'SUPPORTED' && !query.get('version') ? named : [];
  const types = queryFlag(request, 'with_description')
    ? matching.map((one) => ({ resource_type: one, description: '' }))
    : matching;
  return { body: { resource_types: types } };
}

function typeNamed(request: Request): ResourceType {
  const name = parameter(request, 'type_name');
  const type = resourceTypes.get(typeFor({}, name, ''));
  if (type === undefined) throw notFound('Resource Type', name);
  return type;
}

const functionView = (name: string) => ({
  functions: name,
  description: describeFunction(name),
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
    ...(queryFlag(request, 'with_condition_func') ? functionNames(version.conditions) : []),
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
    type,
    required: required === true,
    update_allowed: updates === true,
    immutable: immutable === true,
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
  string: 'string',
  integer: 'number',
  number: 'number',
  boolean: 'boolean',
  list: 'comma_delimited_list',
  map: 'json',
  any: 'string',
} as const;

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

async function validate(core: StackCore, request: Request<StackRequest>) {
  const body = await withFetchedFiles(core, request);
  const stack = { project_id: projectOf(request) };
  const input = { body, showsNested: queryFlag(request, 'show_nested') };
  const { view, environment } = await compute({ core, stack }, validateJob, input);
  return { body: { ...view, Environment: environmentView(environment) } };
}
