/**
 * A machine with two replicas that has lost one disk together with its data folder. The other disk
 * has every write, but is no quorum, so the database can be read only after a refill.
 */
import { type Clock, Failure, pollUntil } from '#common';
import type { Ring } from '#ring';
import { deviceName } from '../folder/device-name.ts';
import type { Membership } from '../membership.ts';
import { exposureOf } from '../ring/ring-exposure.ts';

const refillPollMs = 500;

/** Whether requests fail without these devices, although the others can refill them. */
function needsRefill(ring: Ring, ids: readonly number[]): boolean {
  const [exposure, devices] = [exposureOf(ring), new Set(ids)];
  return exposure.withoutQuorum(devices) > 0 && exposure.withMajorityOn(devices) === 0;
}

/**
 * Whether the `missing` devices begin empty in the new data folder. Several devices in one zone
 * shared a drive, as the folders of a first start do. Any other disk may only have been left out.
 */
export function beginsInDataFolder(ring: Ring, missing: readonly number[]): boolean {
  if (!needsRefill(ring, missing)) return false;
  const zones = new Set(missing.map((id) => ring.devices[id]?.zone));
  if (missing.length > 1 && zones.size === 1) return true;
  const message = `Without ${missing.map(deviceName).join(', ')} the data has no quorum. Name that disk with a further --device. If the disk is lost, name an empty disk, which is then refilled`;
  throw new Failure('invalid', 'too-few-devices', message);
}

/** Resolves at once unless a quorum waits for a refill that can end. */
export async function awaitRefilledQuorum(
  { map, local }: Pick<Membership, 'map' | 'local'>,
  clock: Clock,
): Promise<void> {
  await pollUntil({ clock, everyMs: refillPollMs, limitMs: Number.POSITIVE_INFINITY }, async () => {
    const answers = await Promise.allSettled([...local.values()].map((one) => one.status()));
    const statuses = answers.map((one) => (one.status === 'fulfilled' ? one.value : undefined));
    const refilling = [...local.keys()].filter((_, at) => statuses[at]?.refilling === true);
    // The start reports a device that is down or full, which would keep the refill waiting.
    return statuses.some((one) => one?.state !== 'ok') || !needsRefill(map.ring, refilling);
  });
}
