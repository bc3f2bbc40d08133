/** Nested stack types: `OS::Heat::Stack`, template resources and resource groups. */

import { isFailure } from '#common';
import { resourcesMax } from '../../template/definition.ts';
import { replacedAll } from '../../template/functions/text.ts';
import { isLimit, originalMessageOf, problem } from '../../template/problem.ts';
import { readInterface, readTemplate, type Template } from '../../template/template.ts';
import { at, isEqual, isList, isMap, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import {
  anything,
  inPlace,
  integer,
  list,
  mandatory,
  map,
  oneOf,
  type Schema,
  text,
} from '../schema.ts';
import type { NestedStack, Progress, Resource, ResourceType } from '../type.ts';
import {
  type BatchPolicy,
  batchPolicyOf,
  convergeInBatches,
  groupPolicies,
  orderByIndex,
} from './batches.ts';
import { convergeNested, nestedStackActions, spendOnMembers } from './nested-actions.ts';

export const stack: ResourceType = {
  name: 'OS::Heat::Stack',
  properties: {
    context: map(
      {
        region_name: text(),
        ca_cert: text(inPlace),
        insecure: anything(inPlace),
        credential_secret_id: text(inPlace),
      },
      inPlace,
    ),
    parameters: map(undefined, { ...inPlace, default: {} }),
    template: text({ ...mandatory, ...inPlace }),
    timeout: integer(inPlace),
  },
  attributes: {
    outputs: 'A dict of key-value pairs output from the stack.',
    stack_name: 'Name of the stack.',
  },
  ...nestedStackActions((resource) => convergeNested(resource, nestedOf(resource.properties))),
  nestedStack: (properties) => nestedOf(properties),
  validate: examineStack,
  attribute: async (resource, name) =>
    name === 'stack_name' ? resource.physicalName : await resource.nested.outputs(),
};

/** Uses Heat's messages, which come from calling a remote region. */
function examineStack({ context, template }: ValueMap, region: string): void {
  const elsewhere = isMap(context ?? null) ? (context as ValueMap) : {};
  const named = at(elsewhere, 'region_name');
  if (named !== undefined && named !== region) {
    const why = `publicURL endpoint for orchestration service in ${textOf(named)} region not found`;
    throw problem(
      `Cannot establish connection to Heat endpoint at region "${textOf(named)}" due to "${why}"`,
      undefined,
      [],
    );
  }
  if (at(elsewhere, 'credential_secret_id') !== undefined)
    throw problem('Stacks in another cloud are not supported: credential_secret_id cannot be used');
  if (template === undefined) return;
  try {
    readTemplate(template);
  } catch (error) {
    if (isLimit(error)) throw error;
    throw problem(
      `Failed validating stack template using Heat endpoint at region "${region}" due to "ERROR: ${originalMessageOf(error)}"`,
      undefined,
      [],
    );
  }
}

const nestedOf = (properties: ValueMap): NestedStack => {
  const { template = '', parameters, timeout } = properties;
  return {
    template,
    parameters: isMap(parameters) ? parameters : {},
    ...(timeout === undefined ? {} : { timeoutMins: Number(timeout) }),
  };
};

const schemaTypes = {
  string: 'string',
  number: 'number',
  comma_delimited_list: 'any',
  json: 'any',
  boolean: 'boolean',
} as const;

export type TemplateInterface = Pick<ResourceType, 'properties' | 'attributes'>;

export function interfaceOf(source: string): TemplateInterface {
  const template = readInterface(source);
  const attributes = Object.entries(template.outputs).map(([output, declaration]) => [
    output,
    textOf((isMap(declaration) ? at(declaration, 'description') : undefined) ?? ''),
  ]);
  return { properties: schemaOf(template), attributes: Object.fromEntries(attributes) };
}

/** The output that `get_resource` returns in place of the nested stack's ID. */
const idOutput = 'OS::stack_id';

export function templateType(
  name: string,
  source: string,
  offered: TemplateInterface,
): ResourceType {
  const nestedStack = (properties: ValueMap): NestedStack => ({
    template: source,
    parameters: properties,
  });
  const hasOwnId = Object.hasOwn(offered.attributes, idOutput);
  const converge = async (resource: Resource, takesId: boolean): Promise<Progress> => {
    const progress = await convergeNested(resource, nestedStack(resource.properties));
    if (!progress.done || !takesId) return progress;
    const reference = at(await resource.nested.outputs(idOutput), idOutput) ?? null;
    return { ...progress, data: { ...progress.data, reference } };
  };
  return {
    name,
    ...offered,
    ...nestedStackActions((resource) => converge(resource, hasOwnId)),
    // One created without the output keeps its reference; a new one would replace its dependents.
    update: (resource) => converge(resource, resource.data.reference !== undefined),
    nestedStack,
    isReferenceMutable: hasOwnId,
    reference: ({ physicalId, data }) => data.reference ?? physicalId ?? null,
    attribute: async (resource, attribute) => {
      try {
        return at(await resource.nested.outputs(attribute), attribute) ?? null;
      } catch (error) {
        if (!isFailure(error, 'invalid') || isLimit(error)) throw error;
        throw problem(`Error in ${resource.name} output ${attribute}: ${originalMessageOf(error)}`);
      }
    },
  };
}

const schemaOf = ({ parameters }: Template): Schema =>
  Object.fromEntries(
    // Defaults and constraints are left to the nested stack, whose environment may override them.
    [...parameters.values()].map(({ name, type }) => [
      name,
      { type: schemaTypes[type], updates: true as const },
    ]),
  );

export interface Group extends Pick<ResourceType, 'name' | 'attributes' | 'properties'> {
  members(properties: ValueMap): ValueMap;
  attributeOf(name: string): string;
  readonly isPaced?: true;
}

/** A group whose members derive from its properties. Its attributes are maps by member name. */
export function groupOf({ members, attributeOf, isPaced, ...declared }: Group): ResourceType {
  const settled = async (resource: Resource): Promise<Progress> => {
    const all = members(resource.properties);
    const pace = batchPolicyOf(resource, true);
    if (pace === undefined) return await convergeNested(resource, templateWith(all));
    const names = Object.keys(all);
    const by = orderByIndex(names, names.length);
    const definition = (name: string) => all[name] ?? {};
    const { last: _, ...result } = await convergeInBatches(resource, {
      size: names.length,
      pace,
      by,
      definition,
    });
    return result;
  };
  return {
    ...declared,
    ...nestedStackActions(settled),
    nestedStack: (properties) => templateWith(members(properties)),
    charge: (properties) => {
      for (const member of Object.values(members(properties))) spendOnMembers(member, 1);
    },
    ...(isPaced === true ? { policies: groupPolicies } : {}),
    anyAttribute: true,
    attribute: async (resource, name) => {
      const names = Object.keys(await resource.nested.references()).sort();
      const path = [attributeOf(name)];
      const values = await Promise.all(names.map((one) => resource.nested.attribute(one, path)));
      return Object.fromEntries(names.map((one, index) => [one, values[index] ?? null]));
    },
  };
}

const templateWith = (resources: ValueMap): NestedStack => ({
  template: { heat_template_version: '2015-04-30', resources },
  parameters: {},
});

function memberNames(properties: ValueMap, removed: readonly string[]): string[] {
  const count = Math.min(Number(at(properties, 'count')), resourcesMax);
  const excluded = new Set(removed);
  const names: string[] = [];
  for (let index = 0; names.length < count; index++)
    if (!excluded.has(String(index))) names.push(String(index));
  return names;
}

function filled(value: Value, marker: string, name: string): Value {
  if (typeof value === 'string') return replacedAll(value, marker, () => name);
  if (isList(value)) return value.map((one) => filled(one, marker, name));
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => [
      replacedAll(key, marker, () => name),
      filled(one, marker, name),
    ]),
  );
}

/** Removal policies identify members by name or by reference. */
async function removedOf(resource: Resource): Promise<string[]> {
  const original = resource.rollbackSinceMs === undefined ? undefined : resource.undo?.removed;
  if (isList(original)) return original.map(textOf);
  const policies = at(resource.properties, 'removal_policies');
  const named = (isList(policies) ? policies : []).flatMap((policy) => {
    const all = isMap(policy) ? at(policy, 'resource_list') : undefined;
    return isList(all) ? all.map(textOf) : [];
  });
  const before = at(resource.data, 'removed');
  const former =
    isList(before) && at(resource.properties, 'removal_policies_mode') !== 'update'
      ? before.map(textOf)
      : [];
  if (named.length === 0) return former;
  const references = Object.entries(
    resource.physicalId === undefined ? {} : await resource.nested.references(),
  );
  const members = new Map(
    references.map(([name, reference]) => [reference, name] as const).reverse(),
  );
  const resolved = named.map((one) => members.get(one) ?? one);
  return [...new Set([...former, ...resolved])];
}

const memberOf =
  ({ index_var: marker, resource_def: snippet }: ValueMap) =>
  (name: string): Value => {
    const definition = isMap(snippet ?? null) ? (snippet as ValueMap) : {};
    const properties = at(definition, 'properties') ?? {};
    return { ...definition, properties: filled(properties, textOf(marker ?? '%index%'), name) };
  };

const groupWith = (names: readonly string[], member: (name: string) => Value): NestedStack =>
  templateWith(Object.fromEntries(names.map((name) => [name, member(name)])));

async function settleGroup(resource: Resource): Promise<Progress> {
  const recorded = at(resource.progress, 'removed');
  const removed = isList(recorded) ? recorded.map(textOf) : await removedOf(resource);
  const member = memberOf(resource.properties);
  const names = memberNames(resource.properties, removed);
  const spec = () => groupWith(names, member);
  const [was, is] = [resource.before, resource.properties].map(
    (one) => at(one, 'resource_def') ?? {},
  );
  // Members that a rollback brings back are already running.
  const isReturning = resource.rollbackSinceMs !== undefined && resource.undo !== undefined;
  const pace = batchPolicyOf(resource, !isEqual(was ?? {}, is ?? {}) && !isReturning);
  const former = at(resource.data, 'removed') ?? removed;
  const isFirst = resource.undo === undefined && !isEqual(former, removed);
  const undo = isFirst ? { undo: { removed: former } } : {};
  const result =
    pace === undefined || (names.length === 0 && resource.physicalId === undefined)
      ? await convergeNested(resource, spec)
      : await inBatches(resource, { names, removed, pace, member });
  return { ...result, ...undo, progress: { ...result.progress, removed }, data: { removed } };
}

interface Batched {
  readonly names: readonly string[];
  readonly removed: readonly string[];
  readonly pace: BatchPolicy;
  member(name: string): Value;
}

/** Temporary members may be added during the update, to satisfy `min_in_service`. */
async function inBatches(resource: Resource, { names, removed, pace, member }: Batched) {
  const size = names.length;
  const by = orderByIndex(memberNames({ count: size + pace.batchMax }, removed), size);
  const { last: _, ...result } = await convergeInBatches(resource, {
    size,
    pace,
    by,
    definition: member,
  });
  return result;
}

export const resourceGroup: ResourceType = {
  name: 'OS::Heat::ResourceGroup',
  properties: {
    count: integer({ ...inPlace, default: 1, constraints: [{ range: { min: 0 } }] }),
    index_var: text({ default: '%index%', constraints: [{ length: { min: 3 } }] }),
    removal_policies: list(map({ resource_list: list(undefined, { default: [] }) }), {
      ...inPlace,
      default: [],
    }),
    removal_policies_mode: oneOf(['append', 'update'], { ...inPlace, default: 'append' }),
    resource_def: map(
      { type: text(mandatory), properties: map(), metadata: map() },
      { ...mandatory, ...inPlace },
    ),
  },
  attributes: {
    attributes: 'A map of resource names to the specified attribute of each individual resource.',
    refs: 'A list of resource IDs for the resources in the group.',
    refs_map: 'A map of resource names to IDs for the resources in the group.',
    removed_rsrc_list: 'A list of removed resource names.',
  },
  ...nestedStackActions(settleGroup),
  charge: ({ count, resource_def: member = {} }) => spendOnMembers(member, Number(count)),
  nestedStack: (properties) => groupWith(memberNames(properties, []), memberOf(properties)),
  nestedStackAfterUpdate: async (resource) =>
    groupWith(
      memberNames(resource.properties, await removedOf(resource)),
      memberOf(resource.properties),
    ),
  policies: groupPolicies,
  attribute: async (resource, name, path) => {
    const references = await resource.nested.references();
    const names = Object.keys(references).sort((one, other) => Number(one) - Number(other));
    if (name === 'refs_map') return references;
    if (name === 'refs') return names.map((one) => references[one] ?? null);
    if (name === 'removed_rsrc_list') return at(resource.data, 'removed') ?? [];
    const [, member] = /^resource\.([^.]+)/.exec(name) ?? [];
    if (member !== undefined) {
      const rest = name.slice(`resource.${member}.`.length);
      return rest === ''
        ? (references[member] ?? null)
        : await resource.nested.attribute(member, [rest]);
    }
    const attribute = name === 'attributes' ? textOf(path[0] ?? '') : name;
    const values = await Promise.all(
      names.map((one) => resource.nested.attribute(one, [attribute])),
    );
    return name === 'attributes'
      ? { [attribute]: Object.fromEntries(names.map((one, index) => [one, values[index] ?? null])) }
      : values;
  },
  anyAttribute: true,
};
