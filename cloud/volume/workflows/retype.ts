/**
 * Another type for a volume that is there. Limits change in place. Between types of which one is encrypted the bytes are written again:
 *   1. A copy of the volume is made, sealed with a key of its own, or no longer sealed.
 *   2. The volume goes, with the key it had; what was cloned from it stays.
 *   3. The volume is made anew of the copy, under the id it has, and shares its bytes.
 */
import Type from 'typebox';
import { declareWorkflow, type Operation, type Workflow } from '#cloud/operations';
import { type AnyTransaction, roomOf } from '#cloud/state';
import type { VolumeCore } from '../core.ts';
import { ensureVolumeKey, releaseKey } from '../key-holders.ts';
import { hold, volumeAmounts } from '../quotas.ts';
import { finish } from '../status/operations.ts';
import { follow } from '../status/usage.ts';
import type { VolumeRow, VolumeTables } from '../tables.ts';
import { emptyVolume, typeNameOf } from './change-volume.ts';
import { encryptionFor, shipTimeoutMs, termsOf, theRow } from './create-volume.ts';
import { missingIsDone } from './missing.ts';

const minuteMs = 60_000;
const keyId = Type.Union([Type.String(), Type.Null()]);
const types = {
  volumeId: Type.String(),
  fromTypeId: Type.String(),
  toTypeId: Type.String(),
  multiattach: Type.Boolean(),
};

export function retypeWorkflows(core: VolumeCore): readonly Workflow[] {
  return [retypeWorkflow(core), convertWorkflow(core)];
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
          await core.engine.change(volumeId, await termsOf(core, toTypeId));
          return {
            commit: (transaction) =>
              setVolume(core, transaction, volumeId, {
                type_id: toTypeId,
                multiattach: multiattach ? 1 : 0,
              }),
          };
        },
        undo: async ({ input: { volumeId, fromTypeId } }) => {
          await core.engine.change(volumeId, await termsOf(core, fromTypeId));
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, input) => settleType(core, transaction, operation, input),
  });
}

function convertWorkflow(core: VolumeCore): Workflow {
  return declareWorkflow({
    name: 'volume.convert',
    input: Type.Object({ ...types, copyId: Type.String(), fromKeyId: keyId, toKeyId: keyId }),
    pointOfNoReturn: 'empty',
    steps: [
      {
        name: 'copy',
        timeoutMs: shipTimeoutMs,
        retriesMax: 5,
        run: async ({ input: { volumeId, copyId, toKeyId }, operation }) => {
          const row = { ...(await theRow(core, volumeId)), encryption_key_id: toKeyId };
          await ensureVolumeKey(core, row);
          await core.engine.snapshot(volumeId, { id: operation.id });
          await core.engine.create({
            ...{ id: copyId, name: copyId, project: row.project_id },
            sizeBytes: row.size_gib * 2 ** 30,
            from: { bytes: await core.engine.contents(volumeId, operation.id) },
            ...encryptionFor(row),
          });
          return undefined;
        },
        undo: async ({ input: { volumeId, copyId, toKeyId }, operation }) => {
          await missingIsDone(() => core.engine.delete(copyId, { force: true }));
          await missingIsDone(() => core.engine.deleteSnapshot(volumeId, operation.id));
          await releaseKey(core, toKeyId, { kind: 'volumes', id: volumeId });
          return undefined;
        },
      },
      {
        name: 'empty',
        timeoutMs: 10 * minuteMs,
        retriesMax: 10,
        run: async ({ input: { volumeId }, operation, memory }) => {
          await missingIsDone(() => core.engine.deleteSnapshot(volumeId, operation.id));
          return await emptyVolume(core, volumeId, memory);
        },
      },
      {
        name: 'make',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input: { volumeId, copyId, toTypeId, toKeyId, multiattach } }) => {
          const row = { ...(await theRow(core, volumeId)), encryption_key_id: toKeyId };
          await core.engine.create({
            ...{ id: volumeId, name: row.name ?? volumeId, project: row.project_id },
            sizeBytes: row.size_gib * 2 ** 30,
            from: { volume: copyId },
            ...encryptionFor(row),
            ...(await termsOf(core, toTypeId)),
          });
          return {
            commit: (transaction) =>
              setVolume(core, transaction, volumeId, {
                type_id: toTypeId,
                encryption_key_id: toKeyId,
                multiattach: multiattach ? 1 : 0,
              }),
          };
        },
      },
      {
        name: 'release',
        timeoutMs: minuteMs,
        retriesMax: 10,
        run: async ({ input: { volumeId, copyId, fromKeyId } }) => {
          await missingIsDone(() => core.engine.delete(copyId, { force: true }));
          await releaseKey(core, fromKeyId, { kind: 'volumes', id: volumeId });
          return undefined;
        },
      },
    ],
    ended: (transaction, operation, input) => settleType(core, transaction, operation, input),
  });
}

async function setVolume(
  core: VolumeCore,
  untyped: AnyTransaction,
  volumeId: string,
  change: Partial<VolumeRow>,
): Promise<void> {
  const transaction = roomOf<VolumeTables>(untyped);
  await transaction.updateTable('volume').set(change).where('id', '=', volumeId).execute();
  await follow(core, transaction, 'volume', volumeId);
}

/** While it was being decided the volume counted towards both types. */
async function settleType(
  core: VolumeCore,
  untyped: AnyTransaction,
  operation: Operation,
  {
    volumeId,
    fromTypeId,
    toTypeId,
  }: { readonly volumeId: string; readonly fromTypeId: string; readonly toTypeId: string },
): Promise<void> {
  const transaction = roomOf<VolumeTables>(untyped);
  await finish(core, transaction, 'volume', volumeId, operation);
  const typeId = operation.state === 'succeeded' ? toTypeId : fromTypeId;
  const row = await theRow({ db: transaction }, volumeId);
  await core.quotas.release(transaction, volumeId);
  const amounts = volumeAmounts(await typeNameOf(transaction, typeId), row.size_gib);
  await hold(core, transaction, row.project_id, volumeId, amounts);
}
