/** Changes of a volume in place: extending it, and reverting it to a snapshot. */

import Type from 'typebox';
import { declareWorkflow, rerunLater, unlessMissing, type Workflow } from '#core/operations';
import { type AnyTransaction, tablesOf } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { countExisting, volumeAmounts } from '../quotas.ts';
import { type Reader, requireType, touchRow } from '../rows.ts';
import { finishRowOperation } from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeTables } from '../tables.ts';
import { revertWithUndo } from '../undo-points.ts';
import { reconnectMounts, refuseWriters } from '../writers.ts';
import { requireVolumeRow } from './create-volume.ts';

const oneVolume = { volumeId: Type.String() };
const minuteMs = 60_000;

export function volumeWorkflows(core: VolumeCore): readonly Workflow[] {
  return [extendWorkflow(core), revertWorkflow(core)];
}

function extendWorkflow(core: VolumeCore): Workflow {
  const recordingSize = (volumeId: string, size_gib: number) => ({
    commit: async (untyped: AnyTransaction) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      await touchRow(core, transaction, 'volume', volumeId, { size_gib });
      await recordVolumeUsage(core, transaction, 'volume', volumeId);
    },
  });
  return declareWorkflow({
    name: 'volume.extend',
    input: Type.Object({
      ...oneVolume,
      fromGib: Type.Integer(),
      toGib: Type.Integer(),
      /** `pileus volume extend` takes sizes that are not whole GiB. */
      toBytes: Type.Optional(Type.Number()),
    }),
    steps: [
      {
        name: 'extend',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, toGib, toBytes = toGib * 2 ** 30 }, operation }) => {
          // A snapshot that was requested earlier has been given the present size.
          if (await isBeingSnapshotted(core, volumeId)) return rerunLater(operation, core.clock);
          const { sizeBytes } = await core.engine.extend(volumeId, toBytes);
          await reconnectMounts(core, volumeId);
          for (const listener of core.onGrown) await listener(volumeId, sizeBytes / 2 ** 30);
          return recordingSize(volumeId, toGib);
        },
        // A volume cannot shrink, so an extension whose answer was lost is recorded.
        undo: async ({ input: { volumeId, fromGib, toGib } }) => {
          const stored = await unlessMissing(core.engine.get(volumeId));
          const hasGrown = stored !== undefined && stored.sizeBytes > fromGib * 2 ** 30;
          return hasGrown ? recordingSize(volumeId, toGib) : undefined;
        },
      },
    ],
    ended: async (untyped, operation, { volumeId }) => {
      const transaction = tablesOf<VolumeTables>(untyped);
      await finishRowOperation(core, transaction, 'volume', volumeId, operation);
      if (operation.state === 'succeeded') return;
      const row = await requireVolumeRow({ db: transaction }, volumeId);
      const amounts = volumeAmounts(await typeNameOf(transaction, row.type_id), row.size_gib);
      await countExisting(core, transaction, row.project_id, volumeId, amounts);
    },
  });
}

async function isBeingSnapshotted({ db }: VolumeCore, volumeId: string): Promise<boolean> {
  const pending = db
    .selectFrom('volume_snapshot')
    .select('id')
    .where('volume_id', '=', volumeId)
    .where('made', '=', 0)
    .where('operation_id', 'is not', null);
  return (await pending.executeTakeFirst()) !== undefined;
}

function revertWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.revert',
    input: Type.Union([
      Type.Object({
        ...oneVolume,
        snapshotId: Type.String(),
        isForServer: Type.Optional(Type.Boolean()),
      }),
      Type.Object({ ...oneVolume, atMs: Type.Number() }),
    ]),
    steps: [
      {
        name: 'revert',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input, operation }) => {
          const to = 'atMs' in input ? { atMs: input.atMs } : { snapshot: input.snapshotId };
          if ('isForServer' in input) {
            // The server has removed its guest, and keeps an undo point of its own.
            await refuseWriters(core, input.volumeId, { change: 'reverted' });
            await core.engine.revert(input.volumeId, to, operation.id);
          } else await revertWithUndo(core, input.volumeId, to, operation.id);
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, { volumeId }) =>
      finishRowOperation(core, transaction, 'volume', volumeId, operation),
  });
}

export async function typeNameOf(db: Reader, typeId: string): Promise<string> {
  return (await requireType(db, typeId)).name;
}
