/** Generic volume groups. */
import Type, { type Static } from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import {
  flagOf,
  listingRoutes,
  parameter,
  type Request,
  scoped,
  type VolumeCaller,
} from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { unknownAction, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { listRows } from '../../listing.ts';
import { targetOf, visibleRow } from '../../rows.ts';
import { groupStatus } from '../../status/status.ts';
import { overrideStatus } from '../../status/status-override.ts';
import type { GroupRow } from '../../tables.ts';
import { atLeast } from '../../versions.ts';
import { pageReply, type View } from '../../views.ts';
import { copyVolumes } from './copy-group.ts';
import {
  beginGroupDelete,
  changeGroup,
  createGroup,
  refuseConnectedMembers,
  volumesOf,
} from './group-changes.ts';
import { groupReplicationStatus, replicationAction } from './group-replication.ts';

const versions = { from: '3.13' };
const uuids = Type.String({ maxLength: 65_536 });
const createBody = closedObject({
  group: closedObject({
    ...fields.described,
    group_type: fields.requiredName,
    volume_types: Type.Array(fields.requiredName, {
      minItems: 1,
      maxItems: 64,
      uniqueItems: true,
    }),
    availability_zone: fields.optional(fields.text),
  }),
});
const updateBody = closedObject({
  group: Type.Object(
    {
      ...fields.described,
      add_volumes: fields.optional(uuids),
      remove_volumes: fields.optional(uuids),
    },
    { additionalProperties: false, minProperties: 1 },
  ),
});

export function groupRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const target = targetOf(db, 'volume_group', 'group_id');
  const theGroup = (request: Request, from: typeof db | Tx = db) =>
    visibleRow(from, request, 'volume_group', parameter(request, 'group_id'));
  const list = (full: boolean) => async (request: Request) => {
    const status = request.query.get('status');
    const page = await listRows(core, request, 'volume_group', {
      filters: ['id', 'name', 'group_type', 'availability_zone'],
      sortKeys: ['name', 'group_type'],
      keep: (batch) => batch.filter((row) => status === null || groupStatus(row) === status),
    });
    const views = new Map<string, View>();
    for (const row of page.rows)
      views.set(row.id, full ? await detail(core, request, row) : summary(row));
    return pageReply(request, 'groups', page, (row) => views.get(row.id) ?? {});
  };
  return [
    ...listingRoutes('/groups', { policy: 'group:get_all', versions }, list),
    ...scoped.post('/groups', {
      policy: 'group:create',
      versions,
      body: createBody,
      handle: async (request) => ({
        status: 202,
        body: { group: summary(await createGroup(core, request, request.body.group)) },
      }),
    }),
    ...scoped.get('/groups/:group_id', {
      policy: 'group:get',
      versions,
      target,
      handle: async (request) => ({
        body: { group: await detail(core, request, await theGroup(request)) },
      }),
    }),
    ...scoped.put('/groups/:group_id', {
      policy: 'group:update',
      versions,
      target,
      body: updateBody,
      handle: async (request) => {
        await core.change(async (transaction) =>
          changeGroup(
            transaction,
            request,
            await theGroup(request, transaction),
            request.body.group,
          ),
        );
        return { status: 202 };
      },
    }),
    ...scoped.post('/groups/action', {
      policy: 'group:create',
      versions: { from: '3.14' },
      body: closedObject({
        'create-from-src': closedObject({
          ...fields.described,
          group_snapshot_id: fields.optional(fields.uuid),
          source_group_id: fields.optional(fields.uuid),
        }),
      }),
      handle: async (request) => ({
        status: 202,
        body: { group: summary(await copyVolumes(core, request, request.body['create-from-src'])) },
      }),
    }),
    ...scoped.post('/groups/:group_id/action', {
      policy: 'group:get',
      versions,
      target,
      body: Type.Object({}, { minProperties: 1, maxProperties: 1 }),
      handle: async (request) => groupAction(core, request, await theGroup(request)),
    }),
  ];
}

const actionBody = Type.Object({ 'delete-volumes': Type.Optional(fields.flag) });

async function groupAction(
  core: VolumeCore,
  request: Request<object>,
  group: GroupRow,
): Promise<ApiReply> {
  const [name = ''] = Object.keys(request.body);
  const rules: Readonly<Record<string, string>> = {
    delete: 'group:delete',
    reset_status: 'group:reset_status',
    enable_replication: 'group:enable_replication',
    disable_replication: 'group:disable_replication',
    failover_replication: 'group:failover_replication',
    list_replication_targets: 'group:list_replication_targets',
  };
  const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
  if (rule === undefined || (name.includes('replication') && request.version.minor < 38))
    throw unknownAction(name);
  if (!request.may(rule, { project_id: group.project_id }))
    throw volumeFailure('forbidden-action', { action: rule });
  if (name === 'delete') {
    const input = Reflect.get(request.body, name) as Static<typeof actionBody> | null;
    const withVolumes = flagOf(input?.['delete-volumes'], 'delete-volumes');
    if (withVolumes) await refuseConnectedMembers(core, group);
    await core.change((transaction) =>
      beginGroupDelete(core, transaction, request, group, withVolumes),
    );
  } else if (name === 'reset_status') {
    const input: unknown = Reflect.get(Reflect.get(request.body, name) ?? {}, 'status');
    await core.change((transaction) =>
      overrideStatus(transaction, 'volume_group', group.id, input),
    );
  } else return replicationAction(core, group, { name, body: Reflect.get(request.body, name) });
  return { status: 202 };
}

const summary = (row: GroupRow): View => ({ id: row.id, name: row.name });

async function detail(core: VolumeCore, request: Request, row: GroupRow): Promise<View> {
  const volumes =
    request.version.minor >= 25 && flagOf(request.query.get('list_volume'), 'list_volume')
      ? { volumes: (await volumesOf(core.db, row.id)).map(({ id }) => id) }
      : {};
  return {
    ...summary(row),
    status: groupStatus(row),
    availability_zone: row.zone,
    created_at: fields.timeOf(row.created_at_us),
    description: row.description,
    group_type: row.group_type_id,
    volume_types: fields.parseList(row.type_ids_json),
    ...(request.version.minor >= 14
      ? { group_snapshot_id: row.group_snapshot_id, source_group_id: row.source_group_id }
      : {}),
    ...volumes,
    ...(request.version.minor >= 38
      ? { replication_status: await groupReplicationStatus(core, row) }
      : {}),
    ...(atLeast(request, 'groupProject') ? { project_id: row.project_id } : {}),
  };
}
