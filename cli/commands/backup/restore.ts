/** `pileus backup restore`. */
import { Command } from 'commander';
import { Failure } from '#common/failure';
import { commandName, shellWord } from '#common/system/environment';
import { findOccupant } from '#membership/folder/data-folder';
import { readPassphrases } from '../../password-input.ts';
import { type DataOptions, dataOption, folderOf, print } from '../options.ts';

export const locationHelp =
  'a file, or s3://BUCKET/NAME (endpoint and keys come from the AWS_* variables)';

export function restoreCommand(): Command {
  return new Command('restore')
    .description('restore a backup into the folder of a stopped cloud, or into a new one')
    .argument('<place>', locationHelp)
    .option('--empty-disks', 'the data disks are lost: start on empty ones, with empty buckets')
    .addOption(dataOption())
    .action(async (address: string, options: DataOptions & { emptyDisks?: boolean }) => {
      const folder = folderOf(options);
      if ((await findOccupant(folder)) !== undefined)
        throw new Failure(
          'conflict',
          'cloud-runs',
          `Cannot restore while the cloud is running: stop it first with ${commandName} down --data ${shellWord(folder.root)}`,
        );
      const [{ openBackupLocation }, { decrypt }, { restoreFolder }] = await Promise.all([
        import('../../backup/backup-location.ts'),
        import('#common/crypto/encrypted-stream'),
        import('../../backup/restore-folder.ts'),
      ]);
      const from = openBackupLocation(address);
      const passphrases = await readPassphrases(process.stdin, process.stderr);
      const packed = decrypt(from.read(), ...passphrases);
      for (const line of await restoreFolder(folder, packed, options)) print(line);
      print(`Restored. Start the cloud: ${commandName} up --data ${shellWord(folder.root)}`);
      print(
        `Automatic deletions are paused until you review the recovery: ${commandName} backup review list --data ${shellWord(folder.root)}`,
      );
    });
}
