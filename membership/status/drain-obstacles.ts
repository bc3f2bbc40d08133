/**
 * Whether the other devices can take the replicas and fragments of the devices that leave. Pure.
 */

import { sumOf } from '#common';
import { renderBytes } from '#common/amounts';
import type { Code } from '#quorum';
import {
  alignedWith,
  buildClusterRing,
  diskClasses,
  type Growth,
  growRing,
  halvesOf,
  machineOf,
  type Ring,
  type RingDevice,
  redundantDomainsMin,
} from '#ring';
import { deviceName } from '../folder/device-name.ts';
import { weightedDevices } from '../ring/code-width.ts';
import { domainsOf, nodesByDevice } from '../ring/failure-domains.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import { fileSystemsOf, fullPercentMax, isOverfilled } from '../ring/space.ts';
import { judgeChange, type RingChangeCase } from './survival.ts';

/** By ring ID. */
export type Weights = Readonly<Record<number, number>>;

export interface ChangingRings {
  readonly ring: Ring;
  readonly goal: Ring;
  readonly growth?: Growth | undefined;
}

/** As when members join: spreading over zones comes before balance. */
const overload = 10;

const devicesOf = (ring: Ring, weights: Weights): RingDevice[] =>
  ring.devices.flatMap((one) => (one ? { ...one, weight: weights[one.id] ?? one.weight } : []));

/** `goal` with other weights, and with as few moves from `ring` as possible. */
export function reweigh({ ring, goal, growth }: ChangingRings, weights: Weights): Ring {
  const { partPower, replicaCount: replicas } = goal;
  const devices = devicesOf(goal, weights);
  const spec = { partPower, replicas, overload, minPartHours: 0, seed: 0, devices };
  return growRing({ spec, old: alignedWith(ring, goal), growth }, buildClusterRing);
}

/** With fewer than three machines left, the next join would move the data again. */
export function findDrainObstacle(ring: Ring, weights: Weights): string | undefined {
  const left = devicesOf(ring, weights).filter(({ weight }) => weight > 0);
  const machines = new Set(left.map(machineOf)).size;
  if (machines < redundantDomainsMin)
    return `the replicas need ${redundantDomainsMin} machines, and ${machines} would remain`;
  return left.length < ring.replicaCount
    ? `the replicas need ${Math.ceil(ring.replicaCount)} devices, and ${left.length} would remain`
    : undefined;
}

/** Why the ring should keep the working devices that `after` lacks. */
export function findRetirementObstacle(change: RingChangeCase): string | undefined {
  const { before: ring, after: target, sites } = change;
  const drivesIn = ({ devices }: Ring) =>
    domainsOf({ devices: devices.filter((one) => one?.weight) }, sites).disk.length;
  const [needed, left] = [Math.min(drivesIn(ring), Math.ceil(ring.replicaCount)), drivesIn(target)];
  if (left < needed) return `the replicas need ${needed} disks, and ${left} would remain`;
  return findWidthObstacle(change) ?? judgeChange(change).lowers ?? findSpaceObstacle(change);
}

export function findWidthObstacle({
  before: ring,
  after: target,
  codes,
}: RingChangeCase): string | undefined {
  const [before, after] = [weightedDevices(ring), weightedDevices(target)];
  const wide = codes.find(({ k, m }) => after < Math.min(k + m, before));
  return (
    wide &&
    `the erasure code ${wide.k}+${wide.m} needs ${wide.k + wide.m} devices, and ${after} would remain`
  );
}

/** A wave that fills a device cannot end. The estimate scales up what the others store. */
export function findSpaceObstacle(change: RingChangeCase): string | undefined {
  const { before: ring, after: target, sites, codes } = change;
  const living = [...sites.disks].filter(
    ([, { usedBytes, freeBytes }]) => usedBytes + freeBytes > 0,
  );
  // The data may all be replicated, or all be of one code.
  const tables = [
    ...diskClasses.map((name) => [ring, target].map((one) => sharesOf(halvesOf(one)[name]))),
    ...codes.map((code) => [ring, target].map((one) => sharesOf(one, code))),
  ];
  // New bulk partitions are empty.
  if (ring.classes === undefined) tables.splice(1, 1);
  const estimates = tables.map(([before = new Map(), after = new Map()]) => {
    const holders = living.filter(([id]) => before.has(id));
    const totalBytes =
      sumOf(holders.map(([, { usedBytes }]) => usedBytes)) /
      sumOf(holders.map(([id]) => before.get(id) ?? 0));
    return (id: number) => totalBytes * ((after.get(id) ?? 0) - (before.get(id) ?? 0));
  });
  for (const fileSystem of fileSystemsOf(sites.disks)) {
    const { ids } = fileSystem;
    const arriving = sumOf(ids.map((id) => Math.max(0, ...estimates.map((of) => of(id)))));
    if (!isOverfilled(fileSystem, arriving)) continue;
    const node = nodesByDevice(sites.nodes).get(ids[0] ?? -1)?.name ?? 'controller';
    return `${ids.map(deviceName).join(', ')} on ${node} would receive ${renderBytes(Math.round(arriving))} and be more than ${fullPercentMax} % full`;
  }
  return undefined;
}

const sharesOf = (ring: Ring, code?: Code) =>
  code === undefined ? exposureOf(ring).replicaShares() : exposureOf(ring).fragmentShares(code);
