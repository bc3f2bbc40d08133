/** Looks over a stack before anything is made: types, properties as far as they are known, and things that are called by name. */
import type { StackCore } from '../core.ts';
import {
  nothingYet,
  type ResourceDefinition,
  type StackDefinition,
} from '../template/definition.ts';
import { Unknown } from '../template/language.ts';
import { hinted, lined, placed, problem } from '../template/problem.ts';
import { at, isMap, textOf, type ValueMap } from '../template/value.ts';
import { Lookups, withIds } from '../things/lookups.ts';
import { foresee, propertiesPath } from '../things/properties.ts';
import { askService } from '../things/requests.ts';
import { typeOf } from '../things/types.ts';
import { readProperties } from '../types/schema.ts';
import type { ResourceType, ServiceRequest } from '../types/type.ts';
import type { Content } from './content.ts';
import { checkNamedResources } from './named-resources.ts';

/** Fails with the place of the first thing that is wrong. */
export async function validateStack(
  core: StackCore,
  token: string,
  definition: StackDefinition,
  content: Content,
): Promise<void> {
  const asker = { key: '', token: async () => token };
  const ask = (request: ServiceRequest) => askService(core, asker, request);
  const lookups = new Lookups(ask);
  await checkNamedResources(definition, lookups, ask);
  const known = [...definition.resources.values()].map((resource) => {
    try {
      const type = typeOf(resource, content.files);
      if (resource.deletionPolicy === 'Snapshot' && type.snapshot === undefined)
        throw problem('"Snapshot" deletion policy not supported');
      checkPolicy(definition, type, resource);
      // What exists already needs no properties.
      if (resource.externalId !== null) return { resource, type, properties: {} };
      const foreseen = foresee(definition, type, resource);
      type.examine?.(foreseen.properties, core.region);
      return { resource, type, ...foreseen };
    } catch (error) {
      const { lineOf, source } = definition.template;
      throw hinted(lined(placed(error, ['resources', resource.name]), lineOf), source);
    }
  });
  refuseUnanswered(definition, new Map(known.map((one) => [one.resource.name, one])));
  for (const { resource, type, properties } of known)
    for (const [name, value] of Object.entries(properties)) {
      const property = type.properties[name];
      if (property === undefined) continue;
      try {
        await withIds(lookups, { [name]: property }, { [name]: value });
      } catch (error) {
        throw lined(
          placed(error, [...propertiesPath(resource.name), name]),
          definition.template.lineOf,
        );
      }
    }
}

/** As far as it can be known: the rest is looked at when it counts. */
function checkPolicy(
  { evaluate }: StackDefinition,
  { policies }: ResourceType,
  { name, updatePolicy }: ResourceDefinition,
): void {
  if (policies === undefined) return;
  const path = ['resources', name, 'update_policy'];
  try {
    const given = evaluate(updatePolicy, nothingYet, path);
    readProperties(policies, isMap(given) ? given : {}, path);
  } catch (error) {
    if (!(error instanceof Unknown)) throw error;
  }
}

/** A server without agents would never answer. */
function refuseUnanswered(
  { resources }: StackDefinition,
  known: ReadonlyMap<string, { readonly type: ResourceType; readonly properties: ValueMap }>,
): void {
  for (const { name, properties } of resources.values()) {
    const server = known.get(name)?.type.isDeployment ? at(properties, 'server') : undefined;
    const named = isMap(server) ? textOf(at(server, 'get_resource') ?? '') : '';
    const found = known.get(named);
    if (found?.type.name !== 'OS::Nova::Server') continue;
    // What cannot be known yet is not said.
    const format = at(found.properties, 'user_data_format') ?? 'SOFTWARE_CONFIG';
    if (format !== 'SOFTWARE_CONFIG')
      throw problem(
        `Resource ${named}'s property user_data_format should be set to SOFTWARE_CONFIG since there are software deployments on it.`,
        undefined,
        ['resources', name],
      );
  }
}

/** Fails when a parameter that may not change has changed. */
export function refuseImmutable(before: StackDefinition, after: StackDefinition): void {
  const changed = [...after.template.parameters.values()]
    .filter(({ name, immutable }) => immutable && before.parameters.has(name))
    .filter(
      ({ name }) =>
        textOf(before.parameters.get(name) ?? null) !== textOf(after.parameters.get(name) ?? null),
    )
    .map(({ name }) => name);
  if (changed.length > 0)
    throw problem(
      `The following parameters are immutable and may not be updated: ${changed.join(', ')}`,
      'immutable-parameter',
      [],
    );
}
