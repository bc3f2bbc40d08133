/** Changes to groups, shared by the group and consistency group APIs. */

import { findRows, insertRows, sortedRows, updateRows } from '#core/state';
import { callerOf, projectOf, type Request } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { notFound, volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { refuseMirror } from '../../mirrors/mirror-rules.ts';
import { reserveVolumeQuota } from '../../quotas.ts';
import { findRow, hasSnapshots, visibleRow } from '../../rows.ts';
import { findUnmetSpec } from '../../specs.ts';
import { beginRowOperation, lockRowForOperation } from '../../status/operations.ts';
import type { GroupRow, VolumeRow } from '../../tables.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { refuseClients } from '../../writers.ts';
import { visibleType } from '../types/types.ts';
import { visibleGroupType } from './group-types.ts';

export interface NewGroup extends fields.Described {
  readonly group_type: string;
  readonly volume_types: readonly string[];
}

export interface GroupChanges extends fields.Described {
  /** Comma-separated IDs. */
  readonly add_volumes?: string | null;
  readonly remove_volumes?: string | null;
}

export async function createGroup(
  core: VolumeCore,
  request: Request,
  spec: NewGroup,
): Promise<GroupRow> {
  const groupType = await visibleGroupType(core.db, request, spec.group_type);
  const unfit = findUnmetSpec(groupType.specs_json, core.regions?.isJoined());
  if (unfit !== undefined)
    throw volumeFailure('refused', {
      why: `No valid backend was found: the group type requires ${unfit}, which is not supported. Remove that group spec.`,
    });
  const types = [];
  for (const name of spec.volume_types) types.push(await visibleType(core.db, request, name));
  const row = newGroup(core, request, {
    name: fields.trimmed(spec.name),
    description: fields.trimmed(spec.description),
    group_type_id: groupType.id,
    type_ids_json: JSON.stringify([...new Set(types.map(({ id }) => id))]),
  });
  await core.changeOf(row.project_id, async (transaction) => {
    await reserveVolumeQuota(core, transaction, row.project_id, row.id, { groups: 1 });
    await insertRows(transaction, 'volume_group', row);
  });
  return row;
}

export function newGroup(
  core: VolumeCore,
  request: Request,
  input: Pick<GroupRow, 'name' | 'description' | 'group_type_id' | 'type_ids_json'> &
    Partial<Pick<GroupRow, 'group_snapshot_id' | 'source_group_id'>>,
): GroupRow {
  return {
    id: core.newId(),
    project_id: projectOf(request),
    user_id: callerOf(request).userId,
    zone: core.settings.zone,
    group_snapshot_id: null,
    source_group_id: null,
    ...input,
    created_at_us: core.clock.nowUs(),
    // A group is only a row, so it exists at once.
    made: 1,
    operation_id: null,
    operation_kind: null,
    failure: null,
  };
}

export async function changeGroup(
  transaction: Tx,
  request: Request,
  group: GroupRow,
  spec: GroupChanges,
): Promise<void> {
  const change = {
    ...(spec.name === undefined ? {} : { name: fields.trimmed(spec.name) }),
    ...(spec.description === undefined ? {} : { description: fields.trimmed(spec.description) }),
  };
  if (Object.keys(change).length > 0)
    await updateRows(transaction, 'volume_group', { id: group.id }, change);
  for (const id of idsOf(spec.add_volumes)) await join(transaction, request, group, id);
  for (const id of idsOf(spec.remove_volumes)) await leave(transaction, group, id);
}

const idsOf = (text: string | null | undefined) =>
  (text ?? '')
    .split(',')
    .map((id) => id.trim())
    .filter((id) => id !== '');

async function join(transaction: Tx, request: Request, group: GroupRow, id: string): Promise<void> {
  const volume = await visibleRow(transaction, request, 'volume', id);
  const { status } = await volumeDetailsOf(transaction, volume);
  const fits = fields.parseList(group.type_ids_json).includes(volume.type_id);
  if (
    volume.group_id !== null ||
    !fits ||
    volume.project_id !== group.project_id ||
    !['available', 'in-use'].includes(status)
  )
    throw volumeFailure('refused', {
      why: `Cannot add volume ${id} to group ${group.id}: it is ${volume.group_id === null ? status : 'in a group already'}, or has the wrong type. Choose an available or in-use volume that has one of the group's types and is in no group.`,
    });
  await updateRows(transaction, 'volume', { id }, { group_id: group.id });
}

async function leave(transaction: Tx, group: GroupRow, id: string): Promise<void> {
  const volume = await findRow(transaction, 'volume', id);
  if (volume?.group_id !== group.id)
    throw volumeFailure('refused', {
      why: `Cannot remove volume ${id} from group ${group.id} because it is not in the group.`,
    });
  refuseMirror(volume);
  await updateRows(transaction, 'volume', { id }, { group_id: null });
}

export async function refuseConnectedMembers(core: VolumeCore, group: GroupRow): Promise<void> {
  const volumes = await findRows(core.db, 'volume', { group_id: group.id }, ['id']);
  for (const { id } of volumes) await refuseClients(core, id, 'deleted');
}

export async function beginGroupDelete(
  core: VolumeCore,
  transaction: Tx,
  request: Request,
  group: GroupRow,
  withVolumes: boolean,
): Promise<void> {
  const volumes = await volumesOf(transaction, group.id);
  const [snapshot] = await findRows(transaction, 'volume_group_snapshot', { group_id: group.id });
  if (snapshot !== undefined)
    throw volumeFailure('refused', {
      why: `Group ${group.id} has dependent group snapshots. Delete them first.`,
    });
  if (volumes.length > 0 && !withVolumes)
    throw volumeFailure('refused', {
      why: `Group ${group.id} still contains volumes. The delete-volumes flag is required to delete it.`,
    });
  for (const volume of volumes) await refuseUndeletable(transaction, volume);
  const operationId = await beginRowOperation(core, transaction, request, {
    table: 'volume_group',
    id: group.id,
    kind: 'group.delete',
    input: { groupId: group.id, volumeIds: volumes.map(({ id }) => id) },
    projectId: group.project_id,
  });
  for (const { id } of volumes)
    await lockRowForOperation(transaction, 'volume', id, operationId, 'volume.delete');
}

async function refuseUndeletable(transaction: Tx, volume: VolumeRow): Promise<void> {
  const { status } = await volumeDetailsOf(transaction, volume);
  if ((await hasSnapshots(transaction, volume.id)) || !['available', 'error'].includes(status))
    throw volumeFailure('refused', {
      why: `Volume ${volume.id} in the group is ${status} or has dependent snapshots. Detach the volume and delete its snapshots first.`,
    });
}

export function volumesOf(db: VolumeCore['db'] | Tx, groupId: string): Promise<VolumeRow[]> {
  return sortedRows(db, 'volume', { group_id: groupId }, ['created_at_us']);
}

/** The group of a new volume. It must be in the caller's project and allow the volume's type. */
export async function checkGroup(
  transaction: Tx,
  request: Request,
  groupId: string,
  type: { readonly id: string; readonly name: string },
): Promise<void> {
  const group = await visibleRow(transaction, request, 'volume_group', groupId);
  if (group.operation_id !== null) throw notFound('Group', groupId);
  if (!fields.parseList(group.type_ids_json).includes(type.id))
    throw volumeFailure('invalid-input', {
      why: `Invalid volume_type ${type.name} provided (requested type must be supported by group ${groupId}).`,
    });
}
