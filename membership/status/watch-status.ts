/** Collects the cloud's status from its devices, the replicator and the control plane. */

import type { Cluster, Code } from '#cluster';
import { checksumImplementations, isFailure, messageOf, unlessLate } from '#common';
import type { CodingPolicy, ContainerShards } from '#objects';
import type { Replicator } from '#replicator';
import type { RingProgress } from '../call-types.ts';
import type { PublishedEndpoints } from '../endpoints.ts';
import type { Membership } from '../membership.ts';
import { weightedDevices, widthProblems } from '../ring/code-width.ts';
import { version } from '../version.ts';
import { capacityOf } from './capacity.ts';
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
  withRebuilds,
} from './device-status.ts';
import { workProblem } from './failing-work.ts';
import { findLostDevices } from './lost-devices.ts';
import { machineProblems, placementProblems } from './machine-problems.ts';
import { type MachinesSummary, machineStatus } from './machine-status.ts';
import type { NodeJob, NodeWork } from './peer-work.ts';
import { downServices, outageText } from './service-problems.ts';
import type { ControlStatus } from './status-parts.ts';

export interface StatusParts {
  readonly membership: Pick<Membership, 'clock' | 'map' | 'view' | 'devices' | 'nodeOf' | 'member'>;
  readonly host: string;
  ring(): RingProgress;
  readonly cluster: Cluster;
  readonly endpoints: PublishedEndpoints;
  readonly replicator: Replicator;
  readonly shards: Pick<ContainerShards, 'moving'>;
  readonly links: { problems(): readonly string[] };
  readonly policies: readonly CodingPolicy[];
  failingWork(): Promise<readonly NodeWork[]>;
  /** Without those of other members, which report theirs through `control`. */
  jobs(): Promise<readonly NodeJob[]>;
  readonly supervisor: { readonly pid: number; readonly restarts: number } | undefined;
  /** Files of the data folder that were corrupt and have been restored. */
  restored(): readonly string[];
  notes(): readonly string[];
  /** Of this machine. Members report theirs through `control`. */
  sharedFileSystems(): Promise<string[][]>;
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
    const jobs = [...ownJobs, ...control.jobs].map((job) => ({
      ...job,
      node: job.node || (membership.member ?? 'controller'),
    }));
    const devices = withRebuilds([...lines.values()], jobs);
    const machineReport = machineStatus({
      membership,
      self,
      devices: lines,
      reports: control.machines,
      codes: codesInUse(parts),
      repaired: parts.replicator.status().done,
    });
    const reported = control.machines.flatMap(({ sharedFileSystems = [] }) => sharedFileSystems);
    const shared = reported.length > 0 ? reported : await parts.sharedFileSystems();
    const healed = devices.reduce((sum, device) => sum + device.healed, 0);
    const copies = { ...copiesOf(parts), healed };
    const lostDevices = findLostDevices({ view: membership.view, devices: lines });
    const storage = storageProblems(parts, devices, { ...machineReport, lostDevices });
    if (typeof containers === 'string')
      storage.push({
        text: `container shards cannot be read: ${containers}. Remedy: correct the problems of the devices`,
        isTolerated: false,
      });
    // All machines see the same devices, so one failed device must not make them all answer 503.
    const isServing =
      storage.length === 0 ||
      (machineReport.redundancy.unavailable === 0 &&
        (membership.map.nodes.length > 0 || storage.every(({ isTolerated }) => isTolerated)));
    const problems = [...parts.links.problems()];
    const hopeless = parts.replicator.status().irreparable.length;
    if (hopeless > 0)
      problems.push(
        `${hopeless} records have no intact replica. Remedy: bring back any missing device, or restore the data from a backup`,
      );
    problems.push(...control.faults);
    const stored = parts.replicator.status().fragments.codes;
    const narrow = widthProblems({ stored, policies }, weightedDevices(membership.view));
    const failingWork = allFailing
      .toSorted((one, other) => rankOf(one) - rankOf(other))
      .slice(0, failingWorkShown);
    const outages = [...control.outages, ...downServices(control.services).map(outageText)];
    const repaired = [...devices.flatMap(repairsOf), ...parts.restored(), ...control.repaired];
    const isImpaired =
      storage.length + narrow.length + outages.length > 0 ||
      failingWork.some((work) => work.dependsOnProject !== true);
    return {
      healthy: problems.length === 0 && !isImpaired,
      degraded: problems.length === 0 && isServing && isImpaired,
      // A problem in one project's network does not affect the cloud's health.
      problems: [
        ...storage.map(({ text }) => text),
        ...problems,
        ...outages,
        ...narrow,
        ...(parts.ring().state === 'running' ? [] : placementProblems(machineReport)),
        ...failingWork.map(workProblem),
        ...control.problems,
      ],
      failingWork,
      replicas: membership.map.ring.replicaCount,
      repaired,
      mended: repaired,
      notes: [...control.notes, ...parts.notes()],
      uptimeSeconds: Math.round((clock.monotonicMs() - startedMs) / 100) / 10,
      pid: parts.supervisor?.pid ?? process.pid,
      processes: [ownLine(control, parts.supervisor), ...control.processes],
      version,
      ...machineReport,
      capacity: capacityOf(membership.map.ring, lines, shared),
      devices,
      lostDevices,
      jobs,
      copies,
      ring: parts.ring(),
      containers: typeof containers === 'string' ? [] : containers,
      accelerators: control.accelerators,
      datapaths: control.datapaths,
      checksums: checksumImplementations(),
      missingRequirements: control.missingRequirements,
      lacks: control.missingRequirements,
      services: control.services,
      endpoints: parts.endpoints,
    };
  };
}

function ownLine(control: ControlStatus, supervisor: StatusParts['supervisor']): ProcessStatus {
  const name = control.processes.length > 0 ? 'data plane' : 'data and control plane';
  return { name, state: 'running', pid: process.pid, restarts: supervisor?.restarts ?? 0 };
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
  machineReport: MachinesSummary & Pick<CloudStatus, 'lostDevices'>,
): DeviceProblem[] {
  const suspended = parts.cluster
    .health()
    .devices.flatMap(({ device, state }) => (state === 'aside' ? nameOf(parts, device) : []));
  const replicas = parts.membership.map.ring.replicaCount;
  return [
    ...machineProblems(machineReport, machineReport.lostDevices).map((text) => ({
      text,
      isTolerated: false,
    })),
    ...deviceProblems(devices, { ...machineReport, replicas, suspended: new Set(suspended) }),
  ];
}

export function codesInUse({
  replicator,
  policies,
  membership,
}: Pick<StatusParts, 'policies' | 'membership'> & {
  readonly replicator: Pick<Replicator, 'status'>;
}): Code[] {
  const devices = weightedDevices(membership.view);
  const usable = policies.filter(
    ({ code, mayShareDevices }) => mayShareDevices || code.k + code.m <= devices,
  );
  return [...replicator.status().fragments.codes, ...usable.map(({ code }) => code)];
}

function nameOf({ membership }: StatusParts, device: number): string {
  return membership.view.devices[device]?.device ?? String(device);
}

function copiesOf(parts: StatusParts): Omit<RepairSummary, 'healed'> {
  const now = parts.replicator.status();
  const { copiedRows, copiedBlobs, copiedBytes, handedBack, scrubbedBytes } = now;
  return {
    comparedSecondsAgo: now.lagMs === undefined ? undefined : Math.round(now.lagMs / 1000),
    copiedRows,
    copiedBlobs,
    copiedBytes,
    handedBack,
    scrubbedBytes,
    fragments: fragmentsOf(now),
    reclaim: reclaimOf(now),
    irreparable: now.irreparable
      .slice(0, irreparableShown)
      .map(({ what, name, device, reason }) => ({
        what,
        name,
        reason,
        device: nameOf(parts, device),
      })),
  };
}

function fragmentsOf({ fragments }: ReturnType<Replicator['status']>): RepairSummary['fragments'] {
  const { lagMs, stripes, lacking, rebuilt } = fragments;
  const lookedSecondsAgo = lagMs === undefined ? undefined : Math.round(lagMs / 1000);
  return { lookedSecondsAgo, stripes, lacking, rebuilt };
}

function reclaimOf(now: ReturnType<Replicator['status']>): RepairSummary['reclaim'] {
  const { lagMs, suspects, due, mode, blocked } = now.reclaim;
  const { freedBlobs, freedBytes, forgottenRows } = now;
  return {
    searchedSecondsAgo: lagMs === undefined ? undefined : Math.round(lagMs / 1000),
    mode,
    suspects,
    due,
    freedBlobs,
    freedBytes,
    forgottenRows,
    ...(blocked === undefined ? {} : { blocked }),
  };
}
