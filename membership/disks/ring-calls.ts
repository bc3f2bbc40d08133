/** The calls behind `pileus ring`. */
import { Failure } from '#common';
import type { Code } from '#quorum';
import type { Replicator } from '#replicator';
import { encodeRingFile, type Growth, Ring } from '#ring';
import type { DeviceService } from '#wire';
import type { MembershipArguments, MembershipHandlers } from '../call-table.ts';
import type { RingChangeRequest, RingPlan } from '../call-types.ts';
import type { DeviceIds } from '../device-ids.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import { deviceName } from '../folder/device-name.ts';
import { linkDevice } from '../folder/link-device.ts';
import { type Membership, nodeName } from '../membership.ts';
import { removedDevices } from '../removed-devices.ts';
import { knowsClasses, surveyClasses } from '../ring/class-survey.ts';
import {
  bucketCodes,
  type CodeSources,
  checkShrink,
  codesInUse,
  findGrowth,
  policiesLost,
  weightedDevices,
} from '../ring/code-width.ts';
import type { Sites } from '../ring/failure-domains.ts';
import { type DeviceDisks, drivesOf, surveyDisks } from '../ring/hardware.ts';
import { isNewDevice, newDevice, newWeights } from '../ring/new-devices.ts';
import { type RingChange, ringChangeRunning } from '../ring/ring-change.ts';
import { majorityMachineOf, planRing, targetOf } from '../ring/ring-plan.ts';
import { findUnhealthy } from '../ring/unhealthy-devices.ts';
import { findRetirementObstacle } from '../status/drain-obstacles.ts';
import { judgeChange, type RingChangeCase } from '../status/survival.ts';
import { checkAddedFolders } from './add-disks.ts';
import { withReplicas } from './choose-replicas.ts';
import { checkMayRemove } from './loss-recovery.ts';

export interface RingCallsParts extends CodeSources {
  readonly folder: DataFolder;
  readonly membership: Membership;
  readonly deviceIds: DeviceIds;
  readonly change: RingChange;
  readonly replicator: Replicator;
  readonly partitionsMax: number;
  readonly bytesPerSecond: number;
  /** Opens a local device. Undefined in a process without devices. */
  readonly openDevice: ((id: number) => Promise<DeviceService>) | undefined;
}

export function ringCalls(parts: RingCallsParts): MembershipHandlers<'ring-'> {
  const { change } = parts;
  const progress = () => change.progress();
  return {
    'ring-plan': async (args) => (await planned(parts, args)).plan,
    'ring-apply': (args) => applyRing(parts, args),
    'ring-status': async () => progress(),
    'ring-pause': async () => {
      const changed = progress().state !== 'paused';
      change.pause();
      return { ...progress(), changed };
    },
    'ring-resume': async () => {
      const changed = progress().state === 'paused';
      change.resume();
      return { ...progress(), changed };
    },
    'ring-undo': async ({ force }) => {
      const origin = reachableOrigin(parts);
      await checkWidth(parts, origin);
      const ofBuckets = await bucketCodes(parts);
      const { membership } = parts;
      const sites = { nodes: membership.map.nodes, disks: await surveyDisks(membership) };
      // A recovery or a join may have redirected the change meanwhile.
      checkUnchanged(origin, reachableOrigin(parts));
      // Codes that were chosen during the change rely on its target.
      const [before, codes] = [change.finalRing(), codesInUse(parts, origin, ofBuckets)];
      judgeChange({ before, after: origin, sites, codes }).approve(force);
      const { followedDisks } = change.undo();
      if (followedDisks !== undefined) await setFollowsDisks(membership, followedDisks);
      return progress();
    },
    'ring-add-device': async (args) => addDevice(parts, args),
  };
}

export async function applyRing(
  parts: RingCallsParts,
  request: RingChangeRequest,
): Promise<RingPlan> {
  const { change } = parts;
  const { plan, goal, takesOver, approve } = await planned(parts, request);
  const target = approve();
  const leaving = parts.membership.view.devices.flatMap((one) =>
    one !== undefined && (target.devices[one.id]?.weight ?? 0) === 0 ? one.id : [],
  );
  await checkMayRemove(parts, leaving);
  const choice = await recordChoice(parts.membership, request);
  checkUnchanged(goal, change.finalRing());
  if (change.isRunning && takesOver)
    await change.redirect(async () => {
      // Another request may have changed the ring while this request waited.
      checkUnchanged(goal, change.finalRing());
      // The running wave may wait for a dead or full device.
      await change.abandonWave(new AbortController().signal);
      return { target, plannedBytes: plan.bytes, ...choice };
    });
  else change.begin(target, plan.bytes, choice);
  return plan;
}

/** Later changes keep the number of replicas that the operator named. Returns the former choice. */
async function recordChoice(membership: Membership, { replicas }: RingChangeRequest) {
  const followedDisks = membership.map.replicasFollowDisks === true;
  if (replicas === undefined || followedDisks === (replicas === 'auto')) return {};
  await setFollowsDisks(membership, !followedDisks);
  return { followedDisks };
}

async function setFollowsDisks(membership: Membership, replicasFollowDisks: boolean) {
  const { signal } = new AbortController();
  await membership.change((map) => ({ ...map, replicasFollowDisks }), signal);
}

/** A request that was planned on an outdated ring would revert what has changed since. */
function checkUnchanged(before: Ring, now: Ring): void {
  // A target gets a new version when it is reached.
  const contentOf = (ring: Ring) => encodeRingFile(new Ring({ ...ring, version: 0 }));
  if (contentOf(before).equals(contentOf(now))) return;
  const message = 'Another ring change has just begun. See pileus ring status, then retry';
  throw new Failure('conflict', 'ring-change-running', message);
}

function reachableOrigin({ change, membership }: RingCallsParts): Ring {
  const origin = change.origin();
  if (removedDevices(membership.map).some((id) => origin.devices[id] !== undefined)) {
    const message =
      'This ring change rebuilds the replicas of removed devices, and cannot be undone. Wait until it has finished';
    throw new Failure('conflict', 'ring-change-running', message);
  }
  // An undo ends only when the devices without weight are empty.
  const draining = origin.devices.find(
    (one) =>
      one?.weight === 0 &&
      [origin, ...origin.tables].some(({ rows }) => rows.some((row) => row.includes(one.id))),
  );
  if (draining !== undefined) {
    const message = `This ring change began while ${draining.device} was partly drained, and cannot be undone. Let it finish, then change the ring again`;
    throw new Failure('conflict', 'ring-change-running', message);
  }
  return origin;
}

async function planned(parts: RingCallsParts, request: RingChangeRequest) {
  const { membership, change, replicator, partitionsMax } = parts;
  const ofBuckets = await bucketCodes(parts);
  const unhealthy = await findUnhealthy(membership.devices);
  const { ring } = membership.map;
  // A change that waits for dead devices would otherwise keep those devices from being removed.
  const isDead = (name: string) => unhealthy.keys().some((id) => deviceName(id) === name);
  const removesDead = request.remove.length > 0 && request.remove.every(isDead);
  const goal = change.finalRing();
  // A change that waits for space would keep the new disks from providing that space.
  const takesOver = removesDead || (isPlain(request) && goal.devices.some(isNewDevice));
  if (change.isRunning && !takesOver) throw ringChangeRunning();
  const disks = await surveyDisks(membership);
  const hardware = {
    majorityOn: majorityMachineOf(membership.map),
    driveOf: drivesOf(disks),
    growth: await growthFor(parts, { request, disks, ofBuckets }),
  };
  const whole = completed(membership, { goal, disks }, request);
  const sites = { nodes: membership.map.nodes, disks };
  const build = (one: RingChangeRequest) => targetOf(goal, one, hardware, ring);
  const draftFor = async (replicas: number) => {
    const counted = { ...whole, replicas };
    const { target, obstacle } = withRetirement({ ...parts, sites, build }, counted, ofBuckets);
    const plan = await planRing({
      policiesUnusable: await checkWidth(parts, target),
      ring,
      target,
      replicator,
      partitionsMax,
      bytesPerSecond: request.bytesPerSecond ?? parts.bytesPerSecond,
      nodeOf: (device) => nodeName(membership, device),
      unhealthy,
      disks,
      mayFallShort: isPlain(request),
    });
    const codes = codesInUse(parts, target, ofBuckets);
    const judged = { before: goal, after: target, sites, codes };
    const { lowers, approve } = judgeChange(judged);
    const kept = obstacle !== undefined && { kept_because: obstacle };
    return { target, judged, approve, plan: { ...plan, lowers, ...kept } };
  };
  const asked = { map: membership.map, goal, disks, request: whole };
  const { plan, judged, approve } = await withReplicas(asked, draftFor);
  const isLost = (id: number) => !disks.has(id) || removedDevices(membership.map).includes(id);
  const isAccepted = () => request.force === true || isRepair(judged, isLost, build);
  const { lacks, lowers } = plan;
  return {
    plan,
    goal,
    takesOver,
    approve: () => {
      if (lacks === undefined) return approve(lowers === undefined || isAccepted());
      const message = `The ring change does not fit: ${lacks}. Delete data, or add disks with \`pileus disk add\` first`;
      throw new Failure('conflict', 'ring-too-small', message);
    },
  };
}

/** In a ring of an earlier release, adding or changing single devices does not begin classes. */
async function growthFor(
  parts: RingCallsParts,
  {
    request,
    disks,
    ofBuckets,
  }: { request: RingChangeRequest; disks: DeviceDisks; ofBuckets: Code[] },
): Promise<Growth | undefined> {
  const growth = await findGrowth(parts, ofBuckets);
  const { ring } = parts.membership.map;
  const isCorrected = Object.keys(request.classes ?? {}).length > 0;
  if (growth === undefined && isCorrected) {
    const message =
      'Classes of disks need release 0.7 on every machine. Upgrade them, and bring back those that are down';
    throw new Failure('conflict', 'other-version', message);
  }
  const isForAll = isPlain(request) && !ring.devices.some(isNewDevice);
  if (growth === undefined || !(isCorrected || isForAll || knowsClasses(ring))) return growth;
  const { replicator, change } = parts;
  const survey = { ring, goal: change.finalRing(), disks, replicator, isCorrected };
  return { ...growth, classes: await surveyClasses(survey) };
}

/**
 * What only dead devices provided is lost already, and their replicas must be rebuilt. The rest of
 * a change is judged against the ring without them.
 */
function isRepair(
  change: RingChangeCase,
  isLost: (id: number) => boolean,
  build: (request: RingChangeRequest) => Ring,
): boolean {
  const { before, after } = change;
  const leaving = before.devices.flatMap((one) =>
    one?.weight && !after.devices[one.id]?.weight ? one : [],
  );
  if (leaving.length === 0 || !leaving.every(({ id }) => isLost(id))) return false;
  if (after.replicaCount < before.replicaCount) return false;
  if (weightedDevices(before) - leaving.length < before.replicaCount) return true;
  const repaired = build({ weights: {}, remove: leaving.map(({ device }) => device) });
  return judgeChange({ ...change, before: repaired }).lowers === undefined;
}

function withRetirement(
  parts: RingCallsParts & { readonly sites: Sites; build(request: RingChangeRequest): Ring },
  request: RingChangeRequest,
  ofBuckets: readonly Code[],
): { target: Ring; obstacle?: string } {
  const { sites, build } = parts;
  const { retire = [], remove } = request;
  const kept = build(request);
  if (retire.length === 0) return { target: kept };
  const left = kept.devices.filter((one) => one && one.weight > 0 && !retire.includes(one.device));
  const needed = Math.ceil(kept.replicaCount);
  if (left.length < needed)
    return {
      target: kept,
      obstacle: `the replicas need ${needed} disks, and ${left.length} would remain`,
    };
  const target = build({ ...request, remove: [...remove, ...retire] });
  const codes = codesInUse(parts, target, ofBuckets);
  const obstacle = findRetirementObstacle({ before: kept, after: target, sites, codes });
  return obstacle === undefined ? { target } : { target: kept, obstacle };
}

const isPlain = ({ weights, remove }: RingChangeRequest): boolean =>
  Object.keys(weights).length + remove.length === 0;

/**
 * Every change drops the removed devices. A change that names no device also takes in the new ones.
 */
function completed(
  membership: Membership,
  { goal, disks }: { readonly goal: Ring; readonly disks: DeviceDisks },
  request: RingChangeRequest,
): RingChangeRequest {
  const { weights, remove, retire = [] } = request;
  const removed = removedDevices(membership.map).filter((id) => goal.devices[id] !== undefined);
  return {
    ...request,
    weights: isPlain(request) ? newWeights(goal, disks) : weights,
    // A running change may retire these devices already.
    retire: retire.filter((name) => goal.devices.some((one) => one?.device === name)),
    remove: [...remove, ...removed.map(deviceName)],
  };
}

/** Refuses a ring that is too small for stored blobs. Returns the policies that it disables. */
async function checkWidth(
  { membership, replicator, policies }: RingCallsParts,
  target: Ring,
): Promise<string[]> {
  const devices = { from: weightedDevices(membership.view), to: weightedDevices(target) };
  await checkShrink(devices, policies, () => replicator.storedCodes());
  return policiesLost(devices, policies);
}

/** Adds a device with weight 0. It stays empty until a ring change gives it a weight. */
async function addDevice(
  parts: RingCallsParts,
  { path, ...request }: MembershipArguments<'ring-add-device'>,
): Promise<{ readonly device: string }> {
  const { folder, membership, deviceIds, openDevice, change } = parts;
  if (openDevice === undefined)
    throw new Failure(
      'conflict',
      'no-devices-here',
      'This controller has no local devices. Add a storage node with pileus node add',
    );
  const { clusterId, ring } = membership.map;
  // Checked first, so that a refused path consumes no ID.
  if (path !== undefined) await checkAddedFolders(parts, { ...request, paths: [path] });
  const [id = 0] = deviceIds.allocate(membership.map, 1);
  const device = deviceName(id);
  if (path !== undefined) linkDevice(folder, { clusterId, device, path });
  membership.addLocal(id, await openDevice(id));
  const like = ring.devices.find((one) => one !== undefined && membership.local.has(one.id));
  const { ip = '127.0.0.1', port = 6200 } = like ?? {};
  const unusedZone = Math.max(...ring.devices.map((one) => one?.zone ?? 0)) + 1;
  const { zone = unusedZone, region = like?.region ?? 1 } = request;
  const added = { id, region, zone, ip, port, device };
  await change.addDevices([newDevice(added)], new AbortController().signal);
  return { device };
}
