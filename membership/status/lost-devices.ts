/** Which replaced devices cannot finish their refill, and what accepting their loss means. Pure. */
import type { Code } from '#cluster';
import { Failure } from '#common';
import type { RingView } from '#ring';
import type { LossReport } from '../call-types.ts';
import { noSuchDevice } from '../membership.ts';
import { weightedDevices } from '../ring/code-width.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import { acceptLossCommand } from './device-problems.ts';
import { exposureOf } from './ring-exposure.ts';

export interface RingState {
  readonly view: RingView;
  /** By ring ID. */
  readonly devices: ReadonlyMap<number, RingDeviceStatus>;
}

/** Devices that were replaced together with so many others that acknowledged writes may be gone. */
export function findLostDevices(state: RingState): string[] {
  return namesOf(state, lostIds(state));
}

export function getDevice(
  { devices }: RingState,
  name: string,
): readonly [number, RingDeviceStatus] {
  const entry = [...devices].find(([, device]) => device.name === name);
  if (entry === undefined) throw noSuchDevice(name);
  return entry;
}

/** Fails unless `names` are exactly the lost devices, and all surviving data is reachable. */
export function planLoss(
  state: RingState,
  names: readonly string[],
  codes: readonly Code[],
): Omit<LossReport, 'accepted'> {
  const lost = lostIds(state);
  for (const name of names) {
    const [id, device] = getDevice(state, name);
    if (!lost.has(id)) throw refusal(whyNotLost(device));
  }
  checkAcceptable(state, names);
  const exposure = exposureOf(state.view);
  const empty = idsOf(state, ({ refilled }) => refilled !== undefined);
  return {
    devices: namesOf(state, lost),
    partitions: state.view.partitionCount,
    partitionsAtRisk: exposure.withMajorityOn(lost),
    partitionsLost: exposure.withAllOn(lost),
    erasureCodes: codesAtRisk(state, empty, codes),
  };
}

/** Checked during the copy too, because a further failure needs a new decision. */
export function checkAcceptable(state: RingState, accepted: readonly string[]): void {
  const lost = findLostDevices(state);
  const unnamed = lost.filter((name) => !accepted.includes(name));
  if (unnamed.length > 0)
    throw refusal(
      `The data of ${unnamed.join(', ')} is lost too. Name all lost devices: \`${acceptLossCommand(lost)}\``,
    );
  const ids = new Set(accepted.map((name) => getDevice(state, name)[0]));
  const away = [...exposureOf(state.view).sharingWith(ids)].filter((id) =>
    isAway(state.devices.get(id)),
  );
  if (away.length > 0)
    throw refusal(
      `Not in service, and possibly holding the last replica of some data: ${namesOf(state, away).join(', ')}. Bring each back as \`pileus status\` advises, or replace it if it is lost for good`,
    );
}

/** Fails if partitions that have a quorum would lose it without this device. */
export function checkMayStopDevice(state: RingState, name: string): void {
  const [id] = getDevice(state, name);
  const unusable = idsOf(state, (one) => isAway(one) || one.refilled !== undefined);
  const exposure = exposureOf(state.view);
  const stopped =
    exposure.withoutQuorum(new Set([...unusable, id])) - exposure.withoutQuorum(unusable);
  if (stopped === 0) return;
  const message = `${stopped} partitions would have no quorum without ${name}. Wait until \`pileus status\` is healthy, or add --force to accept that their requests fail`;
  throw new Failure('busy', 'device-needed', message);
}

/** Fails unless the other replicas certainly have every write that this device acknowledged. */
export function checkMayReplace(state: RingState, name: string, codes: readonly Code[] = []): void {
  const [id, device] = getDevice(state, name);
  // The device's disk has already been replaced.
  if (device.refilled !== undefined) return;
  const others = idsOf(state, (one) => isAway(one) || one.refilled !== undefined);
  const exposure = exposureOf(state.view);
  const missing = new Set([...others, id]);
  const atRisk = exposure.withMajorityOn(missing, id);
  const [code] = codesAtRisk(state, missing, codes);
  if (atRisk === 0 && code === undefined) return;
  const sharing = exposure.sharingWith(new Set([id]));
  const needed = [...others].filter(
    (other) => other !== id && (atRisk === 0 || sharing.has(other)),
  );
  const remedy =
    needed.length === 0
      ? `Copy its data to other devices with \`pileus ring apply --drain ${name} --wait\``
      : `Bring back ${namesOf(state, needed).join(', ')} first, or wait for the refill`;
  const what =
    atRisk > 0
      ? `the last replica of data in ${atRisk} partitions`
      : `fragments that objects with the erasure code ${code} need`;
  const message = `${name} may hold ${what}, and a replaced disk cannot be put back. ${remedy}. If its disk is lost for good, add --force`;
  throw new Failure('busy', 'device-needed', message);
}

/** Fragments are placed separately, so all devices count. In a small ring each has several. */
function codesAtRisk({ view }: RingState, missing: ReadonlySet<number>, codes: readonly Code[]) {
  const devices = weightedDevices(view);
  const atRisk = codes.filter(({ k, m }) => missing.size * Math.ceil((k + m) / devices) > m);
  return [...new Set(atRisk.map(({ k, m }) => `${k}+${m}`))];
}

function whyNotLost(device: RingDeviceStatus): string {
  const { name, refilled } = device;
  if (isAway(device))
    return `${name} is not in service, but its data may still come back. If its disk is lost for good, replace it first: \`pileus disk replace ${name} MOUNT_POINT\``;
  return refilled === undefined
    ? `${name} has its data, so there is no loss to accept`
    : `${name} can be refilled from the other replicas, so there is no loss to accept. Follow the refill with \`pileus status\``;
}

function lostIds(state: RingState): ReadonlySet<number> {
  const refilling = idsOf(state, ({ refilled }) => refilled !== undefined);
  return refilling.size < 2 ? new Set() : exposureOf(state.view).inMajorities(refilling);
}

const refusal = (message: string) => new Failure('conflict', 'loss-not-certain', message);

const isAway = (device: RingDeviceStatus | undefined): boolean =>
  device === undefined || device.state === 'failed' || device.state === 'closed';

const idsOf = ({ devices }: RingState, matches: (device: RingDeviceStatus) => boolean) =>
  new Set([...devices].flatMap(([id, device]) => (matches(device) ? id : [])));

const namesOf = ({ devices }: RingState, ids: Iterable<number>): string[] =>
  [...ids].sort((one, other) => one - other).flatMap((id) => devices.get(id)?.name ?? []);
