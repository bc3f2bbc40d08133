/** Creates and deletes snapshots in constant time. The engine uses the ID of their row. */
import Type from 'typebox';
import { declareWorkflow, type Workflow } from '#core/operations';
import { tablesOf } from '#core/state';
import type { Tx, VolumeCore } from '../core.ts';
import { findRow } from '../rows.ts';
import { finishRowOperation, markCreated } from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import { ignoreMissingResource } from './missing.ts';

const input = Type.Object({
  snapshotId: Type.String(),
  volumeId: Type.String(),
  atMs: Type.Optional(Type.Number()),
  /** For the storage, where a recovery finds it. */
  name: Type.Optional(Type.String()),
});
const minuteMs = 60_000;

export function snapshotWorkflows(core: VolumeCore): readonly Workflow[] {
  return [createWorkflow(core), deleteWorkflow(core)];
}

function createWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'snapshot.create',
    input,
    steps: [
      {
        name: 'make',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: { snapshotId, volumeId, atMs, name = '' }, operation }) => {
          const when = atMs === undefined ? {} : { atMs };
          await core.engine.snapshot(volumeId, { id: snapshotId, name, ...when });
          return {
            commit: (transaction) =>
              markCreated(transaction, 'volume_snapshot', snapshotId, operation),
          };
        },
        undo: async ({ input: { snapshotId, volumeId } }) => {
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, snapshotId));
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, { snapshotId }) =>
      finishRowOperation(core, transaction, 'volume_snapshot', snapshotId, operation),
  });
}

function deleteWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'snapshot.delete',
    input,
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'remove',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input: { snapshotId, volumeId } }) => {
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, snapshotId));
          const row = await findRow(core.db, 'volume_snapshot', snapshotId);
          if (row !== undefined) for (const listener of core.onKeptChange) listener(row.project_id);
          return { commit: (transaction) => removeRow(core, tablesOf(transaction), snapshotId) };
        },
      },
    ],
    ended: (transaction, operation, { snapshotId }) =>
      finishRowOperation(core, transaction, 'volume_snapshot', snapshotId, operation),
  });
}

async function removeRow(core: VolumeCore, transaction: Tx, snapshotId: string): Promise<void> {
  const row = await findRow(transaction, 'volume_snapshot', snapshotId);
  if (row === undefined) return;
  await transaction.deleteFrom('volume_snapshot').where('id', '=', snapshotId).execute();
  await core.quotas.release(transaction, snapshotId);
  await recordVolumeUsage(core, transaction, 'snapshot', snapshotId);
}
