/** `pileus backup list` and `verify`. */
import { type Command, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import { Failure } from '#common/failure';
import type { Access } from '#replicator/backup/schemas';
import { call } from '#server/operator/client';
import { progressLine } from '../../progress.ts';
import { cloudCommand, folderOf, instantArgument, type OutputOptions, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderTable } from '../table.ts';
import { proofText, timeText } from './backup-text.ts';

export interface ChoiceOptions extends OutputOptions {
  readonly backup?: string;
  readonly at?: number;
  readonly asOf?: number;
}

export const placeHelp =
  "s3://BUCKET/PREFIX, which needs the passphrase (default: the cloud's target)";

const withAsOf = (command: Command): Command =>
  command.option(
    '--as-of <time>',
    'read a place with versioning as it was then, before its files were deleted or overwritten',
    instantArgument,
  );

export const withChoice = (command: Command): Command =>
  withAsOf(command)
    .option('--backup <id>', 'a backup of `backup list` (default: the newest)')
    .addOption(
      new Option('--at <time>', 'the last backup that had ended by then, such as -2d')
        .argParser(instantArgument)
        .conflicts('backup'),
    );

export async function choiceOf(place: string | undefined, { backup, at, asOf }: ChoiceOptions) {
  if (place === undefined && asOf !== undefined)
    throw new Failure(
      'invalid',
      'bad-backup-place',
      '--as-of needs a place. Give s3://BUCKET/PREFIX',
    );
  if (place === undefined) return { id: backup, atMs: at };
  const { unlockPlace } = await import('../../backup/open-repository.ts');
  return { id: backup, atMs: at, repository: await unlockPlace(place, asOf) };
}

export const inspectCommands = (): Command[] => [
  withAsOf(cloudCommand('list', 'list the backups of a cloud; with a place, no cloud is needed'))
    .argument('[place]', placeHelp)
    .action(list),
  withChoice(cloudCommand('verify', 'check the files of a backup now, and read a sample of them'))
    .argument('[place]', placeHelp)
    .option('--all', 'read everything')
    .action(verify),
];

async function list(place: string | undefined, options: ChoiceOptions): Promise<void> {
  const { repository } = await choiceOf(place, options);
  const backups = await (repository ? listAt(repository) : call(folderOf(options), 'backup-list'));
  const rows = backups.map(({ id, summary: one, isDamaged }) =>
    one === undefined
      ? [id, 'damaged']
      : [
          id,
          isDamaged
            ? 'damaged'
            : one.failures.count === 0
              ? 'complete'
              : `lacks ${one.failures.count}`,
          ...[one.startedUs, one.finishedUs].map(timeText),
          ...[one.buckets, one.objects, one.volumes].map(String),
          renderBytes(one.sentBytes),
        ],
  );
  const headings = ['id', 'state', 'began', 'ended', 'buckets', 'versions', 'volumes', 'sent'];
  if (options.json) print(backups);
  else print(rows.length === 0 ? 'No backup has finished.' : renderTable(headings, rows));
}

async function listAt(access: Access) {
  const [{ repositoryOf }, { listBackupStates }] = await Promise.all([
    import('../../backup/open-repository.ts'),
    import('#replicator/backup/repository/damage-file'),
  ]);
  return await listBackupStates(repositoryOf(access));
}

async function verify(place: string | undefined, options: ChoiceOptions & { all?: boolean }) {
  const request = { ...(await choiceOf(place, options)), isFull: options.all };
  const line = progressLine();
  const proof = await call(folderOf(options), 'backup-verify', request, {
    onProgress: line.show,
  }).finally(line.end);
  const lines = [`Pileus ${proofText(proof)}.`, ...proof.damage.examples.map(printableLine)];
  print(options.json ? proof : lines.join('\n'));
  if (proof.damage.count > 0) process.exitCode = 1;
}
