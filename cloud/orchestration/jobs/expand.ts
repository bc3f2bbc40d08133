/** Expands nested stacks as far as they are known, to count and preview resources. Pure. */

import type { Content } from '../core.ts';
import { dependentsOf } from '../plan/order.ts';
import { type KnownProperties, knownPropertiesOf } from '../resource-runtime/properties.ts';
import { typeOf } from '../resource-runtime/types.ts';
import { definitionOf, nestedContent, type StackIdentity } from '../stack-model/content.ts';
import {
  type ResourceDefinition,
  type ResourceScope,
  type StackDefinition,
  tooManyResources,
} from '../template/definition.ts';
import { spendOn } from '../template/meter.ts';
import { unlessInvalid } from '../template/problem.ts';
import { readInterface } from '../template/template.ts';
import { at } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { NestedStack, ResourceType } from '../types/type.ts';

export interface ExpansionLimits {
  readonly region: string;
  readonly depthMax: number;
  /** For the root stack and all its nested stacks; -1 means unlimited. */
  readonly resourcesMax: number;
}

export interface ExpansionLevel {
  readonly stack: StackIdentity;
  readonly definition: StackDefinition;
  readonly content: Content;
  readonly known?: ReadonlyMap<string, KnownProperties> | undefined;
  readonly parent?: string;
}

export interface Expansion {
  readonly resources: readonly Value[];
}

/** A preview is in memory as values, as JSON and as bytes. */
const previewCopies = 2;

/** A reference to a resource that does not exist yet resolves to its name. */
const byName: ResourceScope = { reference: (name) => name, attribute: () => null };

export function expand(
  root: ExpansionLevel,
  bounds: ExpansionLimits,
  isListed: boolean,
): Expansion {
  let count = 0;

  const resourcesOf = (level: ExpansionLevel, depth: number): Value[] => {
    const { definition, content, known } = level;
    count += definition.resources.size;
    if (bounds.resourcesMax >= 0 && count > bounds.resourcesMax)
      throw tooManyResources(bounds.resourcesMax);
    const users = isListed ? dependentsOf(definition.resources) : undefined;
    return [...definition.resources.values()].map((resource) => {
      const isExternal = resource.externalId !== null;
      const type = typeOf(resource, content.files);
      const foreseen =
        known?.get(resource.name) ??
        (isExternal ? undefined : knownPropertiesOf(definition, type, resource));
      const mayNest = foreseen !== undefined && !isExternal && depth + 1 < bounds.depthMax;
      // An error may be due to an unknown value. If it is not, the nested stack fails later.
      const nested = mayNest
        ? unlessInvalid(() => {
            const within = levelWithin(level, resource, type, foreseen, bounds);
            return within && resourcesOf(within, depth + 1);
          })
        : undefined;
      if (nested !== undefined || users === undefined) return nested ?? null;
      const parts = { properties: foreseen?.properties ?? {}, users: users.get(resource.name) };
      return spendOn(previewOf(level, resource, type, parts), previewCopies);
    });
  };

  const resources = unlessInvalid(() => resourcesOf(root, 0));
  return { resources: isListed ? (resources ?? []) : [] };
}

function levelWithin(
  { stack, definition, content }: ExpansionLevel,
  resource: ResourceDefinition,
  type: ResourceType,
  foreseen: KnownProperties,
  bounds: ExpansionLimits,
): ExpansionLevel | undefined {
  if (type.nestedStack === undefined) return undefined;
  const { properties } =
    foreseen.unknown.size === 0 ? foreseen : knownPropertiesOf(definition, type, resource, byName);
  const within = nestedContent(content, withSamples(type.nestedStack(properties)), resource.name);
  const nested = { ...stack, id: 'None', name: `${stack.name}-${resource.name}` };
  return {
    stack: nested,
    content: within,
    parent: resource.name,
    definition: definitionOf(bounds, nested, within),
  };
}

const samples = { string: '', number: 0, boolean: false, json: {}, comma_delimited_list: [] };

/** Supplies sample values for parameters that depend on resources that do not exist yet. */
function withSamples(nested: NestedStack): NestedStack {
  const unknown = [...readInterface(nested.template).parameters.values()].filter(
    ({ name, default: preset }) =>
      preset === undefined && (at(nested.parameters, name) ?? null) === null,
  );
  const filled = unknown.map(({ name, type }): [string, Value] => [name, samples[type]]);
  return { ...nested, parameters: { ...nested.parameters, ...Object.fromEntries(filled) } };
}

function previewOf(
  { stack, parent }: ExpansionLevel,
  { name, type, description, metadata }: ResourceDefinition,
  { attributes }: ResourceType,
  { properties, users = [] }: { properties: ValueMap; users: readonly string[] | undefined },
): ValueMap {
  const identity = { stack_name: stack.name, stack_id: 'None', tenant: stack.project_id };
  return {
    resource_name: name,
    resource_type: type,
    stack_name: stack.name,
    properties,
    resource_action: 'INIT',
    resource_status: 'COMPLETE',
    resource_status_reason: '',
    physical_resource_id: '',
    description,
    metadata,
    creation_time: null,
    updated_time: null,
    attributes: Object.fromEntries(Object.keys(attributes).map((key) => [key, null])),
    required_by: users,
    resource_identity: { ...identity, path: `/resources/${name}` },
    stack_identity: { ...identity, path: '' },
    ...(parent === undefined ? {} : { parent_resource: parent }),
  };
}
