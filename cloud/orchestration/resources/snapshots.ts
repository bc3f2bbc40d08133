/** Stack snapshot routes: create, list, show, restore and delete. */

import Type from 'typebox';
import type { Route } from '#core/api';
import { findRows } from '#core/state';
import { callerOf, parameter, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import { notFound, stackFailure } from '../failures.ts';
import { chargeResponse } from '../jobs/compute.ts';
import { readStoredDefinition } from '../jobs/read-stack.ts';
import { authorOf } from '../resource-runtime/rights.ts';
import { jointAuthor, unchangedContent } from '../stack-model/authors.ts';
import { revise } from '../stack-model/change.ts';
import { liveStackOf, stackOf } from '../stack-model/find.ts';
import {
  beginSnapshot,
  discardSnapshot,
  openSnapshot,
  snapshotDataTree,
  snapshotIdOf,
  snapshotsOf,
} from '../stack-model/snapshots.ts';
import { statusOf } from '../stack-model/status.ts';
import { findStack } from '../stack-model/view.ts';
import type { SnapshotRow, StackRow } from '../tables.ts';
import { timeOf } from '../time-of.ts';
import { accepted } from '../views.ts';
import { SecretMasker } from './secret-masker.ts';
import { reviseFor } from './stack.ts';

const own = '/stacks/:stack_name/:stack_id/snapshots';
const one = `${own}/:snapshot_id`;

/** For each stack. */
const snapshotsMax = 100;

const Body = Type.Union([
  Type.Object({
    name: Type.Optional(Type.Union([Type.String({ maxLength: 255 }), Type.Null()])),
  }),
  Type.Null(),
]);

export function snapshotRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    route.get(own, {
      policy: 'stacks:list_snapshots',
      handle: async (request) => {
        const stack = await stackOf(core, request);
        const rows = await snapshotsOf(core, stack.id);
        const snapshots = [];
        for (const row of rows)
          snapshots.push(chargeResponse(core, await viewOf(core, request, stack, row)));
        return { body: { snapshots } };
      },
    }),
    route.post(own, {
      policy: 'stacks:snapshot',
      body: Body,
      handle: async (request) => {
        const stack = await liveStackOf(core, request);
        const row = await take(core, request, stack, request.body?.name ?? null);
        // Unlike other responses, this one has no envelope: clients print its fields.
        return { body: await viewOf(core, request, stack, row) };
      },
    }),
    route.get(one, {
      policy: 'stacks:show_snapshot',
      handle: async (request) => {
        const { stack, row } = await find(core, request);
        return { body: { snapshot: await viewOf(core, request, stack, row) } };
      },
    }),
    route.delete(one, {
      policy: 'stacks:delete_snapshot',
      handle: async (request) => {
        const { stack, row } = await find(core, request);
        if (row.status === 'IN_PROGRESS' || (await isBeingWritten(core, stack.id, row.id)))
          throw stackFailure('not-supported', { feature: 'Deleting in-progress snapshot' });
        await discardSnapshot(core, row, async () => callerOf(request).token);
        return { status: 204 };
      },
    }),
    route.post(`${one}/restore`, {
      policy: 'stacks:restore_snapshot',
      handle: async (request) => {
        await restore(core, request);
        return accepted;
      },
    }),
  ];
}

async function find(core: StackCore, request: Request) {
  const stack = await stackOf(core, request);
  const id = parameter(request, 'snapshot_id');
  const row = (await snapshotsOf(core, stack.id)).find((snapshot) => snapshot.id === id);
  if (row === undefined) throw notFound('Snapshot', id);
  return { stack, row };
}

async function take(
  core: StackCore,
  request: Request,
  seen: StackRow,
  name: string | null,
): Promise<SnapshotRow> {
  const { id } = seen;
  const contentFor = await unchangedContent(core, callerOf(request), seen);
  const delegation = await core.delegations.delegate(callerOf(request).token);
  return await core.change(async (tx) => {
    const stack = await findStack({ db: tx }, id);
    if (stack === undefined || stack.deleted_at_us !== null) throw notFound('Stack', id);
    if (statusOf(stack) === 'IN_PROGRESS')
      throw stackFailure('action-in-progress', { name: stack.name, action: stack.action });
    const { count } = await tx
      .selectFrom('stack_snapshot')
      .where('stack_id', '=', id)
      .select((select) => select.fn.countAll<number>().as('count'))
      .executeTakeFirstOrThrow();
    if (Number(count) >= snapshotsMax)
      throw stackFailure('request-limit', {
        why: `Request limit exceeded: A stack has at most ${snapshotsMax} snapshots. Delete one first.`,
      });
    const content = await contentFor(stack, tx);
    const revised = await revise(core, tx, stack, { action: 'SNAPSHOT', content, delegation });
    return await beginSnapshot(core, tx, revised, name, content);
  });
}

/** A later change can end a snapshot while its images and backups are still being created. */
async function isBeingWritten(core: StackCore, stackId: string, id: string): Promise<boolean> {
  const rows = await findRows(
    core.db,
    'stack_resource',
    { stack_id: stackId, action: 'SNAPSHOT', status: 'IN_PROGRESS' },
    ['revision'],
  );
  return rows.some(({ revision }) => snapshotIdOf(stackId, Number(revision)) === id);
}

async function restore(core: StackCore, request: Request): Promise<void> {
  const { row } = await find(core, request);
  const stack = await liveStackOf(core, request);
  if (row.status !== 'COMPLETE')
    throw stackFailure('not-supported', {
      feature: `Restoring a snapshot with status ${row.status}`,
    });
  const { content, resources } = openSnapshot(core, row);
  const author = await jointAuthor(core, callerOf(request), authorOf({ stack, content }));
  await reviseFor(core, request, stack.id, () => ({
    action: 'RESTORE',
    content: { ...content, author, restore: snapshotDataTree(resources) },
  }));
}

async function viewOf(core: StackCore, request: Request, stack: StackRow, row: SnapshotRow) {
  const { content, resources } = openSnapshot(core, row);
  const definition = await readStoredDefinition({ core, stack }, content);
  const masker = new SecretMasker(core, request, stack, content);
  const all = Object.entries(resources).map(([name, { type, physicalId, kept }]) => [
    name,
    { name, type, resource_id: physicalId, resource_data: kept },
  ]);
  return {
    id: row.id,
    name: row.name,
    status: row.status,
    status_reason: await masker.shown(row.reason),
    creation_time: timeOf(row.created_at_us),
    data: {
      id: stack.id,
      name: stack.name,
      action: 'SNAPSHOT',
      status: row.status,
      template: await masker.input(definition.template.data),
      environment: await masker.environment(content.environment, definition),
      files: await masker.shown(content.files),
      resources: Object.fromEntries(all),
      project_id: stack.project_id,
      stack_user_project_id: stack.project_id,
    },
  };
}
