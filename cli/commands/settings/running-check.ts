/** Asks a running cloud about its settings. */
import { Failure, isFailure } from '#common/failure';
import type { SettingsProposal, SettingsVerdict } from '#membership/call-types';
import type { DataFolder } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { call } from '#server/operator/client';

/** Undefined if the process lacks the call, as a node of `pileus run` does. */
export async function checkInCloud(
  folder: DataFolder,
  proposal: SettingsProposal,
): Promise<SettingsVerdict | undefined> {
  const name =
    findMemberId(folder) === undefined ? 'cloud-check-settings' : 'members-check-settings';
  try {
    return await call(folder, name, proposal);
  } catch (error) {
    if (isFailure(error, 'missing') && error.code === 'no-such-call') return undefined;
    throw error;
  }
}

/** Called after a restart, which succeeds also with the previous settings. */
export async function refuseUndone(folder: DataFolder): Promise<void> {
  const cause = (await checkInCloud(folder, {}))?.undone;
  if (cause === undefined) return;
  const message = `The start failed with the changed settings, so the previous ones were put back and the cloud runs with those. The changed file is kept as settings.yaml.rejected. The cause: ${cause}`;
  throw new Failure('invalid', 'settings-undone', message);
}
