/** Deleting a volume: at once, or after a time in which it can be restored. */
import Type, { type Static } from 'typebox';
import { askAgain, declareWorkflow, type Step, type Workflow } from '#cloud/operations';
import { deleteRows, findRows, tablesOf, updateRows } from '#cloud/state';
import { Failure } from '#common';
import type { Tx, VolumeCore } from '../core.ts';
import { releaseKey } from '../key-holders.ts';
import { mirrorPinsOf } from '../mirrors/mirror-rules.ts';
import { holdAgain } from '../quotas.ts';
import { findRow, setWorked } from '../rows.ts';
import { finish } from '../status/operations.ts';
import { follow } from '../status/usage.ts';
import type { VolumeTables } from '../tables.ts';
import { missingIsDone } from './missing.ts';

const deletion = Type.Object({ volumeId: Type.String(), cascade: Type.Optional(Type.Boolean()) });
type Deletion = Static<typeof deletion>;
const minuteMs = 60_000;

export function deletionWorkflows(core: VolumeCore): readonly Workflow[] {
  return [deleteWorkflow(core), discardWorkflow(core)];
}

const removeStep = (core: VolumeCore): Step<Deletion> => ({
  name: 'remove',
  timeoutMs: 10 * minuteMs,
  retriesMax: 10,
  run: async ({ input, operation }) => {
    if (!(await claim(core, input.volumeId, operation.id))) return undefined;
    await removeData(core, input);
    return { commit: (transaction) => removeRows(core, tablesOf(transaction), input.volumeId) };
  },
});

/** From here on the volume cannot be restored. False when it was restored first, and is no longer this operation's. */
async function claim({ db }: VolumeCore, volumeId: string, operationId: string): Promise<boolean> {
  const { numUpdatedRows } = await db
    .updateTable('volume')
    .set({ operation_kind: 'volume.delete' })
    .where('id', '=', volumeId)
    .where('operation_id', '=', operationId)
    .executeTakeFirst();
  return numUpdatedRows === 1n;
}

function deleteWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.delete',
    input: deletion,
    // Data that is gone cannot be brought back.
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'check',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input }) => {
          await refuseOtherSnapshots(core, input);
          return undefined;
        },
      },
      removeStep(core),
    ],
    ended: (transaction, operation, { volumeId }) =>
      finish(core, tablesOf<VolumeTables>(transaction), 'volume', volumeId, operation),
  });
}

/** The same after a while, in which it can be called off. */
function discardWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.discard',
    input: Type.Object({ ...deletion.properties, retiredMs: Type.Optional(Type.Number()) }),
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'keep',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input, operation }) => {
          const { volumeId, retiredMs } = input;
          const keptMs = (core.clock.nowUs() - operation.createdAtUs) / 1000;
          const leftMs = Math.ceil((retiredMs ?? core.settings.restorableMs) - keptMs);
          if (leftMs > 0) return { againAfterMs: leftMs };
          if (await isBeingCopied(core, volumeId)) return askAgain(operation, core.clock);
          await refuseOtherSnapshots(core, input);
          return undefined;
        },
      },
      removeStep(core),
    ],
    ended: async (untyped, operation, { volumeId }) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      if (operation.state !== 'cancelled')
        return finish(core, transaction, 'volume', volumeId, operation);
      // Restored: nothing has failed. A retired volume counts against its quota again, whoever cancelled.
      if ((await findRow(transaction, 'volume', volumeId))?.operation_id === operation.id)
        await holdAgain(core, transaction, volumeId);
      await setWorked(transaction, 'volume', volumeId, { operation_id: null }, operation.id);
    },
  });
}

/** Whether a volume is being made of it, or of one of its snapshots. */
async function isBeingCopied({ db }: VolumeCore, volumeId: string): Promise<boolean> {
  const snapshots = db.selectFrom('volume_snapshot').select('id').where('volume_id', '=', volumeId);
  const copy = await db
    .selectFrom('volume')
    .select('id')
    .where((where) =>
      where.or([where('source_volid', '=', volumeId), where('snapshot_id', 'in', snapshots)]),
    )
    .where('made', '=', 0)
    .where('operation_id', 'is not', null)
    .executeTakeFirst();
  return copy !== undefined;
}

/** Snapshots that the API does not know, such as those of `pileus volume snapshot`, are deleted only with `cascade`. */
export async function refuseOtherSnapshots(core: VolumeCore, wanted: Deletion): Promise<void> {
  const { volumeId, cascade } = wanted;
  if (cascade === true) return;
  const known = new Set(await snapshotsOf(core, volumeId));
  await missingIsDone(async () => {
    const other = (await core.engine.listSnapshots(volumeId)).find(({ id }) => !known.has(id));
    if (other === undefined) return;
    throw new Failure(
      'conflict',
      'snapshot-in-use',
      `Volume ${volumeId} has snapshot ${other.id}, which was not made through the volume API. Delete the volume with cascade, or delete the snapshot with "pileus volume snapshot-delete".`,
    );
  });
}

/** Snapshots and the pins of backups go first, then the volume, then its key. Backups themselves stay where they were shipped to. */
export async function removeData(core: VolumeCore, wanted: Deletion): Promise<void> {
  const { volumeId } = wanted;
  // A mirror may be taking a pin just now.
  const cascade = wanted.cascade === true || (await mirrorPinsOf(core, volumeId)).length > 0;
  for (const id of await snapshotsOf(core, volumeId))
    await missingIsDone(() => core.engine.deleteSnapshot(volumeId, id));
  await missingIsDone(() => core.engine.delete(volumeId, { force: true, cascade }));
  const row = await findRow(core.db, 'volume', volumeId);
  await releaseKey(core, row?.encryption_key_id, { kind: 'volumes', id: volumeId });
}

async function snapshotsOf(core: VolumeCore, volumeId: string): Promise<string[]> {
  const snapshots = await findRows(core.db, 'volume_snapshot', { volume_id: volumeId }, ['id']);
  return [...snapshots.map(({ id }) => id), ...(await pinsOf(core, volumeId))];
}

/** The engine's snapshots that the volume's backups and its mirror keep for their next difference. */
export async function pinsOf(core: VolumeCore, volumeId: string): Promise<string[]> {
  const rows = await core.db
    .selectFrom('volume_backup')
    .select('pin_id')
    .where('volume_id', '=', volumeId)
    .where('pin_id', '<>', '')
    .execute();
  return [...rows.map(({ pin_id }) => pin_id), ...(await mirrorPinsOf(core, volumeId))];
}

/** Everything that is known of a volume, and what it counted. */
export async function removeRows(
  core: VolumeCore,
  transaction: Tx,
  volumeId: string,
): Promise<void> {
  const snapshots = await transaction
    .deleteFrom('volume_snapshot')
    .where('volume_id', '=', volumeId)
    .returning('id')
    .execute();
  for (const { id } of snapshots) {
    await core.quotas.release(transaction, id);
    await follow(core, transaction, 'snapshot', id);
  }
  for (const table of ['volume_attachment', 'volume_transfer'] as const)
    await transaction.deleteFrom(table).where('volume_id', '=', volumeId).execute();
  await forgetPins(transaction, volumeId);
  await deleteRows(transaction, 'volume', { id: volumeId });
  await core.quotas.release(transaction, volumeId);
  await follow(core, transaction, 'volume', volumeId);
}

/** Backups of a volume whose data went can still be restored, but no incremental one can build on them. */
export async function forgetPins(transaction: Tx, volumeId: string): Promise<void> {
  await updateRows(transaction, 'volume_backup', { volume_id: volumeId }, { pin_id: '' });
}
