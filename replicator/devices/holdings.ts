/**
 * Whether a drained device is empty, and so safe to unplug, and where its remaining data belongs.
 */
import { isFailure } from '#common';
import type { Entry } from '#ring';
import { digestsMax } from '#wire';
import { fragmentDigests } from './compare/fragment-digests.ts';
import { replicaDigests } from './compare/ring-digests.ts';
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

/** The primaries of the partitions of which these devices have replicas or fragments. */
export async function primariesOfHeld(layout: Layout, devices: readonly number[]) {
  const found: Entry[] = [];
  for (let first = 0; first < layout.partitionCount; first += digestsMax) {
    const chunks = [{ first, count: Math.min(digestsMax, layout.partitionCount - first) }];
    const scan = devices.map((device) => ({ device, chunks }));
    for (const { partition } of (await replicaDigests(layout, scan)).entries)
      for (const device of layout.primariesOf(partition)) found.push({ partition, device });
    for (const { partition, k, m } of (await fragmentDigests(layout, scan)).entries)
      for (const owner of layout.fragmentOwners({ k, m }, layout.hashesOf(partition)[0]))
        if (owner !== undefined) found.push({ partition, width: k + m, device: owner.device });
  }
  return found;
}

/** Corrupt records that could not be repaired are of no use. */
async function hasGoodBlob(peer: DeviceClient): Promise<boolean> {
  const { quarantined } = await peer.survey({ what: 'quarantined', limit: badMax });
  const bad = new Set(quarantined.map(({ blob }) => blob?.id));
  const blobs = await peer.call((service) => service.listBlobs({ limit: badMax + 1 }));
  return blobs.some(({ id }) => !bad.has(id));
}
