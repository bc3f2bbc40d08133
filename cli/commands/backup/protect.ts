/** `pileus backup protect`, `run`, `status`, `passphrase` and `unprotect`. */
import type { Command } from 'commander';
import { badInput } from '#common/input/bad-input';
import type { BackupActivity } from '#replicator/backup/call-table';
import type { Exclusion } from '#replicator/backup/schemas';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { readNewPassphrase } from '../../password-input.ts';
import { pollController } from '../../poll-controller.ts';
import { step } from '../../progress.ts';
import { waitFor } from '../../wait.ts';
import {
  argumentOf,
  cloudCommand,
  durationArgument,
  folderOf,
  type OutputOptions,
  print,
  rateLimitArgument,
  repeated,
} from '../options.ts';
import { printableLine } from '../printable.ts';
import { renderBackupStatus, runningText } from './backup-text.ts';

interface WaitOptions extends OutputOptions {
  readonly wait?: boolean;
}

interface ProtectOptions extends WaitOptions {
  readonly every?: number;
  readonly keep?: number;
  readonly scrub?: number;
  readonly start?: number | 'any';
  readonly bandwidth?: number;
  readonly excludeBucket?: readonly string[];
  readonly excludeVolume?: readonly string[];
  readonly createBucket?: boolean;
  readonly acceptLoss?: boolean;
  readonly excludeNothing?: boolean;
}

const pollMs = 1_000;
const waitHelp = 'wait until the backup is made and its files are checked';

/** `--keep 6m` is six months in other tools, and must not prune all but six minutes. */
const periodArgument = (minMs: number, least: string) =>
  argumentOf((text) => {
    const ms = durationArgument(text);
    if (/[\dm]$/i.test(text.trim())) throw badInput('expected the unit min, h or d, as in 180d');
    if (ms < minMs) throw badInput(`expected at least ${least}`);
    return ms;
  });

const startArgument = argumentOf((text): number | 'any' => {
  if (text === 'any') return text;
  const [, hours, minutes] = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(text.trim()) ?? [];
  if (hours === undefined) throw badInput('expected a time of day in UTC, such as 02:30, or any');
  return (Number(hours) * 60 + Number(minutes)) * 60_000;
});

/**
 * Below this rate, one file would wait for minutes. A bare number is most likely meant as Mbit/s.
 */
const bandwidthArgument = argumentOf((text) => {
  const rate = rateLimitArgument(text);
  if (rate > 0 && rate < 65_536) throw badInput('expected at least 64KiB, in bytes per second');
  return rate;
});

export const protectCommands = (): Command[] => [
  cloudCommand('protect', 'back up the whole cloud to another S3 store, now and on a schedule')
    .argument(
      '[place]',
      's3://BUCKET/PREFIX, with the endpoint and keys of the AWS_* variables (default: unchanged)',
    )
    .option(
      '--every <duration>',
      'time between backups (at first: 1d)',
      periodArgument(60_000, '1min'),
    )
    .option(
      '--keep <duration>',
      'how far back a restore can go (at first: 30d)',
      periodArgument(60_000, '1min'),
    )
    .option(
      '--scrub <duration>',
      'time in which the scrub reads the whole target (at first: 30d)',
      periodArgument(86_400_000, '1d'),
    )
    .option(
      '--start <time>',
      'time of day in UTC at which backups start, such as 02:30 (at first: any)',
      startArgument,
    )
    .option(
      '--bandwidth <size>',
      'bytes per second of backups and the scrub, such as 5MiB; 0 for no limit (at first: 0)',
      bandwidthArgument,
    )
    .option('--exclude-bucket <name>', 'leave out [PROJECT/]BUCKET (repeatable)', repeated)
    .option('--exclude-volume <volume>', 'leave out this volume (repeatable)', repeated)
    .option('--exclude-nothing', 'drop the earlier exclusions')
    .option('--create-bucket', 'create the bucket without asking if it does not exist')
    .option('--accept-loss', 'go on although the restore of this cloud has left something out')
    .option('--wait', waitHelp)
    .action(protect),
  cloudCommand('run', 'start a backup of the protected cloud now')
    .option('--wait', waitHelp)
    .action(async (options: WaitOptions) =>
      report(await call(folderOf(options), 'backup-run'), options),
    ),
  cloudCommand('status', 'show the schedule, the newest backup and the progress of a restore')
    .option('--wait', 'wait for the end of a restore, and for the backup that was asked for')
    .action(async (options: WaitOptions) => {
      const { problems } = await follow(await call(folderOf(options), 'backup-status'), options);
      if (problems.length > 0) process.exitCode = 1;
    }),
  cloudCommand('passphrase', 'change the passphrase of all backups at the target').action(
    changePassphrase,
  ),
  cloudCommand('unprotect', 'end the schedule; the backups stay at the target').action(
    async (options: OutputOptions) => {
      const result = await call(folderOf(options), 'backup-unprotect');
      print(
        options.json ? result : 'No more backups are made or pruned. Those at the target stay.',
      );
    },
  ),
];

async function protect(place: string | undefined, options: ProtectOptions): Promise<void> {
  const folder = folderOf(options);
  // Nothing is written to the target for a cloud that is stopped, or for a mistyped name.
  await call(folder, 'backup-status');
  const exclude = await findExclusions(options);
  const { prepareTarget } = await import('../../backup/open-repository.ts');
  const target = place === undefined ? undefined : await prepareTarget(place, folder, options);
  const status = await call(folder, 'backup-protect', {
    repository: target?.access,
    exclude,
    everyMs: options.every,
    keepMs: options.keep,
    scrubMs: options.scrub,
    startMs: options.start === 'any' ? null : options.start,
    bytesPerSecond: options.bandwidth,
    acceptsLoss: options.acceptLoss,
    includesAll: options.excludeNothing,
  });
  for (const note of target?.notes ?? [])
    if (options.json) process.stderr.write(`${note}\n`);
    else print(note);
  if (target !== undefined && !options.json)
    print(
      "Everything is encrypted here: the target sees only the sizes and times of files, and the IDs of volumes.\nKeep the place, the target's keys and the passphrase outside this cloud. A restore needs them, and nothing else.",
    );
  await report(status, options);
}

async function changePassphrase(options: OutputOptions): Promise<void> {
  const folder = folderOf(options);
  // A cloud that is stopped is named before anything is typed.
  await call(folder, 'backup-status');
  const passphrase = await readNewPassphrase(process.stdin, process.stderr);
  const result = await call(folder, 'backup-passphrase', { passphrase });
  print(
    options.json
      ? result
      : `The new passphrase opens all backups at ${printableLine(result.place)}. Keep it outside this cloud.\nThe former one still opens copies and earlier versions of the files key and key.copy. If it has leaked, protect the cloud at an unused prefix.`,
  );
}

async function findExclusions(options: ProtectOptions): Promise<Exclusion[]> {
  const folder = folderOf(options);
  const found: Exclusion[] = [];
  for (const typed of options.excludeBucket ?? []) {
    const cut = typed.lastIndexOf('/');
    const { account, container } = await call(folder, 'bucket-find', {
      container: typed.slice(cut + 1),
      project: cut < 0 ? undefined : typed.slice(0, cut),
    });
    found.push({ id: `${account}/${container}`, label: `bucket ${typed}` });
  }
  for (const volume of options.excludeVolume ?? []) {
    const { id } = await call(folder, 'volume-show', { volume });
    found.push({ id, label: `volume ${volume}` });
  }
  return found;
}

async function report(first: BackupActivity, options: WaitOptions): Promise<void> {
  const { problems, protection } = await follow(first, options, { ignoresRestores: true });
  if (options.wait && (problems.length > 0 || protection === undefined)) process.exitCode = 1;
  if (!options.wait && !options.json)
    print(runnable('The backup runs in the background. To follow it: pileus backup status --wait'));
}

async function follow(
  first: BackupActivity,
  options: WaitOptions,
  { ignoresRestores = false } = {},
): Promise<BackupActivity> {
  const isDone = ({ protection, restore, restoringBuckets, isRestoreStuck }: BackupActivity) => {
    if (!ignoresRestores && restoringBuckets + (restore?.volumesLeft ?? 0) > 0)
      return isRestoreStuck;
    if (protection === undefined) return true;
    const { newest, proof, errors } = protection;
    const isMade = newest !== undefined && newest.request >= (first.protection?.requests ?? 0);
    return isMade && proof?.id === newest.id
      ? true
      : errors.some(({ task }) => task === (isMade ? 'verify' : 'backup'));
  };
  const status = options.wait
    ? await waitFor(pollMs, async (line) => {
        const now = await pollController(folderOf(options), 'backup-status');
        const left = now.restoringBuckets + (now.restore?.volumesLeft ?? 0);
        line.show(step(runningText(now) ?? (left ? `still to restore: ${left}` : 'waiting')));
        return isDone(now) && now;
      })
    : first;
  print(options.json ? status : runnable(renderBackupStatus(status, Date.now())));
  return status;
}
