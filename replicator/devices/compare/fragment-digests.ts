/**
 * Compares erasure-coded blobs by partition. Each machine lists its own devices, and sums the IDs
 * of the blobs of which a device has fragment i. A partition is complete when the primaries of all
 * fragments have the same sum, and no other device has any.
 */
import { type Code, codeOfId, fragmentOf, isFragmentId } from '#quorum';
import type { BlobInfo } from '#wire';
import type { Layout } from '../layout.ts';
import type { DeviceScan, DeviceScanResult, FragmentDigest } from '../machines/protocol.ts';
import { blobPages } from './blob-differences.ts';
import { paged } from './merge.ts';
import { scanDevices } from './scan-devices.ts';

/** The blobs of one code in one partition. */
export interface StripeGroup {
  readonly code: Code;
  /** A lower bound on the number of blobs. */
  readonly stripes: number;
  /** How many more fragments each blob can lose, estimated from the counts. */
  readonly spare: number;
  /** The primaries that responded. */
  readonly owners: readonly number[];
  /** The responding primaries that may be missing a fragment. */
  readonly targets: readonly number[];
  /** The estimated number of missing fragments. */
  readonly lacking: number;
  readonly holders: readonly number[];
  /** Handoffs: devices that hold a fragment for which they are not the primary. */
  readonly strangers: readonly number[];
  /** A handoff has a fragment that the running wave, if any, does not move. */
  readonly canHandBack: boolean;
  /** A primary did not respond. */
  readonly isIncomplete: boolean;
}

const digestModulus = 2 ** 48;

export function fragmentDigests(
  layout: Layout,
  scan: DeviceScan,
): Promise<DeviceScanResult<FragmentDigest>> {
  return scanDevices(layout, scan, async (peer, { first, count }) => {
    const hashes = [layout.hashesOf(first)[0], layout.hashesOf(first + count - 1)[1]] as const;
    const entries = new Map<string, FragmentDigest>();
    for await (const { id, hash } of paged<BlobInfo>(blobPages(peer, hashes))) {
      const code = isFragmentId(id) ? codeOfId(id) : undefined;
      if (code === undefined) continue;
      const partition = layout.partitionOfHash(hash);
      const { index } = fragmentOf(id);
      const key = `${partition} ${code.k} ${code.m} ${index}`;
      const location = { device: peer.device, partition, index };
      const entry = entries.getOrInsertComputed(key, () => ({
        ...location,
        ...code,
        count: 0,
        digest: 0,
      }));
      entry.count += 1;
      entry.digest =
        (entry.digest + hash * 2 ** 16 + Number.parseInt(id.slice(20, 32), 16)) % digestModulus;
    }
    return [...entries.values()];
  });
}

/** The result is keyed by partition. */
export function stripeGroupsIn(
  layout: Layout,
  surveyed: DeviceScanResult<FragmentDigest>,
): Map<number, StripeGroup[]> {
  const answered = new Set(surveyed.answered);
  const groups = new Map<number, StripeGroup[]>();
  for (const [partition, held] of Map.groupBy(surveyed.entries, (one) => one.partition)) {
    const byCode = [...Map.groupBy(held, ({ k, m }) => `${k}+${m}`).values()];
    groups.set(
      partition,
      byCode.flatMap((entries) => groupOf(layout, entries, answered)),
    );
  }
  return groups;
}

function groupOf(
  layout: Layout,
  held: readonly FragmentDigest[],
  answered: ReadonlySet<number>,
): StripeGroup[] {
  const [first] = held;
  if (first === undefined) return [];
  const code = { k: first.k, m: first.m };
  const owners = layout
    .fragmentOwners(code, layout.hashesOf(first.partition)[0])
    .map((peer) => (peer !== undefined && answered.has(peer.device) ? peer.device : undefined));
  const moving = layout.movingFragments(code, layout.hashesOf(first.partition)[0]);
  const strange = held.filter(({ device, index }) => owners[index] !== device);
  const fullest = held.reduce((best, one) => (one.count > best.count ? one : best));
  const isSame = (one: FragmentDigest | undefined) =>
    one?.count === fullest.count && one.digest === fullest.digest;
  const locations = owners.flatMap((device, index) =>
    device === undefined
      ? []
      : [{ device, entry: held.find((one) => one.device === device && one.index === index) }],
  );
  // Even a device with few fragments may hold a fragment that no primary has.
  const isAgreed = held.every(isSame);
  const lagging = locations.filter(({ entry }) => !isSame(entry));
  const copiesOf = (index: number) =>
    held.reduce((sum, one) => sum + (one.index === index ? one.count : 0), 0);
  return [
    {
      code,
      stripes: fullest.count,
      spare: owners.filter((_, index) => copiesOf(index) >= fullest.count).length - code.k,
      owners: locations.map(({ device }) => device),
      targets: (lagging.length > 0 || isAgreed ? lagging : locations).map(({ device }) => device),
      lacking: lagging.reduce((sum, { entry }) => sum + fullest.count - (entry?.count ?? 0), 0),
      holders: held.map(({ device }) => device),
      strangers: strange.map(({ device }) => device),
      canHandBack: strange.some(({ index }) => !moving.includes(index)),
      isIncomplete: locations.length < owners.length,
    },
  ];
}
