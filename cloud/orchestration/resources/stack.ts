/** Routes for one stack: show, update, preview an update, delete, template and outputs. */

import type { Route } from '#core/api';
import {
  callerOf,
  parameter,
  queryFlag,
  type Request,
  route,
  type StackCaller,
} from '../caller.ts';
import type { Content, StackCore, Tx } from '../core.ts';
import { badRequest, notFound } from '../failures.ts';
import { prepareStack } from '../jobs/read-stack.ts';
import { authorOf, tokenFor } from '../resource-runtime/rights.ts';
import { jointAuthor, keepsContent } from '../stack-model/authors.ts';
import { type Revision, revise } from '../stack-model/change.ts';
import { contentOf, emptyContent } from '../stack-model/content.ts';
import { withFetchedFiles } from '../stack-model/fetch-files.ts';
import { liveStackOf, stackOf, stackRevisionFor, viewFor } from '../stack-model/find.ts';
import { dataLossView } from '../stack-model/losses.ts';
import { maskedChanges } from '../stack-model/masked.ts';
import { type PlannedChange, planChanges } from '../stack-model/plan.ts';
import { StackBody, type StackRequest, stackOptionsFrom } from '../stack-model/request.ts';
import { refuseImmutable, validateStack } from '../stack-model/validate.ts';
import { findStack, type StackRevision, type StackView, viewOf } from '../stack-model/view.ts';
import type { StackRow } from '../tables.ts';
import type { OutputDefinition } from '../template/definition.ts';
import { accepted, outputOf } from '../views.ts';
import { SecretMasker } from './secret-masker.ts';

const own = '/stacks/:stack_name/:stack_id';

export function stackRoutes(core: StackCore): Route<StackCaller>[] {
  const change = (method: 'PUT' | 'PATCH', policy: string) =>
    route({
      method,
      path: own,
      policy,
      body: StackBody,
      handle: (request) => update(core, request, method === 'PATCH'),
    });
  const preview = (method: 'PUT' | 'PATCH', policy: string) =>
    route({
      method,
      path: `${own}/preview`,
      policy,
      body: StackBody,
      isQuestion: true,
      handle: async (request) => {
        const { view, definition, content, token } = await prepareUpdate(
          core,
          request,
          method === 'PATCH',
        );
        const changes = await planChanges(view, definition, content, token);
        const shown = await maskedChanges(view, changes, content);
        return { body: { resource_changes: byEffect(view.stack, shown) } };
      },
    });
  return [
    route.get(own, {
      policy: 'stacks:show',
      handle: (request) => show(core, request),
    }),
    change('PUT', 'stacks:update'),
    change('PATCH', 'stacks:update_patch'),
    route.delete(own, {
      policy: 'stacks:delete',
      handle: (request) => remove(core, request),
    }),
    preview('PUT', 'stacks:preview_update'),
    preview('PATCH', 'stacks:preview_update_patch'),
    ...partRoutes(core),
    ...outputRoutes(core),
  ];
}

async function show(core: StackCore, request: Request) {
  const current = await stackRevisionFor(core, request);
  const masker = new SecretMasker(core, request, current.stack);
  const detail = await masker.detail(current);
  if (
    current.stack.deleted_at_us !== null ||
    (request.query.has('resolve_outputs') && !queryFlag(request, 'resolve_outputs'))
  )
    return { body: { stack: detail } };
  const view = await viewOf(core, current.stack);
  const outputs = await outputsOf(masker, view, [...view.definition.outputs.values()]);
  return { body: { stack: { ...detail, outputs } } };
}

async function outputsOf(
  masker: SecretMasker,
  view: StackView,
  outputs: readonly OutputDefinition[],
) {
  const values = await masker.values(view);
  const views = await Promise.all(outputs.map((one) => outputOf(values, one)));
  return await masker.rows(views, ['output_value', 'output_error']);
}

async function prepareUpdate(core: StackCore, request: Request<StackRequest>, isPatch: boolean) {
  const stack = await liveStackOf(core, request);
  const view = await viewOf(core, stack);
  const body = await withFetchedFiles(core, request);
  if (body.adopt_stack_data) throw badRequest('adopt_stack_data is only supported in stack create');
  const caller = callerOf(request);
  const delegation = await core.delegations.delegate(caller.token);
  const author =
    isPatch && keepsContent(body, view.content)
      ? await jointAuthor(core, caller, authorOf(view))
      : delegation;
  const token = author === delegation ? caller.token : await tokenFor(core, author, { delegation });
  const intent = { kind: isPatch ? 'patch' : 'update', former: view.content } as const;
  const prepared = await prepareStack(core, stack, body, intent);
  await validateStack(core, token, prepared);
  const { definition } = prepared;
  const content: Content = {
    ...prepared.content,
    ...(body.converge === true && { converge: true }),
    author,
  };
  if (stack.action !== 'DELETE') refuseImmutable(view.definition, definition);
  return { view, definition, content, token };
}

async function update(core: StackCore, request: Request<StackRequest>, isPatch: boolean) {
  const { content, view } = await prepareUpdate(core, request, isPatch);
  const { timeoutMins, rollback, tags } = stackOptionsFrom(request.body);
  await reviseFor(core, request, view.stack.id, () => ({
    action: 'UPDATE',
    content,
    set: {
      timeout_mins: timeoutMins ?? null,
      ...(rollback === undefined ? {} : { rollback: rollback ? 1 : 0 }),
      ...(tags === undefined
        ? isPatch
          ? {}
          : { tags_json: '[]' }
        : { tags_json: JSON.stringify(tags) }),
    },
  }));
  return accepted;
}

/** Builds and writes the revision in one transaction with the stack's current row. */
export async function reviseFor(
  core: StackCore,
  request: Request,
  id: string,
  revision: (stack: StackRow, tx: Tx) => Revision | Promise<Revision>,
): Promise<void> {
  const delegation = await core.delegations.delegate(callerOf(request).token);
  await core.change(async (tx) => {
    const stack = await findStack({ db: tx }, id);
    if (stack === undefined || stack.deleted_at_us !== null)
      throw notFound('Stack', stack?.name ?? id);
    await revise(core, tx, stack, { ...(await revision(stack, tx)), delegation });
  });
}

async function remove(core: StackCore, request: Request) {
  const stack = await stackOf(core, request);
  if (stack.deleted_at_us !== null) return { status: 204 };
  // A repeated deletion succeeds without a new revision.
  if (stack.action === 'DELETE' && stack.failure === null) return { status: 204 };
  await reviseFor(core, request, stack.id, async ({ wanted }, tx) => ({
    action: 'DELETE',
    content: emptyContent(await contentOf(core, stack.id, wanted, tx)),
  }));
  return { status: 204 };
}

function byEffect(stack: StackRow, changes: readonly PlannedChange[]) {
  const of = (effect: PlannedChange['effect']) =>
    changes
      .filter((one) => one.effect === effect)
      .map(({ name, type, physicalId, reason, changes: properties, ...harm }) => ({
        resource_name: name,
        resource_type: type,
        physical_resource_id: physicalId,
        // An extension of Heat's API: the reason and the changed properties.
        reason: reason ?? null,
        property_changes: properties,
        ...dataLossView(harm),
        stack_name: stack.name,
        stack_identity: {
          stack_id: stack.id,
          stack_name: stack.name,
          tenant: stack.project_id,
          path: '',
        },
      }));
  return {
    unchanged: of('none'),
    updated: of('update'),
    replaced: of('replace'),
    added: of('create'),
    deleted: of('delete'),
  };
}

function partRoutes(core: StackCore): Route<StackCaller>[] {
  const part = (
    name: string,
    read: (masker: SecretMasker, current: StackRevision) => Promise<unknown>,
  ) =>
    route.get(`${own}/${name}`, {
      policy: `stacks:${name}`,
      handle: async (request) => {
        const current = await stackRevisionFor(core, request);
        return { body: await read(new SecretMasker(core, request, current.stack), current) };
      },
    });
  return [
    part('template', (masker, { definition }) => masker.input(definition.template.data)),
    part('files', (masker, { content }) => masker.shown(content.files)),
    part('environment', (masker, { content, definition }) =>
      masker.environment(content.environment, definition),
    ),
  ];
}

function outputRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.get(`${own}/outputs`, {
      policy: 'stacks:list_outputs',
      handle: async (request) => {
        const { definition } = await stackRevisionFor(core, request);
        const outputs = [...definition.outputs.values()].map(({ name, description }) => ({
          output_key: name,
          description,
        }));
        return { body: { outputs } };
      },
    }),
    route.get(`${own}/outputs/:output_key`, {
      policy: 'stacks:show_output',
      handle: async (request) => {
        const view = await viewFor(core, request);
        const key = parameter(request, 'output_key');
        const output = view.definition.outputs.get(key);
        if (output === undefined) throw notFound('Stack output', key);
        const [shown] = await outputsOf(new SecretMasker(core, request, view.stack), view, [
          output,
        ]);
        return { body: { output: shown } };
      },
    }),
  ];
}
