/** The operations of groups and group snapshots, which include their members. */
import Type from 'typebox';
import { declareWorkflow, type Workflow } from '#core/operations';
import { deleteRows, findRows, tablesOf } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { setOperationColumns } from '../rows.ts';
import { failureMessage } from '../status/operation-failure.ts';
import { finishRowOperation, markCreated } from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeTables } from '../tables.ts';
import { refuseClients } from '../writers.ts';
import { refuseOtherSnapshots, removeData, removeRows } from './delete-volume.ts';
import { ignoreMissingResource } from './missing.ts';

const minuteMs = 60_000;

export function groupWorkflows(core: VolumeCore): readonly Workflow[] {
  return [deleteGroup(core), createGroupSnapshot(core), deleteGroupSnapshot(core)];
}

function deleteGroup(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'group.delete',
    input: Type.Object({ groupId: Type.String(), volumeIds: Type.Array(Type.String()) }),
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'check',
        timeoutMs: 60 * minuteMs,
        retriesMax: 10,
        run: async ({ input: { volumeIds } }) => {
          for (const id of volumeIds) await refuseClients(core, id, 'deleted');
          for (const volumeId of volumeIds) await refuseOtherSnapshots(core, { volumeId });
          return undefined;
        },
      },
      {
        name: 'remove',
        timeoutMs: 60 * minuteMs,
        retriesMax: 10,
        run: async ({ input: { groupId, volumeIds }, progress }) => {
          for (const [at, volumeId] of volumeIds.entries()) {
            progress(at, volumeIds.length, 'volumes');
            await removeData(core, { volumeId });
          }
          return {
            commit: async (untyped) => {
              const transaction = tablesOf<VolumeTables>(untyped);
              for (const volumeId of volumeIds) await removeRows(core, transaction, volumeId);
              await deleteRows(transaction, 'volume_group', { id: groupId });
              await core.quotas.release(transaction, groupId);
            },
          };
        },
      },
    ],
    ended: async (untyped, operation, { groupId, volumeIds }) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      await finishRowOperation(core, transaction, 'volume_group', groupId, operation);
      for (const volumeId of volumeIds)
        await finishRowOperation(core, transaction, 'volume', volumeId, operation);
    },
  });
}

function createGroupSnapshot(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'group_snapshot.create',
    input: Type.Object({
      groupSnapshotId: Type.String(),
      snapshots: Type.Array(Type.Object({ id: Type.String(), volumeId: Type.String() })),
    }),
    steps: [
      {
        name: 'make',
        timeoutMs: 5 * minuteMs,
        retriesMax: 5,
        run: async ({ input: { snapshots }, operation }) => {
          await core.engine.snapshotTogether(
            new Map(snapshots.map(({ id, volumeId }) => [volumeId, id])),
          );
          return {
            commit: async (untyped) => {
              const transaction = tablesOf<VolumeTables>(untyped);
              for (const { id } of snapshots)
                await markCreated(transaction, 'volume_snapshot', id, operation);
            },
          };
        },
        undo: async ({ input: { snapshots } }) => {
          for (const { id, volumeId } of snapshots)
            await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, id));
          return undefined;
        },
      },
    ],
    ended: async (untyped, operation, { groupSnapshotId, snapshots }) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      await finishRowOperation(
        core,
        transaction,
        'volume_group_snapshot',
        groupSnapshotId,
        operation,
      );
      const failure = operation.state === 'succeeded' ? null : failureMessage(operation);
      for (const { id } of snapshots)
        await setOperationColumns(
          transaction,
          'volume_snapshot',
          id,
          { operation_id: null, failure },
          operation.id,
        );
    },
  });
}

function deleteGroupSnapshot(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'group_snapshot.delete',
    input: Type.Object({ groupSnapshotId: Type.String() }),
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'remove',
        timeoutMs: 60 * minuteMs,
        retriesMax: 10,
        run: async ({ input: { groupSnapshotId } }) => {
          const snapshots = await findRows(
            core.db,
            'volume_snapshot',
            { group_snapshot_id: groupSnapshotId },
            ['id', 'volume_id'],
          );
          for (const { id, volume_id: volumeId } of snapshots)
            await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, id));
          return {
            commit: async (untyped) => {
              const transaction = tablesOf<VolumeTables>(untyped);
              for (const { id } of snapshots) {
                await deleteRows(transaction, 'volume_snapshot', { id });
                await core.quotas.release(transaction, id);
                await recordVolumeUsage(core, transaction, 'snapshot', id);
              }
              await deleteRows(transaction, 'volume_group_snapshot', { id: groupSnapshotId });
            },
          };
        },
      },
    ],
    ended: (transaction, operation, { groupSnapshotId }) =>
      finishRowOperation(core, transaction, 'volume_group_snapshot', groupSnapshotId, operation),
  });
}
