/**
 * The steps of every operation that replaces a volume's content: restore, reimage and retype.
 *
 *  1. `prepare` checks or creates the source.
 *  2. `fill` has the engine build the new content and swap it in. The volume's row changes when
 *     this step is recorded.
 *  3. `release` deletes the old content and releases its key.
 *
 * A failure or a cancellation before `release` restores the old content.
 */

import { isFailure } from '#common';
import { rerunLater, type Step, type StepContext, unlessMissing } from '#core/operations';
import { type AnyTransaction, tablesOf } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { EngineReplacement } from '../engine.ts';
import { releaseKey } from '../key-holders.ts';
import { setOperationColumns, touchRow } from '../rows.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeRow, VolumeTables } from '../tables.ts';
import { refuseWriters } from '../writers.ts';
import { requireVolumeRow, transferTimeoutMs } from './create-volume.ts';
import { clearBackupPins, pinsOf } from './delete-volume.ts';

const minuteMs = 60_000;
const releaseTriesMax = 5;

export interface VolumeOperationInput {
  readonly volumeId: string;
}

export interface ContentReplacement<I> {
  /** The columns that change with the content. */
  columns(input: I): Promise<Partial<VolumeRow>>;
  /** `row` has those columns already. False while the source is still being created. */
  fill(row: VolumeRow, replace: EngineReplacement, step: StepContext<I>): Promise<boolean>;
}

export function replacementSteps<I extends VolumeOperationInput>(
  core: VolumeCore,
  prepare: Omit<Step<I>, 'name'>,
  filling: ContentReplacement<I>,
): { readonly steps: readonly Step<I>[]; readonly pointOfNoReturn: string } {
  const first: Step<I> = {
    ...prepare,
    name: 'prepare',
    run: async (step) => {
      await refuseWriters(core, step.input.volumeId, { change: 'overwritten' });
      return await prepare.run(step);
    },
    undo: async (step) => {
      await prepare.undo?.(step);
      const { input, operation } = step;
      if ((await unlessMissing(core.engine.get(input.volumeId)))?.state === 'ready')
        return undefined;
      // The volume's creation failed, or an earlier release deleted the content at the start.
      return {
        commit: (transaction) =>
          setOperationColumns(
            tablesOf(transaction),
            'volume',
            input.volumeId,
            { made: 0 },
            operation.id,
          ),
      };
    },
  };
  const steps = [first, fillStep(core, filling), releaseStep(core)];
  return { steps, pointOfNoReturn: 'release' };
}

export function fillStep<I extends VolumeOperationInput>(
  core: VolumeCore,
  filling: ContentReplacement<I>,
): Step<I> {
  return {
    name: 'fill',
    timeoutMs: transferTimeoutMs,
    retriesMax: 3,
    run: async (step) => {
      const { input, operation } = step;
      const before = await requireVolumeRow(core, input.volumeId);
      const columns = await filling.columns(input);
      const replace = { id: operation.id, snapshots: await pinsOf(core, before.id) };
      const row = { ...before, ...columns };
      if (!(await filling.fill(row, replace, step))) return rerunLater(operation, core.clock);
      const keepsKey = row.encryption_key_id === before.encryption_key_id;
      return {
        remember: { oldKeyId: keepsKey ? null : before.encryption_key_id },
        commit: (transaction) => recordSwap(core, transaction, before.id, columns),
      };
    },
    undo: async ({ input, operation }) => {
      const row = await requireVolumeRow(core, input.volumeId);
      await core.engine.settleReplacement(row.id, operation.id, 'old');
      const { encryption_key_id: keyId } = await filling.columns(input);
      // In a restored database, the operation may already have made its swap final.
      const inUse = (await unlessMissing(core.engine.get(row.id)))?.encryption?.keyId;
      if (keyId !== row.encryption_key_id && keyId !== inUse)
        await releaseKey(core, keyId, { kind: 'volumes', id: row.id });
      return undefined;
    },
  };
}

export function releaseStep(core: VolumeCore): Step<VolumeOperationInput> {
  return {
    name: 'release',
    timeoutMs: 10 * minuteMs,
    retriesMax: releaseTriesMax,
    run: async ({ input: { volumeId }, operation, memory: { oldKeyId }, attempt }) => {
      try {
        await core.engine.settleReplacement(volumeId, operation.id, 'new');
      } catch (error) {
        if (!isFailure(error) || attempt < releaseTriesMax) throw error;
        // The volume is complete. Its next replacement or its deletion removes the old content.
        core.log.warn(
          { err: error, volume: volumeId },
          'could not delete the replaced content of a volume',
        );
      }
      if (typeof oldKeyId === 'string')
        await releaseKey(core, oldKeyId, { kind: 'volumes', id: volumeId });
      return undefined;
    },
  };
}

async function recordSwap(
  core: VolumeCore,
  untyped: AnyTransaction,
  volumeId: string,
  columns: Partial<VolumeRow>,
): Promise<void> {
  const transaction = tablesOf<VolumeTables>(untyped);
  await touchRow(core, transaction, 'volume', volumeId, { ...columns, made: 1 });
  await clearBackupPins(transaction, volumeId);
  await recordVolumeUsage(core, transaction, 'volume', volumeId);
}
