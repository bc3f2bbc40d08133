/**
 * Walks from projects to buckets and volumes, and on to what they hold. Only a position is kept
 * between steps, so memory does not grow with the storage, and any process can continue a walk.
 */
import { BucketContents, hasCustomerKey, type ItemPosition, type StoredBucket } from '#objects';
import type { PartitionName } from '#wire';
import type { DeviceView } from './device-view.ts';
import type { Counts, Damage, Subject } from './findings.ts';
import { type Judge, unavailable } from './judge.ts';
import { nextPartitionKeys } from './partition-keys.ts';

export interface Position {
  /** The partition keys up to this one are done, unless `within` is set. */
  readonly key: PartitionName;
  /** The last bucket name or volume ID, which is finished unless `item` is set. */
  readonly within?: string;
  readonly item?: ItemPosition;
}

export interface Scope {
  /** A bucket's name, or a volume's name or ID. */
  readonly name?: string | undefined;
  readonly projectId?: string | undefined;
  /** Walks only the buckets of this account, which saves the search for all accounts. */
  readonly account?: string | undefined;
}

export interface WalkParts {
  readonly view: DeviceView;
  readonly judge: Judge;
  readonly scope: Scope;
  readonly pageRows: number;
  /** Buckets that only keep the blobs of volumes, which report their own damage. */
  isInternal(bucket: StoredBucket): Promise<boolean>;
  /** Asked after each page of a bucket: whether to leave out the rest of it. */
  readonly skipsRest?: ((bucket: StoredBucket) => boolean) | undefined;
}

export interface Step {
  readonly position: Position | undefined;
  readonly counts: Partial<Counts>;
  readonly damage: readonly Damage[];
  readonly bucket?: StoredBucket;
}

export const projectOf = (account: string): string => account.replace(/^AUTH_/, '');

export async function* walk(
  parts: WalkParts,
  from: Position | undefined,
): AsyncGenerator<Step, void> {
  const { view, judge, scope } = parts;
  const isWanted = ({ table, partition }: PartitionName) =>
    (table === BucketContents.rootTable || table === judge.volumes.rootTable) &&
    (scope.projectId === undefined || scope.projectId === projectOf(partition));
  if (from?.within !== undefined) yield* walkKey(parts, from);
  if (scope.account !== undefined) {
    const key = { table: BucketContents.rootTable, partition: scope.account, hash: 0 };
    return from === undefined ? yield* walkKey(parts, { key }) : undefined;
  }
  let after = from?.key;
  do {
    const { keys, last } = await nextPartitionKeys(view, isWanted, after);
    if (!view.hasAllRows) {
      const cause = view.lastError ?? 'Too few devices of some ring partitions answer';
      const damage: Damage = { subject: { of: 'cluster' }, state: 'unavailable', cause };
      yield { position: undefined, counts: {}, damage: [damage] };
    }
    for (const key of keys) yield* walkKey(parts, { key });
    after = last;
    if (last !== undefined) yield { position: { key: last }, counts: {}, damage: [] };
  } while (after !== undefined);
}

async function* walkKey(parts: WalkParts, from: Position): AsyncGenerator<Step, void> {
  const { key } = from;
  const what = key.table === BucketContents.rootTable ? 'buckets' : 'volumes';
  const damage: Damage[] = [];
  try {
    yield* what === 'buckets' ? walkBuckets(parts, from) : walkVolumes(parts, from);
  } catch (error) {
    damage.push(unavailable({ of: 'project', project: projectOf(key.partition), what }, error));
  }
  yield { position: { key }, counts: {}, damage };
}

async function* walkBuckets(parts: WalkParts, from: Position): AsyncGenerator<Step, void> {
  const { judge, scope, pageRows: limit } = parts;
  const { key } = from;
  const range = { from: from.within, only: scope.name };
  for await (const bucket of judge.buckets.buckets(key.partition, range)) {
    const after = bucket.name === from.within ? from.item : undefined;
    if ((bucket.name === from.within && after === undefined) || (await parts.isInternal(bucket)))
      continue;
    const position = { key, within: bucket.name };
    const damage: Damage[] = [];
    try {
      for await (const { items, position: item } of judge.buckets.pages(bucket, { after, limit })) {
        const found = await judge.items(bucket, items);
        yield {
          position: { ...position, item },
          counts: { objects: items.length, unopened: items.filter(hasCustomerKey).length },
          damage: found,
          bucket,
        };
        if (parts.skipsRest?.(bucket) === true) break;
      }
    } catch (error) {
      damage.push(unavailable({ of: 'bucket', bucket }, error));
    }
    yield { position, counts: { buckets: 1 }, damage, bucket };
  }
}

async function* walkVolumes(
  { judge, scope }: WalkParts,
  from: Position,
): AsyncGenerator<Step, void> {
  const { key } = from;
  for await (const { id, name } of judge.volumes.volumes(key.partition, from.within)) {
    const position = { key, within: id };
    if (scope.name !== undefined && scope.name !== id && scope.name !== name) continue;
    const volume = { project: key.partition, id, name };
    const whole: Subject = { of: 'volume', volume, point: { kind: 'volume' } };
    let step: Omit<Step, 'position'>;
    try {
      const points = await judge.volumes.points(id);
      const snapshots = points.filter(({ kind }) => kind === 'snapshot').length;
      const counts = { volumes: Math.min(1, points.length), snapshots };
      step = { counts, damage: await judge.volume(volume, points) };
    } catch (error) {
      step = { counts: { volumes: 1 }, damage: [unavailable(whole, error)] };
    }
    yield { position, ...step };
  }
}
