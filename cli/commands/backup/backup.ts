/** `pileus backup`, and `backup create`: the control plane's state in one encrypted file. */

import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { Failure, messageOf } from '#common/failure';
import { passGate } from '#common/outgoing-gate';
import type { DataFolder } from '#membership/folder/data-folder';
import { withSharedScratch } from '#server/operator/scratch';
import { type BackupFlag, recordBackup } from '../../backup/last-backup.ts';
import { readNewPassphrase } from '../../password-input.ts';
import { type DataOptions, dataOption, folderOf, groupCommand, print } from '../options.ts';
import { contentsCommand } from './contents.ts';
import { inspectCommands } from './inspect.ts';
import { protectCommands } from './protect.ts';
import { locationHelp, restoreCommand } from './restore.ts';
import { reviewCommand } from './review.ts';
import { takeOverCommand } from './take-over.ts';

export const backupCommand = (): Command =>
  groupCommand('backup', 'back up and restore the whole cloud, or its control plane', [
    ...protectCommands(),
    ...inspectCommands(),
    contentsCommand(),
  ])
    .addCommand(createCommand().exitOverride())
    .addCommand(restoreCommand().exitOverride())
    .addCommand(reviewCommand().exitOverride())
    .addCommand(takeOverCommand().exitOverride());

function createCommand(): Command {
  return new Command('create')
    .description(
      'back up the control plane (users, keys, settings of buckets, volumes, servers), but not the data, encrypted with a passphrase, while the cloud runs',
    )
    .argument('<place>', locationHelp)
    .addOption(dataOption())
    .action(async (address: string, options: DataOptions) => {
      const folder = folderOf(options);
      const [
        { systemRandom },
        { findCluster },
        { exportSettings, packFolder, snapshotIn },
        { openBackupLocation },
        { encrypt },
      ] = await Promise.all([
        import('#common'),
        import('#membership/folder/cluster-file'),
        import('#server/operator/control-archive'),
        import('../../backup/backup-location.ts'),
        import('#common/crypto/encrypted-stream'),
      ]);
      const cluster = findCluster(folder);
      if (cluster === undefined) throw noCloud(folder);
      const to = await openBackupLocation(address);
      const isInStore = address.startsWith('s3://');
      const { outgoingGateOf } = await import('#membership/folder/restored-copy');
      // A file that exists may be the original's backup.
      if (isInStore || fs.existsSync(address))
        passGate(outgoingGateOf(folder), `write to ${address}`);
      if (isInStore) {
        const { refuseOwnEndpoint } = await import('../../backup/own-endpoint.ts');
        const { endpointFrom } = await import('../../backup/aws-environment.ts');
        await refuseOwnEndpoint((await endpointFrom(process.env)).endpoint, folder, cluster);
      }
      const passphrase = await readNewPassphrase(process.stdin, process.stderr);
      const { hasDatabase, obstacle } = await withSharedScratch(folder, async (scratch) => {
        const obstacle = await exportSettings(folder, scratch);
        await to.write(encrypt(packFolder(folder, scratch), { passphrase, random: systemRandom }));
        return { hasDatabase: fs.existsSync(snapshotIn(scratch)), obstacle };
      });
      print(
        `Saved to ${address}. The backup does not contain objects or volumes. They stay on the devices, and cannot be read without its keys.`,
      );
      const stored = 'IAM users with their keys and policies, and the settings of each bucket';
      print(
        obstacle === undefined
          ? `It includes ${stored}.`
          : `Warning: it lacks ${stored}, which only a running cloud can read. ${obstacle}.`,
      );
      if (!hasDatabase)
        print('The database is in PostgreSQL and is not included: back it up with pg_dump.');
      const flags: BackupFlag[] = [];
      if (obstacle !== undefined) flags.push('no-settings');
      if (!hasDatabase) flags.push('no-database');
      const isFile = !address.startsWith('s3://');
      if (isFile && fs.statSync(address).dev === fs.statSync(folder.root).dev) {
        flags.push('local');
        print(
          'Warning: the file is on the same file system as the data folder, and would be lost with it. Copy it to another machine.',
        );
      }
      noteForStatus(folder, isFile ? resolve(address) : address, flags);
    });
}

/** The backup is complete, so a full or read-only data folder must not fail the command. */
function noteForStatus(folder: DataFolder, place: string, flags: readonly BackupFlag[]): void {
  try {
    recordBackup(folder, { atMs: Date.now(), place, flags });
  } catch (error) {
    print(`Warning: status will not show this backup: ${messageOf(error)}`);
  }
}

const noCloud = (folder: DataFolder): Failure =>
  new Failure(
    'missing',
    'no-cloud',
    `There is no cloud in ${folder.root}. Specify its data folder with --data`,
  );
