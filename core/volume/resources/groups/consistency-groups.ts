/**
 * The older consistency group API. As in Cinder, it serves the volume groups of the type
 * `default_cgsnapshot_type`.
 */
import { sql } from 'kysely';
import Type from 'typebox';
import type { Route } from '#core/api';
import {
  flagOf,
  listingRoutes,
  parameter,
  type Request,
  scoped,
  type VolumeCaller,
} from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Db, Tx } from '../../database.ts';
import { notFound, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { listRows } from '../../listing.ts';
import { visibleRow } from '../../rows.ts';
import { groupStatus } from '../../status/status.ts';
import type { GroupRow } from '../../tables.ts';
import { pageReply, type View } from '../../views.ts';
import { consistentType } from '../../volume-details.ts';
import { copyVolumes } from './copy-group.ts';
import {
  beginGroupDelete,
  changeGroup,
  createGroup,
  refuseConnectedMembers,
} from './group-changes.ts';
import { findGroupType } from './group-types.ts';

const path = '/consistencygroups';
const idList = Type.String({ maxLength: 65_536 });
/** Clients also send a project, a user and a status, which are ignored. */
const createBody = Type.Object({
  consistencygroup: Type.Object({
    ...fields.described,
    volume_types: Type.String({ minLength: 1, maxLength: 4_096 }),
    availability_zone: fields.optional(fields.text),
  }),
});
const copyBody = Type.Object({
  'consistencygroup-from-src': Type.Object({
    ...fields.described,
    cgsnapshot_id: fields.optional(fields.uuid),
    source_cgid: fields.optional(fields.uuid),
  }),
});
const changeBody = Type.Object({
  consistencygroup: Type.Object({
    ...fields.described,
    add_volumes: fields.optional(idList),
    remove_volumes: fields.optional(idList),
  }),
});
const deleteBody = fields.nullable(
  Type.Object({
    consistencygroup: Type.Optional(Type.Object({ force: Type.Optional(fields.flagOrNull) })),
  }),
);

export async function consistentTypeId(db: Db | Tx): Promise<string> {
  const type = await findGroupType(db, consistentType);
  if (type === undefined) throw notFound('Group type', consistentType);
  return type.id;
}

export async function visibleConsistencyGroup(
  db: Db | Tx,
  request: Request,
  id: string,
): Promise<GroupRow> {
  const row = await visibleRow(db, request, 'volume_group', id);
  if (row.group_type_id !== (await consistentTypeId(db))) throw notFound('ConsistencyGroup', id);
  return row;
}

export function consistencyGroupRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const theGroup = (request: Request, from: Db | Tx = db) =>
    visibleConsistencyGroup(from, request, parameter(request, 'group_id'));
  const target = async (request: Request) => ({
    project_id: (await theGroup(request)).project_id,
  });
  const list = (view: (row: GroupRow) => View) => async (request: Request) =>
    pageReply(request, 'consistencygroups', await listGroups(core, request), view);
  const change = {
    policy: 'group:update',
    target,
    body: changeBody,
    handle: async (request: Request<Type.Static<typeof changeBody>>) => {
      const spec = request.body.consistencygroup;
      if (![spec.name, spec.description, spec.add_volumes, spec.remove_volumes].some(isSet))
        throw volumeFailure('refused', {
          why: 'Name, description, add_volumes, and remove_volumes can not be all empty in the request body.',
        });
      await core.change(async (transaction) =>
        changeGroup(transaction, request, await theGroup(request, transaction), spec),
      );
      return { status: 202 };
    },
  };
  return [
    ...listingRoutes(path, { policy: 'group:get_all' }, (full) => list(full ? detail : summary)),
    ...scoped.post(path, {
      policy: 'group:create',
      body: createBody,
      handle: async (request) => {
        const { volume_types: types, ...spec } = request.body.consistencygroup;
        const row = await createGroup(core, request, {
          ...spec,
          group_type: consistentType,
          volume_types: types.split(',').filter((name) => name !== ''),
        });
        return { status: 202, body: { consistencygroup: summary(row) } };
      },
    }),
    ...scoped.post(`${path}/create_from_src`, {
      policy: 'group:create',
      body: copyBody,
      handle: async (request) => {
        const {
          cgsnapshot_id: snapshot,
          source_cgid: source,
          ...spec
        } = request.body['consistencygroup-from-src'];
        if (source) await visibleConsistencyGroup(db, request, source);
        const row = await copyVolumes(core, request, {
          ...spec,
          ...(snapshot ? { group_snapshot_id: snapshot } : {}),
          ...(source ? { source_group_id: source } : {}),
        });
        return { status: 202, body: { consistencygroup: summary(row) } };
      },
    }),
    ...scoped.get(`${path}/:group_id`, {
      policy: 'group:get',
      target,
      handle: async (request) => ({ body: { consistencygroup: detail(await theGroup(request)) } }),
    }),
    ...scoped.put(`${path}/:group_id`, { ...change }),
    ...scoped.put(`${path}/:group_id/update`, { ...change }),
    ...scoped.post(`${path}/:group_id/delete`, {
      policy: 'group:delete',
      target,
      body: deleteBody,
      handle: async (request) => {
        const withVolumes = flagOf(request.body?.consistencygroup?.force, 'force');
        if (withVolumes) await refuseConnectedMembers(core, await theGroup(request));
        await core.change(async (transaction) => {
          const group = await theGroup(request, transaction);
          await beginGroupDelete(core, transaction, request, group, withVolumes);
        });
        return { status: 202 };
      },
    }),
  ];
}

const isSet = (value: string | null | undefined) => value !== undefined && value !== null;

async function listGroups(core: VolumeCore, request: Request) {
  const typeId = await consistentTypeId(core.db);
  const status = request.query.get('status');
  return await listRows(core, request, 'volume_group', {
    filters: ['id', 'name'],
    sortKeys: ['name'],
    where: [sql<boolean>`group_type_id = ${typeId}`],
    keep: (batch) => batch.filter((row) => status === null || groupStatus(row) === status),
  });
}

const summary = (row: GroupRow): View => ({ id: row.id, name: row.name });

const detail = (row: GroupRow): View => ({
  ...summary(row),
  status: groupStatus(row),
  availability_zone: row.zone,
  created_at: fields.timeOf(row.created_at_us),
  description: row.description,
  volume_types: fields.parseList(row.type_ids_json),
});
