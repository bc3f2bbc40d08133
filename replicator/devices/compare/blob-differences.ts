/** Finds the blobs of a partition that are missing from a primary or stored on a handoff. */
import { isFragmentId } from '#quorum';
import { type BlobInfo, type BlobKey, deviceScanEntriesMax } from '#wire';
import type { DeviceClient } from '../device-client.ts';
import { merged, paged } from './merge.ts';
import type { RowReplicas } from './row-differences.ts';

export interface BlobDifference {
  readonly blob: BlobInfo;
  readonly behind: readonly DeviceClient[];
  readonly strangers: readonly DeviceClient[];
}

export async function* blobDifferences(
  { owners, strangers }: RowReplicas,
  hashes: readonly [number, number],
): AsyncGenerator<BlobDifference, void> {
  const lists = [...owners, ...strangers].map((peer) => paged(blobPages(peer, hashes)));
  for await (const entries of merged(lists, compareBlobs)) {
    const blob = entries.find((one) => one !== undefined);
    // Fragments are not replicas of each other; `copy/stripe-repairer.ts` repairs them.
    if (blob === undefined || isFragmentId(blob.id)) continue;
    const behind = owners.filter((_, at) => entries[at] === undefined);
    const keepers = strangers.filter((_, at) => entries[owners.length + at] !== undefined);
    if (behind.length > 0 || keepers.length > 0) yield { blob, behind, strangers: keepers };
  }
}

export function blobPages(peer: DeviceClient, [from, until]: readonly [number, number]) {
  return async (last: BlobInfo | undefined) => {
    const after = last === undefined ? beforeFirst(from) : { id: last.id, hash: last.hash };
    const items = await peer.call((service) =>
      service.listBlobs({ until, limit: deviceScanEntriesMax, ...(after && { after }) }),
    );
    return { items, more: items.length === deviceScanEntriesMax };
  };
}

/** The greatest key with a smaller hash. */
function beforeFirst(hash: number): BlobKey | undefined {
  return hash === 0 ? undefined : { hash: hash - 1, id: 'f'.repeat(32) };
}

export function compareBlobs(a: BlobKey, b: BlobKey): number {
  return a.hash - b.hash || (a.id < b.id ? -1 : a.id > b.id ? 1 : 0);
}
