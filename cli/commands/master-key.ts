/** `pileus master-key …`: the master keys of encrypted objects. */

import type { Command } from 'commander';
import { Failure } from '#common/failure';
import { ifThere } from '#common/if-there';
import { commandName } from '#common/system/environment';
import type { KeyVersion } from '#core/control/calls/call-results';
import { noteKeyExported } from '#membership/folder/data-disk-markers';
import { findMemberId } from '#membership/folder/member-id';
import { call } from '#server/operator/client';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from './options.ts';
import { renderTable } from './table.ts';

function render(versions: readonly KeyVersion[]): string {
  if (versions.length === 0) return 'no such key: it is created with the first encrypted object';
  const rows = versions.map(({ name, version, created }) => [name, String(version), created]);
  return renderTable(['name', 'version', 'created'], rows);
}

function command(name: 'show' | 'rotate', description: string): Command {
  return cloudCommand(name, description)
    .argument('[key]', 'key name; SSE-S3 uses `default`', 'default')
    .action(async (key: string, options: OutputOptions) => {
      const versions = await call(folderOf(options), `key-${name}`, { key });
      print(options.json === true ? versions : render(versions));
    });
}

function exportCommand(): Command {
  const about =
    'print the key from which all others can be recovered; with the data disks, it brings back the cloud';
  return cloudCommand('export', about).action((options: OutputOptions) => {
    const folder = folderOf(options);
    const key = ifThere(() =>
      folder.files.readFileSync(folder.path('secrets', 'salt'), 'utf8').trim(),
    );
    if (key === undefined) {
      const message = `There is no cloud in ${folder.root}. Specify its data folder with --data`;
      throw new Failure('missing', 'no-cloud', message);
    }
    print(options.json === true ? { masterKey: key } : key);
    noteKeyExported(folder);
    const use =
      findMemberId(folder) === undefined
        ? `If the system disk is lost, name each data disk: ${commandName} up --master-key FILE --device FOLDER`
        : `If all system disks are lost, run this on one machine: ${commandName} up --master-key FILE --host ADDRESS --device FOLDER`;
    process.stderr.write(`Keep it secret, and away from the machines. It never changes.\n${use}\n`);
  });
}

export function masterKeyCommand(): Command {
  return groupCommand(
    'master-key',
    "manage the keys of encrypted objects, and export the cloud's own",
    [
      command('show', 'show the versions of a key'),
      command('rotate', 'create a key version for new objects; existing objects stay readable'),
      exportCommand(),
    ],
  );
}
