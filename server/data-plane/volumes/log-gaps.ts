/** Reports the gaps in the logs of this machine's devices, to `status` and to the gateway. */
import { type Clock, isFailure, unlessLate } from '#common';
import { type DataFolder, entriesOf } from '#membership/folder/data-folder';
import { listLogGaps, markLogGapSeen } from '#storage-node';

const listMsMax = 1_000;

/** `status` reports a device that fails or hangs by itself. */
async function gapsOf(folder: DataFolder, clock: Clock) {
  const ofDevice = async (device: string) => {
    const listing = listLogGaps(folder.disk, folder.path('devices', device)).catch(
      (error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        return [];
      },
    );
    return ((await unlessLate(clock, listMsMax, listing)) ?? []).map((gap) => ({ ...gap, device }));
  };
  return (await Promise.all(entriesOf(folder.files, folder.path('devices')).map(ofDevice))).flat();
}

export const logGapProblems = async (folder: DataFolder, clock: Clock): Promise<string[]> =>
  (await gapsOf(folder, clock)).map(
    ({ device, path }) =>
      `Part of the log of ${device} was unreadable and has no other replica, so the writes in it are lost. After a crash, these are among the last. Remedy: run \`pileus verify\`, check what clients wrote last, and then delete ${path}`,
  );

/** A device may open after the gateway, so each question looks again. */
export function watchNewLogGaps(folder: DataFolder, clock: Clock) {
  let hasGap = false;
  const listNew = async () => {
    const gaps = (await gapsOf(folder, clock)).filter(({ isNew }) => isNew);
    hasGap ||= gaps.length > 0;
    return gaps;
  };
  return {
    hasLogGap: async () => hasGap || (await listNew()).length > 0,
    /** The next process then suspects no volume because of these gaps. */
    async markSeen() {
      for (const gap of await listNew()) await markLogGapSeen(folder.disk, gap);
    },
  };
}
