/** `pileus backup restore`. */
import { Command, Option } from 'commander';
import { Failure } from '#common/failure';
import { commandName, shellWord } from '#common/system/environment';
import { type DataFolder, findOccupant } from '#membership/folder/data-folder';
import { withPassphrases } from '../../password-input.ts';
import { dataOption, folderOf, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { summaryText } from './backup-text.ts';
import { withChoice } from './inspect.ts';
import { type NamedOptions, restoreOne } from './restore-one.ts';

interface RestoreOptions extends NamedOptions {
  readonly emptyDisks?: boolean;
  readonly controlOnly?: boolean;
  readonly takeOver?: boolean;
}

export const locationHelp =
  'a file, or s3://BUCKET/NAME (endpoint and keys come from the AWS_* variables)';

export function restoreCommand(): Command {
  const one = (flags: string, about: string) =>
    new Option(flags, about).conflicts(['emptyDisks', 'controlOnly', 'takeOver']);
  return withChoice(new Command('restore'))
    .description(
      'restore a whole cloud, its control plane, a volume, or a bucket or some of its keys',
    )
    .argument(
      '[place]',
      `${locationHelp}; for a bucket or volume, the default is the cloud's target`,
    )
    .addOption(
      one('--bucket <name>', 'restore this bucket into the running cloud').conflicts('volume'),
    )
    .addOption(one('--volume <name>', 'restore this volume into the running cloud'))
    .addOption(new Option('--key <key>', 'of the bucket, only this key').conflicts('prefix'))
    .option('--prefix <text>', 'of the bucket, only the keys that begin so')
    .option('--to <name>', 'the name of the new bucket or volume (default: its own)')
    .option('--project <name>', 'its new owner (default: its own project)')
    .option('--keep-access', 'give the bucket the policy and ACLs of that time (default: private)')
    .option('--control-only', "of a whole cloud's backup, restore only the control plane")
    .option('--empty-disks', 'the data disks are lost: start on empty ones, as a single machine')
    .option('--take-over', 'the cloud replaces its original at once, as after `backup take-over`')
    .addOption(dataOption())
    .action(restore);
}

async function restore(place: string | undefined, options: RestoreOptions, command: Command) {
  if (options.keepAccess && options.bucket === undefined)
    command.error('error: --keep-access needs --bucket');
  if ((options.key ?? options.prefix) !== undefined && options.bucket === undefined)
    command.error('error: --key and --prefix need --bucket');
  if ((options.key ?? options.prefix) === '') command.error('error: the key or prefix is empty');
  if ((options.bucket ?? options.volume) !== undefined) return await restoreOne(place, options);
  if (place === undefined) command.error("error: missing required argument 'place'");
  if ((options.to ?? options.project) !== undefined)
    command.error('error: --to and --project need --bucket or --volume');
  const folder = folderOf(options);
  const hint = (words: string) => `${commandName} ${words} --data ${shellWord(folder.root)}`;
  if ((await findOccupant(folder)) !== undefined) {
    const message = `Cannot restore while the cloud is running: stop it first with ${hint('down')}`;
    throw new Failure('conflict', 'cloud-runs', message);
  }
  const { isRepository } = await import('../../backup/open-repository.ts');
  const isOfCloud =
    (options.backup ?? options.at ?? options.asOf) !== undefined || (await isRepository(place));
  const notes = await (isOfCloud ? fromRepository : fromArchive)(folder, place, options);
  for (const line of notes) print(printableLine(line));
  print(`Restored. Start the cloud: ${hint('up')}`);
  if (isOfCloud && !options.controlOnly)
    print(
      `It then copies its data back, and serves objects meanwhile: ${hint('backup status --wait')}\nLifecycle rules and expiry times (X-Delete-At) wait for \`backup review finish\`.\nIt makes no backups until you run \`backup protect\`.`,
    );
  print(
    `Automatic deletions of servers, volumes and images are paused until you review the recovery: ${hint('backup review list')}`,
  );
  const { heldEffects, outgoingGateOf } = await import('#membership/folder/restored-copy');
  if (outgoingGateOf(folder).isClosed())
    print(
      `As a copy of a cloud that may still run, it holds its ${heldEffects}.\nUnless this is a rehearsal, release them: ${hint('backup take-over')}`,
    );
}

async function fromRepository(folder: DataFolder, place: string, options: RestoreOptions) {
  const { restoreCloud } = await import('../../backup/restore-cloud.ts');
  const request = { ...options, id: options.backup, atMs: options.at };
  const { summary, notes } = await restoreCloud(folder, place, request);
  return [`Backup ${summaryText(summary)}.`, ...notes];
}

async function fromArchive(folder: DataFolder, place: string, options: RestoreOptions) {
  const [{ openBackupLocation }, { decrypt }, { restoreFolder }] = await Promise.all([
    import('../../backup/backup-location.ts'),
    import('#common/crypto/encrypted-stream'),
    import('../../backup/restore-folder.ts'),
  ]);
  const from = await openBackupLocation(place);
  return await withPassphrases((readings) =>
    restoreFolder(folder, decrypt(from.read(), ...readings), options),
  );
}
