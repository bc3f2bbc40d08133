/** Which replaced devices cannot finish their refill, and what accepting their loss means. Pure. */

import { Failure } from '#common';
import type { Code } from '#quorum';
import type { RingView } from '#ring';
import { advice } from '../advice/advice.ts';
import type { LossReport } from '../call-types.ts';
import { noSuchDevice } from '../membership.ts';
import { exposureOf } from '../ring/ring-exposure.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import { damageOf, isAway, judgeLoss, namesOf, recoveryRemedy, withAway } from './loss-verdict.ts';

export interface RingState {
  readonly view: RingView;
  /** By ring ID. */
  readonly devices: ReadonlyMap<number, RingDeviceStatus>;
}

/** Devices that were replaced together with so many others that acknowledged writes may be gone. */
export function findLostDevices(state: RingState): string[] {
  return namesOf(lostIds(state));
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
  const verdict = judgeLoss(state.view, damageOf(state.devices, codes));
  return {
    devices: namesOf(lost),
    partitions: verdict.partitions,
    partitionsAtRisk: verdict.atRisk,
    partitionsLost: verdict.withoutReplica,
    erasureCodes: verdict.erasureCodes,
  };
}

/** Checked during the copy too, because a further failure needs a new decision. */
export function checkAcceptable(state: RingState, accepted: readonly string[]): void {
  const lost = findLostDevices(state);
  const unnamed = lost.filter((name) => !accepted.includes(name));
  if (unnamed.length > 0)
    throw refusal(
      `The data of ${unnamed.join(', ')} is lost too. Name all lost devices: ${advice('accept-disk-loss', { devices: lost.join(' ') })}`,
    );
  const ids = new Set(accepted.map((name) => getDevice(state, name)[0]));
  const away = namesOf(awayBeside(state, ids));
  if (away.length > 0)
    throw refusal(
      `Not in service, and possibly holding the last replica of some data: ${away.join(', ')}. Remedy: ${recoveryRemedy(away)}`,
    );
}

/** Whether `pileus disk accept-loss` would end every blocked refill. */
export function isAcceptable(state: RingState): boolean {
  const lost = lostIds(state);
  return lost.size > 0 && awayBeside(state, lost).length === 0;
}

const awayBeside = (state: RingState, ids: ReadonlySet<number>): number[] =>
  [...exposureOf(state.view).sharingWith(ids)].filter((id) => isAway(state.devices.get(id)));

/** Fails if partitions that have a quorum would lose it without this device. */
export function checkMayStopDevice(state: RingState, name: string): void {
  const [id] = getDevice(state, name);
  const { away, refilling } = damageOf(state.devices, []);
  const unusable = new Set([...away, ...refilling]);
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
  const damage = damageOf(state.devices, codes);
  const others = new Set([...damage.away, ...damage.refilling]);
  const exposure = exposureOf(state.view);
  const missing = new Set([...others, id]);
  if (device.refilled !== undefined && device.refilled.rolledBack !== true) {
    // The device may have lost only one file, so it is needed where no other replica is left.
    const rest = new Set([...others].filter((other) => other !== id));
    if (exposure.withAllOn(missing) === exposure.withAllOn(rest)) return;
  }
  const atRisk = exposure.withMajorityOn(missing, id);
  // A refilled device catches up until its fragments have been rebuilt.
  const behind = [...state.devices].flatMap(([other, { catchingUp }]) => (catchingUp ? other : []));
  const [code] = judgeLoss(state.view, withAway(damage, [id, ...behind])).erasureCodes;
  if (atRisk === 0 && code === undefined) return;
  const sharing = exposure.sharingWith(new Set([id]));
  const needed = [...others].filter(
    (other) => other !== id && (atRisk === 0 || sharing.has(other)),
  );
  const awaited = atRisk === 0 ? behind.filter((other) => other !== id) : [];
  let remedy = `First ${advice('drain-disk', { device: name })}`;
  if (needed.length > 0)
    remedy = `Bring back ${namesOf(needed).join(', ')} first, or wait for the refill`;
  else if (awaited.length > 0) remedy = `Wait for ${namesOf(awaited).join(', ')} to catch up`;
  const what =
    atRisk > 0
      ? `the last replica of data in ${atRisk} partitions`
      : `fragments that objects with the erasure code ${code} need`;
  const message = `${name} may hold ${what}, and a replaced disk cannot be put back. ${remedy}. If its disk is lost for good, add --force`;
  throw new Failure('busy', 'device-needed', message);
}

function whyNotLost(device: RingDeviceStatus): string {
  const { name, refilled } = device;
  if (isAway(device))
    return `${name} is not in service, but its data may still come back. If its disk is lost for good, ${advice('replace-disk', { device: name, there: '' })}`;
  return refilled === undefined
    ? `${name} has its data, so there is no loss to accept`
    : `${name} can be refilled from the other replicas, so there is no loss to accept. Follow the refill with \`pileus status\``;
}

/** A device that is merely away may still return, so it does not count here. */
function lostIds({ view, devices }: RingState): ReadonlySet<number> {
  return judgeLoss(view, { ...damageOf(devices, []), away: new Set() }).blockedRefills;
}

const refusal = (message: string) => new Failure('conflict', 'loss-not-certain', message);
