/** Changes `settings.yaml` for a command, and restarts the cloud so that the change applies. */
import { findRunningPid } from '#membership/folder/data-folder';
import { runnable } from '../../hints.ts';
import { restart } from '../members/upgrade.ts';
import { folderOf, type OutputOptions, print } from '../options.ts';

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
  const { editSettings } = await import('#server/settings-file');
  const folder = folderOf(options);
  const { changed, warnings } = editSettings(folder, values);
  const say = (text: string) => options.json === true || print(runnable(text));
  for (const warning of warnings) say(`Warning: ${warning}`);
  if (changed.length > 0) say(`Changed ${changed.join(', ')} in ${folder.path('settings.yaml')}.`);
  const isInForce = findRunningPid(folder) !== undefined;
  // Also without a change, because an earlier command may have ended before its restart.
  if (isInForce) await restart({ ...options, timeout: 600, isQuiet: options.json === true });
  else say('The settings apply from the next `pileus up`.');
  return { changed, warnings, isInForce };
}
