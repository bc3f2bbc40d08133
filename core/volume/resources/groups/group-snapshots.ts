/** Snapshots of all volumes of a group. */

import Type from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { updateRows } from '#core/state';
import { listingRoutes, parameter, type Request, scoped, type VolumeCaller } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import * as fields from '../../fields.ts';
import { targetOf, visibleRow } from '../../rows.ts';
import { overrideStatus } from '../../status/status-override.ts';
import type { GroupSnapshotRow } from '../../tables.ts';
import { atLeast } from '../../versions.ts';
import { pageReply, type View } from '../../views.ts';
import {
  beginGroupSnapshotDelete,
  createGroupSnapshot,
  listGroupSnapshots,
  statusOf,
} from './group-snapshot-changes.ts';

const versions = { from: '3.14' };
const path = '/group_snapshots';

export function groupSnapshotRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const target = targetOf(db, 'volume_group_snapshot', 'group_snapshot_id');
  const theSnapshot = (request: Request, from: typeof db | Tx = db) =>
    visibleRow(from, request, 'volume_group_snapshot', parameter(request, 'group_snapshot_id'));
  const list = (full: boolean) => async (request: Request) => {
    const { page, statuses } = await listGroupSnapshots(core, request);
    return pageReply(request, 'group_snapshots', page, (row) =>
      full ? detail(request, row, statuses.get(row.id) ?? '') : summary(row),
    );
  };
  return [
    ...listingRoutes(path, { policy: 'group:get_all_group_snapshots', versions }, list),
    ...scoped.post(path, {
      policy: 'group:create_group_snapshot',
      versions,
      body: closedObject({
        group_snapshot: closedObject({ group_id: fields.uuid, ...fields.described }),
      }),
      handle: async (request) => ({
        status: 202,
        body: {
          group_snapshot: summary(
            await createGroupSnapshot(core, request, request.body.group_snapshot),
          ),
        },
      }),
    }),
    ...scoped.get(`${path}/:group_snapshot_id`, {
      policy: 'group:get_group_snapshot',
      versions,
      target,
      handle: async (request) => {
        const row = await theSnapshot(request);
        return { body: { group_snapshot: detail(request, row, await statusOf(core, row)) } };
      },
    }),
    ...scoped.put(`${path}/:group_snapshot_id`, {
      policy: 'group:update_group_snapshot',
      versions,
      target,
      body: closedObject({
        group_snapshot: Type.Object(fields.described, {
          additionalProperties: false,
          minProperties: 1,
        }),
      }),
      handle: async (request) => {
        const row = await theSnapshot(request);
        const { name, description } = request.body.group_snapshot;
        const change = {
          name: name === undefined ? row.name : fields.trimmed(name),
          description: description === undefined ? row.description : fields.trimmed(description),
        };
        await updateRows(db, 'volume_group_snapshot', { id: row.id }, change);
        return { status: 202 };
      },
    }),
    ...scoped.delete(`${path}/:group_snapshot_id`, {
      policy: 'group:delete_group_snapshot',
      versions,
      target,
      handle: async (request) => {
        await core.change(async (transaction) =>
          beginGroupSnapshotDelete(
            core,
            transaction,
            request,
            await theSnapshot(request, transaction),
          ),
        );
        return { status: 202 };
      },
    }),
    ...scoped.post(`${path}/:group_snapshot_id/action`, {
      policy: 'group:reset_group_snapshot_status',
      versions: { from: '3.19' },
      target,
      body: Type.Object({ reset_status: Type.Object({ status: fields.text }) }),
      handle: async (request): Promise<ApiReply> => {
        const { id } = await theSnapshot(request);
        const { status } = request.body.reset_status;
        await core.change((transaction) =>
          overrideStatus(transaction, 'volume_group_snapshot', id, status),
        );
        return { status: 202 };
      },
    }),
  ];
}

const summary = (row: GroupSnapshotRow): View => ({
  id: row.id,
  name: row.name,
  group_type_id: row.group_type_id,
});

function detail(request: Request, row: GroupSnapshotRow, status: string): View {
  return {
    ...summary(row),
    group_id: row.group_id,
    status,
    created_at: fields.timeOf(row.created_at_us),
    description: row.description,
    ...(atLeast(request, 'groupProject') ? { project_id: row.project_id } : {}),
  };
}
