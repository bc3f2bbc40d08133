/**
 * Judges what the devices that are down or empty mean for the stored data. `status`, `disk`,
 * `ring apply`, `node remove` and `recover` all ask here, so they cannot disagree. Pure.
 */

import type { Code } from '#quorum';
import { JointRing, type RingDevice, type RingView, removedMark } from '#ring';
import { advice } from '../advice/advice.ts';
import type { ClusterMap } from '../cluster-map.ts';
import { deviceName } from '../folder/device-name.ts';
import { removedDevices } from '../removed-devices.ts';
import { weightedDevices } from '../ring/code-width.ts';
import { type FailureDomain, failureDomains, placeInRing } from '../ring/failure-domains.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import type { DeviceCondition, RingDeviceStatus } from './cloud-status.ts';

/** Ring IDs. */
type Devices = ReadonlySet<number>;

export interface Damage {
  /** Down, failed, stopped or removed. */
  readonly away: Devices;
  /** In service, but without a vote until they are refilled. */
  readonly refilling: Devices;
  /** The devices of `refilling` that have an earlier state of their data. */
  readonly rolledBack: Devices;
  /** Refilled with their replicas, but not yet with their fragments. */
  readonly rebuilding?: Devices;
  readonly codes: readonly Code[];
  /** All replicas had every write that was acknowledged before this time. */
  readonly comparedUs?: number | undefined;
}

export interface LossVerdict {
  readonly partitions: number;
  /** Partitions that regain no quorum unless a device returns or the loss is accepted. */
  readonly blocked: number;
  /** Refilling devices that have too few replicas to copy from. */
  readonly blockedRefills: Devices;
  /** Partitions whose acknowledged writes may all be on damaged devices. */
  readonly atRisk: number;
  /** The partitions of `atRisk` that have no replica left, not even an outdated replica. */
  readonly withoutReplica: number;
  /** Rolled-back devices that hold the last replica of some partition. */
  readonly lastResorts: Devices;
  /** Codes such as `4+2`, of which objects may have too few fragments left. */
  readonly erasureCodes: readonly string[];
  /** The devices that are away cannot be given up without `pileus recover --accept-loss`. */
  readonly needsRecovery: boolean;
}

export const isAway = (device: RingDeviceStatus | undefined): boolean =>
  device === undefined ||
  device.state === 'failed' ||
  device.state === 'closed' ||
  device.removed === true;

export function damageOf(
  devices: ReadonlyMap<number, RingDeviceStatus>,
  codes: readonly Code[],
): Damage {
  const those = (matches: (device: RingDeviceStatus) => boolean) =>
    new Set([...devices].flatMap(([id, device]) => (matches(device) ? id : [])));
  return {
    away: those(isAway),
    refilling: those((one) => !isAway(one) && one.refilled !== undefined),
    rolledBack: those((one) => !isAway(one) && one.refilled?.rolledBack === true),
    rebuilding: those((one) => one.lacksFragments === true),
    codes,
  };
}

/** The damage if these devices were given up too. */
export function withAway(damage: Damage, ids: Iterable<number>): Damage {
  const away = new Set([...damage.away, ...ids]);
  const [refilling, rolledBack] = [damage.refilling, damage.rolledBack];
  return {
    ...damage,
    away,
    refilling: without(refilling, away),
    rolledBack: without(rolledBack, away),
  };
}

/** The damage if these machines were given up too, whether their devices respond or not. */
export function withoutMachines(damage: Damage, map: ClusterMap, names: readonly string[]): Damage {
  const nodes = map.nodes.filter(({ name }) => names.includes(name));
  const ids = nodes.flatMap(({ devices }) => devices);
  const isInRing = (id: number) => (map.next ?? map.ring).devices[id] !== undefined;
  return withAway(damage, [...ids.filter(isInRing), ...removedDevices(map)]);
}

export function judgeLoss(view: RingView, damage: Damage): LossVerdict {
  const { away, refilling, rolledBack, rebuilding = [] } = damage;
  // During a wave the arriving devices may be empty, and the former owners have every write.
  const ring = ringBeforeWave(view);
  const exposure = exposureOf(ring);
  const damaged = new Set([...away, ...refilling]);
  const blockedRefills = exposure.withoutSources(refilling, damaged);
  const absent = new Set([...away, ...blockedRefills]);
  const blocked = Math.max(exposure.withoutQuorum(absent), exposureOf(view).withoutQuorum(absent));
  const erasureCodes = codesAtRisk(ring, new Set([...damaged, ...rebuilding]), damage.codes);
  const isAnyExpected = [...away].some((id) => ring.devices[id]?.meta !== removedMark);
  return {
    partitions: view.partitionCount,
    blocked,
    blockedRefills,
    atRisk: exposure.withMajorityOn(damaged),
    withoutReplica: exposure.withAllOn(without(damaged, rolledBack)),
    lastResorts: exposure.ownersOfAllOn(rolledBack, damaged),
    erasureCodes,
    needsRecovery: blocked > 0 || (isAnyExpected && erasureCodes.length > 0),
  };
}

/**
 * Why the devices that are away cannot simply be removed. A removal abandons the running wave, so
 * that wave does not count.
 */
export function findRemovalRisk(view: RingView, damage: Damage): string | undefined {
  const { blocked, partitions, erasureCodes, needsRecovery } = judgeLoss(
    ringBeforeWave(view),
    damage,
  );
  if (!needsRecovery) return undefined;
  return blocked > 0
    ? `${blocked} of ${partitions} partitions have no majority`
    : `objects with the erasure code ${erasureCodes.join(' or ')} may have too few fragments`;
}

/** One line for each kind of data that may be missing. Empty if nothing can be missing. */
export function describeLoss(verdict: LossVerdict, { comparedUs }: Damage): string[] {
  const { partitions, atRisk, withoutReplica, lastResorts, erasureCodes } = verdict;
  const share = (count: number) =>
    `${count} of ${partitions} ring partitions (${Math.ceil((100 * count) / partitions)} %)`;
  const since =
    comparedUs === undefined
      ? 'It is not known when all replicas were last compared'
      : `Everything written before ${new Date(comparedUs / 1000).toISOString()} had reached it`;
  return [
    withoutReplica > 0 &&
      `all objects and volume data in ${share(withoutReplica)}, which have no replica left. Large objects and volumes are spread over all partitions, so any of them may be affected`,
    atRisk > withoutReplica &&
      `writes and deletions that had not reached the last replica of ${share(atRisk - withoutReplica)}, if any${lastResorts.size > 0 ? '' : `. ${since}`}`,
    lastResorts.size > 0 &&
      `changes since the snapshot to which ${namesOf(lastResorts).join(', ')} went back, where no other replica is left. Deleted objects may reappear`,
    erasureCodes.length > 0 &&
      `objects with the erasure code ${erasureCodes.join(' or ')} that have too few fragments left, if any: pileus verify names them`,
  ].filter((line) => line !== false);
}

/** What could still return: single devices, and whole machines unless they are `running`. */
export function namesOfAway(
  map: ClusterMap,
  { away }: Pick<Damage, 'away'>,
  running: ReadonlySet<string> = new Set(),
): string[] {
  const ids = without(away, new Set(removedDevices(map)));
  const isInRing = (id: number) => (map.next ?? map.ring).devices[id] !== undefined;
  const machines = map.nodes.filter(({ name, devices }) => {
    if (running.has(name)) return false;
    const inRing = devices.filter(isInRing);
    return inRing.some((id) => ids.has(id)) && inRing.every((id) => away.has(id));
  });
  const single = without(ids, new Set(machines.flatMap(({ devices }) => devices)));
  return [...machines.map(({ name }) => name), ...namesOf(single)];
}

export const recoveryRemedy = (missing: readonly string[]): string =>
  `${missing.length === 0 ? '' : `bring back ${missing.join(', ')}. If that is impossible, `}${advice('recover', {})}`;

/**
 * Devices in these conditions have all their data, and return by themselves or with `pileus disk
 * start`.
 */
const returning: ReadonlySet<DeviceCondition> = new Set([
  'opening',
  'rebuilding-index',
  'slow',
  'stopped',
]);

/** The remedy that loses nothing, if the devices that are expected back would suffice. */
export function findLosslessRemedy(
  view: RingView,
  damage: Damage,
  devices: readonly RingDeviceStatus[],
): string | undefined {
  const names = devices.flatMap(({ name, condition }) => (returning.has(condition) ? name : []));
  const back = new Set([...damage.away].filter((id) => names.includes(deviceName(id))));
  if (back.size === 0) return undefined;
  if (judgeLoss(view, { ...damage, away: without(damage.away, back) }).needsRecovery)
    return undefined;
  return `bring back ${namesOf(back).join(', ')}`;
}

export const namesOf = (ids: Iterable<number>): string[] =>
  [...ids].sort((one, other) => one - other).map(deviceName);

const ringBeforeWave = (view: RingView): RingView =>
  view instanceof JointRing ? view.before : view;

const without = (ids: Devices, others: Devices): Devices =>
  new Set([...ids].filter((id) => !others.has(id)));

/**
 * Placement limits the fragments in one failure domain, which a sample of the stripes shows.
 * Devices of several domains may share a stripe that no sample has, so then their number decides.
 */
function codesAtRisk(ring: RingView, damaged: Devices, codes: readonly Code[]): string[] {
  if (damaged.size === 0) return [];
  const all = ring.devices.flatMap((one) => (one !== undefined && one.weight > 0 ? one : []));
  const lost = all.filter(({ id }) => damaged.has(id));
  const countOf = (devices: readonly RingDevice[], domain: FailureDomain) =>
    new Set(devices.map((device) => placeInRing(device)[domain])).size;
  const isOneDomain = failureDomains.some(
    (domain) => countOf(lost, domain) === 1 && countOf(all, domain) > 1,
  );
  const atRisk = codes.filter(
    (code) =>
      (!isOneDomain &&
        lost.length * Math.ceil((code.k + code.m) / weightedDevices(ring)) > code.m) ||
      exposureOf(ring).effectOn(code, { lost: damaged, missing: damaged }) === 'lost',
  );
  return [...new Set(atRisk.map(({ k, m }) => `${k}+${m}`))];
}
