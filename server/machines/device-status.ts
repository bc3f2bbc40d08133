/** The devices' lines of `status`, and their problems. */
import { isFailure, messageOf } from '#common';
import { type Membership, nodeName } from '#membership/membership';
import type { Replicator } from '#replicator';
import type { RingDevice } from '#ring';
import type { DeviceService, DeviceStatus } from '#wire';
import type { DeviceLine } from '../cloud-types.ts';
import { unlessLate } from '../planes/unless-late.ts';

interface DeviceParts {
  readonly membership: Pick<Membership, 'view' | 'devices' | 'nodeOf'>;
  readonly replicator: Pick<Replicator, 'status'>;
}

/** How long `status` waits for another machine. */
export const remoteWaitMs = 1200;

const nothingHeld = { usedBytes: 0, freeBytes: 0, rows: 0, blobs: 0, quarantined: 0, healed: 0 };
const connectionCodes = new Set(['node-unreachable', 'connection-lost']);

/** By ring ID. */
export async function deviceLines(parts: DeviceParts): Promise<ReadonlyMap<number, DeviceLine>> {
  const devices = parts.membership.view.devices.filter((device) => device !== undefined);
  return new Map(
    await Promise.all(devices.map(async (one) => [one.id, await lineOf(parts, one)] as const)),
  );
}

async function lineOf(
  { membership, replicator }: DeviceParts,
  { id, device: name, region, zone, weight }: RingDevice,
): Promise<DeviceLine> {
  const place = { name, node: nodeName(membership, id), region, zone, weight };
  const failed = { ...place, state: 'failed', ...nothingHeld } as const;
  try {
    const status = await askStatus(membership.devices.get(id));
    if (status === undefined)
      return { ...failed, offline: true, error: 'its machine does not respond' };
    const { state, usedBytes, freeBytes, rows, blobs, quarantined, healed = 0, notice } = status;
    const { done, partitions, catchingUp } = replicator.status();
    return {
      ...place,
      state,
      usedBytes,
      freeBytes,
      rows,
      blobs,
      quarantined,
      healed,
      ...(status.refilling === true ? { refilled: { done, partitions } } : {}),
      ...(state === 'ok' && catchingUp.includes(id) ? { catchingUp: true } : {}),
      ...(notice === undefined ? {} : { notice }),
    };
  } catch (error) {
    return {
      ...failed,
      error: messageOf(error),
      ...(isFailure(error) && connectionCodes.has(error.code) ? { offline: true } : {}),
      ...(isOutdated(error) ? { outdated: true } : {}),
    };
  }
}

async function askStatus(device: DeviceService | undefined): Promise<DeviceStatus | undefined> {
  if (device?.contact === undefined) return device?.status();
  // A refused connection fails at once, with its reason.
  return unlessLate(device.contact.isResponsive ? remoteWaitMs : 0, device.status());
}

export function repairsOf({ name, state, notice }: DeviceLine): string[] {
  return notice === undefined || state === 'failed' ? [] : [`device ${name}: ${notice}`];
}

const isOutdated = (error: unknown): boolean =>
  isFailure(error) && isFailure(error.cause) && error.cause.code === 'older-disk';

/** What an outdated disk holds may be the last copy of something, as long as others are not whole. */
function adviceOn(device: DeviceLine, all: readonly DeviceLine[]): string {
  const others = all.filter((one) => one !== device);
  const areWhole = others.every(({ state, refilled }) => state === 'ok' && refilled === undefined);
  return areWhole
    ? 'empty its folder and restart the cloud to refill it'
    : 'leave it unchanged until all other devices are healthy';
}

export function problemsOf(device: DeviceLine, all: readonly DeviceLine[]): string[] {
  const problems: string[] = [];
  const where = all.every(({ node }) => node === device.node) ? '' : `on ${device.node}, `;
  const title = `${where}device ${device.name}`;
  if (device.offline === true)
    return [`${title} does not respond. Remedy: check the load and the kernel log of that machine`];
  const found = device.error ?? device.notice;
  const why = device.outdated === true ? `${found}. Remedy: ${adviceOn(device, all)}` : found;
  if (device.state !== 'ok')
    problems.push(`${title} is ${device.state}${why === undefined ? '' : `: ${why}`}`);
  if (device.refilled !== undefined) {
    const { done, partitions } = device.refilled;
    const share = Math.floor((100 * done) / partitions);
    problems.push(`${title} was replaced by an empty disk and is being refilled: ${share} %`);
  }
  if (device.quarantined > 0)
    problems.push(`${title} holds ${device.quarantined} corrupt records awaiting repair`);
  return problems;
}
