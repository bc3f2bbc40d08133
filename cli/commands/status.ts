/** `pileus status`: health, capacity, redundancy and what to do, and on request the internals. */
import { Command, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import type { CloudStatus, ProcessStatus, RepairSummary } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import { findLastBackup, type LastBackup } from '../backup/last-backup.ts';
import { renderMachines } from '../doctor/machines.ts';
import { runnable } from '../hints.ts';
import {
  backupText,
  capacityText,
  classLines,
  consumersText,
  fillText,
  isOnOneDisk,
  survivalLines,
} from '../status-summary.ts';
import { summaries } from '../summaries.ts';
import { renderMissing } from '../welcome.ts';
import { protectionText } from './backup/backup-text.ts';
import { renderShards } from './buckets/shards.ts';
import { needsAttention, renderDeviceCounts, renderDisks } from './disks/disk-text.ts';
import { renderJobs, renderSpan } from './disks/job-text.ts';
import { renderFinding, renderRepair, renderVerification } from './finding-text.ts';
import { dataOption, folderOf, jsonOption, type OutputOptions, print } from './options.ts';
import { printableLine } from './printable.ts';
import { renderRegionSummary } from './regions/region-text.ts';
import { renderRingProgress } from './ring/ring-text.ts';
import { renderVersion } from './version.ts';

interface Detail {
  readonly verbose?: boolean;
  readonly all?: boolean;
}

interface StatusOptions extends Detail {
  readonly backup?: LastBackup | undefined;
}

/** Longer lists are cut short without `--all`. */
const linesMax = 24;

export function statusCommand(): Command {
  const internals =
    'also the use of space, processes, every device, background jobs, repair and all endpoints';
  return new Command('status')
    .summary(summaries.status)
    .description('show the health of the cloud; exits 1 when it is not healthy')
    .addOption(new Option('-v, --verbose', internals).env('PILEUS_VERBOSE'))
    .option('--all', 'as --verbose, with every device, job and problem, however many there are')
    .addOption(dataOption())
    .addOption(jsonOption())
    .action(async (options: OutputOptions & Detail) => {
      const folder = folderOf(options);
      const status = await call(folder, 'status');
      if (options.json === true) print(status);
      else print(runnable(renderStatus(status, { ...options, backup: findLastBackup(folder) })));
      if (!status.healthy) process.exitCode = 1;
    });
}

/** Scripts rely on the first word, and on the lines of `--verbose`. */
export function renderStatus(status: CloudStatus, options: StatusOptions = {}): string {
  const { all = false, verbose, backup } = options;
  const isVerbose = all || verbose === true;
  const shownMax = all ? Number.POSITIVE_INFINITY : linesMax;
  const listed = (mark: string, what: string, texts: readonly string[]) => [
    ...texts.slice(0, shownMax).map((text) => `  ${mark} ${printableLine(text)}`),
    ...renderRest(texts.length - shownMax, what),
  ];
  const { processes, jobs, copies, ring, verification } = status;
  const records = copies.irreparable.filter(({ what }) => what === 'row' || what === 'blob');
  const irreparable = records.map(
    ({ what, name, device, reason }) => `${what} ${name} on ${device}: ${reason}`,
  );
  const hasTrouble = ({ state, restarts }: ProcessStatus) => state !== 'running' || restarts > 0;
  // A cluster has the table of its machines instead.
  const survival = status.diskLoss === undefined ? [] : survivalLines(status);
  const sections = [
    [
      renderHealth(status, isVerbose),
      ...renderCapacity(status, isVerbose),
      ...(isVerbose ? renderSpace(status) : []),
      ...survival.map((line, at) => (at === 0 ? `resilience: ${line}` : `  ${line}`)),
      `backup: ${protectionText(status.backup, Date.now()) ?? backupText(backup, Date.now())}`,
      ...(verification ? [renderVerification(verification, Date.now())] : []),
      ...(isVerbose ? renderScrub(copies) : []),
      ...listed('!', 'problems', [...status.problems, ...irreparable]),
      ...listed('repaired:', 'repairs', status.repaired),
      ...processes.filter((one) => isVerbose || hasTrouble(one)).map(renderProcess),
      ...(isVerbose ? renderHosts(status) : []),
      ...renderRegionSummary(status.joinedRegions),
    ],
    (verification?.repairs ?? []).map((one) => `${renderRepair(one)}, at ${one.repairedAt}`),
    (verification?.findings ?? []).flatMap(renderFinding),
    isVerbose || survival.length === 0 ? renderMachines(status) : [],
    renderDevices(status, { shownMax, isVerbose }),
    renderJobs(
      jobs.filter(({ state }) => isVerbose || state === 'paused'),
      { showsAll: all, nowMs: Date.now() },
    ),
    [
      ...(isVerbose ? renderCopies(copies) : renderPause(copies.reclaim)),
      ...(['none', 'done', 'undone'].includes(ring.state) ? [] : [renderRingProgress(ring)]),
      ...status.containers.map((each) => `container ${renderShards(each)}`),
    ],
    renderMissing(status.missingRequirements),
    status.notes.filter((note) => isVerbose || !isInSummary(note, status)),
    isVerbose ? renderAllEndpoints(status) : renderEndpoints(status),
  ];
  return sections
    .map((lines) => lines.join('\n').replace(/^\n+/, ''))
    .filter((text) => text !== '')
    .join('\n\n');
}

function renderHealth(status: CloudStatus, isVerbose: boolean): string {
  const { healthy, uptimeSeconds, pid } = status;
  const version = `version ${renderVersion(status)}`;
  const facts = isVerbose
    ? [`up for ${Math.round(uptimeSeconds)} s`, `pid ${pid}`, version]
    : [version, `up for ${renderSpan(uptimeSeconds * 1000)}`];
  const space = !isVerbose && status.capacity?.fill?.warning ? ['low on space'] : [];
  return [healthy ? 'healthy' : 'NOT HEALTHY', ...facts, ...space].join(', ');
}

const isInSummary = (note: string, status: CloudStatus): boolean =>
  isOnOneDisk(status) && status.diskLoss?.notes.includes(note) === true && !hasUnusedDevice(status);

const hasUnusedDevice = ({ devices }: CloudStatus): boolean =>
  devices.some(({ weight }) => weight === 0);

/** With one policy, the first line already says what fits. */
function renderCapacity(status: CloudStatus, isVerbose: boolean): string[] {
  const text = capacityText(status);
  const parts = status.capacity.policies.map(({ code, freeBytes, limitedBy }) => {
    const limit = isVerbose && limitedBy.length > 0 ? `, until ${limitedBy.join('/')} is full` : '';
    return `${renderBytes(freeBytes)} as ${code ?? 'replicas'}${limit}`;
  });
  return [
    ...labelled('capacity', text),
    ...classLines(status).map((line) => `  ${line}`),
    ...(parts.length > (isVerbose ? 0 : 1) ? [`still fits: ${parts.join('; ')}`] : []),
    ...labelled('filled', fillText(status)),
    ...labelled('used by', consumersText(status)),
    ...labelled('warning', status.capacity?.fill?.warning),
  ];
}

const labelled = (label: string, text: string | null | undefined): string[] =>
  text ? [`${label}: ${text}`] : [];

const spaceParts = [
  ['objectBytes', 'objects'],
  ['versionBytes', 'versions'],
  ['uploadBytes', 'unfinished uploads'],
  ['otherBytes', 'volumes, images and metadata'],
  ['redundancyBytes', 'redundancy'],
  ['freeingBytes', 'being freed'],
  ['unreferencedBytes', 'unreferenced and kept for recovery'],
  ['overheadBytes', 'indexes and reserves'],
] as const;

function renderSpace({ space }: CloudStatus): string[] {
  if (space === undefined) return [];
  const parts = spaceParts.flatMap(([field, name]) =>
    space[field] === 0 ? [] : `${renderBytes(space[field])} ${name}`,
  );
  const saved =
    space.savedBytes === 0 ? '' : ` - ${renderBytes(space.savedBytes)} shared or compressed`;
  return [`on disk: ${renderBytes(space.totalBytes)} = ${parts.join(' + ')}${saved}`];
}

function renderScrub({ scrubbedAt }: RepairSummary): string[] {
  if (scrubbedAt === undefined) return [];
  if (scrubbedAt === null) return ['scrub: not yet completed on every device'];
  return [
    `scrub: last completed ${renderSpan(Math.max(0, Date.now() - Date.parse(scrubbedAt)))} ago`,
  ];
}

const renderRest = (count: number, what: string): string[] =>
  count > 0 ? [`  and ${count} more ${what}: pileus status --all`] : [];

const renderEndpoints = ({ endpoints: { s3, sftp, dashboard } }: CloudStatus): string[] => [
  `S3         ${s3}`,
  ...(sftp ? [`SFTP       ${sftp}`] : []),
  ...(dashboard ? [`dashboard  ${dashboard}`] : []),
  'details    pileus status --verbose',
];

const renderAllEndpoints = ({ services, endpoints }: CloudStatus): string[] => [
  ...(services.some(({ state }) => state === 'disabled')
    ? ['Storage only. To add the other services: pileus down, then pileus up --only all', '']
    : []),
  ...Object.entries(endpoints).map(([name, url]) => `${name.padEnd(14)} ${url}`),
];

/**
 * Unless there are few devices and all are asked for, only the devices that need attention are
 * listed.
 */
function renderDevices(
  { devices, capacity }: CloudStatus,
  { shownMax, isVerbose }: { readonly shownMax: number; readonly isVerbose: boolean },
): string[] {
  const listsAll = isVerbose && devices.length <= shownMax;
  const listed = listsAll ? devices : devices.filter(needsAttention);
  const shown = listed.slice(0, shownMax);
  const isUniform = !isVerbose && devices.every(({ condition }) => condition === 'ok');
  const counts =
    listsAll || isUniform ? [] : [`${renderDeviceCounts(devices)}. For all: pileus disk list`];
  if (shown.length === 0) return counts;
  const isCluster = new Set(devices.map(({ node }) => node)).size > 1;
  const shared = (capacity?.sharedFileSystems ?? [])
    .filter((names) => shown.some(({ name }) => names.includes(name)))
    .map((names) => `Devices ${names.join(', ')} share one file system, and its free space.`);
  return [
    ...counts,
    ...(isVerbose ? [...renderContents(shown, isCluster), ...shared, ''] : []),
    renderDisks(shown, isCluster),
    ...renderRest(listed.length - shownMax, 'devices'),
  ];
}

function renderContents(devices: CloudStatus['devices'], isCluster: boolean): string[] {
  const headings = 'device  zone  state      used        free        rows      blobs  quarantined';
  const rows = devices.map((device) => [
    device.name.padEnd(7),
    String(device.zone).padEnd(5),
    (device.offline === true ? 'offline' : device.state).padEnd(10),
    renderBytes(device.usedBytes).padEnd(11),
    renderBytes(device.freeBytes).padEnd(11),
    String(device.rows).padEnd(9),
    String(device.blobs).padEnd(6),
    String(device.quarantined).padEnd(12),
    isCluster ? device.node : '',
  ]);
  const lines = rows.map((cells) => cells.join(' ').trimEnd());
  return [isCluster ? `${headings}  machine` : headings, ...lines];
}

function renderHosts({ accelerators, datapaths }: CloudStatus): string[] {
  return Object.entries(accelerators).map(([host, accelerator]) => {
    const emulation = accelerator === 'tcg' ? ' (emulation)' : '';
    return `host ${host}: accelerator ${accelerator}${emulation}, datapath ${datapaths[host] ?? 'none'}`;
  });
}

function renderProcess({ name, state, pid, restarts, lastEnd }: ProcessStatus): string {
  const details = [state, ...(pid === undefined ? [] : [`pid ${pid}`])];
  if (restarts > 0) details.push(`restarted ${restarts === 1 ? 'once' : `${restarts} times`}`);
  return `${name}: ${details.join(', ')}${lastEnd === undefined ? '' : `; the last one ${lastEnd}`}`;
}

function renderCopies(copies: RepairSummary): string[] {
  const { comparedSecondsAgo: ago, copiedRows, copiedBlobs, copiedBytes, healed } = copies;
  const compared = ago === undefined ? 'not yet compared' : `compared ${ago} s ago`;
  const lines = [
    `replicas: ${compared}; since the start ${copiedRows} rows and ${copiedBlobs} blobs copied (${renderBytes(copiedBytes)}), ${healed} corrupt records repaired, ${copies.handedBack} returned from handoff devices`,
  ];
  const { stripes, lacking, isPartial, rebuilt } = copies.fragments;
  const unknown = lacking > 0 ? `at least ${lacking}` : 'an unknown number';
  if (stripes > 0)
    lines.push(
      `fragments of ${stripes} blobs: ${isPartial === true ? unknown : lacking} missing or misplaced, ${rebuilt} rebuilt since the start`,
    );
  return [...lines, renderReclaim(copies.reclaim)];
}

const renderPause = ({ blocked }: RepairSummary['reclaim']): string[] =>
  blocked === undefined ? [] : [`garbage collection is paused: ${blocked}`];

function renderReclaim(reclaim: RepairSummary['reclaim']): string {
  const { searchedSecondsAgo: ago, suspects, freedBlobs, freedBytes, forgottenRows } = reclaim;
  if (reclaim.mode === 'off') return 'garbage collection: off (replicator.reclaim)';
  const searched = ago === undefined ? 'no scan yet' : `last scan ${ago} s ago`;
  const due = reclaim.due === 0 ? '' : `, ${reclaim.due} of them due for deletion`;
  const kept = reclaim.condemned
    ? `, ${reclaim.condemned} of them kept in case they are needed`
    : '';
  const only = reclaim.mode === 'report' ? ' (report only)' : '';
  const blocked = reclaim.blocked === undefined ? '' : `; paused: ${reclaim.blocked}`;
  return `garbage collection: ${searched}${only}, ${suspects} unreferenced blobs${kept}${due}; since the start ${freedBlobs} deleted (${renderBytes(freedBytes)}), ${forgottenRows} tombstones purged${blocked}`;
}
