/** Managing and unmanaging the engine's snapshots. */
import Type, { type Static } from 'typebox';
import { closedObject, type Route } from '#core/api';
import { callerOf, type Request, type VolumeCaller } from '../../caller.ts';
import { refuseWhileCloning } from '../../changes/readiness.ts';
import { refuseWhileExported } from '../../changes/snapshots.ts';
import type { VolumeCore } from '../../core.ts';
import type { Tx } from '../../database.ts';
import { volumeFailure } from '../../failures.ts';
import * as fields from '../../fields.ts';
import { operatorUser } from '../../operator/parts.ts';
import { reserveVolumeQuota, snapshotAmounts } from '../../quotas.ts';
import { findRow, newRowColumns, touchRow, visibleRow } from '../../rows.ts';
import { snapshotStatus } from '../../status/status.ts';
import { recordVolumeUsage } from '../../status/usage.ts';
import type { SnapshotRow } from '../../tables.ts';
import { typeNameOf } from '../../workflows/change-volume.ts';
import { onDuplicate } from '../constraint-errors.ts';
import { snapshotView } from '../snapshots.ts';
import { byReference, manageableSnapshots, snapshotsOf } from './manageable.ts';
import { manageableRoutes } from './manageable-routes.ts';

const body = closedObject({
  snapshot: closedObject({
    ref: Type.Unknown(),
    volume_id: fields.uuid,
    ...fields.described,
    metadata: fields.optional(fields.metadata),
  }),
});
type SnapshotSpec = Static<typeof body>['snapshot'];

export function manageSnapshotRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return manageableRoutes(core, {
    plural: 'snapshots',
    olderPath: '/os-snapshot-manage',
    policies: {
      list: 'snapshot_extension:list_manageable',
      manage: 'snapshot_extension:snapshot_manage',
    },
    body,
    list: (request) => manageableSnapshots(core, request),
    manage: async (request) => {
      const row = await manage(core, request, request.body.snapshot);
      return { status: 202, body: { snapshot: snapshotView(request, row) } };
    },
  });
}

async function manage(
  core: VolumeCore,
  request: Request,
  spec: SnapshotSpec,
): Promise<SnapshotRow> {
  const volume = await visibleRow(core.db, request, 'volume', spec.volume_id);
  const candidate = byReference(await snapshotsOf(core, volume.id), spec.ref);
  const row: SnapshotRow = {
    id: candidate.id,
    volume_id: volume.id,
    project_id: volume.project_id,
    user_id: callerOf(request).userId,
    name: fields.trimmed(spec.name),
    description: fields.trimmed(spec.description),
    size_gib: candidate.sizeGib,
    metadata_json: JSON.stringify(spec.metadata ?? {}),
    group_snapshot_id: null,
    ...newRowColumns(core.clock.nowUs(), 1),
  };
  const amounts = snapshotAmounts(await typeNameOf(core.db, volume.type_id), row);
  const taken = () => volumeFailure('invalid-snapshot', { why: 'it is already managed' });
  await onDuplicate(taken, () =>
    core.changeOf(row.project_id, async (transaction) => {
      // The volume may have been transferred or deleted during the call to the engine.
      const { project_id: owner } = await visibleRow(transaction, request, 'volume', volume.id);
      if (owner !== row.project_id)
        throw volumeFailure('invalid-volume', {
          why: "the snapshot's volume changed during the request. Retry it.",
        });
      const adopted = await findRow(transaction, 'volume_snapshot', row.id);
      if (adopted?.user_id === operatorUser) {
        const { user_id, name, description, metadata_json } = row;
        const given = { user_id, name, description, metadata_json };
        await touchRow(core, transaction, 'volume_snapshot', row.id, given);
      } else {
        await reserveVolumeQuota(core, transaction, row.project_id, row.id, amounts);
        await transaction.insertInto('volume_snapshot').values(row).execute();
      }
      await recordVolumeUsage(core, transaction, 'snapshot', row.id);
    }),
  );
  return row;
}

/** Deletes the row, and leaves the snapshot in the engine. */
export async function unmanageSnapshot(
  core: VolumeCore,
  transaction: Tx,
  row: SnapshotRow,
): Promise<void> {
  if (snapshotStatus(row) !== 'available' || row.group_snapshot_id !== null)
    throw volumeFailure('invalid-snapshot', {
      why: 'Snapshot status must be available or error and must not be part of a group.',
    });
  await refuseWhileCloning(transaction, 'snapshot_id', row.id);
  await refuseWhileExported(transaction, row.volume_id, row.id);
  await transaction.deleteFrom('volume_snapshot').where('id', '=', row.id).execute();
  await core.quotas.release(transaction, row.id);
  await recordVolumeUsage(core, transaction, 'snapshot', row.id);
}
