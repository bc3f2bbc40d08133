/**
 * Measures partition sizes by listing indexes: rows from one reachable primary, and blobs from all,
 * since each may be missing some.
 */
import { Failure, isFailure } from '#common';
import { codeOfId, fragmentOf, isFragmentId } from '#quorum';
import { hashesOfPartition, type Partitioning } from '#ring';
import { type BlobInfo, deviceScanEntriesMax, type ScannedPartition } from '#wire';
import { blobPages, compareBlobs } from './compare/blob-differences.ts';
import { merged, paged } from './compare/merge.ts';
import { partitionPages } from './compare/row-differences.ts';
import type { DeviceClient } from './device-client.ts';
import type { Layout } from './layout.ts';

/** Each partition takes several round trips, which add up between regions. */
const partitionsAtOnce = 32;

/** The partitions may be those of a ring that has more partitions than the current ring. */
export interface Measured extends Partitioning {
  readonly partitions: readonly number[];
  /** Measures the fragments of the codes with this width, instead of the replicas. */
  readonly width?: number | undefined;
}

type Range = readonly [from: number, until: number];

export async function measure(
  layout: Layout,
  { partitions, width, ...partitioning }: Measured,
  signal: AbortSignal,
): Promise<ReadonlyMap<number, number>> {
  const bytes = new Map<number, number>();
  const measureOne = async (partition: number) => {
    const range = hashesOfPartition(partitioning, partition);
    const weight =
      width === undefined ? weightOf(layout, range) : fragmentWeight(layout, width, range);
    bytes.set(partition, await weight);
  };
  for (let at = 0; at < partitions.length; at += partitionsAtOnce) {
    signal.throwIfAborted();
    await Promise.all(partitions.slice(at, at + partitionsAtOnce).map(measureOne));
  }
  return bytes;
}

/**
 * The larger of the amounts on two primaries, since a full or replaced primary lacks some
 * fragments.
 */
async function fragmentWeight(layout: Layout, width: number, range: Range): Promise<number> {
  const sums: number[] = [];
  for (const owner of new Set(layout.fragmentOwners({ k: width, m: 0 }, range[0]))) {
    if (owner === undefined || owner.isSilent || sums.length === 2) continue;
    try {
      sums.push(await fragmentBytes(owner, width, range));
    } catch (error) {
      // The next primary is asked instead.
      if (!isFailure(error)) throw error;
    }
  }
  return Math.max(0, ...sums);
}

async function fragmentBytes(owner: DeviceClient, width: number, range: Range): Promise<number> {
  let [sum, last] = [0, ''];
  for await (const { id, length } of paged<BlobInfo>(blobPages(owner, range))) {
    const code = isFragmentId(id) ? codeOfId(id) : undefined;
    if (code === undefined || code.k + code.m !== width) continue;
    // A device may have several fragments of a blob.
    const { blobId } = fragmentOf(id);
    if (blobId !== last) sum += length;
    last = blobId;
  }
  return sum;
}

async function weightOf(layout: Layout, range: Range): Promise<number> {
  const partition = layout.partitionOfHash(range[0]);
  const owners = layout.peersOf(layout.primariesOf(partition)).filter(({ isSilent }) => !isSilent);
  let failed: unknown;
  let rows: number | undefined;
  const awake: DeviceClient[] = [];
  for (const owner of owners) {
    try {
      rows ??= await rowBytes(owner, range);
      // A device that is set aside still reports its status.
      await owner.call((service) => service.listBlobs({ limit: 1 }));
      awake.push(owner);
    } catch (error) {
      if (!isFailure(error)) throw error;
      failed = error;
    }
  }
  if (rows === undefined) {
    const message =
      'No replica of a partition is reachable. Check the devices with `pileus status`';
    throw new Failure('unreachable', 'no-owner', message, { facts: { partition }, cause: failed });
  }
  return rows + (await blobBytes(awake, range));
}

async function rowBytes(owner: DeviceClient, range: Range): Promise<number> {
  let sum = 0;
  for await (const of of paged<ScannedPartition>(partitionPages(owner, range))) {
    let after: string | undefined;
    do {
      const page = { what: 'versions', of, limit: deviceScanEntriesMax } as const;
      const reply = await owner.survey(after === undefined ? page : { ...page, after });
      sum += reply.bytes;
      after = reply.next;
    } while (after !== undefined);
  }
  return sum;
}

async function blobBytes(owners: readonly DeviceClient[], range: Range): Promise<number> {
  let sum = 0;
  const lists = owners.map((owner) => paged<BlobInfo>(blobPages(owner, range)));
  for await (const found of merged(lists, compareBlobs)) {
    const blob = found.find((one) => one !== undefined);
    if (blob !== undefined && !isFragmentId(blob.id)) sum += blob.length;
  }
  return sum;
}
