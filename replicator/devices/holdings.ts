/** Decides whether a drained device is empty, and so safe to unplug. */
import { isFailure } from '#common';
import type { DeviceClient } from './device-client.ts';
import type { Layout } from './layout.ts';

const badMax = 1000;

/** False for an unreachable device, whose data cannot be copied anyway. */
export async function holdsAnything(layout: Layout, device: number): Promise<boolean> {
  const [peer] = layout.peersOf([device]);
  if (peer === undefined) return false;
  try {
    const all = { what: 'partitions', from: 0, until: 2 ** 32, limit: 1 } as const;
    const { partitions } = await peer.survey(all);
    return partitions.length > 0 || (await hasGoodBlob(peer));
  } catch (error) {
    if (isFailure(error, 'unreachable')) return false;
    throw error;
  }
}

/** Corrupt records that could not be repaired are of no use. */
async function hasGoodBlob(peer: DeviceClient): Promise<boolean> {
  const { quarantined } = await peer.survey({ what: 'quarantined', limit: badMax });
  const bad = new Set(quarantined.map(({ blob }) => blob?.id));
  const blobs = await peer.call((service) => service.listBlobs({ limit: badMax + 1 }));
  return blobs.some(({ id }) => !bad.has(id));
}
