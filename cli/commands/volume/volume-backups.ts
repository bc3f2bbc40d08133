/** `pileus volume backup|backups|backup-verify|backup-delete|backup-prune|restore …`. */
import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { ListedBackup, VerifiedBackup } from '#block-gateway/backups';
import { renderBytes } from '#common/amounts';
import { Failure } from '#common/failure';
import type { DeletedBackups } from '#core/control/calls/call-results';
import type { CallName, CallResult, CommandArguments } from '#core/control/calls/call-table';
import { readPassphraseFile } from '../../password-input.ts';
import { progressLine } from '../../progress.ts';
import {
  cloudCommand,
  integerArgument,
  type OutputOptions,
  print,
  sizeArgument,
} from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import { printVolume } from './print-volume.ts';
import { volumeCall } from './volume-call.ts';

interface PlaceOptions extends OutputOptions {
  readonly to?: string;
  readonly from?: string;
  readonly container?: string;
  readonly passphraseFile?: string;
}

const oneBackup = 'VOLUME/BACKUP, each an id or a name';

export function volumeBackupCommands(): Command[] {
  return [
    backupCommand(),
    listCommand(),
    verifyCommand(),
    deleteCommand(),
    pruneCommand(),
    restoreCommand(),
  ];
}

function commandAtPlace(name: string, about: string): Command {
  return cloudCommand(name, about)
    .option(
      `${name === 'backup' ? '--to' : '--from'} <place>`,
      'a directory of this machine, or s3://BUCKET/PREFIX (endpoint and keys come from the AWS_* variables)',
    )
    .option('--container <name>', 'a container of the admin project');
}

function backupCommand(): Command {
  return commandAtPlace(
    'backup',
    'back up a volume; incremental if the place has an earlier backup',
  )
    .argument('<volume>', 'id or name')
    .option('--name <name>', 'name of the backup')
    .option('--full', 'a full backup, even if there is an earlier one')
    .option(
      '--passphrase-file <file>',
      'encrypt the backup, so that any cloud can restore it with this passphrase; an encrypted volume needs it with --to',
    )
    .action(
      async (
        volume: string,
        options: PlaceOptions & { full?: boolean; name?: string },
        command: Command,
      ) => {
        const { full, name } = options;
        const created = await callAtPlace(command, 'volume-backup', { volume, name, full });
        if (options.json === true) print(created);
        else printBackup(created, options);
        // On standard error, which cron mails also for a job whose output is discarded.
        if (created.keyId !== undefined && options.passphraseFile === undefined && options.to)
          process.stderr.write(
            "Warning: this backup has no passphrase, and would be lost with this cloud's keys. Add --passphrase-file.\n",
          );
      },
    );
}

function printBackup(created: CallResult<'volume-backup'>, options: PlaceOptions): void {
  const { chain, fullReason, repairedBytes, keyId } = created;
  const kind = chain.length === 0 ? 'full' : `incremental, number ${chain.length + 1}`;
  print(`${created.volume}/${created.id}  ${kind}`);
  print(`changed ${renderBytes(created.changedBytes)}, sent ${renderBytes(created.shippedBytes)}`);
  if (fullReason !== undefined) print(`Not incremental: ${fullReason}`);
  if (repairedBytes !== undefined)
    print(
      `Warning: earlier backups are damaged, so ${renderBytes(repairedBytes)} were sent again. Find them with pileus volume backup-verify.`,
    );
  if (keyId !== undefined && options.passphraseFile === undefined && options.to === undefined)
    print(
      `Only a cloud that has the key ${keyId} can restore it. With --passphrase-file, any cloud can.`,
    );
}

function listCommand(): Command {
  return commandAtPlace('backups', 'list the backups in a place')
    .argument('[volume]', 'id or name')
    .action(async (volume: string | undefined, { json }: PlaceOptions, command: Command) => {
      const listed = (await callAtPlace(command, 'volume-backup-list', { volume })).map(
        (one): ListedBackup => (one.hasDamage ? { ...one, state: 'damaged' } : one),
      );
      const head = ['volume', 'name', 'created', 'size', 'sent', 'state', 'backup'];
      print(json === true ? listed : renderTable(head, listed.map(rowOf)));
    });
}

const rowOf = (one: ListedBackup): string[] => [
  one.volumeName || '-',
  one.name || '-',
  one.createdUs === undefined ? '-' : new Date(one.createdUs / 1000).toISOString(),
  ...[one.sizeBytes, one.shippedBytes].map((bytes) =>
    bytes === undefined ? '-' : renderBytes(bytes),
  ),
  one.state,
  one.backup,
];

function verifyCommand(): Command {
  return commandAtPlace(
    'backup-verify',
    'read backups, and compare them with the snapshots that their volumes still have',
  )
    .argument('[backup]', `${oneBackup}, or VOLUME for all of its backups`)
    .option('--sample <size>', 'read only about this much of each, such as 1GiB', sizeArgument)
    .option('--passphrase-file <file>', 'the passphrase of the backups')
    .action(
      async (
        backup: string | undefined,
        options: PlaceOptions & { sample?: number },
        command: Command,
      ) => {
        const verified = await callAtPlace(command, 'volume-backup-verify', {
          backup,
          sampleBytes: options.sample,
        });
        print(
          options.json === true
            ? verified
            : verified.map((one) => printableLine(verdictOf(one))).join('\n'),
        );
        if (verified.some(({ damage, obstacle }) => damage ?? obstacle)) process.exitCode = 1;
      },
    );
}

function verdictOf({ backup, damage, obstacle, readBytes, comparedBytes }: VerifiedBackup): string {
  if (damage !== undefined) return `${backup}  damaged: ${damage}`;
  if (obstacle !== undefined) return `${backup}  not verified: ${obstacle}`;
  return `${backup}  ok: read ${renderBytes(readBytes)}, compared ${renderBytes(comparedBytes)} with the volume`;
}

function deleteCommand(): Command {
  return commandAtPlace('backup-delete', 'delete a backup; the others are not affected')
    .argument('<backup>', oneBackup)
    .action(async (backup: string, options: PlaceOptions, command: Command) =>
      printDeleted(await callAtPlace(command, 'volume-backup-delete', { backup }), options),
    );
}

interface PruneOptions extends PlaceOptions {
  readonly keep?: string;
  readonly keepLast?: number;
  readonly dryRun?: boolean;
}

function pruneCommand(): Command {
  return commandAtPlace(
    'backup-prune',
    "delete each volume's backups, except those that an option keeps",
  )
    .argument('[volume]', 'id or name')
    .option('--keep-last <n>', 'keep so many of the newest', integerArgument(1, 100_000))
    .option(
      '--keep <schedule>',
      'keep the newest, and the first of each period, such as daily=7,weekly=4,monthly=12',
    )
    .option('--dry-run', 'only list what would be deleted')
    .action(async (volume: string | undefined, options: PruneOptions, command: Command) => {
      const { keep, keepLast, dryRun } = options;
      printDeleted(
        await callAtPlace(command, 'volume-backup-prune', { volume, keep, keepLast, dryRun }),
        options,
      );
    });
}

function printDeleted(result: DeletedBackups, { json, dryRun = false }: PruneOptions): void {
  const { deleted, freedBytes, obstacle } = result;
  const lines = [
    ...deleted.map((backup) => `${dryRun ? 'Would delete' : 'Deleted'} ${backup}`),
    dryRun ? 'Nothing was changed.' : `Freed ${renderBytes(freedBytes)}.`,
    ...(obstacle === undefined ? [] : [`Warning: ${obstacle}.`]),
  ];
  print(json === true ? result : lines.map(printableLine).join('\n'));
}

function restoreCommand(): Command {
  return commandAtPlace('restore', 'restore a backup to a new volume')
    .argument('<backup>', `${oneBackup}, or VOLUME for its latest`)
    .argument('<name>', 'name of the new volume')
    .option('--passphrase-file <file>', 'the passphrase of the backup')
    .action(async (backup: string, name: string, { json }: PlaceOptions, command: Command) =>
      printVolume(await callAtPlace(command, 'volume-restore', { backup, name }), json),
    );
}

async function callAtPlace<Name extends CallName>(
  command: Command,
  name: Name,
  args: CommandArguments<Name>,
): Promise<CallResult<Name>> {
  const { data, to, from, container, passphraseFile } = command.opts<PlaceOptions>();
  const address = to ?? from;
  if ((address === undefined) === (container === undefined))
    command.error(
      `error: specify either ${name === 'volume-backup' ? '--to' : '--from'} or --container`,
    );
  const place = address === undefined ? { container } : await parsePlace(address);
  const passphrase =
    passphraseFile === undefined
      ? undefined
      : readPassphraseFile(passphraseFile, { isNew: name === 'volume-backup' });
  const line = progressLine();
  const all = { ...args, ...place, passphrase };
  return await volumeCall({ data }, name, all, { onProgress: line.show }).finally(line.end);
}

async function parsePlace(address: string): Promise<object> {
  if (!/^(s3:|[a-z][a-z\d+]*:\/|$)/i.test(address)) return { folder: resolve(address) };
  const [, bucket, prefix = ''] = /^s3:\/\/(\w[\w.:-]*)(?:\/(.*))?$/.exec(address) ?? [];
  if (bucket === undefined)
    throw new Failure(
      'invalid',
      'bad-backup-place',
      'Invalid backup location. Use a directory or s3://BUCKET/PREFIX',
    );
  const { endpointFrom } = await import('../../backup/aws-environment.ts');
  const s3 = await endpointFrom(process.env);
  return { s3: { s3, bucket, prefix } };
}
