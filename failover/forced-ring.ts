/**
 * Rewrites the ring after the permanent loss of a majority. Each partition keeps its surviving
 * replicas, and the replica count drops until every quorum includes one of them. Otherwise two
 * empty replacements could form a quorum and report that the data does not exist.
 */
import { Failure } from '#common';
import { type ClusterMap, viewOf } from '#membership/cluster-map';
import { Ring } from '#ring';

export interface ForcedMap {
  readonly map: ClusterMap;
  readonly losses: readonly string[];
}

export function forceRing(map: ClusterMap, lostDevices: ReadonlySet<number>): ForcedMap {
  const view = viewOf(map);
  const isLeft = ({ id }: { readonly id: number }) => !lostDevices.has(id);
  const partitions = Array.from({ length: view.partitionCount }, (_, partition) => {
    const owners = map.ring.primaries(partition);
    const left = owners.filter(isLeft).length;
    return { left, hasQuorum: 2 * left > owners.length };
  });
  const damaged = partitions.filter(({ hasQuorum }) => !hasQuorum);
  if (damaged.length === 0) return { map, losses: [] };
  const devices = view.devices.map((device) =>
    device !== undefined && isLeft(device) ? device : undefined,
  );
  const usable = devices
    .filter((device) => device !== undefined)
    .filter(({ weight }) => weight > 0);
  if (usable.length === 0)
    throw new Failure(
      'conflict',
      'no-device-left',
      'The remaining machines have no device in the ring, so there is nothing to recover. Start another member',
    );
  const replicas = usable.length > 1 && partitions.some(({ left }) => left > 1) ? 2 : 1;
  const rows = Array.from({ length: replicas }, () => new Uint16Array(view.partitionCount));
  for (const partition of partitions.keys()) {
    const at = partition % usable.length;
    const preferred = [
      ...view.primaries(partition).filter(isLeft),
      ...usable.slice(at, at + 2),
      ...usable.slice(0, 1),
    ];
    const ids = [...new Set(preferred.map(({ id }) => id))];
    for (const [replica, row] of rows.entries()) row[partition] = ids[replica] ?? 0;
  }
  const { next: _, ...rest } = map;
  const ring = new Ring({ ...map.ring, devices, rows, version: (map.ring.version ?? 0) + 1 });
  const emptied = damaged.filter(({ left }) => left === 0).length;
  const of = (count: number) => `${count} of ${partitions.length} ring partitions`;
  const losses = [
    emptied > 0 && `all objects and volume data in ${of(emptied)}, which have no replica left`,
    damaged.length > emptied &&
      `writes and deletions that had not reached the last replica of ${of(damaged.length - emptied)}, if any`,
    'erasure-coded objects with too few fragments left, if any: pileus status lists them after a repair pass',
    `redundancy: the ring has ${replicas === 1 ? 'one replica' : 'two replicas'} until another machine joins`,
  ].filter((line) => line !== false);
  return { map: { ...rest, ring }, losses };
}
