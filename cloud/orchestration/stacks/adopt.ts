/** A stack made of what is there already: data that `stack abandon` or `stack export` has given, here or in another cloud. */

import { contentFrom } from '../jobs/request-content.ts';
import { typeOf } from '../stack-resources/types.ts';
import type { StackDefinition } from '../template/definition.ts';
import { mergeEnvironments, readEnvironment } from '../template/environment.ts';
import { spendOn } from '../template/meter.ts';
import { badRequest, placed, problem } from '../template/problem.ts';
import { at, isMap, type Value, type ValueMap } from '../template/value.ts';
import { parseYaml } from '../template/yaml.ts';
import type { ResourceType } from '../types/type.ts';
import type { Content } from './content.ts';
import type { StackRequest } from './request.ts';

/** What the request sends beside the data rules over it. */
export function adoptedFrom({ adopt_stack_data: given, ...body }: StackRequest): Content {
  const data =
    typeof given === 'string'
      ? parseYaml(given, { what: 'adopt data' }).value
      : spendOn(given as Value);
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
  const asked = contentFrom({
    ...body,
    template: (body.template || template) as NonNullable<StackRequest['template']>,
    environment: { ...environment },
    files,
  });
  return { ...asked, adopt: map('resources') };
}

/** Fails when the data do not say what a resource is, or it is of a kind that can only be made. */
export function refuseUnadoptable({ resources }: StackDefinition, { adopt, files }: Content): void {
  for (const { name, ...definition } of resources.values()) {
    const why = unadoptable(typeOf(definition, files), at(adopt ?? {}, name));
    if (why !== undefined) throw placed(problem(why), ['resources', name]);
  }
}

/** Why a resource of this type cannot be what the data say of it; of a stack within, they have its resources. */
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
