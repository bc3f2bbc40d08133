/** Runs the jobs that read stacks from requests and from the database. */
import type { StackCore } from '../core.ts';
import { resourcesAllowed } from '../stack-resources/tree-size.ts';
import { learn, unlearnt } from '../stack-resources/types.ts';
import type { Content, StackIdentity } from '../stacks/content.ts';
import type { StackRequest } from '../stacks/request.ts';
import type { StackDefinition } from '../template/definition.ts';
import { isLimit, lined, unlinedPlaceOf } from '../template/problem.ts';
import { compute, type Owner } from './compute.ts';
import { type Defined, defineJob, interfacesJob, lineJob } from './define.ts';
import { type Intent, type Prepared, prepareJob } from './prepare.ts';

interface Subject extends Owner {
  readonly stack: StackIdentity;
}

const identityOf = ({ id, name, project_id }: StackIdentity) => ({ id, name, project_id });

/** Fails with the first error that can be found without calling a service. */
export async function prepareStack(
  core: StackCore,
  stack: StackIdentity,
  body: StackRequest,
  intent: Intent,
): Promise<Prepared> {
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

/** Uses the request's budget. */
export const defined = async (subject: Subject, content: Content): Promise<StackDefinition> =>
  adopted(await compute(subject, defineJob, inputOf(subject, content)), content);

export const definedAsStored = async (
  subject: Subject,
  content: Content,
): Promise<StackDefinition> =>
  adopted(await compute(subject, defineJob, inputOf(subject, content), 'stored'), content);

/** Replaces the strings that were copied from a worker by the content's own, to save memory. */
function adopted({ definition, interfaces }: Defined, content: Content): StackDefinition {
  const { template, inputs } = definition;
  learn(content.files, interfaces);
  return {
    ...definition,
    template: { ...template, source: content.template },
    inputs: { ...inputs, files: content.files },
  };
}

/** Loads these types for `typeOf`. Resources of earlier revisions may have them. */
export async function learnTypes(
  owner: Owner,
  all: Content['files'],
  types: readonly string[],
): Promise<void> {
  const names = unlearnt(all, types);
  if (names.length === 0) return;
  const files = Object.fromEntries(names.map((name) => [name, all[name] ?? '']));
  learn(all, await compute(owner, interfacesJob, { files, names }, 'stored'));
}

export async function withLine(
  owner: Owner,
  { template: { source, edition } }: StackDefinition,
  error: unknown,
): Promise<unknown> {
  const path = unlinedPlaceOf(error);
  if (path === undefined || typeof source !== 'string') return error;
  const line = await compute(owner, lineJob, { source, edition, path }).catch(noLineIfLimit);
  return lined(error, () => line);
}

/** The error is still useful without its line number. */
function noLineIfLimit(error: unknown): undefined {
  if (isLimit(error)) return undefined;
  throw error;
}
