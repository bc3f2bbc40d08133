/** Routes that export or abandon a stack, and that generate adoption data for a project. */

import type { Route } from '#core/api';
import { deleteRows, findRow, findRows } from '#core/state';
import { callerOf, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore, Tx } from '../core.ts';
import { stackFailure } from '../failures.ts';
import { chargeResponse } from '../jobs/compute.ts';
import { LiveResource } from '../resource-runtime/live-resource.ts';
import { ofStack, writeEvents } from '../stack-model/events.ts';
import { liveStackOf, projectOf, viewFor } from '../stack-model/find.ts';
import { generateTemplate } from '../stack-model/generate-template.ts';
import { statusOf } from '../stack-model/status.ts';
import { findStack, normalizedStackRow, type StackView, viewOf } from '../stack-model/view.ts';

const own = '/stacks/:stack_name/:stack_id';

export function exportRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.get('/template', {
      policy: 'stacks:export',
      handle: async (request) => ({
        body: await generateTemplate(core, projectOf(request), callerOf(request).token),
      }),
    }),
    route.get(`${own}/export`, {
      policy: 'stacks:export',
      handle: async (request) => ({ body: await exported(await viewFor(core, request)) }),
    }),
    route.delete(`${own}/abandon`, {
      policy: 'stacks:abandon',
      handle: (request) => abandon(core, request),
    }),
  ];
}

async function exported(view: StackView): Promise<Readonly<Record<string, unknown>>> {
  const { stack, content, definition } = view;
  const { edition: _, ...environment } = content.environment;
  return {
    name: stack.name,
    id: stack.id,
    action: stack.action,
    status: statusOf(stack),
    template: definition.template.data,
    environment,
    files: content.files,
    resources: await resourcesOf(view),
    project_id: stack.project_id,
    stack_user_project_id: stack.project_id,
    tags: JSON.parse(stack.tags_json) as string[],
  };
}

async function resourcesOf({ core, stack, content, records }: StackView) {
  const around = { core, stack, content, siblings: records };
  const all: Record<string, unknown> = {};
  for (const resource of records.filter(({ isCurrent }) => isCurrent)) {
    const { name, row, action, status, state } = resource;
    const nested = await findStack(core, resource.id);
    const within =
      nested === undefined || nested.deleted_at_us !== null
        ? undefined
        : await viewOf(core, nested);
    all[name] = {
      name,
      resource_id: row.physical_id,
      action,
      status,
      type: row.type,
      physical_name: new LiveResource(resource, around, {}).physicalName,
      metadata: state.metadata,
      resource_data: state.data,
      ...(within === undefined
        ? {}
        : {
            template: chargeResponse(core, within.definition.template.data),
            resources: await resourcesOf(within),
          }),
    };
  }
  return all;
}

/** Deletes the stack and leaves its physical resources. */
async function abandon(core: StackCore, request: Request) {
  const stack = await liveStackOf(core, request);
  const body = await exported(await viewFor(core, request));
  await core.change(async (tx) => {
    const now = normalizedStackRow(await findRow(tx, 'stack', { id: stack.id }));
    // Checks the status, because the operation may outlive the stack's last change.
    if (now !== undefined && statusOf(now) === 'IN_PROGRESS')
      throw stackFailure('action-in-progress', { name: stack.name, action: stack.action });
    await abandonTree(core, tx, stack.id);
    await writeEvents(core, tx, [
      ofStack(stack, { action: 'DELETE', status: 'COMPLETE', reason: 'Stack abandoned' }),
    ]);
  });
  return { body };
}

async function abandonTree(core: StackCore, tx: Tx, id: string): Promise<void> {
  for (const nested of await findRows(tx, 'stack', { parent_id: id }, ['id']))
    await abandonTree(core, tx, nested.id);
  await deleteRows(tx, 'stack_resource', { stack_id: id });
  await deleteRows(tx, 'stack_snapshot', { stack_id: id });
  await tx
    .updateTable('stack')
    .set({ action: 'DELETE', failure: null, deleted_at_us: core.nowUs() })
    .where('id', '=', id)
    .execute();
}
