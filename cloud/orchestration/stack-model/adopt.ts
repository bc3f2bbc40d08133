/** Stack adoption, from the output of `stack abandon` or `stack export` in any cloud. */

import type { Content } from '../core.ts';
import { contentFrom } from '../jobs/request-content.ts';
import { typeOf } from '../resource-runtime/types.ts';
import type { StackDefinition } from '../template/definition.ts';
import { mergeEnvironments, readEnvironment } from '../template/environment.ts';
import { spendOn } from '../template/meter.ts';
import { badRequest, problem, withErrorPath } from '../template/problem.ts';
import { at, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { parseYaml } from '../template/yaml.ts';
import type { ResourceType } from '../types/type.ts';
import type { StackRequest } from './request.ts';

/** The request's own fields override the adoption data. */
export function adoptedFrom({ adopt_stack_data: adoptData, ...body }: StackRequest): Content {
  const data =
    typeof adoptData === 'string'
      ? parseYaml(adoptData, { what: 'adopt data' }).value
      : spendOn(adoptData as Value);
  if (!isMap(data))
    throw badRequest(
      'Invalid adopt data: it must be a map, as `openstack stack abandon` writes it',
    );
  const map = (name: string): ValueMap => {
    const section = at(data, name) ?? {};
    if (isMap(section)) return section;
    throw badRequest(`Invalid adopt data: "${name}" must be a map`);
  };
  const template = at(data, 'template');
  if (template === undefined)
    throw badRequest(
      'Invalid adopt data: "template" is missing. Use the output of `openstack stack abandon`',
    );
  if (Object.values(map('files')).some((text) => typeof text !== 'string'))
    throw badRequest('Invalid adopt data: "files" must map names to strings');
  const files = { ...map('files'), ...body.files } as Readonly<Record<string, string>>;
  const environment = mergeEnvironments(
    readEnvironment(at(data, 'environment')),
    readEnvironment(body.environment as Value | undefined),
  );
  const requested = contentFrom({
    ...body,
    template: (body.template || template) as NonNullable<StackRequest['template']>,
    environment: { ...environment },
    files,
  });
  return { ...requested, adopt: map('resources') };
}

export function refuseUnadoptable({ resources }: StackDefinition, { adopt, files }: Content): void {
  for (const { name, ...definition } of resources.values()) {
    const why = unadoptable(typeOf(definition, files), at(adopt ?? {}, name));
    if (why !== undefined) throw withErrorPath(problem(why), ['resources', name]);
  }
}

/** Returns why the resource cannot be adopted. A nested stack needs `resources` in its data. */
export function unadoptable(
  { name, adopts, visit }: ResourceType,
  known: Value | undefined,
): string | undefined {
  if (adopts === false)
    return `Resources of the type ${name} cannot be adopted. Remove them from the adopt data, and add them with an update`;
  const id = isMap(known)
    ? at(known, visit === undefined ? 'resource_id' : 'resources')
    : undefined;
  const isKnown = visit === undefined ? typeof id === 'string' && id !== '' : isMap(id);
  return isKnown ? undefined : 'Resource ID was not provided.';
}
