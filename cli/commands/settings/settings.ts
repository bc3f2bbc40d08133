/** `pileus settings …`: shows and changes the settings. */

import { Command } from 'commander';
import {
  cloudCommand,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
  printDocument,
} from '../options.ts';
import { changeSettings } from './change-settings.ts';

export function settingsCommand(): Command {
  const show = cloudCommand('show', 'print the effective settings, including defaults').action(
    async (options: OutputOptions) => {
      const { examineFolder } = await import('#server/settings');
      const { shownSettings } = await import('#server/operator-settings');
      const { written, given } = examineFolder(folderOf(options));
      const settings = withoutSecrets(shownSettings(written, given));
      if (options.json === true) return print(settings);
      const { stringify } = await import('yaml');
      printDocument(stringify(settings).trimEnd());
    },
  );
  const reference = new Command('reference')
    .description('print the reference page of the settings, as Markdown')
    .action(async () => {
      const { operatorSettings } = await import('#server/operator-settings');
      const { settingsSections } = await import('#server/settings');
      const { renderSettingsReference } = await import('#common/settings-reference');
      print(renderSettingsReference(settingsSections, operatorSettings).trimEnd());
    });
  const change = async (options: OutputOptions, name: string, value?: string) => {
    const outcome = await changeSettings(options, { [name]: value });
    if (options.json === true) print(outcome);
  };
  const set = cloudCommand('set', 'change a setting in settings.yaml, and restart the cloud')
    .argument('<name>', 'such as s3.websiteDomains')
    .argument('<value>')
    .action((name: string, value: string, options: OutputOptions) => change(options, name, value));
  const unset = cloudCommand('unset', 'return a setting to its default, and restart the cloud')
    .argument('<name>')
    .action((name: string, options: OutputOptions) => change(options, name));
  const all = [show, set, unset, reference];
  return groupCommand('settings', 'show, change and explain settings', all);
}

/** URLs may contain passwords and tokens, and this output gets pasted into bug reports. */
function withoutSecrets(settings: unknown): unknown {
  const text = JSON.stringify(settings)
    .replace(/(:\/\/[^/:@"\s]*):[^/"\s]*@/g, '$1:***@')
    .replace(/([#?&]token=)(?:[^&,"\\]|\\.)*/g, '$1***');
  return JSON.parse(text);
}
