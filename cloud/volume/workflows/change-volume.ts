/** What happens to volumes that are there: deletion, growth, going back. */
import Type from 'typebox';
import { askAgain, declareWorkflow, type Step, type Workflow } from '#cloud/operations';
import { roomOf } from '#cloud/state';
import type { Tx, VolumeCore } from '../core.ts';
import { releaseKey } from '../key-holders.ts';
import { hold, volumeAmounts } from '../quotas.ts';
import { findRow, type Reader, setWorked } from '../rows.ts';
import { finish } from '../status/operations.ts';
import { follow } from '../status/usage.ts';
import type { VolumeTables } from '../tables.ts';
import { theRow } from './create-volume.ts';
import { missingIsDone } from './missing.ts';

const oneVolume = { volumeId: Type.String() };
const minuteMs = 60_000;

export function volumeWorkflows(core: VolumeCore): readonly Workflow[] {
  return [deleteWorkflow(core), discardWorkflow(core), extendWorkflow(core), revertWorkflow(core)];
}

const removeStep = (core: VolumeCore): Step<{ readonly volumeId: string }> => ({
  name: 'remove',
  timeoutMs: 10 * minuteMs,
  retriesMax: 10,
  run: async ({ input: { volumeId } }) => {
    await removeData(core, volumeId);
    const row = await findRow(core.db, 'volume', volumeId);
    await releaseKey(core, row?.encryption_key_id, { kind: 'volumes', id: volumeId });
    return { commit: (transaction) => removeRows(core, roomOf(transaction), volumeId) };
  },
});

function deleteWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.delete',
    input: Type.Object(oneVolume),
    // Data that is gone cannot be brought back.
    pointOfNoReturn: 'remove',
    steps: [removeStep(core)],
    ended: (transaction, operation, { volumeId }) =>
      finish(core, roomOf<VolumeTables>(transaction), 'volume', volumeId, operation),
  });
}

/** The same after a while, in which it can be called off. */
function discardWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.discard',
    input: Type.Object({ ...oneVolume, retiredMs: Type.Optional(Type.Number()) }),
    pointOfNoReturn: 'remove',
    steps: [
      {
        name: 'keep',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input: { volumeId, retiredMs }, operation }) => {
          const keptMs = (core.clock.nowUs() - operation.createdAtUs) / 1000;
          const leftMs = Math.ceil((retiredMs ?? core.settings.restorableMs) - keptMs);
          if (leftMs > 0) return { againAfterMs: leftMs };
          return (await isBeingCopied(core, volumeId))
            ? askAgain(operation, core.clock)
            : undefined;
        },
      },
      removeStep(core),
    ],
    ended: async (untyped, operation, { volumeId }) => {
      const transaction = roomOf<VolumeTables>(untyped);
      if (operation.state !== 'cancelled')
        return finish(core, transaction, 'volume', volumeId, operation);
      // Restored: nothing has failed.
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

/** Snapshots and the pins of backups go first, then the volume. Backups themselves stay where they were shipped to. */
export async function removeData(core: VolumeCore, volumeId: string): Promise<void> {
  const snapshots = await core.db
    .selectFrom('volume_snapshot')
    .select('id')
    .where('volume_id', '=', volumeId)
    .execute();
  for (const id of [...snapshots.map(({ id }) => id), ...(await pinsOf(core, volumeId))])
    await missingIsDone(() => core.engine.deleteSnapshot(volumeId, id));
  await missingIsDone(() => core.engine.delete(volumeId, { force: true }));
}

/** The engine's snapshots that the volume's backups keep for the next incremental one. */
export async function pinsOf({ db }: VolumeCore, volumeId: string): Promise<string[]> {
  const rows = await db
    .selectFrom('volume_backup')
    .select('pin_id')
    .where('volume_id', '=', volumeId)
    .where('pin_id', '<>', '')
    .execute();
  return rows.map(({ pin_id }) => pin_id);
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
  await transaction.deleteFrom('volume').where('id', '=', volumeId).execute();
  await core.quotas.release(transaction, volumeId);
  await follow(core, transaction, 'volume', volumeId);
}

/** Backups of a volume whose data went can still be restored, but no incremental one can build on them. */
export async function forgetPins(transaction: Tx, volumeId: string): Promise<void> {
  await transaction
    .updateTable('volume_backup')
    .set({ pin_id: '' })
    .where('volume_id', '=', volumeId)
    .execute();
}

function extendWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.extend',
    input: Type.Object({ ...oneVolume, fromGib: Type.Integer(), toGib: Type.Integer() }),
    steps: [
      {
        name: 'extend',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, toGib } }) => {
          await core.engine.extend(volumeId, toGib * 2 ** 30);
          for (const tell of core.onGrown) await tell(volumeId, toGib);
          return {
            commit: async (untyped) => {
              const transaction = roomOf<VolumeTables>(untyped);
              await transaction
                .updateTable('volume')
                .set({ size_gib: toGib, updated_at_us: core.clock.nowUs() })
                .where('id', '=', volumeId)
                .execute();
              await follow(core, transaction, 'volume', volumeId);
            },
          };
        },
      },
    ],
    ended: async (untyped, operation, { volumeId, fromGib }) => {
      const transaction = roomOf<VolumeTables>(untyped);
      await finish(core, transaction, 'volume', volumeId, operation);
      if (operation.state === 'succeeded') return;
      const row = await theRow({ db: transaction }, volumeId);
      const amounts = volumeAmounts(await typeNameOf(transaction, row.type_id), fromGib);
      await hold(core, transaction, row.project_id, volumeId, amounts);
    },
  });
}

function revertWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.revert',
    input: Type.Object({ ...oneVolume, snapshotId: Type.String() }),
    steps: [
      {
        name: 'revert',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, snapshotId }, operation }) => {
          await core.engine.revert(volumeId, { snapshot: snapshotId }, operation.id);
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, { volumeId }) =>
      finish(core, roomOf<VolumeTables>(transaction), 'volume', volumeId, operation),
  });
}

export async function typeNameOf(db: Reader, typeId: string): Promise<string> {
  const row = await db
    .selectFrom('volume_type')
    .select('name')
    .where('id', '=', typeId)
    .executeTakeFirstOrThrow();
  return row.name;
}
