/** The problems of a cloud and its machine, ordered so that causes come before their effects. */

import * as fs from 'node:fs';
import { isFailure, renderBytes, systemDisk } from '#common';
import { commandName, shellWord } from '#common/system/environment';
import type { InvalidDocumentReport } from '#core/control/calls/call-results';
import { advice } from '#membership/advice/advice';
import { findCluster } from '#membership/folder/cluster-file';
import { type DataFolder, findOccupant } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { findRoleFolder, type RoleFolder } from '#membership/folder/role-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { version, versionText } from '#membership/version';
import { call } from '#server/operator/client';
import { isStarting } from '#server/process/pid-files';
import { readSettings } from '#server/settings';
import { checkStart } from '#server/start/start-check';
import { lastStartFailure } from '#server/start/start-steps';
import { renderVersion } from '../commands/version.ts';
import { consumersText, fillText, keyExportLines, survivalLines } from '../status-summary.ts';
import { documentFindings, documentWarnings, mayHaveOldDocuments } from './documents.ts';
import type { Finding } from './finding.ts';
import { hostNameFindings, speedWarnings } from './host.ts';
import { singleFailures } from './machines.ts';
import { ownerlessWarnings } from './ownerless-buckets.ts';
import { ringAdvice } from './ring-advice.ts';
import { ownRuntime, runtimeWarnings } from './runtime.ts';

const memoryBytesMin = 300 * 1024 * 1024;
const freeBytesMin = 2 * 1024 * 1024 * 1024;

type Warn = (text: string, level?: 'warning' | 'note') => void;

/** `warn` receives warnings and notes, which are not problems. */
export async function findings(folder: DataFolder, warn?: Warn): Promise<Finding[]> {
  const machine = await machineFindings(folder);
  const isRunning = isStarting(folder) || (await findOccupant(folder)) !== undefined;
  const role = findRoleFolder(folder);
  if (role !== undefined) return [...machine, ...(await roleFindings(folder, role, warn))];
  const own = folderFindings(folder);
  // The cloud cannot run on an invalid folder, so further checks are pointless.
  if (own.length > 0) return [...machine, ...own];
  const cloud = isRunning ? await runningFindings(folder, warn) : await startFindings(folder);
  return [...machine, ...(await hostFindings(folder)), ...cloud];
}

async function roleFindings(folder: DataFolder, role: RoleFolder, warn?: Warn): Promise<Finding[]> {
  if (!role.isRunning) return [{ what: `The ${role.title} is not running`, do: role.startCommand }];
  if (role.kind !== 'API node')
    warn?.(`This is the ${role.title}. To check the whole cloud, run doctor on the controller.`);
  return role.kind === 'storage node' ? [] : runningFindings(folder, warn);
}

async function hostFindings(folder: DataFolder): Promise<Finding[]> {
  const { host = 'localhost', only } = findCluster(folder) ?? {};
  const ofName = await hostNameFindings(host);
  const { network } = readSettings(folder);
  if (only === 'storage' || network.backend !== 'auto') return ofName;
  const { gatewayFindings } = await import('./host-network.ts');
  return [...ofName, ...(await gatewayFindings(network))];
}

async function machineFindings(folder: DataFolder): Promise<Finding[]> {
  const problems: Finding[] = [];
  const memory = /^MemAvailable:\s*(\d+) kB/m.exec(fs.readFileSync('/proc/meminfo', 'utf8'));
  const memoryBytes = Number(memory?.[1] ?? Number.POSITIVE_INFINITY) * 1024;
  if (memoryBytes < memoryBytesMin)
    problems.push({
      what: `Only ${renderBytes(memoryBytes)} of memory are free, and the cloud needs ${renderBytes(memoryBytesMin)}`,
      do: 'stop other programs, or add memory',
    });
  if (!fs.existsSync(folder.root)) return problems;
  const { freeBytes } = await systemDisk.space(folder.root);
  if (freeBytes < freeBytesMin)
    problems.push({
      what: `Only ${renderBytes(freeBytes)} are free on the disk of ${folder.root}`,
      do: `find what uses the space: du -xh --max-depth 2 ${shellWord(folder.root)} | sort -h | tail`,
    });
  return problems;
}

function folderFindings(folder: DataFolder): Finding[] {
  const up = `${commandName} up --data ${shellWord(folder.root)}`;
  try {
    if (findCluster(folder) === undefined)
      return [{ what: `There is no cloud in ${folder.root}`, do: up }];
  } catch (error) {
    return [{ what: sentenceOf(error), do: adviceFor(error, folder) }];
  }
  const secrets = folder.path('secrets');
  if (fs.existsSync(secrets) && (fs.statSync(secrets).mode & 0o077) !== 0)
    return [
      {
        what: `Other users can read the keys in ${secrets}`,
        do: `chmod -R go= ${shellWord(secrets)}`,
      },
    ];
  try {
    readSettings(folder);
  } catch (error) {
    return [{ what: sentenceOf(error), do: `correct ${folder.path('settings.yaml')}` }];
  }
  return [];
}

const folderAdvice: Readonly<Record<string, string>> = {
  'newer-data': 'install that version again, or a newer one',
  'data-damaged': 'restore a backup: docs/operator/backup.md',
  'join-unfinished': advice('join-again', {}),
  'not-a-data-folder': 'name the right folder with --data',
};

const adviceFor = (error: unknown, folder: DataFolder): string =>
  (isFailure(error) ? folderAdvice[error.code] : undefined) ??
  `inspect the folder: ls -la ${shellWord(folder.root)}`;

async function startFindings(folder: DataFolder): Promise<Finding[]> {
  const up = `${commandName} up --data ${shellWord(folder.root)}`;
  const message = lastStartFailure(folder.path('log', 'start.log'));
  const problems: Finding[] = [];
  try {
    await checkStart(folder, {});
  } catch (error) {
    problems.push({ what: sentenceOf(error), do: 'correct this before starting the cloud' });
  }
  const last = message === undefined ? '' : `; its last start failed: ${message}`;
  return [...problems, { what: `The cloud is not running${last}`, do: up }];
}

const stillStarting: Finding = {
  what: 'The cloud is starting, or its data plane is being restarted',
  do: 'wait for it. To follow its steps: pileus logs start --follow',
};

async function runningFindings(folder: DataFolder, warn?: Warn): Promise<Finding[]> {
  let status: CloudStatus;
  try {
    status = await call(folder, 'status');
  } catch (error) {
    if (isFailure(error) && error.code === 'compute-host')
      return await (await import('./host-network.ts')).computeFindings();
    if (isFailure(error) && error.code === 'starting') return [stillStarting];
    return [
      { what: `The cloud is running but not responding: ${sentenceOf(error)}`, do: 'pileus logs' },
    ];
  }
  for (const warning of runtimeWarnings(ownRuntime())) warn?.(warning);
  const lowSpace = status.capacity?.fill?.warning;
  if (lowSpace) {
    warn?.(lowSpace);
    warn?.(`Filled: ${fillText(status)}. Used by: ${consumersText(status) ?? 'unknown'}.`, 'note');
  }
  const uploadBytes = status.space?.uploadBytes ?? 0;
  if (uploadBytes > 0 && readSettings(folder).s3.staleUploadMs === 0)
    warn?.(
      `Unfinished multipart uploads hold ${renderBytes(uploadBytes)}, and expire only by a bucket's lifecycle rule. To abort abandoned ones everywhere, set s3.staleUploadMs, for example to 7d.`,
      'note',
    );
  for (const warning of [
    ...(await speedWarnings(status)),
    ...status.notes,
    ...survivalWarnings(status),
  ])
    warn?.(warning);
  for (const plan of await ringAdvice(folder, status)) warn?.(plan, 'note');
  const problems = status.problems.map(findingOf);
  for (const { what, reason, advice, coming } of status.missingRequirements)
    if (!coming) problems.push({ what: `Unavailable: ${what}: ${reason}`, do: advice });
  if (status.version !== version)
    problems.push({
      what: `Version ${renderVersion(status)} is running, but ${versionText} is installed`,
      do:
        findMemberId(folder) !== undefined
          ? `${commandName} upgrade --data ${shellWord(folder.root)}`
          : `${commandName} down --data ${shellWord(folder.root)} && ${commandName} up --data ${shellWord(folder.root)}`,
    });
  // The search reads every device, so it waits until all devices are sound.
  if (status.problems.length === 0)
    for (const warning of await findOwnerless(folder)) warn?.(warning);
  const scans = await scanDocuments(folder);
  if (mayHaveOldDocuments(folder)) for (const warning of documentWarnings(scans)) warn?.(warning);
  return [...problems, ...documentFindings(scans)];
}

/** In the words of `status`. */
function survivalWarnings(status: CloudStatus): string[] {
  const key = keyExportLines(status);
  const [verdict, ...remedies] = survivalLines(status).filter((line) => !key.includes(line));
  if (status.machines.length > 1 || verdict === undefined)
    return [...singleFailures(status), ...key];
  return [[`resilience: ${verdict}`, ...remedies].join('. '), ...key];
}

async function findOwnerless(folder: DataFolder): Promise<readonly string[]> {
  try {
    const { entries } = await call(folder, 'bucket-list', { deletedProjects: true });
    return ownerlessWarnings(entries);
  } catch (error) {
    return [`The buckets of deleted projects were not searched: ${sentenceOf(error)}`];
  }
}

async function scanDocuments(folder: DataFolder): Promise<readonly InvalidDocumentReport[]> {
  try {
    return await call(folder, 'doubtful-documents');
  } catch (error) {
    return [{ kind: 'stored documents', documents: [], incomplete: sentenceOf(error) }];
  }
}

/** Separates a problem from its remedy, if it has one. */
const remedyMark = '. Remedy: ';
const generalRemedy = `${commandName} status; docs/operator/troubleshooting.md`;

function findingOf(problem: string): Finding {
  const at = problem.lastIndexOf(remedyMark);
  if (at < 0) return { what: problem, do: generalRemedy };
  return { what: problem.slice(0, at), do: problem.slice(at + remedyMark.length) };
}

function sentenceOf(error: unknown): string {
  if (!isFailure(error)) throw error;
  return error.message;
}
