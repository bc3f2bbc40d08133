/** The older API for snapshots of consistency groups, served from group snapshots. */
import { sql } from 'kysely';
import Type from 'typebox';
import type { Route } from '#core/api';
import { listingRoutes, parameter, type Request, scoped, type VolumeCaller } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Db, Tx } from '../../database.ts';
import { notFound } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { visibleRow } from '../../rows.ts';
import type { GroupSnapshotRow } from '../../tables.ts';
import { pageReply, type View } from '../../views.ts';
import { consistentTypeId, visibleConsistencyGroup } from './consistency-groups.ts';
import {
  beginGroupSnapshotDelete,
  createGroupSnapshot,
  listGroupSnapshots,
  statusOf,
} from './group-snapshot-changes.ts';

const path = '/cgsnapshots';
const createBody = Type.Object({
  cgsnapshot: Type.Object({
    consistencygroup_id: fields.uuid,
    ...fields.described,
  }),
});

export function consistencySnapshotRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const theSnapshot = async (request: Request, from: Db | Tx = db) => {
    const id = parameter(request, 'snapshot_id');
    const row = await visibleRow(from, request, 'volume_group_snapshot', id);
    if (row.group_type_id !== (await consistentTypeId(from))) throw notFound('CgSnapshot', id);
    return row;
  };
  const target = async (request: Request) => ({
    project_id: (await theSnapshot(request)).project_id,
  });
  const list = (full: boolean) => async (request: Request) => {
    const typeId = await consistentTypeId(db);
    const { page, statuses } = await listGroupSnapshots(core, request, [
      sql<boolean>`group_type_id = ${typeId}`,
    ]);
    return pageReply(request, 'cgsnapshots', page, (row) =>
      full ? detail(row, statuses.get(row.id) ?? '') : summary(row),
    );
  };
  return [
    ...listingRoutes(path, { policy: 'group:get_all_group_snapshots' }, list),
    ...scoped.post(path, {
      policy: 'group:create_group_snapshot',
      body: createBody,
      handle: async (request) => {
        const { consistencygroup_id: groupId, ...spec } = request.body.cgsnapshot;
        await visibleConsistencyGroup(db, request, groupId);
        const row = await createGroupSnapshot(core, request, { ...spec, group_id: groupId });
        return { status: 202, body: { cgsnapshot: summary(row) } };
      },
    }),
    ...scoped.get(`${path}/:snapshot_id`, {
      policy: 'group:get_group_snapshot',
      target,
      handle: async (request) => {
        const row = await theSnapshot(request);
        return { body: { cgsnapshot: detail(row, await statusOf(core, row)) } };
      },
    }),
    ...scoped.delete(`${path}/:snapshot_id`, {
      policy: 'group:delete_group_snapshot',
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
  ];
}

const summary = (row: GroupSnapshotRow): View => ({ id: row.id, name: row.name });

const detail = (row: GroupSnapshotRow, status: string): View => ({
  ...summary(row),
  consistencygroup_id: row.group_id,
  status,
  created_at: fields.timeOf(row.created_at_us),
  description: row.description,
});
