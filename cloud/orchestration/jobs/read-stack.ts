/** Runs the jobs that read stacks from requests and from the database. */
import type { Content, StackCore } from '../core.ts';
import { resourcesAllowed } from '../resource-runtime/tree-size.ts';
import { cacheInterfaces, uncachedTypes } from '../resource-runtime/types.ts';
import type { StackIdentity } from '../stack-model/content.ts';
import type { StackRequest } from '../stack-model/request.ts';
import type { StackDefinition } from '../template/definition.ts';
import { isLimit, pathWithoutLine, withErrorLine } from '../template/problem.ts';
import { compute, type JobOwner } from './compute.ts';
import { defineJob, interfacesJob, lineJob, type ParsedStack } from './define.ts';
import { type Intent, type PreparedStack, prepareJob } from './prepare.ts';

interface Subject extends JobOwner {
  readonly stack: StackIdentity;
}

const identityOf = ({ id, name, project_id }: StackIdentity) => ({ id, name, project_id });

/** Fails with the first error that can be found without calling a service. */
export async function prepareStack(
  core: StackCore,
  stack: StackIdentity,
  body: StackRequest,
  intent: Intent,
): Promise<PreparedStack> {
  const { depthMax, resourcesPerStack } = core.settings;
  const resourcesMax =
    'former' in intent ? await resourcesAllowed(core, stack.id) : resourcesPerStack;
  const bounds = { region: core.region, depthMax, resourcesMax };
  const input = { intent, body, stack: identityOf(stack), bounds };
  const prepared = await compute({ core, stack }, prepareJob, input);
  return { ...prepared, definition: adopted(prepared, prepared.content) };
}

const inputOf = ({ core, stack }: Subject, content: Content) => ({
  region: core.region,
  stack: identityOf(stack),
  content,
});

export const readDefinition = async (
  subject: Subject,
  content: Content,
): Promise<StackDefinition> =>
  adopted(await compute(subject, defineJob, inputOf(subject, content)), content);

export const readStoredDefinition = async (
  subject: Subject,
  content: Content,
): Promise<StackDefinition> =>
  adopted(await compute(subject, defineJob, inputOf(subject, content), 'stored'), content);

/**
 * Replaces the strings that were copied from a pool thread by the content's own, to save memory.
 */
function adopted({ definition, interfaces }: ParsedStack, content: Content): StackDefinition {
  const { template, inputs } = definition;
  cacheInterfaces(content.files, interfaces);
  return {
    ...definition,
    template: { ...template, source: content.template },
    inputs: { ...inputs, files: content.files },
  };
}

export async function loadTemplateTypes(
  owner: JobOwner,
  all: Content['files'],
  types: readonly string[],
): Promise<void> {
  const names = uncachedTypes(all, types);
  if (names.length === 0) return;
  const files = Object.fromEntries(names.map((name) => [name, all[name] ?? '']));
  cacheInterfaces(all, await compute(owner, interfacesJob, { files, names }, 'stored'));
}

export async function withLine(
  owner: JobOwner,
  { template: { source, edition } }: StackDefinition,
  error: unknown,
): Promise<unknown> {
  const path = pathWithoutLine(error);
  if (path === undefined || typeof source !== 'string') return error;
  const line = await compute(owner, lineJob, { source, edition, path }).catch(noLineIfLimit);
  return withErrorLine(error, () => line);
}

function noLineIfLimit(error: unknown): undefined {
  if (isLimit(error)) return undefined;
  throw error;
}
