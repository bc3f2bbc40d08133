/** Changes to group snapshots, shared by the group and consistency group APIs. */
import type { RawBuilder } from 'kysely';
import { findRows, insertRows } from '#core/state';
import { callerOf, type Request } from '../../caller.ts';
import { writeSnapshot } from '../../changes/snapshots.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { listRows, type Page } from '../../listing.ts';
import { visibleRow } from '../../rows.ts';
import { beginRowOperation, lockRowForOperation } from '../../status/operations.ts';
import { groupSnapshotStatus } from '../../status/status.ts';
import type { GroupSnapshotRow } from '../../tables.ts';
import { volumeDetailsOf } from '../../volume-details.ts';
import { volumesOf } from './group-changes.ts';

export interface NewGroupSnapshot extends fields.Described {
  readonly group_id: string;
}

/** One operation snapshots all volumes at the same instant. */
export async function createGroupSnapshot(
  core: VolumeCore,
  request: Request,
  spec: NewGroupSnapshot,
): Promise<GroupSnapshotRow> {
  const first = await visibleRow(core.db, request, 'volume_group', spec.group_id);
  return await core.changeOf(first.project_id, async (transaction) => {
    const group = await visibleRow(transaction, request, 'volume_group', spec.group_id);
    const volumes = await volumesOf(transaction, group.id);
    if (group.operation_id !== null || volumes.length === 0)
      throw volumeFailure('refused', {
        why: `Group ${group.id} is empty or being changed. Cannot create group snapshot. Add a volume, or wait until the group is available.`,
      });
    const row: GroupSnapshotRow = {
      id: core.newId(),
      group_id: group.id,
      group_type_id: group.group_type_id,
      project_id: group.project_id,
      user_id: callerOf(request).userId,
      name: fields.trimmed(spec.name),
      description: fields.trimmed(spec.description),
      created_at_us: core.clock.nowUs(),
      made: 1,
      operation_id: null,
      operation_kind: null,
      failure: null,
    };
    await insertRows(transaction, 'volume_group_snapshot', row);
    const snapshots = [];
    for (const volume of volumes) {
      const { status } = await volumeDetailsOf(transaction, volume);
      if (status !== 'available' && status !== 'in-use')
        throw volumeFailure('refused', {
          why: `Volume ${volume.id} of the group is ${status}. Wait until it is available or in-use.`,
        });
      const { id } = await writeSnapshot(core, transaction, request, volume, {
        name: row.name,
        description: row.description,
        metadata_json: '{}',
        group_snapshot_id: row.id,
      });
      snapshots.push({ id, volumeId: volume.id });
    }
    const kind = 'group_snapshot.create';
    const operationId = await beginRowOperation(core, transaction, request, {
      table: 'volume_group_snapshot',
      id: row.id,
      kind,
      input: { groupSnapshotId: row.id, snapshots },
      projectId: row.project_id,
    });
    for (const { id } of snapshots)
      await lockRowForOperation(transaction, 'volume_snapshot', id, operationId, 'snapshot.create');
    return row;
  });
}

export async function beginGroupSnapshotDelete(
  core: VolumeCore,
  transaction: Tx,
  request: Request,
  row: GroupSnapshotRow,
): Promise<void> {
  const kind = 'group_snapshot.delete';
  await beginRowOperation(core, transaction, request, {
    table: 'volume_group_snapshot',
    id: row.id,
    kind,
    input: { groupSnapshotId: row.id },
    projectId: row.project_id,
  });
}

export async function listGroupSnapshots(
  core: VolumeCore,
  request: Request,
  where: readonly RawBuilder<boolean>[] = [],
): Promise<{ page: Page<GroupSnapshotRow>; statuses: ReadonlyMap<string, string> }> {
  const { query } = request;
  const status = query.get('status');
  const statuses = new Map<string, string>();
  const page = await listRows(core, request, 'volume_group_snapshot', {
    filters: ['id', 'name', 'group_id', 'consistencygroup_id'],
    sortKeys: ['name', 'group_id'],
    where,
    keep: async (batch) => {
      for (const row of batch) statuses.set(row.id, await statusOf(core, row));
      return batch.filter((row) => status === null || statuses.get(row.id) === status);
    },
  });
  return { page, statuses };
}

export async function statusOf(core: VolumeCore, row: GroupSnapshotRow): Promise<string> {
  const snapshots = await findRows(core.db, 'volume_snapshot', { group_snapshot_id: row.id }, [
    'id',
    'made',
    'operation_id',
    'operation_kind',
    'failure',
  ]);
  return groupSnapshotStatus(row, snapshots);
}
