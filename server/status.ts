/** Collects the cloud's status from its devices, the replicator and the control plane. */

import type { Cluster } from '#cluster';
import { isFailure, messageOf } from '#common';
import { weightedDevices, widthProblems } from '#membership/code-width';
import type { Links } from '#membership/links';
import { type Membership, nodeName } from '#membership/membership';
import type { NodeWork } from '#membership/peer-work';
import type { RingProgress } from '#membership/ring-change';
import { version } from '#membership/version';
import type { CodingPolicy, ContainerShards } from '#objects';
import type { Replicator } from '#replicator';
import type { RingDevice } from '#ring';
import type {
  CloudStatus,
  CopiesLine,
  DeviceLine,
  ProcessLine,
  PublishedEndpoints,
} from './cloud-types.ts';
import { workProblem } from './failing-work.ts';
import type { Supervisor } from './planes/supervisor.ts';
import type { ControlStatus } from './roles/plane-interfaces.ts';
import { downServices, outageText } from './services/outages.ts';

export interface StatusParts {
  readonly membership: Pick<Membership, 'map' | 'view' | 'devices' | 'nodeOf'>;
  ring(): RingProgress;
  readonly cluster: Cluster;
  readonly endpoints: PublishedEndpoints;
  readonly replicator: Replicator;
  readonly shards: Pick<ContainerShards, 'moving'>;
  readonly links: Pick<Links, 'problems'>;
  readonly policies: readonly CodingPolicy[];
  failingWork(): Promise<readonly NodeWork[]>;
  readonly supervisor: Supervisor | undefined;
  /** Files of the data folder that were corrupt and have been restored. */
  restored(): readonly string[];
  notes(): readonly string[];
  control(): Promise<ControlStatus>;
}

const irreparableShown = 20;
const failingWorkShown = 20;

/** Returns how to ask. */
export function watchStatus(parts: StatusParts): () => Promise<CloudStatus> {
  const startedMs = performance.now();
  return async () => {
    const devices = await Promise.all(
      parts.membership.view.devices.flatMap((device) =>
        device === undefined ? [] : [lineOf(parts, device)],
      ),
    );
    const [control, allFailing] = await Promise.all([parts.control(), parts.failingWork()]);
    const healed = devices.reduce((sum, device) => sum + device.healed, 0);
    const copies = { ...copiesOf(parts), healed };
    const problems = devices.flatMap((device) => problemsOf(device, devices));
    problems.push(...parts.links.problems());
    const hopeless = parts.replicator.status().irreparable.length;
    if (hopeless > 0)
      problems.push(
        `${hopeless} records have no intact replica. Remedy: bring back any missing device, or restore the data from a backup`,
      );
    for (const { device, state } of parts.cluster.health().devices) {
      if (state === 'aside')
        problems.push(
          `device ${nameOf(parts, device)} keeps failing, so requests no longer wait for it`,
        );
    }
    const containers = await movingContainers(parts, problems);
    problems.push(...control.faults);
    const { membership, policies } = parts;
    const stored = parts.replicator.status().fragments.codes;
    const narrow = widthProblems({ stored, policies }, weightedDevices(membership.view));
    const failingWork = allFailing
      .toSorted((one, other) => rankOf(one) - rankOf(other))
      .slice(0, failingWorkShown);
    const outages = [...control.outages, ...downServices(control.services).map(outageText)];
    const repaired = [...devices.flatMap(repairsOf), ...parts.restored(), ...control.repaired];
    const isImpaired =
      narrow.length + outages.length > 0 ||
      failingWork.some((work) => work.dependsOnProject !== true);
    return {
      healthy: problems.length === 0 && !isImpaired,
      degraded: problems.length === 0 && isImpaired,
      // One project's network says nothing about the health of the whole.
      problems: [
        ...problems,
        ...outages,
        ...narrow,
        ...failingWork.map(workProblem),
        ...control.problems,
      ],
      failingWork,
      replicas: membership.map.ring.replicaCount,
      repaired,
      mended: repaired,
      notes: [...control.notes, ...parts.notes()],
      uptimeSeconds: Math.round((performance.now() - startedMs) / 100) / 10,
      pid: parts.supervisor?.pid ?? process.pid,
      processes: [ownLine(control, parts.supervisor), ...control.processes],
      version,
      devices,
      copies,
      ring: parts.ring(),
      containers,
      accelerators: control.accelerators,
      datapaths: control.datapaths,
      missingRequirements: control.missingRequirements,
      lacks: control.missingRequirements,
      services: control.services,
      endpoints: parts.endpoints,
    };
  };
}

function ownLine(control: ControlStatus, supervisor: Supervisor | undefined): ProcessLine {
  const name = control.processes.length > 0 ? 'data plane' : 'data and control plane';
  return { name, state: 'running', pid: process.pid, restarts: supervisor?.restarts ?? 0 };
}

const rankOf = ({ dependsOnProject }: NodeWork): number => (dependsOnProject === true ? 1 : 0);

async function movingContainers(
  { shards }: StatusParts,
  problems: string[],
): Promise<CloudStatus['containers']> {
  try {
    return await shards.moving();
  } catch (error) {
    if (!isFailure(error)) throw error;
    problems.push(`container shards cannot be read: ${messageOf(error)}`);
    return [];
  }
}

async function lineOf(
  parts: StatusParts,
  { id, device: name, zone, weight }: RingDevice,
): Promise<DeviceLine> {
  const place = { name, node: nodeName(parts.membership, id), zone, weight };
  try {
    const status = await parts.membership.devices.get(id)?.status();
    if (status === undefined) throw new Error('there is no connection to its storage node');
    const { state, usedBytes, freeBytes, rows, blobs, quarantined, healed = 0 } = status;
    const { done, partitions } = parts.replicator.status();
    const refilled = status.refilling === true ? { refilled: { done, partitions } } : {};
    const { notice } = status;
    const found = { ...refilled, ...(notice === undefined ? {} : { notice }) };
    const held = { usedBytes, freeBytes, rows, blobs, quarantined, healed };
    return { ...place, state, ...held, ...found };
  } catch (error) {
    return {
      ...place,
      state: 'failed',
      usedBytes: 0,
      freeBytes: 0,
      rows: 0,
      blobs: 0,
      quarantined: 0,
      healed: 0,
      error: messageOf(error),
      ...(isOutdated(error) ? { outdated: true } : {}),
    };
  }
}

function nameOf({ membership }: StatusParts, device: number): string {
  return membership.view.devices[device]?.device ?? String(device);
}

function copiesOf(parts: StatusParts): Omit<CopiesLine, 'healed'> {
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

function fragmentsOf({ fragments }: ReturnType<Replicator['status']>): CopiesLine['fragments'] {
  const { lagMs, stripes, lacking, rebuilt } = fragments;
  const lookedSecondsAgo = lagMs === undefined ? undefined : Math.round(lagMs / 1000);
  return { lookedSecondsAgo, stripes, lacking, rebuilt };
}

function reclaimOf(now: ReturnType<Replicator['status']>): CopiesLine['reclaim'] {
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

function repairsOf({ name, state, notice }: DeviceLine): string[] {
  return notice === undefined || state === 'failed' ? [] : [`device ${name}: ${notice}`];
}

const isOutdated = (error: unknown): boolean =>
  isFailure(error) && isFailure(error.cause) && error.cause.code === 'older-disk';

/** What an outdated disk holds may be the last copy of something, as long as others are not whole. */
function adviceOn(device: DeviceLine, all: readonly DeviceLine[]): string {
  const others = all.filter((one) => one !== device);
  const areWhole = others.every(({ state, refilled }) => state === 'ok' && refilled === undefined);
  return areWhole
    ? 'empty its folder and restart the cloud to refill it'
    : 'leave it unchanged until all other devices are healthy';
}

function problemsOf(device: DeviceLine, all: readonly DeviceLine[]): string[] {
  const problems: string[] = [];
  const found = device.error ?? device.notice;
  const why = device.outdated === true ? `${found}. Remedy: ${adviceOn(device, all)}` : found;
  if (device.state !== 'ok')
    problems.push(`device ${device.name} is ${device.state}${why === undefined ? '' : `: ${why}`}`);
  if (device.refilled !== undefined) {
    const { done, partitions } = device.refilled;
    const share = Math.floor((100 * done) / partitions);
    problems.push(
      `device ${device.name} was replaced by an empty disk and is being refilled: ${share} %`,
    );
  }
  if (device.quarantined > 0)
    problems.push(
      `device ${device.name} holds ${device.quarantined} corrupt records awaiting repair`,
    );
  return problems;
}
