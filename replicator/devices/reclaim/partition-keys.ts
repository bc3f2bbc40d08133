/** Lists partition keys with the devices that hold rows of them. */
import type { PartitionName, ScannedPartition } from '#wire';
import { comparePartitions, partitionNameOf } from '../compare/row-differences.ts';
import type { DeviceClient } from '../device-client.ts';
import type { Layout } from '../layout.ts';
import { mergeBatches, pageEntriesFor, prefetched } from './merge-batches.ts';

export interface HeldPartition {
  readonly name: PartitionName;
  readonly primaries: readonly number[];
  /** In the ring's order, which spreads reads evenly over the devices. */
  readonly holders: readonly DeviceClient[];
  /** All primaries hold the same rows, and no other device holds any. */
  readonly agreed: boolean;
  /** The digest of one of the holders. */
  readonly digest: string;
}

export const nameKey = ({ hash, table, partition }: PartitionName): string =>
  `${hash} ${table} ${partition}`;

/** Yields batches in the devices' order, for hashes from `from` and below `until`. */
export async function* listPartitionKeys(
  layout: Layout,
  range: { readonly from: number; readonly until: number },
): AsyncGenerator<HeldPartition[], void> {
  const { peers } = layout;
  const limit = pageEntriesFor(peers.length);
  const lists = peers.map((peer) =>
    prefetched<ScannedPartition>(async (last) => {
      const after = last && { after: partitionNameOf(last) };
      const reply = await peer.survey({ what: 'partitions', ...range, limit, ...after });
      return { items: reply.partitions, more: reply.next !== undefined };
    }),
  );
  for await (const { items } of mergeBatches<ScannedPartition>(lists, comparePartitions)) {
    const copies = peers.flatMap((peer, at) => (items[at] ?? []).map((one) => ({ peer, one })));
    const byName = Map.groupBy(copies, ({ one }) => nameKey(one));
    yield [...byName.values()]
      .flatMap((same) => heldOf(layout, same))
      .sort((a, b) => comparePartitions(a.name, b.name));
  }
}

function heldOf(
  layout: Layout,
  copies: readonly { readonly peer: DeviceClient; readonly one: ScannedPartition }[],
): HeldPartition[] {
  const first = copies[0]?.one;
  if (first === undefined) return [];
  const primaries = layout.primariesOfHash(first.hash);
  const holders = copies
    .map(({ peer }) => peer)
    .sort((a, b) => primaries.indexOf(a.device) - primaries.indexOf(b.device));
  const agreed =
    copies.length === primaries.length &&
    copies.every(
      ({ peer, one }) =>
        primaries.includes(peer.device) && one.aggregate.digest === first.aggregate.digest,
    );
  return [
    { name: partitionNameOf(first), primaries, holders, agreed, digest: first.aggregate.digest },
  ];
}
