/** `pileus migrate …`: moves buckets, their rules and the users from MinIO. */

import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import type { MigrationStatus } from '#replicator/foreign/migration/migration-report';
import { readMigrationVariables } from '#server/interfaces/migration-variables';
import { call } from '#server/operator/client';
import { MigrationWait, scannerWaitMinutes } from '../../minio/migration-wait.ts';
import { renderMigration } from '../../minio/render-migration.ts';
import { pollController } from '../../poll-controller.ts';
import { waitFor } from '../../wait.ts';
import {
  cloudCommand,
  folderOf,
  groupCommand,
  type OutputOptions,
  print,
  rateLimitArgument,
} from '../options.ts';

interface Options extends OutputOptions {
  readonly wait?: boolean;
}

interface StartOptions extends Options {
  readonly bandwidth?: number;
  readonly follow?: boolean;
  readonly caFile?: string;
}

const pollMs = 500;

const environmentHelp = `
Environment:
  PILEUS_MIGRATE_ACCESS_KEY, PILEUS_MIGRATE_SECRET_KEY
      MinIO's root user and password (default: the administrator's S3 key)`;

const waitOption = () =>
  new Option('--wait', 'show progress until the migration ends; exit 1 unless it completes');

export function migrateCommand(): Command {
  const asking = (name: 'status' | 'cancel', about: string) =>
    cloudCommand(name, about).action(async (options: Options) =>
      report(await call(folderOf(options), `migration-${name}`), options),
    );
  const start = cloudCommand('start', 'start a migration into the admin project (default)')
    .argument('<source>', "MinIO's URL, or the data folder of a MinIO that is stopped")
    .option(
      '--bandwidth <size>',
      'bytes per second for each bucket; 0 for no limit',
      rateLimitArgument,
    )
    .option('--follow', "keep picking up MinIO's changes until `finish`")
    .option('--ca-file <file>', "a certificate to trust for MinIO's URL")
    .addOption(waitOption())
    .addHelpText('after', environmentHelp)
    .action(startMigration);
  const finish = cloudCommand('finish', 'let a migration that follows MinIO complete')
    .option('--accept-counts', "complete even if MinIO's counts differ from its listings")
    .addOption(waitOption())
    .action(async (options: Options & { readonly acceptCounts?: boolean }) => {
      const request = { acceptsCounts: options.acceptCounts };
      const status = await call(folderOf(options), 'migration-finish', request);
      await report(status, options, scannerWaitMinutes);
    });
  return groupCommand('migrate', 'move all buckets, their rules and the users from MinIO', [
    asking('status', 'show the progress, and what was left').addOption(waitOption()),
    finish,
    asking('cancel', 'stop; objects that were not copied are no longer served'),
  ]).addCommand(start.exitOverride(), { isDefault: true });
}

async function startMigration(source: string, options: StartOptions): Promise<void> {
  const { bandwidth: bytesPerSecond, follow: follows, caFile } = options;
  const asked = { from: source, ...readMigrationVariables(process.env, source) };
  const request = { ...asked, bytesPerSecond, follows, caFile: caFile && resolve(caFile) };
  const first = await call(folderOf(options), 'migration-start', request);
  const status = await follow(first, options, {
    hasEnded: ({ state, error }) => state !== 'configuring' || error !== '',
    progress: (now) => renderMigration(now, { isBrief: true }),
  });
  await report(status, options);
  if (status.state === 'configuring' && !options.wait) process.exitCode = 1;
}

async function report(first: MigrationStatus, options: Options, minutesMax = 0): Promise<void> {
  const wait = new MigrationWait(minutesMax, () => performance.now());
  const status = options.wait ? await follow(first, options, wait) : first;
  print(options.json ? status : renderMigration(status));
  if (options.wait && status.state !== 'completed') process.exitCode = 1;
}

function follow(
  first: MigrationStatus,
  options: Options,
  wait: Pick<MigrationWait, 'hasEnded' | 'progress'>,
): Promise<MigrationStatus> {
  let [polls, shown] = [0, ''];
  return waitFor(pollMs, async () => {
    const status =
      polls === 0 ? first : await pollController(folderOf(options), 'migration-status');
    if (wait.hasEnded(status)) return status;
    const text = wait.progress(status);
    if (++polls % 10 === 0 && text !== shown) {
      process.stderr.write(`${text}\n`);
      shown = text;
    }
    return undefined;
  });
}
