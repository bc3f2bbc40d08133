/**
 * Finds the rows of a ring partition that differ between replicas:
 * 1. Compare the digests of partition keys.
 * 2. For a large key that differs, compare 4,096 hash buckets of its sort keys.
 * 3. Compare row versions. If a replica is missing most rows, the fullest one sends their contents
 *    too.
 */
import { compareUtf8 } from '#common';
import {
  compareVersions,
  deviceScanEntriesMax,
  digestBytes,
  type PartitionName,
  type Row,
  type RowKey,
  type ScannedPartition,
  type ScannedVersion,
  type Version,
} from '#wire';
import type { DeviceClient } from '../device-client.ts';
import { merged, type Page, paged } from './merge.ts';

export interface RowDifference {
  readonly key: RowKey;
  /** The newest version, and the devices that have it. */
  readonly version: Version;
  readonly holders: readonly DeviceClient[];
  /** The primaries that are missing the newest version. */
  readonly behind: readonly DeviceClient[];
  /** The versions on handoffs, which are to be deleted. */
  readonly handoffRows: readonly HandoffRow[];
  /** The newest version and the time of the request, if the listing included row contents. */
  readonly sent?: PrefetchedRow;
}

export interface PrefetchedRow {
  readonly row: Row;
  readonly requestedMs: number;
}

export interface HandoffRow {
  readonly peer: DeviceClient;
  readonly version: Version;
}

export interface RowReplicas {
  /** The primaries, which should be identical. */
  readonly owners: readonly DeviceClient[];
  /** The handoffs, which may hold newer versions and should end up empty. */
  readonly strangers: readonly DeviceClient[];
}

/** Larger keys are compared by hash bucket first. Smaller ones are cheaper to list. */
const listedRowsMax = 2000;
/** Computing buckets reads all rows of a key, which could miss the deadline above this size. */
const bucketedRowsMax = 1_000_000;
const bucketPower = 12;
const noRows = Buffer.alloc(digestBytes);
/** If more buckets differ, a full listing costs no more. */
const bucketsMax = 1024;
const pageContentBytes = 256 * 1024;

export async function* rowDifferences(
  sides: RowReplicas,
  hashes: readonly [number, number],
): AsyncGenerator<RowDifference, void> {
  const { owners } = sides;
  const all = [...owners, ...sides.strangers];
  const lists = all.map((peer) => paged(partitionPages(peer, hashes)));
  for await (const entries of merged(lists, comparePartitions)) {
    const name = entries.find((entry) => entry !== undefined);
    if (name === undefined || isAgreed(entries, owners.length)) continue;
    yield* differencesOf(sides, partitionNameOf(name), countsOf(entries, all, owners.length));
  }
}

interface Counts {
  /** The row count of the fullest replica. */
  readonly most: number;
  /** The fullest replica, if a primary has less than half as many rows. */
  readonly giver: DeviceClient | undefined;
}

function countsOf(
  entries: readonly (ScannedPartition | undefined)[],
  peers: readonly DeviceClient[],
  owners: number,
): Counts {
  // The counts exclude tombstones, so the choice of the cheapest method is a heuristic.
  const rows = entries.map((one) => one?.aggregate.rows ?? 0);
  const most = Math.max(...rows);
  const isAnyBehind = rows.slice(0, owners).some((count) => count < most / 2);
  return { most, giver: isAnyBehind ? peers[rows.indexOf(most)] : undefined };
}

function isAgreed(entries: readonly (ScannedPartition | undefined)[], owners: number): boolean {
  const digest = entries[0]?.aggregate.digest;
  // A handoff must be emptied even if it matches the primaries.
  return entries.every((one, at) =>
    at >= owners ? one === undefined : one?.aggregate.digest === digest,
  );
}

export function partitionPages(peer: DeviceClient, [from, until]: readonly [number, number]) {
  return async (last: ScannedPartition | undefined) => {
    const after = last === undefined ? {} : { after: partitionNameOf(last) };
    const limit = deviceScanEntriesMax;
    const reply = await peer.survey({ what: 'partitions', from, until, limit, ...after });
    return { items: reply.partitions, more: reply.next !== undefined };
  };
}

export function partitionNameOf({ table, partition, hash }: PartitionName): PartitionName {
  return { table, partition, hash };
}

/** The order in which devices list partition keys, which is that of their index keys. */
export function comparePartitions(a: PartitionName, b: PartitionName): number {
  return (
    a.hash - b.hash ||
    compareUtf8(a.table, b.table) ||
    a.partition.length - b.partition.length ||
    compareUtf8(a.partition, b.partition)
  );
}

async function* differencesOf(
  sides: RowReplicas,
  name: PartitionName,
  { most, giver }: Counts,
): AsyncGenerator<RowDifference, void> {
  const all = [...sides.owners, ...sides.strangers];
  const isLong = most > listedRowsMax && most <= bucketedRowsMax && giver === undefined;
  const buckets = isLong ? await differingBuckets(sides, name) : undefined;
  if (buckets?.length === 0) return;
  const lists = all.map((peer) => {
    const contentBytesMax = peer === giver ? pageContentBytes : undefined;
    return paged(versionPages(peer, { of: name, buckets, contentBytesMax }));
  });
  for await (const versions of merged(lists, compareSorts)) {
    const difference = judge(sides, name, versions);
    if (difference !== undefined) yield difference;
  }
}

/** The buckets in which the primaries differ or a handoff has rows. */
async function differingBuckets(
  { owners, strangers }: RowReplicas,
  within: PartitionName,
): Promise<readonly number[] | undefined> {
  const count = 2 ** bucketPower;
  const request = { what: 'digests', power: bucketPower, first: 0, count, within } as const;
  const digestsOf = (peers: readonly DeviceClient[]) =>
    Promise.all(peers.map(async (peer) => (await peer.survey(request)).digests));
  const [owned, handoffRows] = await Promise.all([digestsOf(owners), digestsOf(strangers)]);
  const buckets: number[] = [];
  for (let bucket = 0; bucket < count; bucket++) {
    const pieceOf = (bytes: Buffer) =>
      bytes.subarray(bucket * digestBytes, (bucket + 1) * digestBytes);
    const [first, ...others] = owned.map(pieceOf);
    const agreed = first === undefined || others.every((other) => other.equals(first));
    if (!agreed || handoffRows.some((bytes) => !pieceOf(bytes).equals(noRows)))
      buckets.push(bucket);
  }
  return buckets.length > bucketsMax ? undefined : buckets;
}

interface ListedVersion extends ScannedVersion {
  readonly requestedMs?: number;
}

interface VersionsRequest {
  readonly of: PartitionName;
  readonly buckets: readonly number[] | undefined;
  readonly contentBytesMax: number | undefined;
}

function versionPages(peer: DeviceClient, { of, buckets, contentBytesMax }: VersionsRequest) {
  return async (last: ListedVersion | undefined): Promise<Page<ListedVersion>> => {
    const requestedMs = peer.nowMs();
    const reply = await peer.survey({
      what: 'versions',
      of,
      limit: deviceScanEntriesMax,
      ...(last === undefined ? {} : { after: last.sort }),
      ...(buckets === undefined ? {} : { power: bucketPower, buckets }),
      ...(contentBytesMax === undefined ? {} : { contentBytesMax }),
    });
    const more = reply.next !== undefined;
    if (contentBytesMax === undefined) return { items: reply.versions, more };
    peer.readBytes += reply.bytes;
    return { items: reply.versions.map((version) => ({ ...version, requestedMs })), more };
  };
}

function compareSorts(a: ScannedVersion, b: ScannedVersion): number {
  return compareUtf8(a.sort, b.sort);
}

/** Invariant: only the newest version is copied; an older one never replaces it. */
function judge(
  { owners, strangers }: RowReplicas,
  name: PartitionName,
  versions: readonly (ListedVersion | undefined)[],
): RowDifference | undefined {
  let newest: ScannedVersion | undefined;
  for (const one of versions)
    if (one !== undefined && (newest === undefined || isNewer(one, newest))) newest = one;
  if (newest === undefined) return undefined;
  const { sort, version } = newest;
  const has = (at: number) => {
    const one = versions[at];
    return one !== undefined && compareVersions(one.version, version) === 0;
  };
  const all = [...owners, ...strangers];
  const behind = owners.filter((_, at) => !has(at));
  const handoffRows = strangers.flatMap((peer, at): readonly HandoffRow[] => {
    const one = versions[owners.length + at];
    return one === undefined ? [] : [{ peer, version: one.version }];
  });
  if (behind.length + handoffRows.length === 0) return undefined;
  const difference = {
    key: { ...name, sort },
    version,
    holders: all.filter((_, at) => has(at)),
    behind,
    handoffRows,
  };
  const { row, requestedMs } = versions.find((one, at) => one?.row !== undefined && has(at)) ?? {};
  return row === undefined || requestedMs === undefined
    ? difference
    : { ...difference, sent: { row, requestedMs } };
}

function isNewer(a: ScannedVersion, b: ScannedVersion): boolean {
  return compareVersions(a.version, b.version) > 0;
}
