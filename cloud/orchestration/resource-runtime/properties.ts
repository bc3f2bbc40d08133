/** Validates and converts a resource's properties, or those known before it is created. */
import { isFailure } from '#common';
import {
  evaluateIn,
  type ResourceDefinition,
  type StackDefinition,
  unknownResources,
  withDefinitionLine,
} from '../template/definition.ts';
import { UnknownValue } from '../template/language.ts';
import {
  originalMessageOf,
  type Path,
  pathText,
  problem,
  withErrorPath,
} from '../template/problem.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { readProperties } from '../types/schema.ts';
import type { ResourceType } from '../types/type.ts';

export const propertiesPath = (name: string): Path => ['resources', name, 'properties'];

/** Fails with the template path of the error. Like `knownPropertiesOf`, it needs a job. */
export function validateProperties(
  type: Pick<ResourceType, 'properties' | 'anyProperty' | 'propertyConflict' | 'charge'>,
  { name }: Pick<ResourceDefinition, 'name'>,
  input: ValueMap,
  unknown: ReadonlySet<string> = new Set(),
): ValueMap {
  if (type.anyProperty === true) return input;
  const path = propertiesPath(name);
  const properties = readProperties(type.properties, input, path, unknown);
  const why = unknown.size === 0 ? type.propertyConflict?.(properties) : undefined;
  if (why !== undefined) throw withErrorPath(problem(why), ['resources', name]);
  try {
    type.charge?.(properties);
  } catch (error) {
    throw withErrorPath(error, ['resources', name]);
  }
  return properties;
}

export interface KnownProperties {
  readonly properties: ValueMap;
  readonly unknown: ReadonlySet<string>;
}

/** Clients match on Heat's message here. */
const missingParameter = (error: unknown, path: Path): unknown =>
  problem(
    `Property error: : ${pathText(path)}: : ${originalMessageOf(error)}`,
    'parameter-missing',
    path,
  );

/** For an update, `resources` resolves the resources that already exist. */
export function knownPropertiesOf(
  definition: StackDefinition,
  type: ResourceType,
  resource: ResourceDefinition,
  resources = unknownResources,
): KnownProperties {
  const unknown = new Set<string>();
  const known: Record<string, Value> = {};
  for (const [name, value] of Object.entries(resource.properties)) {
    try {
      const path = [...propertiesPath(resource.name), name];
      known[name] = evaluateIn(definition.inputs, value, resources, path);
    } catch (error) {
      if (isFailure(error) && error.code === 'parameter-missing')
        throw missingParameter(error, [...propertiesPath(resource.name), name]);
      if (!(error instanceof UnknownValue)) throw withDefinitionLine(definition, error);
      unknown.add(name);
    }
  }
  try {
    return { properties: validateProperties(type, resource, known, unknown), unknown };
  } catch (error) {
    throw withDefinitionLine(definition, error);
  }
}
