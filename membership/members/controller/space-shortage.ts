/**
 * Whether the remaining members can hold a departing one's data. A wave that fills a device cannot
 * end, and would also keep a replacement from being filled.
 */
import { isFailure, unlessLate } from '#common';
import type { Ring } from '#ring';
import { deviceName } from '../../folder/device-name.ts';
import { type Membership, nodeName } from '../../membership.ts';
import { type DeviceSpace, findSpaceObstacle } from '../../status/drain-obstacles.ts';

const answerMsMax = 3_000;

/** Each device counts as a file system of its own. */
export async function findSpaceShortage(
  membership: Membership,
  target: Ring,
): Promise<string | undefined> {
  const living = new Map<number, DeviceSpace>();
  const queries = [...membership.devices].map(async ([id, device]) => {
    try {
      const status = await unlessLate(membership.clock, answerMsMax, device.status());
      if (status === undefined) return;
      const [name, { usedBytes, freeBytes }] = [deviceName(id), status];
      living.set(id, {
        name,
        node: nodeName(membership, id),
        fileSystem: name,
        usedBytes,
        freeBytes,
      });
    } catch (error) {
      // The estimate rests on the devices that answer.
      if (!isFailure(error)) throw error;
    }
  });
  await Promise.all(queries);
  return findSpaceObstacle({ ring: membership.map.ring, target, codes: [] }, living);
}
