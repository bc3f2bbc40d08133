/**
 * `pileus up`: starts a cloud, waits until it is healthy, and prints how to use it.
 *
 * 1. Lock and check the folder, and check the ports. After a failure here nothing is running.
 * 2. Run this program detached with `--foreground`, under the supervisor, with output to a log.
 * 3. Poll the control socket until the cloud is healthy. If the cloud exits, report its last
 *    message.
 */

import type { ChildProcess } from 'node:child_process';
import * as fs from 'node:fs';
import { Command, Option } from 'commander';
import { systemClock } from '#common/clock';
import { Failure, isFailure } from '#common/failure';
import { ifThere } from '#common/if-there';
import { commandName, shellWord } from '#common/system/environment';
import { processorMsOfTree, recordProcess, startTimeOf } from '#common/system/processes';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { MemberInvitation } from '#membership/call-table';
import type { ServiceSet } from '#membership/endpoints';
import { formerHashesPath } from '#membership/folder/data-disk-markers';
import {
  claimDataFolder,
  type DataFolder,
  findRunningPid,
  lockUnlessOccupied,
  occupiedFailure,
} from '#membership/folder/data-folder';
import { unlockFolder } from '#membership/folder/folder-lock';
import { findMemberId } from '#membership/folder/member-id';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import { portBaseDefault, portBaseMax } from '#membership/ports';
import type { CloudStatus } from '#membership/status/cloud-status';
import { readFirstStart } from '#server/control-plane/first-start';
import { readMigrationVariables } from '#server/interfaces/migration-variables';
import { call } from '#server/operator/client';
import { starterFileOf } from '#server/process/pid-files';
import { becomeSupervisor, supervisedCommand, takeSupervisor } from '#server/process/supervisor';
import type { CloudStartOptions } from '#server/start/start-check';
import { lastStep, notifySystemdReady } from '#server/start/start-steps';
import { findLastBackup } from '../backup/last-backup.ts';
import { runDetached } from '../detached.ts';
import { dropRoot } from '../drop-root.ts';
import { failureOf } from '../exit-codes.ts';
import { runnable } from '../hints.ts';
import { refuseMinioData } from '../minio/drives.ts';
import { step } from '../progress.ts';
import { changedSettings, checkRunningCloud, refuseOtherServices } from '../second-start.ts';
import {
  environmentWarnings,
  type FirstStartOptions,
  ignoredOptions,
  warningsOfStart,
} from '../start-notes.ts';
import { startRoundMs, waitWhileProgressing } from '../start-progress.ts';
import { summaries } from '../summaries.ts';
import { waitWithin } from '../wait.ts';
import { renderInvitation, renderOutages, renderWelcome } from '../welcome.ts';
import { allowSharedOption } from './disks/risk-options.ts';
import {
  dataOption,
  deviceOption,
  folderOf,
  integerArgument,
  jsonOption,
  type OutputOptions,
  print,
  regionOption,
} from './options.ts';

interface UpOptions extends OutputOptions {
  readonly portBase?: number;
  readonly host?: string;
  readonly only?: ServiceSet;
  readonly replicas?: number;
  readonly region?: number;
  readonly device?: readonly string[];
  readonly allowShared?: boolean;
  readonly masterKey?: string;
  readonly withoutMasterKey?: boolean;
  readonly foreground?: boolean;
  readonly verbose?: boolean;
  /** For `server --quiet` and `--json`, whose output is a log and so has no secrets. */
  readonly summary?: 'none' | 'json';
}

const environmentHelp = `
Environment, used at the first start:
  PILEUS_ACCESS_KEY, PILEUS_SECRET_KEY  the administrator's S3 key (default: a random one)
  PILEUS_ADMIN_PASSWORD                 the dashboard's password (default: a random one)
  PILEUS_BUCKETS                        buckets to create, separated by commas
  PILEUS_MIGRATE_FROM                   the URL or folder of a MinIO to take everything from
At every start, PILEUS_TENANTS_FILE names a file for \`pileus apply\`; PILEUS_TENANTS_CONFIRM=yes is its --yes.
Any setting can be a variable, as PILEUS_S3_REGION for s3.region. NAME_FILE reads NAME from a file.`;

/** An option that can also be a variable, for containers that are given no command. */
const orVariable = (option: Option, variable: string): Option =>
  process.env[variable] === '' ? option : option.env(variable);

const portArgument = (text: string): number =>
  text === '0' ? 0 : integerArgument(1024, portBaseMax)(text);

/** `firstSettings` become the `settings.yaml` of a new folder that has no such file. */
export function upCommand(firstSettings?: string): Command {
  return (
    new Command('up')
      .description(summaries.up)
      .addOption(dataOption())
      .addOption(
        orVariable(
          new Option(
            '--port-base <n>',
            `first port, or 0 for any free ports (default: the previous value, or ${portBaseDefault})`,
          ).argParser(portArgument),
          'PILEUS_PORT_BASE',
        ),
      )
      .addOption(
        orVariable(
          new Option(
            '--host <address>',
            'address to listen on; also prints how other machines join, or moves a member (default 127.0.0.1, or what the data folder remembers)',
          ),
          'PILEUS_HOST',
        ),
      )
      .addOption(
        orVariable(
          new Option(
            '--only <services>',
            'storage: objects, volumes and identity, without root; all: every service (default: the previous value, or all)',
          ).choices(['storage', 'all']),
          'PILEUS_ONLY',
        ),
      )
      .addOption(
        orVariable(
          new Option(
            '--replicas <n>',
            'a fixed number of replicas, at the first start (default: one for each disk, up to three)',
          ).argParser(integerArgument(1, 16)),
          'PILEUS_REPLICAS',
        ),
      )
      .addOption(deviceOption('four devices in the data folder; first start only'))
      .addOption(allowSharedOption())
      .option(
        '--master-key <file>',
        'the exported key. It brings back a cloud that has lost its system disks, from the disks of --device, and a cluster prints how the other machines join. It also starts a cloud without its Vault, or from a backup that is older than the key',
      )
      .addOption(
        new Option(
          '--without-master-key',
          'the same for a single machine whose key is lost: all unencrypted data returns, under a new administrator',
        ).conflicts('masterKey'),
      )
      .addOption(regionOption('1; first start only'))
      .addOption(new Option('-v, --verbose', 'also print every endpoint').env('PILEUS_VERBOSE'))
      // The name that other tools use, and a prefix of `--port-base`.
      .addOption(new Option('--port <n>').argParser(portArgument).hideHelp())
      .addOption(new Option('--summary <form>').choices(['none', 'json']).hideHelp())
      .option(
        '--foreground',
        'run in the foreground, and copy warnings and errors of the log to standard error',
      )
      .addOption(jsonOption())
      .addHelpText('after', environmentHelp)
      .action(async ({ port, ...typed }: UpOptions & { readonly port?: number }) => {
        const options = port === undefined ? typed : { portBase: port, ...typed };
        const folder = folderOf(options);
        const choice = {
          ...(options.portBase ? { portBase: options.portBase } : {}),
          ...(options.host === undefined ? {} : { host: options.host }),
          ...(options.only === undefined ? {} : { only: options.only }),
          ...(options.replicas === undefined ? {} : { replicas: options.replicas }),
          region: options.region,
          devices: options.device ?? [],
          allowShared: options.allowShared,
        };
        // This comes first, so that a bad variable is refused before anything is created.
        const show = showing(options, { ...readFirstStart(), replicas: options.replicas });
        readMigrationVariables(process.env);
        const supervisor = takeSupervisor();
        refuseMinioData(folder.root);
        // Only root may be able to read the file, and a restart must not need it.
        const key =
          options.masterKey === undefined || supervisor !== undefined
            ? undefined
            : (await import('#membership/keys/key-files')).readExportedKey(options.masterKey);
        if (supervisor === undefined) {
          const lines = [
            ...environmentWarnings(process.env),
            (await dropRoot(folder, choice.devices)) ?? [],
          ].flat();
          warn(lines);
        }
        const path = process.env.PILEUS_TENANTS_FILE;
        const tenants = path
          ? (await import('../tenants/at-start.ts')).tenantsAtStart(folder, path, process.env)
          : undefined;
        // Loaded first, so that the lock is held only briefly before the PID file is written.
        const { checkStart } = await import('#server/start/start-check');
        const occupant = await lockUnlessOccupied(folder, supervisor?.pid);
        if (occupant === 'elsewhere') throw occupiedFailure(folder);
        if (occupant === undefined) {
          if (options.portBase === 0) {
            const { freePortBaseOf } = await import('../free-ports.ts');
            choice.portBase = await freePortBaseOf(folder, options.host);
          }
          const isBare = (name: string) => !fs.existsSync(folder.path(name));
          const isNew = isBare('pileus.json');
          await takeUsedDisks(folder, { ...options, key }, choice);
          const only = await checkStart(folder, choice);
          if (firstSettings !== undefined && isNew && isBare('settings.yaml')) {
            fs.mkdirSync(folder.root, { recursive: true, mode: 0o700 });
            fs.writeFileSync(folder.path('settings.yaml'), firstSettings);
          }
          if (options.foreground === true) {
            if (supervisor === undefined) becomeSupervisor(folder.root, only);
            claimDataFolder(folder, supervisor.pid);
            if (supervisor.restarts === 0) tenants?.announce();
            else tenants?.withdraw();
            await echoUnlessDetached(folder);
            // Only the process that runs the cloud loads its modules.
            const { runCloud } = await import('#server/start/up');
            return runCloud(
              folder,
              { ...choice, supervisor, isStorageOnly: only === 'storage' },
              async (info, status) => {
                await tenants?.apply();
                await show(info, status);
              },
            );
          }
          const { portBase } = choice;
          // This process applies the file, so that its user sees the result.
          delete process.env.PILEUS_TENANTS_FILE;
          await startDetached(folder, portBase ? { ...options, portBase } : options, only);
          warn(warningsOfStart(folder));
        } else {
          // The start may be waiting for Vault.
          if (key !== undefined) await takeUsedDisks(folder, { ...options, key }, choice);
          await waitUntilHealthy(folder);
          // A container's variable outlasts a later `ring apply --replicas`, so a mismatch is only
          // a warning.
          const replicas = process.env.PILEUS_REPLICAS ? undefined : options.replicas;
          await checkRunningCloud(folder, { ...choice, replicas });
          warn(changedSettings(folder));
          // A systemd service that finds the cloud already running has not failed.
          notifySystemdReady();
        }
        const info = await call(folder, 'info');
        refuseOtherServices(info, options.only);
        process.exitCode ||= await tenants?.apply();
        await show(info, await call(folder, 'status'), await invitationFor(folder, options));
      })
  );
}

async function takeUsedDisks(
  folder: DataFolder,
  { key, withoutMasterKey, device }: UpOptions & { readonly key: string | undefined },
  choice: CloudStartOptions,
): Promise<void> {
  const isReturn = key !== undefined || withoutMasterKey === true;
  if (!isReturn && (device === undefined || fs.existsSync(folder.path('pileus.json')))) return;
  const returning = await import('#server/start/returning-folder');
  if (!isReturn) return await returning.refuseUsedDisks(folder, choice);
  await returning.writeFolderFromDisks(folder, key, choice);
  if (key === undefined) return;
  const { takeExportedKey } = await import('#membership/keys/unlock-keys');
  const warning = await takeExportedKey(folder, key);
  if (warning !== undefined) warn([warning]);
}

/** The output of a detached cloud is a file beside the log, which nothing rotates. */
async function echoUnlessDetached(folder: DataFolder): Promise<void> {
  const startLog = fs.statSync(folder.path('log', 'start.log'), { throwIfNoEntry: false });
  const output = fs.fstatSync(2);
  if (startLog?.ino === output.ino && startLog.dev === output.dev) return;
  const { echoLog } = await import('../logs/echo-log.ts');
  echoLog(folder.path('log', 'pileus.log'), 2, systemClock);
}

/**
 * With `--host`, and for a member that came back alone. In the foreground the invitation would be
 * logged.
 */
async function invitationFor(folder: DataFolder, options: UpOptions) {
  const { host, foreground, masterKey } = options;
  const isAddress = host !== undefined && !['0.0.0.0', '::'].includes(host);
  const isDue =
    findMemberId(folder) === undefined
      ? isAddress && !fs.existsSync(formerHashesPath(folder))
      : (masterKey !== undefined || fs.existsSync(restoreMarkerPath(folder))) &&
        (await call(folder, 'status')).redundancy.unavailable > 0;
  if (!isDue || foreground === true) return undefined;
  return await call(folder, 'member-invite');
}

function showing(options: UpOptions, firstStart: FirstStartOptions) {
  const folder = folderOf(options);
  return async (
    info: CloudInfo,
    status: CloudStatus,
    invitation?: MemberInvitation,
  ): Promise<void> => {
    const warnings = await ignoredOptions(folder, firstStart, { info, status });
    warnings.push(...(status.warnings ?? []));
    if (options.json === true) {
      print({ ...info, invitation });
      warnings.unshift(...renderOutages(status));
    } else if (options.summary !== undefined) {
      const { endpoints, data } = info;
      if (options.summary === 'json')
        print(JSON.stringify({ msg: 'Pileus is up', endpoints, data }));
      warnings.unshift(...renderOutages(status));
    } else {
      // A container's terminal is its log, and a user who passed a key already has it.
      const { secretKey, password } = firstStart.admin;
      const secrets = process.stdout.isTTY === true && (secretKey ?? password) === undefined;
      const isVerbose = options.verbose === true;
      const backup = findLastBackup(folder);
      print(renderWelcome(info, status, { secrets, isVerbose, backup }));
      if (invitation !== undefined) print(`\n${renderInvitation(invitation)}`);
      await showMigration(folder);
    }
    warn(warnings);
  };
}

/** A member starts the variable's migration later, and logs its end. */
async function showMigration(folder: DataFolder): Promise<void> {
  if (readMigrationVariables(process.env) === undefined || findMemberId(folder)) return;
  const { renderMigration } = await import('../minio/render-migration.ts');
  print(`\n${renderMigration(await call(folder, 'migration-status'))}`);
}

export function warn(lines: readonly string[]): void {
  for (const line of lines) process.stderr.write(`warning: ${runnable(line)}\n`);
}

export async function startDetached(
  folder: DataFolder,
  options: Partial<UpOptions>,
  only: ServiceSet,
): Promise<void> {
  fs.mkdirSync(folder.path('log'), { recursive: true, mode: 0o700 });
  const startLog = folder.path('log', 'start.log');
  // This file is the only record of why the previous run exited.
  ifThere(() => fs.renameSync(startLog, folder.path('log', 'start.1.log')));
  const output = fs.openSync(startLog, 'w', 0o600);
  const args = ['up', '--foreground', '--data', folder.root];
  if (options.portBase !== undefined) args.push('--port-base', String(options.portBase));
  if (options.host !== undefined) args.push('--host', options.host);
  if (options.only !== undefined) args.push('--only', options.only);
  if (options.replicas !== undefined) args.push('--replicas', String(options.replicas));
  if (options.region !== undefined) args.push('--region', String(options.region));
  for (const path of options.device ?? []) args.push('--device', path);
  if (options.allowShared === true) args.push('--allow-shared');
  fs.mkdirSync(folder.path('run'), { recursive: true, mode: 0o700 });
  recordProcess(starterFileOf(folder), process.pid);
  unlockFolder(folder.root);
  const child = runDetached(supervisedCommand(folder.root, args, only), output);
  fs.closeSync(output);
  await waitUntilHealthy(folder, child).finally(() =>
    fs.rmSync(starterFileOf(folder), { force: true }),
  );
}

/** Without `child`, another command started the cloud and may have stopped waiting. */
export async function waitUntilHealthy(folder: DataFolder, child?: ChildProcess): Promise<void> {
  const startLog = folder.path('log', 'start.log');
  // A failed start releases the folder before it prints the cause, and ends after that.
  const supervisor = findRunningPid(folder);
  // Of two concurrent starts only one continues, and both commands wait for that start.
  const hasEnded = () =>
    (child === undefined || child.exitCode !== null || child.signalCode !== null) &&
    findRunningPid(folder) === undefined &&
    (supervisor === undefined || startTimeOf(supervisor) === undefined);
  const progress = () => {
    const pid = findRunningPid(folder) ?? child?.pid;
    return {
      step: lastStep(startLog),
      processorMs: pid === undefined ? 0 : processorMsOfTree(pid),
    };
  };
  const waitRound = () =>
    waitWithin({ everyMs: 30, limitMs: startRoundMs }, async (line) => {
      // A call that fails costs far more than this test.
      const mayListen = child === undefined || fs.existsSync(folder.path('run', 'control.sock'));
      if (mayListen && (await isReady(folder))) return true;
      if (hasEnded())
        throw new Failure(
          failureOf(child?.exitCode ?? null),
          'start-failed',
          lastMessage(startLog),
        );
      line.show(step(`Starting: ${lastStep(startLog)},`));
      return false;
    });
  if (await waitWhileProgressing(progress, waitRound)) return;
  const message = `The cloud is still starting, but makes no progress (${lastStep(startLog)}); follow it with ${commandName} logs start --follow --data ${shellWord(folder.root)}`;
  const facts = { log: folder.path('log', 'pileus.log') };
  throw new Failure('busy', 'start-slow', message, { facts });
}

async function isReady(folder: DataFolder): Promise<boolean> {
  try {
    await call(folder, 'info');
    return true;
  } catch (error) {
    if (isFailure(error, 'missing')) return false;
    throw error;
  }
}

/** The child's last `pileus: …` message, or else the end of its output. */
function lastMessage(path: string): string {
  const all = ifThere(() => fs.readFileSync(path, 'utf8').trim()) ?? '';
  // After a restart, the log begins with the summary of the start before.
  const summaryAt = all.lastIndexOf('Pileus is up');
  const at = all.lastIndexOf('pileus: ');
  if (at > summaryAt) return all.slice(at + 'pileus: '.length);
  return (
    (summaryAt < 0 && all.slice(-2000)) ||
    'The cloud exited during startup without a message. Run up --foreground to see its output'
  );
}
