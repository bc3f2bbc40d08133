/** Finds partition keys, which no table lists, by asking all devices for those with rows. */
import { Failure } from '#common';
import type { PartitionName } from '#wire';
import { comparePartitions, partitionNameOf } from '../devices/compare/row-differences.ts';
import type { DeviceView } from './device-view.ts';

export type KeyFilter = (key: PartitionName) => boolean;

/** The limit applies to all devices together. */
const keysAtOnce = 12_000;

/** Fails unless every acknowledged row is on a device that answers. */
export async function* allPartitionKeys(
  view: DeviceView,
  isWanted: KeyFilter,
): AsyncGenerator<PartitionName, void> {
  let after: PartitionName | undefined;
  do {
    const { keys, last } = await nextPartitionKeys(view, isWanted, after);
    if (!view.hasAllRows) {
      const message = 'Too few devices of some ring partitions answer. See `pileus status`';
      throw new Failure('unreachable', 'no-quorum', message);
    }
    yield* keys;
    after = last;
  } while (after !== undefined);
}

/** `last` is undefined at the end. */
export async function nextPartitionKeys(
  view: DeviceView,
  isWanted: KeyFilter,
  after: PartitionName | undefined,
): Promise<{ keys: PartitionName[]; last: PartitionName | undefined }> {
  const limit = Math.max(50, Math.min(2000, Math.floor(keysAtOnce / view.devices.length)));
  const range = { from: after?.hash ?? 0, until: 2 ** 32, limit, ...(after && { after }) };
  const pages = await Promise.all(
    view.devices.map(async (device) => {
      const page = await view.ask(device, (one) => one.survey({ what: 'partitions', ...range }));
      if (typeof page !== 'string') return [page];
      view.giveUp(device);
      return [];
    }),
  );
  const ends = pages.flat().flatMap(({ partitions, next }) => (next && partitions.at(-1)) || []);
  const [last] = ends.sort(comparePartitions);
  const keys = pages
    .flat()
    .flatMap(({ partitions }) =>
      partitions.filter((key) => key.aggregate.rows > 0 && isWanted(key)),
    )
    .filter((key) => last === undefined || comparePartitions(key, last) <= 0)
    .sort(comparePartitions)
    .filter((key, at, all) => at === 0 || comparePartitions(key, all[at - 1] ?? key) !== 0);
  return { keys: keys.map(partitionNameOf), last: last && partitionNameOf(last) };
}
