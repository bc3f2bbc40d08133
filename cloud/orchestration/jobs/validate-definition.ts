/** Validates a stack's types and known properties before anything is created. Pure. */

import type { Content } from '../core.ts';
import { lookupValues, namesIn } from '../resource-runtime/lookups.ts';
import {
  type KnownProperties,
  knownPropertiesOf,
  propertiesPath,
} from '../resource-runtime/properties.ts';
import { typeOf } from '../resource-runtime/types.ts';
import { spendOnNamedResources } from '../stack-model/named-resources.ts';
import {
  evaluateIn,
  type ResourceDefinition,
  type StackDefinition,
  unknownResources,
  withDefinitionLine,
} from '../template/definition.ts';
import { UnknownValue } from '../template/language.ts';
import { spend } from '../template/meter.ts';
import { type Path, problem, withErrorPath, withTypingHint } from '../template/problem.ts';
import { at, isMap, textOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import { type Lookup, readProperties } from '../types/schema.ts';
import type { ResourceType } from '../types/type.ts';

export interface NamedProperty {
  readonly lookup: Lookup;
  readonly name: string;
  readonly path: Path;
}

export function validateDefinition(
  definition: StackDefinition,
  content: Content,
  { region }: { readonly region: string },
): { readonly properties: ReadonlyMap<string, KnownProperties>; readonly named: NamedProperty[] } {
  const known = [...definition.resources.values()].map((resource) => {
    try {
      const type = typeOf(resource, content.files);
      if (resource.deletionPolicy === 'Snapshot' && type.snapshot === undefined)
        throw problem('"Snapshot" deletion policy not supported');
      checkPolicy(definition, type, resource);
      // An external resource needs no properties.
      if (resource.externalId !== null)
        return { resource, type, properties: {}, unknown: new Set<string>() };
      const foreseen = knownPropertiesOf(definition, type, resource);
      type.validate?.(foreseen.properties, region);
      return { resource, type, ...foreseen };
    } catch (error) {
      const wrong = withDefinitionLine(
        definition,
        withErrorPath(error, ['resources', resource.name]),
      );
      throw withTypingHint(wrong, definition.template.source);
    }
  });
  const byName = new Map(known.map((one) => [one.resource.name, one]));
  refuseUnanswered(definition, byName);
  const named = new Map<string, NamedProperty>();
  for (const { resource, type, properties } of known)
    for (const [key, value] of Object.entries(properties))
      for (const [lookup, name] of namesIn(type.properties, { [key]: value })) {
        if (named.has(`${lookup} ${name}`)) continue;
        spend(lookupValues);
        const path = [...propertiesPath(resource.name), key];
        named.set(`${lookup} ${name}`, { lookup, name, path });
      }
  spendOnNamedResources(definition);
  return { properties: byName, named: [...named.values()] };
}

function checkPolicy(
  { inputs }: StackDefinition,
  { policies }: ResourceType,
  { name, updatePolicy }: ResourceDefinition,
): void {
  if (policies === undefined) return;
  const path = ['resources', name, 'update_policy'];
  try {
    const policy = evaluateIn(inputs, updatePolicy, unknownResources, path);
    readProperties(policies, isMap(policy) ? policy : {}, path);
  } catch (error) {
    if (!(error instanceof UnknownValue)) throw error;
  }
}

/** A server without agents would never signal its deployments. */
function refuseUnanswered(
  { resources }: StackDefinition,
  known: ReadonlyMap<string, { readonly type: ResourceType; readonly properties: ValueMap }>,
): void {
  for (const { name, properties } of resources.values()) {
    const server = known.get(name)?.type.isDeployment ? at(properties, 'server') : undefined;
    const named = isMap(server) ? textOf(at(server, 'get_resource') ?? '') : '';
    const target = known.get(named);
    if (target?.type.name !== 'OS::Nova::Server') continue;
    // A format that is not known yet is absent here, and passes.
    const format = at(target.properties, 'user_data_format') ?? 'SOFTWARE_CONFIG';
    if (format !== 'SOFTWARE_CONFIG')
      throw problem(
        `Resource ${named}'s property user_data_format should be set to SOFTWARE_CONFIG since there are software deployments on it.`,
        undefined,
        ['resources', name],
      );
  }
}
