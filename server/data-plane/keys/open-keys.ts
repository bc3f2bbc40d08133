/** The calls and the background work of the master key and the data keys. */
import { isFailure, type StepOutcome, startJob } from '#common';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import type { ControlCalls } from '../../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../../process/context.ts';
import { DataKeyRetirement, type RetirementParts } from './data-key-retirement.ts';
import { MasterKeyReplacement, type ReplacementParts } from './master-key-replacement.ts';

export interface Keys {
  readonly replacement: MasterKeyReplacement;
  readonly calls: ControlCalls;
}

const pollMs = { master: 2_000, data: 60_000 };

export async function openKeys(
  parts: ReplacementParts & RetirementParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Keys> {
  const { clock, log, observers, random } = context;
  const { folder, masterKeys, membership } = parts;
  const replacement = new MasterKeyReplacement(parts, context);
  const retirement = new DataKeyRetirement(parts);
  let isKeyInDoubt = folder.files.existsSync(restoreMarkerPath(folder));
  const checkNewest = async () => {
    await replacement.checkNewest();
    isKeyInDoubt = false;
  };
  // Without a quorum of devices, as on a restored member, the job asks later.
  // A single machine always asks, because no other member returns a key that its folder has lost.
  if (parts.machineRecord !== undefined || (isKeyInDoubt && !membership.isMember))
    await checkNewest().catch((error: unknown) => {
      if (!isFailure(error) || error.code === 'wrong-key') throw error;
    });
  // The member on which the operator has asked starts at once. After a kill, another member
  // continues.
  const asked = { master: false, data: false };
  // A member may have missed the unwrapping of a new key.
  const unlock = async () => {
    if (masterKeys.locked().length === 0) return;
    await (await import('#membership/keys/unlock-keys')).unlockKeys(folder, masterKeys, random);
  };
  const resealStep = async (): Promise<StepOutcome> => {
    if (isKeyInDoubt) await checkNewest();
    await unlock();
    return asked.master || !parts.isPaused() ? await replacement.step() : 'idle';
  };
  const retireStep = async (): Promise<StepOutcome> => {
    const wasAsked = asked.data;
    const outcome = wasAsked || !parts.isPaused() ? await retirement.step() : 'idle';
    if (wasAsked && outcome === 'idle') asked.data = false;
    return outcome;
  };
  const start = (name: string, step: () => Promise<StepOutcome>, idleMs: number) => {
    const job = startJob(
      { name, step },
      { clock, log, observers, restRatio: 1, idleMs, isPoll: true },
    );
    opened.defer(() => job.stop());
    return job;
  };
  const resealing = start('replacement of the master key', resealStep, pollMs.master);
  const retiring = start('retirement of data keys', retireStep, pollMs.data);
  const calls: ControlCalls = {
    ...retirement.calls(() => {
      asked.data = true;
      retiring.wake();
    }),
    'master-key-export': async () => {
      await unlock();
      return { key: masterKeys.line() };
    },
    'master-key-propose': async ({ vault }) => ({ key: await replacement.propose(vault) }),
    'master-key-replace': async ({ exported, vault }) => {
      await replacement.replace(exported, vault);
      return {};
    },
    'master-key-show': async () => {
      await unlock();
      const state = await replacement.state();
      if (state.pending !== undefined) {
        replacement.resume();
        asked.master = true;
        resealing.wake();
      }
      return state;
    },
  };
  return { replacement, calls };
}
