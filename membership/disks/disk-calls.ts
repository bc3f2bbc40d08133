/**
 * The calls behind `pileus disk`. A disk is replaced on its own machine, while the cloud runs:
 *
 *  1. The controller confirms that the other replicas hold everything.
 *  2. The device closes.
 *  3. The map's epoch rises, which ends every repair pass. A pass that began while the old disk was
 *     being refilled would otherwise declare the new disk complete.
 *  4. `devices/dN` is pointed at the empty folder, and the device opens there, marked as refilling.
 *  5. The epoch rises again, which gives clients the new device and starts the refill.
 *
 * After a crash, the next start opens whatever `devices/dN` holds.
 */

import { Failure, KeyedLocks, timeoutSignal, unlessLate } from '#common';
import type { Progress } from '#wire/operator/protocol';
import { advice } from '../advice/advice.ts';
import type { MembershipArguments, MembershipHandlers, MembershipResult } from '../call-table.ts';
import { type ClusterMap, withAcceptedLoss } from '../cluster-map.ts';
import { deviceName } from '../folder/device-name.ts';
import { nodeName, noSuchDevice } from '../membership.ts';
import { removedDevices } from '../removed-devices.ts';
import { deviceStatuses } from '../status/device-status.ts';
import {
  checkAcceptable,
  checkMayReplace,
  checkMayStopDevice,
  getDevice,
  planLoss,
  type RingState,
} from '../status/lost-devices.ts';
import { addDisks, checkAddedFolders } from './add-disks.ts';
import { checkRelink, examineFolder, relink } from './device-folder.ts';
import type { DiskCallsParts } from './disk-calls-parts.ts';
import { deleteMountRecord } from './expected-mounts.ts';
import type { OwnDevices } from './own-devices.ts';
import { surveyDevices } from './survey-devices.ts';

interface Own {
  readonly id: number;
  readonly name: string;
  readonly devices: OwnDevices;
}

const closeMsMax = 15_000;
const mapMsMax = 60_000;
const pollMs = 1000;

export function diskCalls(parts: DiskCallsParts): MembershipHandlers<'disk-'> {
  const locks = new KeyedLocks();
  // The calls run one at a time, since each is checked against the state that the previous call
  // left.
  const withDevice = <T>(name: string, work: (own: Own) => Promise<T>) =>
    locks.within('', () => work(getOwn(parts, name)));
  return {
    'disk-add': (request) => locks.within('', () => addDisks(parts, request)),
    'disk-stop': ({ device, force = false }) =>
      withDevice(device, async (own) => {
        await parts.callController('disk-check', { device, action: 'stop', force });
        const line = (await deviceStatuses(parts, (id) => id === own.id)).get(own.id);
        await close(parts, own);
        return { device, changed: line?.stopped !== true };
      }),
    'disk-start': ({ device }) => withDevice(device, (own) => start(parts, own)),
    'disk-replace': (request) => withDevice(request.device, (own) => replace(parts, own, request)),
    'disk-accept-loss': (request, report) => acceptLoss(parts, request, report),
    'disk-check': async ({ device, action, force }) => {
      parts.membership.mustLead();
      if (force === true) return {};
      if (action === 'stop') checkMayStopDevice(await ringState(parts), device);
      else {
        const state = await ringStateWithCodes(parts, { promisesNoLoss: true });
        checkMayReplace(state, device, parts.codes());
      }
      return {};
    },
    'disk-changed': async () => {
      await raiseEpoch(parts);
      return {};
    },
  };
}

function getOwn({ membership, ownDevices }: DiskCallsParts, name: string): Own {
  const id = membership.view.devices.find((one) => one?.device === name)?.id;
  if (id === undefined) throw noSuchDevice(name);
  if (removedDevices(membership.map).includes(id)) {
    const message = `Device ${name} was removed. To use a disk in its place, ${advice('add-disk', { there: '' })}`;
    throw new Failure('missing', 'no-such-device', message);
  }
  if (ownDevices !== undefined && membership.local.has(id))
    return { id, name, devices: ownDevices };
  const node = nodeName(membership, id);
  const remedy = membership.map.members?.some((member) => member.name === node)
    ? 'Run the command there'
    : `That is a storage node: stop it, mount the disk on its devices/${name}, and start it`;
  throw new Failure('conflict', 'device-elsewhere', `Device ${name} is on ${node}. ${remedy}`);
}

async function close(
  { clock, log, callController }: DiskCallsParts,
  { id, name, devices }: Own,
): Promise<void> {
  log.warn({ device: name }, 'stopping the device for the operator');
  const closed = devices.close(id).then(() => true);
  await callController('disk-changed', {});
  if (await unlessLate(clock, closeMsMax, closed)) return;
  // A call that returns late could create or delete files on the next disk.
  const message = `${name} is out of service, but calls to its disk still hang. Unplug the disk so that they fail, then repeat this command`;
  throw new Failure('busy', 'disk-hung', message);
}

async function start(parts: DiskCallsParts, own: Own): Promise<MembershipResult<'disk-start'>> {
  const { id, name, devices } = own;
  const line = (await deviceStatuses(parts, (one) => one === id)).get(id);
  const isRunning = line?.state === 'ok' || line?.state === 'full' || line?.opening === true;
  if (isRunning) return { device: name, changed: false };
  await checkHoldsDevice(parts, name).catch(async (cause: unknown) => {
    devices.noteFailedStart(id, cause);
    await parts.callController('disk-changed', {});
    throw cause;
  });
  await close(parts, own);
  await devices.open(id).finally(() => parts.callController('disk-changed', {}));
  return { device: name, changed: true };
}

/** Opening an empty folder would register it as the old disk's replacement. */
async function checkHoldsDevice({ folder }: DiskCallsParts, name: string): Promise<void> {
  const { holds, path } = await examineFolder(folder.path('devices', name), folder);
  if (holds === 'device') return;
  const message = `${path} does not hold device ${name}. Mount its disk there, or ${advice('replace-disk', { device: name, there: '' })}`;
  throw new Failure('missing', 'no-such-device', message);
}

async function replace(
  parts: DiskCallsParts,
  own: Own,
  request: MembershipArguments<'disk-replace'>,
): Promise<MembershipResult<'disk-replace'>> {
  const { folder, clock, log } = parts;
  const { name } = own;
  const link = folder.path('devices', name);
  const target = await examineFolder(request.path ?? link, folder);
  if (target.holds === 'device') {
    const message = `${target.path} holds a device. Name the mount point of an empty disk, or run \`pileus disk stop ${name}\` and mount an empty disk in place of the old one`;
    throw new Failure('conflict', 'folder-not-empty', message);
  }
  const isMoved = request.path !== undefined && request.path !== link;
  if (isMoved) await checkRelink(folder, name, target.path);
  const { allowShared } = request;
  await checkAddedFolders(parts, { paths: [target.path], replaces: own.id, allowShared });
  await parts.callController('disk-check', {
    device: name,
    action: 'replace',
    force: request.force === true,
  });
  await close(parts, own);
  const nowUs = clock.nowUs();
  const old = isMoved ? await relink(folder, name, { target: target.path, nowUs }) : undefined;
  await deleteMountRecord(folder, name);
  await own.devices.open(own.id);
  log.warn({ device: name, path: target.path }, 'the disk of the device was replaced');
  await parts.callController('disk-changed', {});
  const oldFolder = old === undefined || old === target.path ? null : old;
  return { device: name, folder: target.path, oldFolder };
}

async function raiseEpoch(
  { membership, closing }: DiskCallsParts,
  change = (map: ClusterMap) => map,
): Promise<void> {
  const late = timeoutSignal(membership.clock, mapMsMax);
  try {
    await membership.change(change, AbortSignal.any([closing, late]));
  } catch (cause) {
    if (!late.aborted) throw cause;
    const message = `The cluster map does not reach ${membership.waitsFor.join(', ')}. Bring them back, then check the device with \`pileus status\``;
    throw new Failure('unreachable', 'node-unreachable', message, { cause });
  }
}

/** The devices count towards quorums again only after they have the surviving data. */
async function acceptLoss(
  parts: DiskCallsParts,
  { devices: names, confirmed }: MembershipArguments<'disk-accept-loss'>,
  report: (progress: Progress) => void,
): Promise<MembershipResult<'disk-accept-loss'>> {
  const { replicator, verifier, clock, log, closing } = parts;
  let state = await ringStateWithCodes(parts);
  const plan = planLoss(state, names, parts.codes());
  if (confirmed !== true)
    return { ...plan, losses: await verifier.forecast(new Set()), accepted: false };
  if (!parts.isRepairEnabled) {
    const message =
      'Repair is off, so the surviving data cannot be copied. Set replicator.enabled and restart the cloud';
    throw new Failure('conflict', 'repair-disabled', message);
  }
  await raiseEpoch(parts, withAcceptedLoss);
  log.warn(plan, 'the operator accepted the loss of devices');
  const ids = plan.devices.map((name) => getDevice(state, name)[0]);
  try {
    for (;;) {
      parts.membership.mustLead();
      checkAcceptable(state, plan.devices);
      const waiting = ids.filter((id) => state.devices.get(id)?.refilled !== undefined);
      if (waiting.length === 0) {
        await verifier.noteAcceptedLoss();
        return { ...plan, accepted: true };
      }
      replicator.acceptLoss(ids);
      const { done, partitions: total } = replicator.status();
      const what = `Copying the surviving data to ${waiting.map(deviceName).join(', ')}:`;
      report({ what, done, total, unit: 'steps' });
      await clock.sleep(pollMs, closing);
      state = await ringState(parts);
    }
  } finally {
    replicator.acceptLoss([]);
  }
}

async function ringStateWithCodes(
  parts: DiskCallsParts,
  { promisesNoLoss = false } = {},
): Promise<RingState> {
  const readStates = () => deviceStatuses(parts);
  const devices = await surveyDevices(parts.replicator, { readStates, promisesNoLoss });
  return { view: parts.membership.view, devices };
}

async function ringState(parts: DiskCallsParts): Promise<RingState> {
  const { view } = parts.membership;
  return { view, devices: await deviceStatuses(parts) };
}
