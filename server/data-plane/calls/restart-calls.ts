/** `pileus restart` on a machine that has no other members. */
import { Failure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { findLaunch, relaunch } from '../../process/supervisor.ts';
import { type CheckContext, checkSettings } from '../../settings-check.ts';

export const restartCalls = (
  folder: DataFolder,
  context: CheckContext,
): Handlers<'cloud-restart' | 'cloud-check-settings'> => ({
  'cloud-check-settings': (proposal) => checkSettings(folder, context, proposal),
  'cloud-restart': async () => {
    if (findLaunch() === undefined || findMemberId(folder) !== undefined) {
      const message = 'This process cannot restart itself. Stop it, and start it as before';
      throw new Failure('conflict', 'not-a-cluster', message);
    }
    // Invalid settings are refused while the cloud still runs.
    await checkSettings(folder, context, {});
    relaunch();
  },
});
