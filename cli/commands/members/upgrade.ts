/** `pileus upgrade` and `pileus restart`. The controller continues if they are interrupted. */

import { resolve } from 'node:path';
import { Command } from 'commander';
import { Failure, isFailure } from '#common/failure';
import { commandName } from '#common/system/environment';
import type { UpgradeReport } from '#membership/call-types';
import { findRunningPid } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { call } from '#server/operator/client';
import { findPlane } from '#server/process/pid-files';
import { pollController } from '../../poll-controller.ts';
import { type ProgressLine, progressLine, step } from '../../progress.ts';
import { waitFor } from '../../wait.ts';
import {
  dataOption,
  folderOf,
  jsonOption,
  type OutputOptions,
  print,
  secondsArgument,
} from '../options.ts';
import { printableText } from '../printable.ts';
import { refuseUndone } from '../settings/running-check.ts';
import { waitUntilHealthy } from '../up.ts';

interface Options extends OutputOptions {
  readonly timeout: number;
  readonly allowDowntime?: boolean;
  readonly abort?: boolean;
  /** Another command prints the result. */
  readonly isQuiet?: boolean;
}

export function upgradeCommand(): Command {
  return rollingCommand('upgrade')
    .description('install a release on all members of a cluster, and restart them one at a time')
    .argument(
      '[release]',
      "a .deb or .tgz package, or a git tag, branch or commit (default: this clone's commit, or the installed package)",
    )
    .action((release: string | undefined, options: Options) => {
      const revision = release ?? 'HEAD';
      const isFile = /\.(deb|tgz)$/.test(revision);
      return roll(isFile ? { package: resolve(revision) } : { revision }, options);
    });
}

export function restartCommand(): Command {
  return rollingCommand('restart')
    .description('restart the cloud to apply changed settings; members restart one at a time')
    .action(restart);
}

export const restart = (options: Options): Promise<void> =>
  options.abort === true || findMemberId(folderOf(options)) !== undefined
    ? roll({}, options)
    : restartAlone(options);

/** The supervisor keeps its PID, so a service manager or a container notices nothing. */
async function restartAlone(options: Options): Promise<void> {
  const folder = folderOf(options);
  const before = findPlane(folder, 'data-plane');
  await call(folder, 'cloud-restart');
  await waitFor(50, (line) => {
    line.show(step('Stopping,'));
    const now = findPlane(folder, 'data-plane');
    return (now !== undefined && now !== before) || findRunningPid(folder) === undefined;
  });
  await waitUntilHealthy(folder);
  await refuseUndone(folder);
  if (!options.isQuiet) print(options.json === true ? { state: 'done' } : 'Restarted.');
}

const rollingCommand = (name: string): Command =>
  new Command(name)
    .option(
      '--timeout <duration>',
      'limit for each step on a member',
      secondsArgument(1, 86_400),
      600,
    )
    .option(
      '--allow-downtime',
      'also restart a member that the cloud cannot do without, and leave out those that are down',
    )
    .option('--abort', `end a running or failed ${name}; nothing is rolled back`)
    .addOption(dataOption())
    .addOption(jsonOption());

async function roll(source: { package?: string; revision?: string }, options: Options) {
  const folder = folderOf(options);
  if (options.abort === true) {
    await call(folder, 'upgrade-abort');
    return print(options.json ? { state: 'aborted' } : 'No further member will be restarted.');
  }
  const line = progressLine();
  const request = { ...source, timeoutS: options.timeout, allowDowntime: options.allowDowntime };
  try {
    await call(folder, 'upgrade-start', request, { onProgress: line.show });
    const { state, done, release, text } = await follow(options, line);
    const { machines } = await call(folder, 'status');
    const skipped = machines.flatMap(({ name }) => (done.includes(name) ? [] : name));
    line.end();
    await refuseUndone(folder);
    if (options.isQuiet) return;
    if (options.json === true) return print({ state, done, skipped, release });
    print(`${text}.`);
    const members = machines.flatMap(({ name, kind }) =>
      kind === 'member' && skipped.includes(name) ? name : [],
    );
    const others = skipped.filter((name) => !members.includes(name));
    if (members.length > 0)
      print(
        `Left out, because they were down: ${members.join(', ')}. Start them, and repeat this command.`,
      );
    if (others.length > 0)
      print(`Not restarted: ${others.join(', ')}. For these, see docs/operator/upgrade.md`);
  } catch (error) {
    line.end();
    if (!isFailure(error) || error.code !== 'not-a-cluster') throw error;
    const message = `This cloud has no other members to take over. Run ${commandName} down, replace the program or the settings, and run ${commandName} up`;
    throw new Failure(error.kind, error.code, message);
  }
}

function follow(options: Options, line: ProgressLine): Promise<UpgradeReport> {
  const folder = folderOf(options);
  let shown = 0;
  return waitFor(1_000, async () => {
    const report = await pollController(folder, 'upgrade-status');
    if (report === null || report.state === 'failed') {
      const message = report?.text ?? 'Another command aborted it. Repeat this one to start again';
      throw new Failure('conflict', 'upgrade-stopped', message);
    }
    for (const name of options.json === true ? [] : report.done.slice(shown)) {
      line.end();
      print(`${name} has restarted and caught up.`);
    }
    shown = report.done.length;
    if (report.state === 'done') return report;
    line.show(step(`${printableText(report.text)},`));
    return undefined;
  });
}
