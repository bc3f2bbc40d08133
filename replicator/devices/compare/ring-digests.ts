/**
 * Compares the digests of ring partitions. A device sends the digests of up to 4,096 partitions in
 * one message, and its machine passes on the digests that are not empty, so the coordinator's work
 * grows with the replicas and not with devices × partitions.
 */
import { digestBytes } from '#wire';
import type { Layout } from '../layout.ts';
import type { DeviceScan, DeviceScanResult, ReplicaDigest } from '../machines/protocol.ts';
import { fetchDigests } from './fetch-digests.ts';
import { scanDevices } from './scan-devices.ts';

export interface Difference {
  readonly partition: number;
  readonly rows: boolean;
  readonly blobs: boolean;
  /** The digest of each primary that responded; `emptyDigest` for an empty replica. */
  readonly owners: ReadonlyMap<number, string>;
  /** Handoffs: devices that hold data of the partition without being a primary. */
  readonly strangers: readonly number[];
}

const step = 2 * digestBytes;
export const emptyDigest = '0'.repeat(2 * step);

export function replicaDigests(
  layout: Layout,
  scan: DeviceScan,
): Promise<DeviceScanResult<ReplicaDigest>> {
  return scanDevices(layout, scan, async (peer, { first, count }) => {
    const digests = await fetchDigests(peer, layout.partitioning, { first, count });
    const entries: ReplicaDigest[] = [];
    const view = new DataView(digests.buffer, digests.byteOffset, digests.length);
    for (let at = 0; at < count; at++) {
      let bits = 0;
      for (let byte = at * step; byte < (at + 1) * step; byte += 4) bits |= view.getInt32(byte);
      if (bits === 0) continue;
      const digest = digests.toString('hex', at * step, (at + 1) * step);
      entries.push({ device: peer.device, partition: first + at, digest });
    }
    return entries;
  });
}

export function differencesIn(
  layout: Layout,
  surveyed: DeviceScanResult<ReplicaDigest>,
): Difference[] {
  const answered = new Set(surveyed.answered);
  const differences: Difference[] = [];
  for (const [partition, held] of Map.groupBy(surveyed.entries, (one) => one.partition)) {
    const primaries = layout.primariesOf(partition);
    const digestOf = (device: number) => held.find((one) => one.device === device)?.digest;
    const owners = new Map(
      primaries
        .filter((one) => answered.has(one))
        .map((one) => [one, digestOf(one) ?? emptyDigest]),
    );
    const strangers = held.map(({ device }) => device).filter((one) => !primaries.includes(one));
    const differ = (from: number) =>
      new Set([...owners.values()].map((digest) => digest.slice(from, from + step))).size > 1;
    const [rows, blobs] = [differ(0), differ(step)];
    if (rows || blobs || strangers.length > 0)
      differences.push({ partition, rows, blobs, owners, strangers });
  }
  return differences;
}
