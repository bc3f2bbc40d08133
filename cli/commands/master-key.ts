/** `pileus master-key …`: the key that seals all stored keys. */

import type { Command } from 'commander';
import { Failure } from '#common/failure';
import { commandName } from '#common/system/environment';
import { noteKeyExported } from '#membership/folder/data-disk-markers';
import type { DataFolder } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { call } from '#server/operator/client';
import { findMasterKey } from '../keys/read-master-key.ts';
import { replaceCommand, whereKept } from '../keys/replace-master-key.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from './options.ts';

function showCommand(): Command {
  const about = 'show which key is in use, where it is kept, and whether its replacement has ended';
  return cloudCommand('show', about).action(async (options: OutputOptions) => {
    const state = await call(folderOf(options), 'master-key-show');
    const { id, generation, pending } = state;
    const progress =
      pending === undefined
        ? 'No former key opens a stored key.'
        : `The replacement has not ended: ${pending}.`;
    const lines = [`The master key ${id} is number ${generation}. ${whereKept(state)}`];
    if (generation > 1 || pending !== undefined) lines.push(progress);
    print(options.json === true ? state : lines.join('\n'));
  });
}

const recoveryOf = (folder: DataFolder): string =>
  findMemberId(folder) === undefined
    ? `If the system disk is lost, name each data disk: ${commandName} up --master-key FILE --device FOLDER`
    : `If all system disks are lost, run this on one machine: ${commandName} up --master-key FILE --host ADDRESS --device FOLDER`;

function exportCommand(): Command {
  const about =
    'print the key from which all others can be recovered; with the data disks, it brings back the cloud';
  return cloudCommand('export', about).action(async (options: OutputOptions) => {
    const folder = folderOf(options);
    const key = await findMasterKey(folder);
    if (key === undefined) {
      const message = `There is no cloud in ${folder.root}. Specify its data folder with --data`;
      throw new Failure('missing', 'no-cloud', message);
    }
    print(options.json === true ? { masterKey: key } : key);
    noteKeyExported(folder);
    const advice = `Keep it secret, and away from the machines. Only \`${commandName} master-key replace\` changes it.`;
    process.stderr.write(`${advice}\n${recoveryOf(folder)}\n`);
  });
}

export function masterKeyCommand(): Command {
  const hint = `(for the keys of objects, use \`${commandName} data-key show\` and \`${commandName} data-key rotate\`)`;
  return groupCommand('master-key', 'export or replace the key that seals all stored keys', [
    showCommand().showHelpAfterError(hint),
    exportCommand(),
    replaceCommand(),
  ]).showHelpAfterError(hint);
}
