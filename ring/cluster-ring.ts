/**
 * Builds the ring of a live cluster, where failure domains take precedence over weights.
 *
 * 1. Split the replicas evenly over the regions, then by weight over machines, up to a limit.
 * 2. Pass those shares to the builder as weights, with each machine as one node in one zone.
 * 3. Rebalance until nothing moves. Several replicas of a partition may then differ from `old`;
 *    `waves.ts` moves them one at a time.
 */
import { sumOf } from '#common';
import { buildRing } from './builder.ts';
import type { RingDevice } from './device.ts';
import { largestGroup, machineOf, redundantDomainsMin } from './machines.ts';
import { Ring } from './placement.ts';
import type { RingSpec } from './spec.ts';
import { splitByWeight } from './targets.ts';

export interface ClusterRingOptions {
  /** With exactly two machines: the machine (`machineOf`) with a majority of every partition. */
  readonly majorityOn?: string | undefined;
  /** Equal for the devices of one drive. The drive matters where a machine has several replicas. */
  readonly driveOf?: ((id: number) => number) | undefined;
}

/** A machine's devices of positive weight. */
type Machine = readonly RingDevice[];

export function buildClusterRing(
  spec: RingSpec,
  old?: Ring,
  options: ClusterRingOptions = {},
): Ring {
  const weighted = spec.devices.filter(({ weight }) => weight > 0);
  const machines = [...Map.groupBy(weighted, machineOf).values()];
  const shares =
    weighted.length < spec.replicas ? undefined : sharesOf(machines, spec.replicas, options);
  const version = (old?.version ?? 0) + 1;
  if (shares === undefined) return new Ring({ ...rebalanceFully(spec, old), version });
  const devices = weightedByShares(spec.devices, shares, options);
  const overload = machines.length < redundantDomainsMin ? 0 : spec.overload;
  let built = rebalanceFully({ ...spec, devices, overload }, old);
  // The overload disperses over zones, which can crowd a machine that is alone in its zone.
  if (overload > 0 && mostOnOneMachine(built) > machineLimit(machines, spec.replicas))
    built = rebalanceFully({ ...spec, devices, overload: 0 }, old);
  const byId = new Map(spec.devices.map((device) => [device.id, device]));
  return new Ring({ ...built, devices: built.devices.map((_, id) => byId.get(id)), version });
}

/** Average replicas of a partition per machine; undefined where the weights alone decide. */
function sharesOf(
  machines: readonly Machine[],
  replicas: number,
  { majorityOn }: ClusterRingOptions,
): Map<Machine, number> | undefined {
  if (machines.length >= redundantDomainsMin) return dispersedShares(machines, replicas);
  const main = machines.find((machine) => machine.some((one) => machineOf(one) === majorityOn));
  const spare = machines.find((machine) => machine !== main);
  if (main === undefined || spare === undefined) return undefined;
  const majority = Math.min(replicas, Math.floor(replicas / 2) + 1);
  const share = Math.min(main.length, Math.max(majority, replicas - spare.length));
  return new Map([
    [main, share],
    [spare, replicas - share],
  ]);
}

function dispersedShares(machines: readonly Machine[], replicas: number): Map<Machine, number> {
  const limit = machineLimit(machines, replicas);
  const capacityOf = (machine: Machine) => Math.min(limit, machine.length);
  const regions = [...Map.groupBy(machines, ([device]) => device?.region).values()];
  const capacities = regions.map((region) => sumOf(region.map(capacityOf)));
  const regionLimit = lowestLimit(capacities, replicas);
  const claims = regions.map((region, at) => ({
    weight: weightOf(region.flat()),
    least: Math.min(capacities[at] ?? 0, regionLimit - 1),
    most: Math.min(capacities[at] ?? 0, regionLimit),
  }));
  const ofRegions = splitByWeight(claims, replicas);
  return new Map(
    regions.flatMap((region, at) => {
      const machineClaims = region.map((one) => ({
        weight: weightOf(one),
        least: 0,
        most: capacityOf(one),
      }));
      const shares = splitByWeight(machineClaims, ofRegions[at] ?? 0);
      return region.map((machine, index) => [machine, shares[index] ?? 0] as const);
    }),
  );
}

function machineLimit(machines: readonly Machine[], replicas: number): number {
  return lowestLimit(
    machines.map(({ length }) => length),
    replicas,
  );
}

/** The lowest limit per domain at which domains of these sizes hold all replicas. */
export function lowestLimit(capacities: readonly number[], replicas: number): number {
  let limit = 1;
  while (sumOf(capacities.map((capacity) => Math.min(capacity, limit))) < replicas) limit += 1;
  return limit;
}

function weightedByShares(
  devices: readonly RingDevice[],
  shares: ReadonlyMap<Machine, number>,
  { driveOf = (id) => id }: ClusterRingOptions,
): RingDevice[] {
  const adjusted = new Map<number, RingDevice>();
  for (const [machine, share] of shares) {
    const [first] = machine;
    if (first === undefined) continue;
    const drives = [...Map.groupBy(machine, ({ id }) => driveOf(id)).values()];
    const isByDrive = shares.size < redundantDomainsMin && share > 1 && isShared(drives);
    // A machine whose devices name several zones becomes a zone of its own.
    const hasZone = !isByDrive && machine.every((one) => one.zone === first.zone);
    const location = { region: first.region, zone: hasZone ? first.zone : -1 - first.id };
    for (const [at, [node, part]] of [
      ...splitOver(isByDrive ? drives : [machine], share),
    ].entries()) {
      const claims = node.map(({ weight }) => ({ weight, least: 0, most: 1 }));
      const weights = splitByWeight(claims, part);
      const ip = isByDrive ? `${machineOf(first)} ${at}` : machineOf(first);
      for (const [index, device] of node.entries())
        adjusted.set(device.id, { ...device, ...location, ip, weight: weights[index] ?? 0 });
    }
  }
  return devices.map((device) => adjusted.get(device.id) ?? device);
}

const isShared = (drives: readonly Machine[]): boolean =>
  drives.length > 1 && drives.some(({ length }) => length > 1);

/** Splits by weight, but with as few replicas in one group as possible. */
function splitOver(groups: readonly Machine[], replicas: number): Map<Machine, number> {
  if (groups.length === 1) return new Map(groups.map((group) => [group, replicas]));
  const limit = machineLimit(groups, replicas);
  const claims = groups.map((one) => ({
    weight: weightOf(one),
    least: 0,
    most: Math.min(limit, one.length),
  }));
  const shares = splitByWeight(claims, replicas);
  return new Map(groups.map((group, at) => [group, shares[at] ?? 0]));
}

/** One build moves at most one replica of a partition. */
export function rebalanceFully(spec: RingSpec, old: Ring | undefined): Ring {
  let built = buildRing(spec, old);
  for (let round = 0; round < 2 * spec.replicas && built.replicasMoved > 0; round++)
    built = buildRing(spec, built.ring);
  return built.ring;
}

function mostOnOneMachine(ring: Ring): number {
  let most = 0;
  for (let partition = 0; partition < ring.partitionCount; partition++)
    most = Math.max(most, largestGroup(ring.primaries(partition).map(machineOf)));
  return most;
}

const weightOf = (devices: Machine): number => sumOf(devices.map(({ weight }) => weight));
