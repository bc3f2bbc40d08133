/** Collects the cloud's status from its devices, the replicator and the control plane. */

import { isFailure, messageOf, unlessLate } from '#common';
import type { CodingPolicy, ContainerShards } from '#objects';
import type { Cluster } from '#quorum';
import type { Replicator } from '#replicator';
import type { Verifier } from '#replicator/verify/index';
import { advice } from '../advice/advice.ts';
import type { RingProgress } from '../call-types.ts';
import type { ClusterMap, ClusterNode } from '../cluster-map.ts';
import type { PublishedEndpoints } from '../endpoints.ts';
import type { Membership } from '../membership.ts';
import { isRemovedNode } from '../removed-devices.ts';
import { codesInUse, weightedDevices, widthProblems } from '../ring/code-width.ts';
import { isNewDevice } from '../ring/new-devices.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import { commit, version } from '../version.ts';
import { capacityOf } from './capacity.ts';
import { classNotes } from './class-notes.ts';
import type {
  CloudStatus,
  ProcessStatus,
  RepairSummary,
  RingDeviceStatus,
} from './cloud-status.ts';
import { type DeviceProblem, deviceProblems } from './device-problems.ts';
import {
  deviceStatuses,
  localWaitMs,
  remoteWaitMs,
  repairsOf,
  withBlockedRefills,
  withRebuilds,
} from './device-status.ts';
import { describeWork } from './failing-work.ts';
import {
  damageOf,
  findLosslessRemedy,
  judgeLoss,
  type LossVerdict,
  namesOf,
  namesOfAway,
  recoveryRemedy,
} from './loss-verdict.ts';
import { corruptRecordsOf, lostDataProblems, uncheckedLossProblems } from './lost-data.ts';
import { findLostDevices, isAcceptable, type RingState } from './lost-devices.ts';
import { machineProblems, placementProblems, removalProblems } from './machine-problems.ts';
import { type MachinesSummary, machineStatus, storageStateOf } from './machine-status.ts';
import type { NodeJob, NodeWork } from './peer-work.ts';
import { describeProblems, listProblems, ofKind } from './problem-kinds.ts';
import { resilienceOf } from './resilience.ts';
import { downServices, outageText } from './service-problems.ts';
import { diskLossOf, sharedDriveNotes, sharedDrivesOf } from './shared-drives.ts';
import { type FileSystemReport, sharedFileSystemsOf } from './shared-file-systems.ts';
import type { ControlStatus } from './status-parts.ts';
import { unbalancedCodeNotes } from './unbalanced-codes.ts';

export interface StatusParts {
  readonly membership: Pick<
    Membership,
    'clock' | 'map' | 'view' | 'devices' | 'nodeOf' | 'member' | 'mayGrow'
  >;
  readonly host: string;
  readonly isRepairEnabled: boolean;
  ring(): RingProgress;
  readonly cluster: Cluster;
  readonly endpoints: PublishedEndpoints;
  readonly replicator: Replicator;
  readonly verifier: Pick<Verifier, 'status'>;
  readonly shards: Pick<ContainerShards, 'moving'>;
  readonly links: { problems(): readonly string[] };
  readonly policies: readonly CodingPolicy[];
  failingWork(): Promise<readonly NodeWork[]>;
  /** Omits the jobs of other members, which report theirs through `control`. */
  jobs(): Promise<readonly NodeJob[]>;
  readonly supervisor:
    | { readonly pid: number; readonly restarts: number; readonly lastEnd?: string | undefined }
    | undefined;
  /** Present only on a single machine under `pileus up`. */
  readonly machineRecord?:
    | { report(): { readonly isKeyExported: boolean } | undefined }
    | undefined;
  /** Files of the data folder that were corrupt and have been restored. */
  restored(): readonly string[];
  notes(): readonly string[];
  /** The file systems of this machine. Members report theirs through `control`. */
  fileSystems(): Promise<FileSystemReport>;
  control(): Promise<ControlStatus>;
}

const irreparableShown = 20;
const failingWorkShown = 20;

export function watchStatus(parts: StatusParts): () => Promise<CloudStatus> {
  const { clock } = parts.membership;
  const startedMs = clock.monotonicMs();
  const self = { host: parts.host, sinceUs: clock.nowUs() };
  return async () => {
    const { membership, policies } = parts;
    const [lines, control, allFailing, containers, ownJobs] = await Promise.all([
      deviceStatuses(parts),
      parts.control(),
      parts.failingWork(),
      movingContainers(parts),
      parts.jobs(),
    ]);
    const allJobs = [...ownJobs, ...control.jobs].map((job) => ({
      ...job,
      node: job.node || (membership.member ?? 'controller'),
    }));
    const { map, view } = membership;
    const stored = parts.replicator.status().fragments.codes;
    const verdict = judgeLoss(view, damageOf(lines, stored));
    const blockedRefills = namesOf(verdict.blockedRefills);
    const present = [...lines.values()].filter(({ removed }) => removed !== true);
    const reported = control.machines.filter((one) => one.fileSystems !== undefined);
    const isOwnReported = reported.some(({ name }) => name === membership.member);
    const fileSystems = isOwnReported ? reported : [...reported, await parts.fileSystems()];
    const { devices, jobs } = withBlockedRefills(
      { devices: withRebuilds(present, allJobs), jobs: allJobs },
      blockedRefills,
    );
    const nodes = map.nodes.filter((node) => !isRemovedWhole(node, lines));
    const codes = codesInUse(parts);
    const machineReport = machineStatus({
      membership: { map: { ...map, nodes }, view, devices: membership.devices },
      self,
      devices: lines,
      reports: control.machines,
      codes,
      repaired: blockedRefills.length > 0 ? 0 : parts.replicator.status().done,
    });
    const shared = sharedFileSystemsOf(fileSystems);
    const healed = devices.reduce((sum, device) => sum + device.healed, 0);
    const copies = { ...copiesOf(parts), healed };
    const state = { view, devices: lines };
    const lostDevices = findLostDevices(state);
    const storage = storageProblems(parts, devices, { ...machineReport, state, verdict });
    // Partitions without a quorum have a line of their own, with the remedy.
    if (typeof containers === 'string' && machineReport.redundancy.unavailable === 0)
      storage.push({
        text: `container shards cannot be read: ${containers}. Remedy: correct the problems of the devices`,
        kind: 'quorum',
        isTolerated: false,
      });
    // All machines see the same devices, so one failed device must not make them all answer 503.
    const isServing =
      storage.length === 0 ||
      (machineReport.redundancy.unavailable === 0 &&
        (membership.map.nodes.length > 0 || storage.every(({ isTolerated }) => isTolerated)));
    const described = (texts: readonly string[]) => describeProblems(texts, control.problemDetails);
    const problems = ofKind('cluster', parts.links.problems());
    const verification = parts.verifier.status();
    const corruptRecords = corruptRecordsOf(parts.replicator.status()).length;
    problems.push(...ofKind('lost-data', lostDataProblems(verification, corruptRecords)));
    problems.push(...described(control.faults));
    const narrow = widthProblems({ stored, policies }, weightedDevices(membership.view));
    const failingWork = allFailing
      .toSorted((one, other) => rankOf(one) - rankOf(other))
      .slice(0, failingWorkShown);
    const outages = [
      ...ofKind('lost-data', uncheckedLossProblems(verification)),
      ...described(control.outages),
      ...downServices(control.services).flatMap((one) =>
        ofKind('service', [outageText(one)], one.name),
      ),
    ];
    const repaired = [...devices.flatMap(repairsOf), ...parts.restored(), ...control.repaired];
    const isImpaired =
      storage.length + narrow.length + outages.length > 0 ||
      failingWork.some((work) => work.dependsOnProject !== true);
    const placement = placementNotes(parts, lines);
    const stores = storageStateOf({ membership, devices: lines, codes });
    const dataFolderCopy = control.isDatabaseCopied === true && parts.machineRecord?.report();
    return {
      healthy: problems.length === 0 && !isImpaired,
      degraded: problems.length === 0 && isServing && isImpaired,
      // A problem in one project's network does not affect the cloud's health.
      ...listProblems([
        ...storage.map(({ text, kind, subject }) => ({ text, kind, subject })),
        ...problems,
        ...outages,
        ...ofKind('redundancy', narrow),
        ...ofKind(
          'redundancy',
          parts.ring().state === 'running' ? [] : placementProblems(machineReport),
        ),
        ...failingWork.map(describeWork),
        ...described(control.problems),
      ]),
      problemsByDevice: problemsByDevice(storage),
      failingWork,
      replicas: membership.map.ring.replicaCount,
      replicasFollowDisks: membership.map.replicasFollowDisks === true,
      repaired,
      notes: [...control.notes, ...parts.notes(), ...placement],
      uptimeSeconds: Math.round((clock.monotonicMs() - startedMs) / 100) / 10,
      pid: parts.supervisor?.pid ?? process.pid,
      processes: [ownLine(control, parts.supervisor), ...control.processes],
      version,
      commit,
      ...machineReport,
      resilience: resilienceOf(stores, { map, lines }),
      ...(machineReport.machines.length === 1 && {
        diskLoss: {
          ...diskLossOf(stores, lines),
          notes: placement,
          ...(dataFolderCopy && { dataFolderCopy }),
        },
      }),
      capacity: {
        ...capacityOf(map.ring, lines, { sharedFileSystems: shared, codes }),
        sharedDrives: sharedDrivesOf(lines),
      },
      devices,
      lostDevices,
      blockedRefills,
      jobs,
      copies,
      verification,
      ring: parts.ring(),
      containers: typeof containers === 'string' ? [] : containers,
      accelerators: control.accelerators,
      datapaths: control.datapaths,
      missingRequirements: control.missingRequirements,
      services: control.services,
      endpoints: parts.endpoints,
    };
  };
}

function ownLine(control: ControlStatus, supervisor: StatusParts['supervisor']): ProcessStatus {
  const name = control.processes.length > 0 ? 'data plane' : 'data and control plane';
  const { restarts = 0, lastEnd } = supervisor ?? {};
  return { name, state: 'running', pid: process.pid, restarts, lastEnd };
}

function problemsByDevice(problems: readonly DeviceProblem[]): Record<string, string[]> {
  const texts = new Map<string, string[]>();
  for (const { text, devices = [] } of problems)
    for (const name of devices) texts.getOrInsert(name, []).push(text);
  return Object.fromEntries(texts);
}

const rankOf = ({ dependsOnProject }: NodeWork): number => (dependsOnProject === true ? 1 : 0);

/** The containers, or why they cannot be read. */
async function movingContainers({
  shards,
  membership,
}: StatusParts): Promise<CloudStatus['containers'] | string> {
  try {
    const waitMs = membership.map.nodes.length === 0 ? localWaitMs : remoteWaitMs;
    return (
      (await unlessLate(membership.clock, waitMs, shards.moving())) ??
      'the replicas did not respond in time'
    );
  } catch (error) {
    if (!isFailure(error)) throw error;
    return messageOf(error);
  }
}

function storageProblems(
  parts: StatusParts,
  devices: readonly RingDeviceStatus[],
  machineReport: MachinesSummary & { readonly state: RingState; readonly verdict: LossVerdict },
): DeviceProblem[] {
  const suspended = parts.cluster
    .health()
    .devices.flatMap(({ device, state }) => (state === 'aside' ? nameOf(parts, device) : []));
  const { map } = parts.membership;
  const { state, verdict } = machineReport;
  const damage = damageOf(state.devices, parts.replicator.status().fragments.codes);
  const lossless = verdict.needsRecovery
    ? findLosslessRemedy(state.view, damage, devices)
    : undefined;
  const recovery = verdict.needsRecovery ? (lossless ?? recoveryOf(map, machineReport)) : undefined;
  const removed = [...state.devices].flatMap(([id, one]) => (one.removed === true ? id : []));
  const partitions = exposureOf(state.view).withReplicaOn(new Set(removed));
  const diskless = map.members?.find(({ name }) => {
    const own = devices.filter(({ node }) => node === name);
    return own.length > 0 && own.every((one) => one.removed === true);
  })?.name;
  const removal = removalProblems(
    { removed: namesOf(removed), partitions },
    { state: parts.ring().state, hasMembers: map.members !== undefined, diskless },
  );
  const { erasureCodes } = verdict;
  return [
    ...machineProblems(machineReport, { devices, recovery, erasureCodes }),
    ...ofKind('redundancy', removal).map((one) => ({ ...one, isTolerated: true })),
    ...deviceProblems(devices, {
      machines: machineReport.machines,
      replicas: map.ring.replicaCount,
      suspended: new Set(suspended),
      blockedRefills: namesOf(verdict.blockedRefills),
      isRepairEnabled: parts.isRepairEnabled,
      recovery,
      isRecoveryLossless: lossless !== undefined,
    }),
  ];
}

/** If all lost disks have been replaced, their refill needs no change of the ring. */
function recoveryOf(
  map: ClusterMap,
  { state, machines }: MachinesSummary & { readonly state: RingState },
): string {
  const running = new Set(machines.flatMap((one) => (one.state === 'up' ? one.name : [])));
  const damage = damageOf(state.devices, []);
  return damage.away.size === 0 && isAcceptable(state)
    ? advice('accept-disk-loss', { devices: findLostDevices(state).join(' ') })
    : recoveryRemedy(namesOfAway(map, damage, running));
}

/** A member stays listed by its own report, even if it has lost all its devices. */
function isRemovedWhole(node: ClusterNode, lines: RingState['devices']): boolean {
  const known = node.devices.flatMap((id) => lines.get(id) ?? []);
  return isRemovedNode(node) || (known.length > 0 && known.every(({ removed }) => removed));
}

function placementNotes(parts: StatusParts, lines: RingState['devices']): string[] {
  const { map, mayGrow } = parts.membership;
  const { state } = parts.ring();
  if (state === 'running') return [];
  const names = map.ring.devices.filter(isNewDevice).map(({ device }) => device);
  if (names.length > 0)
    return [
      `No data is stored on ${names.join(', ')} yet. To change that, ${advice('rebalance', {})}`,
    ];
  const canBalance = mayGrow && state !== 'paused' && state !== 'undoing';
  const codes = canBalance ? parts.replicator.status().fragments.codes : [];
  const ofClasses = canBalance ? classNotes(map.ring, lines) : [];
  return [...sharedDriveNotes(map, lines), ...ofClasses, ...unbalancedCodeNotes(map.ring, codes)];
}

function nameOf({ membership }: StatusParts, device: number): string {
  return membership.view.devices[device]?.device ?? String(device);
}

function copiesOf(parts: StatusParts): Omit<RepairSummary, 'healed'> {
  const now = parts.replicator.status();
  const { copiedRows, copiedBlobs, copiedBytes, handedBack, scrubbedBytes } = now;
  const records = corruptRecordsOf(now).map(({ what, name, device, reason }) => ({
    what,
    name,
    reason,
    device: nameOf(parts, device),
  }));
  const lost = parts.verifier.status().findings.map(({ kind, what }) => ({
    what: kind,
    name: what,
    reason: 'too few intact replicas or fragments',
    device: 'all devices',
  }));
  return {
    comparedSecondsAgo: now.lagMs === undefined ? undefined : Math.round(now.lagMs / 1000),
    copiedRows,
    copiedBlobs,
    copiedBytes,
    handedBack,
    scrubbedBytes,
    scrubbedAt: now.scrubbedUs === undefined ? null : new Date(now.scrubbedUs / 1000).toISOString(),
    fragments: fragmentsOf(now, parts.verifier.status().lost),
    reclaim: reclaimOf(now),
    irreparable: [...records, ...lost].slice(0, irreparableShown),
  };
}

function fragmentsOf(
  { fragments }: ReturnType<Replicator['status']>,
  lost: number | null,
): RepairSummary['fragments'] {
  const { lagMs, stripes, lacking, rebuilt } = fragments;
  // Repair does not count the fragments that it cannot rebuild.
  const isPartial = fragments.isPartial || lost !== 0;
  const lookedSecondsAgo = lagMs === undefined ? undefined : Math.round(lagMs / 1000);
  return { lookedSecondsAgo, stripes, lacking, isPartial, rebuilt };
}

function reclaimOf(now: ReturnType<Replicator['status']>): RepairSummary['reclaim'] {
  const { lagMs, suspects, condemned, due, mode, blocked } = now.reclaim;
  const { freedBlobs, freedBytes, forgottenRows } = now;
  return {
    searchedSecondsAgo: lagMs === undefined ? undefined : Math.round(lagMs / 1000),
    mode,
    suspects,
    condemned,
    due,
    freedBlobs,
    freedBytes,
    forgottenRows,
    ...(blocked === undefined ? {} : { blocked }),
  };
}
