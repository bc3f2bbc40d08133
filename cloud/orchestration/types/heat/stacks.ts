/** Resources that are stacks themselves: by a template's text, by a file of the environment, or the same thing several times. */

import { isFailure } from '#common';
import { resourcesMax } from '../../template/definition.ts';
import { replacedAll } from '../../template/functions/text.ts';
import { bareOf, isLimit, problem } from '../../template/problem.ts';
import { readInterface, readTemplate, type Template } from '../../template/template.ts';
import {
  at,
  isEqual,
  isList,
  isMap,
  textOf,
  type Value,
  type ValueMap,
} from '../../template/value.ts';
import {
  anything,
  inPlace,
  integer,
  list,
  map,
  needed,
  oneOf,
  type Schema,
  text,
} from '../schema.ts';
import type { NestedStack, Progress, Resource, ResourceType } from '../type.ts';
import { byPlace, groupPolicies, type Pace, paceOf, settleInBatches } from './batches.ts';
import { settle, spendOnMembers, stackActs } from './within.ts';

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
    template: text({ ...needed, ...inPlace }),
    timeout: integer(inPlace),
  },
  attributes: {
    outputs: 'A dict of key-value pairs output from the stack.',
    stack_name: 'Name of the stack.',
  },
  ...stackActs((thing) => settle(thing, nestedOf(thing.properties))),
  within: (properties) => nestedOf(properties),
  examine: examineStack,
  attribute: async (thing, name) =>
    name === 'stack_name' ? thing.physicalName : await thing.nested.outputs(),
};

/** In upstream's words, which come from asking another cloud. */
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
      `Failed validating stack template using Heat endpoint at region "${region}" due to "ERROR: ${bareOf(error)}"`,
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

/** What a template offers to the stack that uses it. */
export type TemplateInterface = Pick<ResourceType, 'properties' | 'attributes'>;

/** Its parameters are properties, its outputs attributes. */
export function interfaceOf(source: string): TemplateInterface {
  const template = readInterface(source);
  const attributes = Object.entries(template.outputs).map(([output, given]) => [
    output,
    textOf((isMap(given) ? at(given, 'description') : undefined) ?? ''),
  ]);
  return { properties: schemaOf(template), attributes: Object.fromEntries(attributes) };
}

/** The output that `get_resource` returns in place of the nested stack's ID. */
const idOutput = 'OS::stack_id';

/** A type that a template is. */
export function templateType(
  name: string,
  source: string,
  offered: TemplateInterface,
): ResourceType {
  const within = (properties: ValueMap): NestedStack => ({
    template: source,
    parameters: properties,
  });
  const hasOwnId = Object.hasOwn(offered.attributes, idOutput);
  const converge = async (thing: Resource, takesId: boolean): Promise<Progress> => {
    const progress = await settle(thing, within(thing.properties));
    if (!progress.done || !takesId) return progress;
    const reference = at(await thing.nested.outputs(idOutput), idOutput) ?? null;
    return { ...progress, data: { ...progress.data, reference } };
  };
  return {
    name,
    ...offered,
    ...stackActs((thing) => converge(thing, hasOwnId)),
    // A resource that was created without the output keeps its reference, since a new one would replace its dependents.
    update: (thing) => converge(thing, thing.data.reference !== undefined),
    within,
    isReferenceMutable: hasOwnId,
    reference: ({ physicalId, data }) => data.reference ?? physicalId ?? null,
    attribute: async (thing, attribute) => {
      try {
        return at(await thing.nested.outputs(attribute), attribute) ?? null;
      } catch (error) {
        if (!isFailure(error, 'invalid') || isLimit(error)) throw error;
        throw problem(`Error in ${thing.name} output ${attribute}: ${bareOf(error)}`);
      }
    },
  };
}

const schemaOf = ({ parameters }: Template): Schema =>
  Object.fromEntries(
    // Defaults and constraints are for the stack within: the environment may have others.
    [...parameters.values()].map(({ name, type }) => [
      name,
      { type: schemaTypes[type], updates: true as const },
    ]),
  );

export interface Group extends Pick<ResourceType, 'name' | 'attributes' | 'properties'> {
  /** Resources by name, as a template has them. */
  members(properties: ValueMap): ValueMap;
  /** What an attribute of the group is called in its members. */
  attributeOf(name: string): string;
  /** Whether its `update_policy` may say how many are made or changed at once. */
  readonly isPaced?: true;
}

/** Resources that follow from properties; their attributes are maps by the names of members. */
export function groupOf({ members, attributeOf, isPaced, ...declared }: Group): ResourceType {
  const settled = async (thing: Resource): Promise<Progress> => {
    const all = members(thing.properties);
    const pace = paceOf(thing, true);
    if (pace === undefined) return await settle(thing, templateWith(all));
    const names = Object.keys(all);
    const by = byPlace(names, names.length);
    const definition = (name: string) => all[name] ?? {};
    const { last: _, ...news } = await settleInBatches(thing, {
      size: names.length,
      pace,
      by,
      definition,
    });
    return news;
  };
  return {
    ...declared,
    ...stackActs(settled),
    within: (properties) => templateWith(members(properties)),
    afford: (properties) => {
      for (const member of Object.values(members(properties))) spendOnMembers(member, 1);
    },
    ...(isPaced === true ? { policies: groupPolicies } : {}),
    anyAttribute: true,
    attribute: async (thing, name) => {
      const names = Object.keys(await thing.nested.references()).sort();
      const wanted = [attributeOf(name)];
      const values = await Promise.all(names.map((one) => thing.nested.attribute(one, wanted)));
      return Object.fromEntries(names.map((one, index) => [one, values[index] ?? null]));
    },
  };
}

const templateWith = (resources: ValueMap): NestedStack => ({
  template: { heat_template_version: '2015-04-30', resources },
  parameters: {},
});

/** Names of the members: as many as wanted, without those that were asked to go. */
function memberNames(properties: ValueMap, removed: readonly string[]): string[] {
  const count = Math.min(Number(at(properties, 'count')), resourcesMax);
  const gone = new Set(removed);
  const names: string[] = [];
  for (let index = 0; names.length < count; index++)
    if (!gone.has(String(index))) names.push(String(index));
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

/** Members are named by policies: by name, or by what they stand for. */
async function removedOf(thing: Resource): Promise<string[]> {
  const original = thing.rollbackSinceMs === undefined ? undefined : thing.undo?.removed;
  if (isList(original)) return original.map(textOf);
  const policies = at(thing.properties, 'removal_policies');
  const named = (isList(policies) ? policies : []).flatMap((policy) => {
    const all = isMap(policy) ? at(policy, 'resource_list') : undefined;
    return isList(all) ? all.map(textOf) : [];
  });
  const before = at(thing.data, 'removed');
  const former =
    isList(before) && at(thing.properties, 'removal_policies_mode') !== 'update'
      ? before.map(textOf)
      : [];
  if (named.length === 0) return former;
  const references = Object.entries(
    thing.physicalId === undefined ? {} : await thing.nested.references(),
  );
  const members = new Map(
    references.map(([name, reference]) => [reference, name] as const).reverse(),
  );
  const found = named.map((one) => members.get(one) ?? one);
  return [...new Set([...former, ...found])];
}

const memberOf =
  ({ index_var: marker, resource_def: given }: ValueMap) =>
  (name: string): Value => {
    const definition = isMap(given ?? null) ? (given as ValueMap) : {};
    const properties = at(definition, 'properties') ?? {};
    return { ...definition, properties: filled(properties, textOf(marker ?? '%index%'), name) };
  };

const groupWith = (names: readonly string[], member: (name: string) => Value): NestedStack =>
  templateWith(Object.fromEntries(names.map((name) => [name, member(name)])));

async function settleGroup(thing: Resource): Promise<Progress> {
  const kept = at(thing.progress, 'removed');
  const removed = isList(kept) ? kept.map(textOf) : await removedOf(thing);
  const member = memberOf(thing.properties);
  const names = memberNames(thing.properties, removed);
  const wanted = () => groupWith(names, member);
  const [was, is] = [thing.before, thing.properties].map((one) => at(one, 'resource_def') ?? {});
  // Members that a rollback brings back are running already.
  const isReturning = thing.rollbackSinceMs !== undefined && thing.undo !== undefined;
  const pace = paceOf(thing, !isEqual(was ?? {}, is ?? {}) && !isReturning);
  const former = at(thing.data, 'removed') ?? removed;
  const isFirst = thing.undo === undefined && !isEqual(former, removed);
  const undo = isFirst ? { undo: { removed: former } } : {};
  const news =
    pace === undefined || (names.length === 0 && thing.physicalId === undefined)
      ? await settle(thing, wanted)
      : await inBatches(thing, { names, removed, pace, member });
  return { ...news, ...undo, progress: { ...news.progress, removed }, data: { removed } };
}

interface Batched {
  readonly names: readonly string[];
  readonly removed: readonly string[];
  readonly pace: Pace;
  member(name: string): Value;
}

/** Some may be there for the time of the change only, so that enough serve. */
async function inBatches(thing: Resource, { names, removed, pace, member }: Batched) {
  const size = names.length;
  const by = byPlace(memberNames({ count: size + pace.batchMax }, removed), size);
  const { last: _, ...news } = await settleInBatches(thing, {
    size,
    pace,
    by,
    definition: member,
  });
  return news;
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
      { type: text(needed), properties: map(), metadata: map() },
      { ...needed, ...inPlace },
    ),
  },
  attributes: {
    attributes: 'A map of resource names to the specified attribute of each individual resource.',
    refs: 'A list of resource IDs for the resources in the group.',
    refs_map: 'A map of resource names to IDs for the resources in the group.',
    removed_rsrc_list: 'A list of removed resource names.',
  },
  ...stackActs(settleGroup),
  afford: ({ count, resource_def: member = {} }) => spendOnMembers(member, Number(count)),
  within: (properties) => groupWith(memberNames(properties, []), memberOf(properties)),
  withinAfter: async (thing) =>
    groupWith(memberNames(thing.properties, await removedOf(thing)), memberOf(thing.properties)),
  policies: groupPolicies,
  attribute: async (thing, name, path) => {
    const references = await thing.nested.references();
    const names = Object.keys(references).sort((one, other) => Number(one) - Number(other));
    if (name === 'refs_map') return references;
    if (name === 'refs') return names.map((one) => references[one] ?? null);
    if (name === 'removed_rsrc_list') return at(thing.data, 'removed') ?? [];
    const [, member] = /^resource\.([^.]+)/.exec(name) ?? [];
    if (member !== undefined) {
      const rest = name.slice(`resource.${member}.`.length);
      return rest === ''
        ? (references[member] ?? null)
        : await thing.nested.attribute(member, [rest]);
    }
    const wanted = name === 'attributes' ? textOf(path[0] ?? '') : name;
    const values = await Promise.all(names.map((one) => thing.nested.attribute(one, [wanted])));
    return name === 'attributes'
      ? { [wanted]: Object.fromEntries(names.map((one, index) => [one, values[index] ?? null])) }
      : values;
  },
  anyAttribute: true,
};
