/** Lists all volumes, buckets and versions in the order of the index, from a position on. */
import { compareUtf8, isFailure } from '#common';
import { type Container, containerNames, isImporting, type ObjectContext } from '#objects';
import {
  findNameOwner,
  historyMax,
  isInternal,
  listVersionRows,
  readContainer,
  type VersionRow,
} from '#objects/for-replicator';
import type { CloudParts } from '../cloud-parts.ts';
import {
  type BucketRecord,
  bucketId,
  bucketKey,
  objectPrefix,
  parseObjectKey,
  parseVolumeKey,
  versionKey,
  volumeKey,
} from '../repository/entries.ts';

export interface Position {
  /** The last key that is done. */
  readonly key: string;
  /** The ID of that key's bucket. A later bucket of that name has other settings, and must wait. */
  readonly containerId: string;
}

export interface VersionItem {
  readonly kind: 'version';
  readonly container: Container;
  readonly row: VersionRow;
  readonly isLatest: boolean;
}

export type Item = Position & { readonly omission?: string | false } & (
    | { readonly kind: 'volume'; readonly id: string; readonly name: string }
    | { readonly kind: 'bucket'; readonly record: BucketRecord }
    | VersionItem
  );

const pageRows = 500;

export async function* cloudItems(
  parts: CloudParts,
  after: Position,
  excluded: ReadonlySet<string>,
): AsyncGenerator<Item, void> {
  const { accounts, projects } = await parts.owners();
  const isInBuckets = after.key.startsWith(objectPrefix);
  for await (const volume of isInBuckets ? [] : volumeItems(parts, projects, after.key))
    if (excluded.has(volume.id)) await releaseExcluded(parts, volume.id);
    else yield volume;
  const { context } = parts.objects.internals;
  const start = parseObjectKey(isInBuckets ? after.key : '');
  const begun = isInBuckets ? await readContainer(context, start.bucket) : undefined;
  if (begun?.id === after.containerId) yield* versionItems(context, begun, start);
  for (const account of sortedFrom(accounts, start.bucket.account)) {
    const marker = account === start.bucket.account ? start.bucket.name : '';
    for await (const name of containerNames(parts.objects.accounts, account, marker)) {
      const container = await readContainer(context, name);
      if (container === undefined || excluded.has(bucketId(name))) continue;
      if (isInternal(container) && container.name === parts.pinBucket) continue;
      yield await bucketItem(context, container);
      yield* versionItems(context, container, { name: '', order: '' });
    }
  }
}

/** The volume may be excluded because it cannot be opened. The next backup tries again. */
async function releaseExcluded({ volumes, objects }: CloudParts, volumeId: string): Promise<void> {
  await volumes.release(volumeId).catch((err: unknown) => {
    if (!isFailure(err) || err.kind === 'bug') throw err;
    const { log } = objects.internals.context;
    log.warn({ err, volumeId }, 'cannot release the snapshot of an excluded volume');
  });
}

const sortedFrom = (names: readonly string[], first: string): string[] =>
  [...new Set(names)].filter((name) => compareUtf8(name, first) >= 0).sort(compareUtf8);

export async function* volumeItems(
  { volumes }: CloudParts,
  projects: readonly string[],
  key = '',
): AsyncGenerator<Item & { readonly id: string }, void> {
  const start = parseVolumeKey(key);
  for (const project of sortedFrom(projects, start.project)) {
    let volume = await volumes.findNext(project, project === start.project ? start.id : '');
    for (; volume !== undefined; volume = await volumes.findNext(project, volume.id))
      yield { ...volume, kind: 'volume', key: volumeKey(project, volume.id), containerId: '' };
  }
}

export async function bucketItem(
  context: ObjectContext,
  container: Container,
): Promise<Item & { readonly kind: 'bucket' }> {
  const { createdUs, policy, metadata, system } = container;
  const ownsName = (await findNameOwner(context, container.name)) === container.account;
  return {
    kind: 'bucket',
    key: bucketKey(container),
    containerId: container.id,
    record: { createdUs, policy, metadata, system, ownsName },
    omission:
      isImporting(container) &&
      `the objects that the import into ${bucketId(container)} had not copied yet`,
  };
}

export async function* versionItems(
  context: ObjectContext,
  container: Container,
  start: { readonly name: string; readonly order: string; readonly prefix?: string },
): AsyncGenerator<Item & VersionItem, void> {
  const { prefix = '' } = start;
  let { name, order } = start;
  for (let [more, count] = [true, 0]; more;) {
    const request = { prefix, nameMarker: name, versionMarker: order, limit: pageRows };
    const page = await listVersionRows(context, container, request);
    for (const { row, isTop: isLatest } of page.entries) {
      count = row.info.name === name ? count + 1 : 1;
      [name, order] = [row.info.name, row.version.order];
      if (row.version.kind === 'absence') continue;
      const omission =
        count === historyMax + 1 &&
        `all but the newest ${historyMax} versions of ${bucketId(container)}/${name}`;
      const position = { key: versionKey(container, name, order), containerId: container.id };
      yield { kind: 'version', ...position, container, row, isLatest, omission };
    }
    more = page.more;
  }
}
