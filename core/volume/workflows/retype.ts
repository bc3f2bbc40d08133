/**
 * Retypes a volume. Limits change in place. If either type is encrypted, the content is replaced by
 * a copy that has a new key or none.
 */

import Type, { type Static } from 'typebox';
import { withProgress } from '#common/system/sparse';
import { declareWorkflow, type Operation, type Workflow } from '#core/operations';
import { type AnyTransaction, tablesOf } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { EngineBytes } from '../engine.ts';
import { ensureVolumeKey } from '../key-holders.ts';
import { countExisting, volumeAmounts } from '../quotas.ts';
import { finishRowOperation } from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeRow, VolumeTables } from '../tables.ts';
import { typeNameOf } from './change-volume.ts';
import { contentFor, requireVolumeRow, typeSettingsOf } from './create-volume.ts';
import { ignoreMissingResource } from './missing.ts';
import { replacementSteps } from './replace-content.ts';

const minuteMs = 60_000;
const types = {
  volumeId: Type.String(),
  fromTypeId: Type.String(),
  toTypeId: Type.String(),
  multiattach: Type.Boolean(),
};

export const retypeMigrationFields = {
  ...types,
  toKeyId: Type.Union([Type.String(), Type.Null()]),
};
type Migration = Static<Type.TObject<typeof retypeMigrationFields>>;

export function retypeWorkflows(core: VolumeCore): readonly Workflow[] {
  return [retypeWorkflow(core), migrateWorkflow(core)];
}

function retypeWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.retype',
    input: Type.Object(types),
    steps: [
      {
        name: 'limits',
        timeoutMs: minuteMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, toTypeId, multiattach } }) => {
          await core.engine.change(volumeId, await typeSettingsOf(core, toTypeId));
          return {
            commit: (transaction) =>
              setVolume(core, transaction, volumeId, {
                type_id: toTypeId,
                multiattach: multiattach ? 1 : 0,
              }),
          };
        },
        undo: async ({ input: { volumeId, fromTypeId } }) => {
          await core.engine.change(volumeId, await typeSettingsOf(core, fromTypeId));
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, input) => commitNewType(core, transaction, operation, input),
  });
}

function migrateWorkflow(core: VolumeCore): Workflow {
  const input = Type.Object(retypeMigrationFields);
  return declareWorkflow({
    name: 'volume.migrate',
    input,
    ...replacementSteps<Migration>(
      core,
      {
        timeoutMs: minuteMs,
        retriesMax: 3,
        run: async ({ input: { volumeId }, operation }) => {
          await core.engine.snapshot(volumeId, { id: operation.id });
          return undefined;
        },
        undo: async ({ input: { volumeId }, operation }) => {
          await ignoreMissingResource(() => core.engine.deleteSnapshot(volumeId, operation.id));
          return undefined;
        },
      },
      {
        columns: async (input) => migratedColumns(input),
        fill: async (row, replace, { operation: { id: snapshot }, progress }) => {
          await ensureVolumeKey(core, row);
          await core.engine.create({
            ...contentFor(row),
            ...(await typeSettingsOf(core, row.type_id)),
            from: { bytes: snapshotBytes(core, row, snapshot, progress) },
            replace: { ...replace, copyOf: snapshot },
          });
          return true;
        },
      },
    ),
    ended: (transaction, operation, input) => commitNewType(core, transaction, operation, input),
  });
}

/** Resolved lazily: a step that is repeated after the swap neither finds nor needs the snapshot. */
function snapshotBytes(
  core: VolumeCore,
  row: VolumeRow,
  snapshot: string,
  progress: (done: number, total: number, unit: string) => void,
): EngineBytes {
  return {
    sizeBytes: row.size_gib * 2 ** 30,
    hold: async () => undefined,
    async *read() {
      const content = await core.engine.contents(row.id, snapshot);
      yield* withProgress(content.read(), (done) => progress(done, content.sizeBytes, 'bytes'));
    },
  };
}

export function migratedColumns({ toTypeId, toKeyId, multiattach }: Migration): Partial<VolumeRow> {
  return { type_id: toTypeId, encryption_key_id: toKeyId, multiattach: multiattach ? 1 : 0 };
}

export async function setVolume(
  core: VolumeCore,
  untyped: AnyTransaction,
  volumeId: string,
  change: Partial<VolumeRow>,
): Promise<void> {
  const transaction = tablesOf<VolumeTables>(untyped);
  await transaction.updateTable('volume').set(change).where('id', '=', volumeId).execute();
  await recordVolumeUsage(core, transaction, 'volume', volumeId);
}

/** Until now the volume has counted against both types' quotas. */
export async function commitNewType(
  core: VolumeCore,
  untyped: AnyTransaction,
  operation: Operation,
  {
    volumeId,
    fromTypeId,
    toTypeId,
  }: { readonly volumeId: string; readonly fromTypeId: string; readonly toTypeId: string },
): Promise<void> {
  const transaction = tablesOf<VolumeTables>(untyped);
  await finishRowOperation(core, transaction, 'volume', volumeId, operation);
  const typeId = operation.state === 'succeeded' ? toTypeId : fromTypeId;
  const row = await requireVolumeRow({ db: transaction }, volumeId);
  await core.quotas.release(transaction, volumeId);
  const amounts = volumeAmounts(await typeNameOf(transaction, typeId), row.size_gib);
  // The quota may have been lowered meanwhile, and the operation must end all the same.
  await countExisting(core, transaction, row.project_id, volumeId, amounts);
}
