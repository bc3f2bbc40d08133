/**
 * Changes `settings.yaml` for a command, and restarts the cloud so that the change applies.
 *
 * 1. Every running member checks the proposed file, as its start would. Nothing is stored before.
 * 2. The file is written, and the cloud restarts.
 * 3. If that fails, the previous file is put back. A start that fails does so by itself
 *    (`server/settings-fallback.ts`); members that took the change already restart once more. A
 *    restart that only the operator may begin is no failure of the settings, and the new settings
 *    stay.
 */

import { systemClock } from '#common/clock';
import { Failure, isFailure, messageOf } from '#common/failure';
import { systemNet } from '#common/net';
import { findRunningPid } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { LaidOutFailure, linesOf } from '../../error-lines.ts';
import { runnable } from '../../hints.ts';
import { restart } from '../members/upgrade.ts';
import { folderOf, type OutputOptions, print } from '../options.ts';
import { checkInCloud } from './running-check.ts';

export interface SettingsOutcome {
  readonly changed: readonly string[];
  readonly warnings: readonly string[];
  readonly isInForce: boolean;
}

/** `values` are texts by `SECTION.NAME`. Undefined returns a setting to its default. */
export async function changeSettings(
  options: OutputOptions,
  values: Readonly<Record<string, string | undefined>>,
): Promise<SettingsOutcome> {
  const { planChange } = await import('#server/settings-file');
  const { checkSettings } = await import('#server/settings-check');
  const folder = folderOf(options);
  const { proposal, store, undo } = planChange(folder, values);
  const isInForce = findRunningPid(folder) !== undefined;
  const { warnings } =
    (isInForce ? await checkInCloud(folder, proposal) : undefined) ??
    (await checkSettings(folder, { clock: systemClock, net: systemNet }, proposal));
  store();
  const changed = Object.keys(proposal.values);
  const say = (text: string) => options.json === true || print(runnable(text));
  for (const warning of warnings) say(`Warning: ${warning}`);
  if (changed.length > 0) say(`Changed ${changed.join(', ')} in ${folder.path('settings.yaml')}.`);
  if (!isInForce) say('The settings apply from the next `pileus up`.');
  // Restarts even without a change, because an earlier command may have ended before its restart.
  else
    await restartCloud(options).catch(async (error: unknown) => {
      if (!isFailure(error) || isUnfinished(error)) throw error;
      const remedy = manualRestarts[error.code];
      if (remedy !== undefined)
        throw new Failure(error.kind, error.code, `The settings are stored, but ${remedy}`);
      if (changed.length === 0) throw error;
      undo();
      throw await recover(options, error);
    });
  return { changed, warnings, isInForce };
}

const restartCloud = (options: OutputOptions) =>
  restart({ ...options, timeout: 600, isQuiet: options.json === true });

/** Keyed by the code with which the cloud refuses to restart, whatever its settings are. */
const manualRestarts: Readonly<Record<string, string>> = {
  'needs-downtime':
    'a cloud with fewer than three members stops while it restarts. To apply them, run `pileus restart --allow-downtime`',
  'not-a-cluster':
    'this process cannot restart itself. To apply them, stop it, and start it as before',
};

/** The restart may still succeed without this command. */
const isUnfinished = ({ kind }: Failure) => kind === 'busy' || kind === 'unreachable';

/** Called with the previous file back in place. Returns the failure to report. */
async function recover(options: OutputOptions, failure: Failure): Promise<Failure> {
  const folder = folderOf(options);
  const isUndone = failure.code === 'settings-undone';
  const lines = [
    ...linesOf(failure),
    ...(isUndone ? [] : ['The previous settings were put back.']),
  ];
  if (findRunningPid(folder) === undefined) lines.push('Start the cloud with `pileus up`.');
  else if (findMemberId(folder) !== undefined && (isUndone || failure.code === 'upgrade-stopped'))
    await restartCloud(options).catch((error: unknown) => {
      lines.push(`The restart with the previous settings failed too: ${messageOf(error)}`);
    });
  return new LaidOutFailure(failure.kind, failure.code, lines);
}
