/** The drives that hold several devices, and what `status` says about them. Pure. */
import { printable } from '#common';
import type { Ring, RingView } from '#ring';
import { advice } from '../advice/advice.ts';
import type { ClusterMap } from '../cluster-map.ts';
import { deviceName } from '../folder/device-name.ts';
import { type DeviceDisks, type DriveOf, drivesOf } from '../ring/hardware.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import { majorityMachineOf, targetOf } from '../ring/ring-plan.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import { type StorageState, storageConsequences } from './storage-loss.ts';

type Lines = ReadonlyMap<number, RingDeviceStatus>;

/** Planning a ring is too slow for every `status`. */
const verdicts = new WeakMap<Ring, { readonly key: string; readonly isAvoidable: boolean }>();

export const disksIn = (lines: Lines): DeviceDisks =>
  new Map(
    [...lines].map(([id, one]) => [
      id,
      { ...one, machine: one.node, disk: one.disk ?? one.lastDisk },
    ]),
  );

/** The ring IDs of the devices on each drive, or set of drives below one volume. */
export function driveGroupsOf(lines: Lines): number[][] {
  const driveOf = drivesOf(disksIn(lines));
  return [...Map.groupBy(lines.keys(), driveOf).values()];
}

export const sharedDrivesOf = (lines: Lines): string[][] =>
  driveGroupsOf(lines).flatMap((ids) => (ids.length > 1 ? [ids.map(deviceName)] : []));

/**
 * Folders whose drives are unknown may all be on one drive, like the shares of a server or a
 * laptop.
 */
export const hasUnknownDrives = (lines: Lines): boolean =>
  [...disksIn(lines).values()].some(({ disk }) => !disk?.drives.length);

export function diskLossOf(storage: StorageState, lines: Lines) {
  const losses = driveGroupsOf(lines)
    .map((ids) => storageConsequences(storage, { of: 'disk', devices: new Set(ids) }))
    .map((all) => all.filter(({ severity }) => severity !== 'degraded'))
    .filter((severe) => severe.length > 0);
  const worst = losses.find((all) => all.some(({ severity }) => severity === 'data-loss'));
  return {
    consequences: worst ?? losses[0] ?? [],
    survives: losses.length === 0 && !hasUnknownDrives(lines),
    keepsData: worst === undefined && !hasUnknownDrives(lines),
    isCrowded: crowdingOf(storage.view, driveGroupsOf(lines)) > 0,
    isUnknown: losses.length === 0 && hasUnknownDrives(lines),
  };
}

/** A line for each drive that holds two replicas of a partition. */
export function sharedDriveNotes(map: ClusterMap, lines: Lines): string[] {
  const { ring } = map;
  const groups = driveGroupsOf(lines).filter((ids) => crowdingOf(ring, [ids]) > 0);
  if (groups.length === 0) return [];
  const canMove = isAvoidable(map, groups, drivesOf(disksIn(lines)));
  return groups.map((ids) => {
    const { node = '', disk } = lines.get(ids[0] ?? 0) ?? {};
    const there = map.nodes.length > 0 ? ` on ${node}` : '';
    const drives = disk?.drives.map(({ path }) => path).join(', ') || disk?.mountPoint;
    const remedy = canMove ? advice('rebalance', {}) : advice('add-disk', { there });
    return printable(
      `Devices ${ids.map(deviceName).join(', ')}${there} are on one disk${drives ? ` (${drives})` : ''}, which holds several replicas of ${Math.ceil((100 * crowdingOf(ring, [ids])) / ring.partitionCount)} % of the data. To survive its loss, ${remedy}`,
    );
  });
}

const crowdingOf = (ring: RingView, groups: readonly (readonly number[])[]): number =>
  groups.reduce((sum, ids) => sum + exposureOf(ring).withSeveralOn(new Set(ids)), 0);

function isAvoidable(map: ClusterMap, groups: readonly number[][], driveOf: DriveOf): boolean {
  const { ring } = map;
  const used = ring.devices.flatMap((one) => (one !== undefined && one.weight > 0 ? one.id : []));
  if (new Set(used.map(driveOf)).size === 1 || used.length < ring.replicaCount) return false;
  const key = JSON.stringify(groups);
  const known = verdicts.get(ring);
  if (known?.key === key) return known.isAvoidable;
  const hardware = { majorityOn: majorityMachineOf(map), driveOf };
  const target = targetOf(ring, { weights: {}, remove: [] }, hardware);
  const verdict = { key, isAvoidable: crowdingOf(target, groups) < crowdingOf(ring, groups) };
  verdicts.set(ring, verdict);
  return verdict.isAvoidable;
}
