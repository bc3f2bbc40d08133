/** Turns a requested ring change into a target ring and a plan of moves. */

import { Failure, sumOf } from '#common';
import type { Replicator } from '#replicator';
import {
  alignedWith,
  buildClusterRing,
  classOf,
  countWaves,
  type DiskClass,
  diskClasses,
  type Growth,
  growRing,
  halvesOf,
  type Moves,
  machineOf,
  measureRing,
  newMark,
  planFragmentMoves,
  planMoves,
  type Ring,
  type RingDevice,
  type RingSpec,
  rebalanceFully,
} from '#ring';
import type { RingChangeRequest, RingPlan } from '../call-types.ts';
import type { ClusterMap } from '../cluster-map.ts';
import { widthOf } from './code-width.ts';
import { withDriveZones } from './drive-zones.ts';
import type { DeviceDisks, DriveOf } from './hardware.ts';
import { exposureOf } from './ring-exposure.ts';
import { balancingShare, findShortage } from './space.ts';
import type { UnhealthyDevices } from './unhealthy-devices.ts';

/** Spreading over zones comes before balance. */
export const memberOverload = 10;

export interface PlanParts {
  readonly ring: Ring;
  readonly target: Ring;
  readonly replicator: Pick<Replicator, 'measure' | 'status'>;
  readonly nodeOf: (device: number) => string;
  /** Devices that are unreachable or being refilled. */
  readonly unhealthy: UnhealthyDevices;
  /** Without the disks, the plan does not say whether the change fits. */
  readonly disks?: DeviceDisks;
  /** The operator named no weight, so a disk may get less than its share if that does not fit. */
  readonly mayFallShort?: boolean;
  readonly policiesUnusable?: readonly string[];
  readonly partitionsMax: number;
  readonly bytesPerSecond: number;
}

export interface Hardware {
  /** The first member, if there are members: see `buildClusterRing`. */
  readonly majorityOn?: string | undefined;
  readonly driveOf?: DriveOf | undefined;
  /** If absent, the ring gets no further fragment table or partition. */
  readonly growth?: Growth | undefined;
}

export function majorityMachineOf({ members, nodes }: ClusterMap): string | undefined {
  const first = nodes.find(({ name }) => name === members?.[0]?.name);
  return first && machineOf({ ip: first.host, port: first.port });
}

/** The requested ring, with as few moves as possible from the ring that a change has `reached`. */
export function targetOf(
  ring: Ring,
  request: RingChangeRequest,
  hardware: Hardware = {},
  reached = ring,
): Ring {
  const present = ring.devices.filter((device) => device !== undefined);
  for (const name of [
    ...Object.keys({ ...request.weights, ...request.classes }),
    ...request.remove,
  ])
    if (!present.some(({ device }) => device === name)) {
      const message = `The ring has no device ${name}. List devices with \`pileus status\``;
      throw new Failure('missing', 'no-such-device', message);
    }
  const devices: RingDevice[] = present
    .filter(({ device }) => !request.remove.includes(device))
    .map((device) => withChosenClass(device, request.classes?.[device.device]))
    .map((device) => {
      const weight = request.weights[device.device];
      if (weight === undefined) return device;
      return { ...device, weight, meta: device.meta === newMark ? '' : device.meta };
    });
  const replicas = typeof request.replicas === 'number' ? request.replicas : ring.replicaCount;
  const filled = devices.filter(({ weight }) => weight > 0).length;
  if (filled < replicas) {
    const message =
      'Each replica needs its own device. Add disks, or keep fewer replicas with `pileus ring apply --replicas N`';
    throw new Failure('invalid', 'too-few-devices', message, {
      facts: { replicas, devices: filled },
    });
  }
  const { partPower } = ring;
  const { overload = hardware.majorityOn === undefined ? 0 : memberOverload } = request;
  const spec = { partPower, replicas, overload, minPartHours: 0, seed: 0, devices };
  return buildForHardware(spec, alignedWith(reached, ring), hardware);
}

function withChosenClass(device: RingDevice, choice: DiskClass | 'auto' | undefined): RingDevice {
  if (choice === undefined) return device;
  return { ...device, chosenClass: choice === 'auto' ? undefined : choice };
}

/** Two replicas share a drive only if there are too few drives, whatever the weights say. */
export function buildForHardware(spec: RingSpec, old: Ring | undefined, hardware: Hardware): Ring {
  const { majorityOn, driveOf, growth } = hardware;
  const devices = driveOf && withDriveZones(spec.devices, spec.replicas, driveOf);
  const build = (sized: RingSpec, base: Ring | undefined) =>
    devices === undefined
      ? buildClusterRing(sized, base, { majorityOn, driveOf })
      : rebalanceFully({ ...sized, overload: Number.POSITIVE_INFINITY }, base);
  const zoned = { ...spec, devices: devices ?? spec.devices };
  if (old === undefined) return build(zoned, old);
  return growRing({ spec: zoned, old, growth, majorityOn, driveOf }, build);
}

/** The moves of the replicas, and then the moves for each stored code's width. */
export function movesByTable(
  replicator: Pick<Replicator, 'status'>,
  { ring, target }: Pick<PlanParts, 'ring' | 'target'>,
): (Moves & { readonly width?: number })[] {
  const before = alignedWith(ring, target);
  const widths = new Set(replicator.status().fragments.codes.map(widthOf));
  for (const { rows } of target.tables) widths.add(rows.length);
  return [
    planMoves(before, target),
    ...[...widths].map((width) => ({ ...planFragmentMoves(before, target, width), width })),
  ];
}

export async function planRing(parts: PlanParts): Promise<RingPlan> {
  const { target, replicator, partitionsMax, bytesPerSecond, disks, mayFallShort } = parts;
  const ring = alignedWith(parts.ring, target);
  const moves = planMoves(ring, target);
  const tables = movesByTable(replicator, { ring, target });
  const sums: Sums = {
    bytes: 0,
    assigned: new Map(),
    arriving: new Map(),
    leaving: new Map(),
    links: new Map(),
  };
  for (const { width, ...table } of tables) {
    const { partPower, classes } = ring;
    const what = { partitions: [...new Set(table.partitions)], partPower, classes, width };
    addMoves(sums, { ...parts, ring }, { ...table, width, sizes: await replicator.measure(what) });
  }
  const shareOf = (one: Ring, id: number) =>
    (exposureOf(one).replicaShares().get(id) ?? 0) / one.replicaCount;
  const changed = [...new Set([...sums.arriving.keys(), ...sums.leaving.keys()])];
  const owners = Math.ceil(Math.max(ring.replicaCount, target.replicaCount));
  const whileMoving = owners + (ring.replicaCount === target.replicaCount ? 1 : 0);
  return {
    replicas_moved: moves.to.length,
    fragments_moved: sumOf(tables.map(({ to }) => to.length)) - moves.to.length,
    partitions_touched: moves.partitionsTouched,
    partitions: ring.partitionCount,
    classes: classPlanOf(ring, target),
    bytes: sums.bytes,
    lacks:
      disks &&
      findShortage(sums, disks, (id) =>
        mayFallShort ? balancingShare({ current: ring, target, disks }, id) : 0,
      ),
    bytes_per_second: bytesPerSecond,
    seconds: Math.ceil(sums.bytes / bytesPerSecond),
    waves: countWaves(ring, target, { partitionsMax }),
    balance_before: measureRing(ring).balance,
    balance_after: measureRing(target).balance,
    devices: changed
      .sort((one, other) => one - other)
      .map((id) => {
        const { device, region, zone } = target.devices[id] ?? ring.device(id);
        return {
          device,
          node: parts.nodeOf(id),
          region,
          zone,
          weight: target.devices[id]?.weight ?? 0,
          share_before: shareOf(ring, id),
          share_after: shareOf(target, id),
          arriving_bytes: sums.arriving.get(id) ?? 0,
          leaving_bytes: sums.leaving.get(id) ?? 0,
        };
      }),
    links: [...sums.links].map(([name, bytes]) => {
      const [from = '', to = ''] = name.split(' ');
      return { from, to, bytes };
    }),
    exposure: {
      in_motion_max: moves.to.length === 0 ? 0 : 1,
      majority_while_moving: Math.floor(whileMoving / 2) + 1,
      owners_while_moving: whileMoving,
      short_of_copies: exposureOf(ring).withReplicaOn(new Set(parts.unhealthy.keys())),
      unwell: [...parts.unhealthy.values()],
      needed: neededNodes(target, parts.nodeOf),
      policies_unusable: parts.policiesUnusable ?? [],
    },
  };
}

function classPlanOf(ring: Ring, target: Ring): RingPlan['classes'] {
  const classes = diskClasses.map((name) => ({
    name,
    devices: target.devices.flatMap((one) =>
      one?.weight && classOf(one) === name ? one.device : [],
    ),
    used_before: ring.classes?.includes(name) === true,
    used: target.classes?.includes(name) === true,
  }));
  const isOfNote = classes.every(({ devices }) => devices.length > 0) || ring.classes?.length;
  return isOfNote ? classes : undefined;
}

interface Sums {
  bytes: number;
  readonly assigned: Map<number, number>;
  readonly arriving: Map<number, number>;
  readonly leaving: Map<number, number>;
  readonly links: Map<string, number>;
}

function addMoves(
  sums: Sums,
  { ring, nodeOf, unhealthy }: PlanParts,
  moves: Moves & {
    readonly width: number | undefined;
    readonly sizes: ReadonlyMap<number, number>;
  },
): void {
  const add = <K>(map: Map<K, number>, key: K, bytes: number) =>
    map.set(key, (map.get(key) ?? 0) + bytes);
  const { width, sizes } = moves;
  const count = 2 ** ring.partPower;
  // Ordinary and bulk partitions differ in size.
  for (const [at, name] of diskClasses.entries()) {
    const exposure = exposureOf(halvesOf(ring)[name]);
    const shares =
      width === undefined
        ? exposure.replicaShares()
        : exposure.fragmentShares({ k: 1, m: width - 1 });
    const own = [...sizes].flatMap(([one, bytes]) => (Math.floor(one / count) === at ? bytes : []));
    const rowBytes = (sumOf(own) / Math.max(1, own.length)) * count;
    for (const [id, share] of shares) add(sums.assigned, id, share * rowBytes);
  }
  for (const [at, partition] of moves.partitions.entries()) {
    const bytes = sizes.get(partition) ?? 0;
    const target = moves.to[at] as number;
    const leaver = moves.from[at] as number;
    sums.bytes += bytes;
    add(sums.arriving, target, bytes);
    if (leaver >= 0) add(sums.leaving, leaver, bytes);
    // A replica is copied from the first healthy owner, and a fragment from its former owner.
    const owners = ring.primaries(partition).map(({ id }) => id);
    const sources = width === undefined ? owners : [leaver, ...owners];
    const source = sources.find((id) => !unhealthy.has(id));
    if (source !== undefined && bytes > 0)
      add(sums.links, `${nodeOf(source)} ${nodeOf(target)}`, bytes);
  }
}

function neededNodes(ring: Ring, nodeOf: PlanParts['nodeOf']): RingPlan['exposure']['needed'] {
  const ids = ring.devices.flatMap((one) => (one?.weight ? one.id : []));
  const nodes = Map.groupBy(ids, (id) => nodeOf(id));
  // With one machine there is no choice.
  if (nodes.size < 2) return [];
  return [...nodes]
    .map(([node, own]) => ({ node, partitions: exposureOf(ring).withoutQuorum(new Set(own)) }))
    .filter(({ partitions }) => partitions > 0);
}
