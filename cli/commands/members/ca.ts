/** `pileus ca …`: the cluster's CA, and its replacement. */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { systemFiles } from '#common/documents/files';
import { isFailure } from '#common/failure';
import { advice } from '#membership/advice/advice';
import type { CaReport } from '#membership/call-types';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import { metricsTokenFile } from '#membership/folder/replaceable-secret';
import { clientSecrets, describeRotation, remainingExposure } from '#membership/tls/rotation-text';
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { pollController } from '../../poll-controller.ts';
import { waitFor } from '../../wait.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';

interface RotateOptions extends OutputOptions {
  readonly holdBefore?: 'issue' | 'drop';
  readonly without?: string[];
}

/** A machine that restarts or reconnects is back within this many polls. */
const blockedPollsMax = 30;

const sentence = (text: string) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

function render(report: CaReport): string {
  const progress = describeRotation(report);
  if (progress !== undefined) return sentence(progress);
  return [
    `The cluster's CA has the SHA-256 fingerprint ${report.fingerprint}.`,
    ...report.without.map(
      (machine) => `${machine} missed the last rotation: ${advice('catch-up-ca', { machine })}.`,
    ),
    ...(report.openRegions ?? []).map(sentence),
  ].join('\n');
}

interface Outcome {
  readonly report: CaReport;
  readonly isAfterRemoval: boolean;
}

const isDone = (report: CaReport) => report.phase === null && report.isRemovalPending !== true;

const exposureOf = ({ isAfterRemoval }: Outcome) =>
  isAfterRemoval ? remainingExposure : [...clientSecrets, ...remainingExposure];

/** For `node remove`, after which the controller starts a rotation by itself. */
export async function followRemoval(folder: DataFolder): Promise<void> {
  const { report } = await follow(folder, await pollController(folder, 'ca-show'), false);
  printOutcome(folder, { report, isAfterRemoval: true });
}

/** Follows the rotation until it ends, is held or is blocked. The controller needs no watcher. */
async function follow(folder: DataFolder, first: CaReport, isQuiet: boolean): Promise<Outcome> {
  let isAfterRemoval = first.isRemovalPending === true;
  let report = first;
  let shown: CaReport['phase'] = null;
  let blockedPolls = 0;
  await waitFor(500, async () => {
    if (!isQuiet && report.phase !== null && report.phase !== shown)
      print(runnable(render({ ...report, held: false, waitingFor: [] })));
    shown = report.phase;
    try {
      report = await call(folder, 'ca-show', {});
      isAfterRemoval ||= report.isRemovalPending === true;
      const isBlocked =
        report.phase === null ||
        report.waitingFor.length > 0 ||
        report.tokenKeysError !== undefined;
      blockedPolls = isBlocked ? blockedPolls + 1 : 0;
    } catch (error) {
      // The last phase closes the connection to the controller.
      const isPassing = isFailure(error, 'unreachable') || isFailure(error, 'busy');
      if (!isPassing || ++blockedPolls > blockedPollsMax) throw error;
      return false;
    }
    return isDone(report) || report.held || blockedPolls > blockedPollsMax;
  });
  return { report, isAfterRemoval };
}

async function rotate({ holdBefore, without, ...options }: RotateOptions): Promise<void> {
  const folder = folderOf(options);
  const started = await call(folder, 'ca-rotate', { holdBefore, without });
  const outcome = await follow(folder, started, options.json === true);
  const { report } = outcome;
  if (!isDone(report) && !report.held) process.exitCode = 1;
  if (options.json === true) return print({ ...report, notReplaced: exposureOf(outcome) });
  printOutcome(folder, outcome);
}

function printOutcome(folder: DataFolder, outcome: Outcome): void {
  const { report, isAfterRemoval } = outcome;
  print(runnable(render(report)));
  if (!isDone(report)) return;
  print('The old CA and its certificates are refused.');
  print('All tokens, dashboard sessions and S3 sessions have ended: users must log in again.');
  print("If the cluster has virtual networks, OVN's databases get a new CA within a minute.");
  if (isAfterRemoval) {
    const [openrc, token] = [folder.path('openrc'), folder.path('secrets', metricsTokenFile)];
    print(`The administrator has a new password and S3 key: give its clients those in ${openrc}.`);
    print(`The metrics token is new: give Prometheus the one in ${token}.`);
  }
  print('A removed member still holds:');
  for (const { secret, remedy } of exposureOf(outcome)) print(runnable(`- ${secret}: ${remedy}`));
}

export function caCommand(): Command {
  const show = cloudCommand('show', 'show the CA, and the progress of a rotation').action(
    async (options: OutputOptions) => {
      const report = await call(folderOf(options), 'ca-show', {});
      print(options.json === true ? report : runnable(render(report)));
    },
  );
  const replace = cloudCommand(
    'rotate',
    "replace the CA, all machines' keys and the token keys while the cluster serves, or resume doing so; users must log in again",
  )
    .addOption(
      new Option(
        '--hold-before <phase>',
        'stop before new certificates are issued, or before the old CA is dropped',
      ).choices(['issue', 'drop']),
    )
    .option(
      '--without <machine>',
      'do not wait for this machine; may be repeated',
      (name: string, names: string[] = []) => [...names, name],
    )
    .action(rotate);
  const issue = cloudCommand('issue', 'write the files for a machine that missed a rotation')
    .argument('<machine>', 'a member or storage node')
    .argument('<folder>', 'where to write them')
    .action(async (name: string, target: string, options: OutputOptions) => {
      const { files } = await call(folderOf(options), 'ca-issue', { name });
      fs.mkdirSync(target, { recursive: true, mode: 0o700 });
      for (const [file, text] of Object.entries(files))
        writePrivate(systemFiles, join(target, file), text);
      const paths = Object.keys(files).map((file) => join(target, file));
      const text = `Move ${paths.join(', ')} into secrets/ in the data folder of ${name}, and restart Pileus there. The files hold a private key.`;
      print(options.json === true ? { files: paths } : text);
    });
  const token = cloudCommand(
    'rotate-metrics-token',
    'replace the token that other machines need for metrics',
  ).action(async (options: OutputOptions) => {
    const folder = folderOf(options);
    await call(folder, 'ca-rotate-metrics-token', {});
    const file = folder.path('secrets', metricsTokenFile);
    const text = `Within seconds, the old token is refused and ${file} has the new one.`;
    print(options.json === true ? { file } : text);
  });
  return groupCommand('ca', "show or replace the cluster's CA", [show, replace, issue, token]);
}
