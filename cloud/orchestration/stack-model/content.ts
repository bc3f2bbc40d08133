/** The content of a revision: the template, environment and files that the user sent. */

import { createHash } from 'node:crypto';
import type { Cipher, Content, Db, StackCore, Tx } from '../core.ts';
import { withImplicitDependencies } from '../plan/implicit.ts';
import type { StackRow } from '../tables.ts';
import { defineStack, type StackDefinition } from '../template/definition.ts';
import { editionOf } from '../template/edition.ts';
import { nestedRegistry } from '../template/environment.ts';
import { parseJson } from '../template/json.ts';
import { readTemplate } from '../template/template.ts';
import { at, isMap, jsonOf } from '../template/value.ts';
import type { ValueMap } from '../template/value-types.ts';
import type { NestedStack } from '../types/type.ts';

export function persistentContent({
  template,
  environment,
  files,
  facade,
  author,
}: Content): Content {
  return { template, environment, files, ...(facade && { facade }), ...(author && { author }) };
}

/** A nested stack inherits the registry, defaults, files and its adoption or restore data. */
export function nestedContent(
  { environment, files, ...around }: Content,
  { template, parameters }: NestedStack,
  resource: string,
  action?: string,
): Content {
  const registry = nestedRegistry(environment.resource_registry, resource, editionOf(environment));
  const known = at(around.adopt ?? {}, resource);
  const adopt = action === 'ADOPT' && isMap(known) ? at(known, 'resources') : undefined;
  const restore = action === 'RESTORE' ? at(around.restore ?? {}, resource) : undefined;
  return {
    template,
    files,
    environment: { ...environment, parameters, resource_registry: registry },
    ...(isMap(adopt) ? { adopt } : {}),
    ...(isMap(restore) ? { restore } : {}),
    ...(around.converge === true && action === 'UPDATE' ? { converge: true } : {}),
  };
}

export function inheritedHashOf({ environment, files }: Content): string {
  const { parameters: _, ...around } = environment;
  const hash = createHash('sha256').update(jsonOf(around as unknown as ValueMap));
  for (const name of Object.keys(files).sort()) hash.update(JSON.stringify([name, files[name]]));
  return hash.digest('base64url');
}

const purposeOf = (stackId: string, number: number) => `stack/${stackId}/${number}`;

export const encryptContent = (
  cipher: Cipher,
  stackId: string,
  number: number,
  content: Content,
): string => cipher.seal(purposeOf(stackId, number), JSON.stringify(content));

export const openContent = (
  cipher: Cipher,
  stackId: string,
  number: number,
  ciphertext: string,
): Content => parseJson<Content>(cipher.open(purposeOf(stackId, number), ciphertext));

export async function contentOf(
  core: StackCore,
  stackId: string,
  number: number,
  db: Db | Tx = core.db,
): Promise<Content> {
  const row = await db
    .selectFrom('stack_revision')
    .select('content')
    .where('stack_id', '=', stackId)
    .where('number', '=', number)
    .executeTakeFirstOrThrow();
  return openContent(core.sealer, stackId, number, row.content);
}

export const emptyContent = (content: Content): Content => ({
  template: { heat_template_version: '2021-04-16' },
  environment: { ...content.environment, parameters: {}, parameter_defaults: {} },
  files: {},
  ...(content.author && { author: content.author }),
});

export type StackIdentity = Pick<StackRow, 'id' | 'name' | 'project_id'>;

/** Call it only within a job. Elsewhere use `readDefinition` in `jobs/read-stack.ts`. */
export function definitionOf(
  core: Pick<StackCore, 'region'>,
  stack: StackIdentity,
  { template, environment, files, facade }: Content,
): StackDefinition {
  const definition = defineStack({
    template: readTemplate(template, editionOf(environment)),
    environment,
    files,
    ...(facade && { facade }),
    place: { id: stack.id, name: stack.name, projectId: stack.project_id, region: core.region },
  });
  return { ...definition, resources: withImplicitDependencies(definition.resources) };
}
