/**
 * The ring that a set of members should have. Of two machines the first keeps a majority of every
 * partition, so the second may fail.
 */

import { sumOf } from '#common';
import { type Growth, machineOf, type Ring, type RingDevice } from '#ring';
import { deviceName } from '../folder/device-name.ts';
import { weightedDevices } from '../ring/code-width.ts';
import type { DriveOf } from '../ring/hardware.ts';
import { buildForHardware, memberOverload } from '../ring/ring-plan.ts';
import type { MemberEntry } from './cluster-record.ts';

export interface FormOptions {
  /** The current placement of the replicas. */
  readonly ring: Ring;
  /** The source of devices, weights and replica count: a running change's target, or `ring`. */
  readonly goal: Ring;
  /** The members that stay, in order of joining. */
  readonly members: readonly MemberEntry[];
  readonly leaving: ReadonlySet<number>;
  /** Whether so few devices would put two fragments of a stored blob on one device. */
  isTooNarrow?(devices: number): boolean;
  portOf(member: MemberEntry): number;
  readonly driveOf?: DriveOf | undefined;
  readonly growth?: Growth | undefined;
}

const replicasMin = 3;
const gib = 2 ** 30;
/** Undefined if there are too few devices for all replicas, or to survive a spare's loss. */
export function formRing(options: FormOptions): Ring | undefined {
  const { ring, goal, members, leaving } = options;
  const remaining = goal.devices.flatMap((one) =>
    one === undefined || leaving.has(one.id) ? [] : one,
  );
  const devices = weighted(options, remaining);
  const used = devices.filter(({ weight }) => weight > 0);
  const machines = new Set(used.map(machineOf)).size;
  const replicas =
    machines === 1
      ? Math.min(goal.replicaCount, used.length)
      : Math.max(goal.replicaCount, replicasMin);
  const first = used.filter(({ id }) => owns(members[0], id));
  if (used.length < replicas || (machines === 2 && 2 * first.length <= replicas)) return undefined;
  if (used.length < weightedDevices(ring) && options.isTooNarrow?.(used.length)) return undefined;
  const { partPower } = ring;
  const spec = { partPower, replicas, overload: memberOverload, minPartHours: 0, seed: 0, devices };
  const { driveOf, growth } = options;
  return buildForHardware(spec, ring, { majorityOn: first.map(machineOf)[0], driveOf, growth });
}

const owns = (member: MemberEntry | undefined, id: number) =>
  member?.devices.some((one) => one.id === id) === true;

/**
 * Omits the devices that have left the ring. The first member has devices in the ring before it is
 * placed, and the ring has no slot yet for those that wait for their weight.
 */
export function keptDevices(
  { devices, isPlaced }: MemberEntry,
  ring: Ring,
): MemberEntry['devices'] {
  const inRing = devices.filter(({ id }) => ring.devices[id] !== undefined);
  if (isPlaced) return inRing;
  if (inRing.length === 0) return devices;
  return [...inRing, ...devices.filter(({ id }) => id >= ring.devices.length)];
}

/**
 * A weight is a size in GiB. Where an operator has chosen other weights, new devices get the same
 * weight per byte.
 */
function weighted(
  { goal, members, leaving, portOf }: FormOptions,
  remaining: readonly RingDevice[],
): RingDevice[] {
  const devices = new Map(remaining.map((device) => [device.id, device]));
  const weightOf = ({ id }: { readonly id: number }) => devices.get(id)?.weight ?? 0;
  const hasStorageNodes = remaining.some(({ id }) => !members.some((member) => owns(member, id)));
  const models = members
    .flatMap((member) => (member.isPlaced || hasStorageNodes ? member.devices : []))
    .filter((one) => weightOf(one) > 0);
  const modelBytes = sumOf(models.map(({ sizeBytes }) => sizeBytes));
  const perByte = modelBytes > 0 ? sumOf(models.map(weightOf)) / modelBytes : 1 / gib;
  for (const member of members) {
    const { host: ip, region, zone } = member;
    const port = portOf(member);
    const location = { region, zone, ip, port, replicationIp: ip, replicationPort: port };
    for (const { id, sizeBytes } of keptDevices(member, goal)) {
      if (leaving.has(id)) continue;
      const known = devices.get(id);
      if (member.isPlaced) {
        // The device's disk may have moved here from another member.
        if (known) devices.set(id, { ...known, ...location });
        continue;
      }
      const keepsWeight = known !== undefined && (hasStorageNodes || known.weight === 0);
      const weight = keepsWeight ? known.weight : Number((sizeBytes * perByte).toPrecision(4));
      devices.set(id, { meta: '', ...known, id, device: deviceName(id), weight, ...location });
    }
  }
  return [...devices.values()];
}
