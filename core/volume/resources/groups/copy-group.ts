/** Creates a group from a group snapshot or another group, by cloning each member. */

import { findRows, insertRows } from '#core/state';
import { callerOf, type Request } from '../../caller.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { refuseMirror } from '../../mirrors/mirror-rules.ts';
import { insertVolume, reserveVolumeQuota } from '../../quotas.ts';
import { newRowColumns, visibleRow } from '../../rows.ts';
import { beginRowOperation } from '../../status/operations.ts';
import { groupSnapshotStatus } from '../../status/status.ts';
import type { GroupRow, VolumeRow } from '../../tables.ts';
import { typeNameOf } from '../../workflows/change-volume.ts';
import type { CreateInput } from '../../workflows/create-volume.ts';
import { newGroup, volumesOf } from './group-changes.ts';

interface GroupSource extends fields.Described {
  readonly group_snapshot_id?: string | null;
  readonly source_group_id?: string | null;
}

interface Copy {
  readonly volume: VolumeRow;
  readonly source: CreateInput['source'];
  readonly row: Partial<VolumeRow>;
}

export async function copyVolumes(
  core: VolumeCore,
  request: Request,
  spec: GroupSource,
): Promise<GroupRow> {
  const { group, copies } = await sourceOf(core, request, spec);
  const row = newGroup(core, request, {
    name: fields.trimmed(spec.name),
    description: fields.trimmed(spec.description),
    group_type_id: group.group_type_id,
    type_ids_json: group.type_ids_json,
    group_snapshot_id: spec.group_snapshot_id ?? null,
    source_group_id: spec.source_group_id ?? null,
  });
  await core.changeOf(row.project_id, async (transaction) => {
    await reserveVolumeQuota(core, transaction, row.project_id, row.id, { groups: 1 });
    await insertRows(transaction, 'volume_group', row);
    for (const copy of copies) await beginCopy(core, transaction, request, row, copy);
  });
  return row;
}

async function sourceOf(
  core: VolumeCore,
  request: Request,
  spec: GroupSource,
): Promise<{ group: GroupRow; copies: readonly Copy[] }> {
  const { group_snapshot_id: snapshotId, source_group_id: groupId } = spec;
  if ((snapshotId ? 1 : 0) + (groupId ? 1 : 0) !== 1)
    throw volumeFailure('refused', {
      why: "Either 'group_snapshot_id' or 'source_group_id' must be provided to create group from source, and not both.",
    });
  if (groupId) {
    const group = await visibleRow(core.db, request, 'volume_group', groupId);
    const volumes = await volumesOf(core.db, groupId);
    const copies = volumes.map((volume) => ({
      volume,
      source: { kind: 'volume', volumeId: volume.id } as const,
      row: { source_volid: volume.id },
    }));
    return { group, copies: filled(copies) };
  }
  const snapshot = await visibleRow(core.db, request, 'volume_group_snapshot', snapshotId ?? '');
  const rows = await findRows(core.db, 'volume_snapshot', { group_snapshot_id: snapshot.id });
  if (groupSnapshotStatus(snapshot, rows) !== 'available')
    throw volumeFailure('refused', { why: `Group snapshot ${snapshot.id} is not available.` });
  const copies: Copy[] = [];
  for (const row of rows) {
    const volume = await visibleRow(core.db, request, 'volume', row.volume_id);
    const source = { kind: 'snapshot', volumeId: volume.id, snapshotId: row.id } as const;
    copies.push({ volume, source, row: { snapshot_id: row.id, size_gib: row.size_gib } });
  }
  const group = await visibleRow(core.db, request, 'volume_group', snapshot.group_id);
  return { group, copies: filled(copies) };
}

function filled(copies: readonly Copy[]): readonly Copy[] {
  if (copies.length === 0)
    throw volumeFailure('refused', {
      why: 'The source group or group snapshot is empty. Choose one that has volumes.',
    });
  return copies;
}

async function beginCopy(
  core: VolumeCore,
  transaction: Tx,
  request: Request,
  group: GroupRow,
  copy: Copy,
): Promise<void> {
  if (copy.source.kind === 'volume') refuseMirror(copy.volume);
  const id = core.newId();
  const row: VolumeRow = {
    ...copy.volume,
    id,
    encryption_key_id: copy.volume.encryption_key_id === null ? null : core.newId(),
    project_id: group.project_id,
    user_id: callerOf(request).userId,
    // As in Cinder, the clone has no name, because a duplicate would make lookups ambiguous.
    name: null,
    description: null,
    snapshot_id: null,
    source_volid: null,
    group_id: group.id,
    replication_status: null,
    mirror_of: null,
    share_name: null,
    share_json: null,
    ...newRowColumns(core.clock.nowUs(), 0),
    ...copy.row,
  };
  await insertVolume(core, transaction, row, await typeNameOf(transaction, row.type_id));
  await beginRowOperation(core, transaction, request, {
    table: 'volume',
    id: row.id,
    kind: 'volume.create',
    input: { volumeId: row.id, source: copy.source },
    projectId: row.project_id,
  });
}
