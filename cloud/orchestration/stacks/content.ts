/** What a revision of a stack is made of, as people gave it. */

import { createHash } from 'node:crypto';
import type { Cipher, Db, StackCore, Tx } from '../core.ts';
import { withImplicit } from '../plan/implicit.ts';
import type { StackRow } from '../tables.ts';
import { defineStack, type StackDefinition } from '../template/definition.ts';
import { editionOf } from '../template/edition.ts';
import { type Environment, registryWithin } from '../template/environment.ts';
import { parseJson } from '../template/json.ts';
import { readTemplate } from '../template/template.ts';
import { at, isMap, jsonOf, type Value, type ValueMap } from '../template/value.ts';
import type { NestedStack } from '../types/type.ts';

export interface Content {
  /** Text, or what was text. */
  readonly template: Value;
  readonly environment: Environment;
  readonly files: Readonly<Record<string, string>>;
  /** The delegation of the user who wrote it. Content of earlier releases has none: use `authorOf`. */
  readonly author?: string;
  /** Of a nested stack whose template uses `resource_facade`. */
  readonly facade?: ValueMap;
  /** Of a way back to a snapshot: what was kept of resources, by name. */
  readonly restore?: ValueMap;
  /** Of a stack that is made of what is there: what its resources are, by name. */
  readonly adopt?: ValueMap;
  /** Of a stack within, in a snapshot of the one around all: which, and under what path what is kept goes there. */
  readonly snapshot?: { readonly id: string; readonly path: string };
  /** Of a stack within: the revision of the stack around it that wanted all that it has to be suspended, checked and so on. */
  readonly visit?: number;
  /** Of a change: whether each resource is looked at first, and what others have changed is changed back. */
  readonly converge?: boolean;
  /** Of a rollback, here or in a stack around: when the change began that it undoes. */
  readonly rollback?: { readonly sinceUs: number };
  /** Of a nested stack: it keeps what it replaces until the stack around it commits. A rolling update may stop doing so `while-room` runs out. */
  readonly defers?: 'always' | 'while-room';
  /** Of a nested stack: this revision only deletes what earlier ones have kept. */
  readonly isCleanup?: true;
  /** Of the deletion of a nested stack: an update asked for it, not a user. */
  readonly isAutomatic?: true;
}

/** Without what one revision alone was for. */
export function lasting({ template, environment, files, facade, author }: Content): Content {
  return { template, environment, files, ...(facade && { facade }), ...(author && { author }) };
}

/**
 * Types, defaults and files are those of the stack around it; parameters are its own. So is what it is made of or goes back to, where the stack around
 * it is adopted or restored.
 */
export function contentWithin(
  { environment, files, ...around }: Content,
  { template, parameters }: NestedStack,
  resource: string,
  action?: string,
): Content {
  const registry = registryWithin(environment.resource_registry, resource, editionOf(environment));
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

/** What stacks within get beside their own template and parameters. */
export function surroundingsOf({ environment, files }: Content): string {
  const { parameters: _, ...around } = environment;
  const hash = createHash('sha256').update(jsonOf(around as unknown as ValueMap));
  for (const name of Object.keys(files).sort()) hash.update(JSON.stringify([name, files[name]]));
  return hash.digest('base64url');
}

const purposeOf = (stackId: string, number: number) => `stack/${stackId}/${number}`;

export const encryptContent = (
  sealer: Cipher,
  stackId: string,
  number: number,
  content: Content,
): string => sealer.seal(purposeOf(stackId, number), JSON.stringify(content));

export const openContent = (
  sealer: Cipher,
  stackId: string,
  number: number,
  sealed: string,
): Content => parseJson<Content>(sealer.open(purposeOf(stackId, number), sealed));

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

/** A stack that is to have nothing: one that is deleted, or whose creation is taken back. */
export const emptied = (content: Content): Content => ({
  template: { heat_template_version: '2021-04-16' },
  environment: { ...content.environment, parameters: {}, parameter_defaults: {} },
  files: {},
  ...(content.author && { author: content.author }),
});

export type StackIdentity = Pick<StackRow, 'id' | 'name' | 'project_id'>;

/** For use within a job; elsewhere `defined` (`jobs/read-stack.ts`) runs it. */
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
  return { ...definition, resources: withImplicit(definition.resources) };
}
