/** Cuts the cloud's items into leaves, at the same keys as the parent backup where possible. */
import { compareUtf8 } from '#common';
import type { Body } from '../repository/bodies.ts';
import type { Entry } from '../repository/entries.ts';
import type { IndexNode, IndexReader, OnDamage } from '../repository/index-reader.ts';
import { unlessDamaged } from '../repository/repository.ts';
import { contentOf } from '../stored-versions.ts';
import type { Item } from './cloud-items.ts';

/** A leaf of the parent. A damaged one has neither files nor entries. */
export interface OldLeaf extends IndexNode {
  readonly entries: ReadonlyMap<string, Entry>;
  /** By the key without its order. */
  readonly latest: ReadonlyMap<string, Entry>;
  readonly bodies: ReadonlyMap<string | undefined, Body | undefined>;
}

export interface Planned {
  readonly item: Item;
  readonly content: string;
  /** The parent's entry for the same key, and the parent's copy of this content. */
  readonly old: Entry | undefined;
  readonly body: Body | undefined;
}

export interface Batch {
  readonly planned: readonly Planned[];
  readonly base: OldLeaf | undefined;
}

export interface Parent {
  readonly index: IndexReader;
  readonly from: string;
  isSound(body: Body): boolean;
  readonly onDamage: OnDamage;
}

/** A leaf starts at this size. It is split at twice this size, and merged below a quarter. */
const leafBytes = 2 ** 20;
const entryBytesMin = 2 ** 10;
/** Bounds the work that an interruption repeats. */
export const batchBytesMax = 256 * 2 ** 20;
const volumesMax = 8;

export async function* batchesOf(
  items: AsyncIterable<Item>,
  parent: Parent,
): AsyncGenerator<Batch, void> {
  const findLeaf = leafFinder(parent);
  let planned: Planned[] = [];
  let [indexBytes, newBytes] = [0, 0];
  let base: OldLeaf | undefined;
  for await (const item of items) {
    const leaf = await findLeaf(item.key);
    const limit = leaf === base ? leafBytes * (leaf ? 2 : 1) : leafBytes / 4;
    if (indexBytes >= limit || newBytes >= batchBytesMax) {
      yield { planned, base };
      [planned, indexBytes, newBytes] = [[], 0, 0];
    }
    base = leaf;
    const content = item.kind === 'version' ? contentOf(item.container, item.row) : '';
    const isLatest = item.kind === 'version' && item.isLatest;
    const old = isLatest ? leaf?.latest.get(withoutOrder(item.key)) : leaf?.entries.get(item.key);
    const found = leaf && findBody(leaf, { item, content, old });
    const body = found && parent.isSound(found) ? found : undefined;
    planned.push({ item, content, body, old });
    const bytes = item.kind === 'version' ? item.row.stored.meta : JSON.stringify(item);
    indexBytes += Math.max(entryBytesMin, item.key.length + bytes.length);
    if (item.kind === 'volume') newBytes += batchBytesMax / volumesMax;
    if (item.kind === 'version' && body === undefined) newBytes += item.row.info.size;
  }
  if (planned.length > 0) yield { planned, base };
}

/** An object never changes to the body of its copy, which may be damaged. */
function findBody(leaf: OldLeaf, { item, content, old }: Omit<Planned, 'body'>): Body | undefined {
  const own = [leaf.entries.get(item.key), old].find((one) => one?.content === content);
  if (own === undefined) return leaf.bodies.get(content);
  return own.isCarried ? undefined : own.body;
}

const withoutOrder = (key: string): string => key.slice(0, key.lastIndexOf('\0'));

/** The keys must ascend. */
function leafFinder({ index, from, onDamage }: Parent) {
  const leaves = index.leaves(from, onDamage);
  let current: OldLeaf | undefined;
  return async (key: string): Promise<OldLeaf | undefined> => {
    if (current !== undefined && compareUtf8(key, current.last) <= 0) return current;
    let { value: leaf } = await leaves.next();
    while (leaf && compareUtf8(leaf.last, key) < 0) ({ value: leaf } = await leaves.next());
    if (!leaf) return undefined;
    const entries = await unlessDamaged(index.entriesOf(leaf), onDamage);
    current = {
      last: leaf.last,
      files: entries ? leaf.files : [],
      entries: new Map(entries),
      latest: new Map(
        entries?.filter(([, one]) => one.isLatest).map(([key, one]) => [withoutOrder(key), one]),
      ),
      bodies: new Map(
        entries?.map(([, one]) => [one.content, one.isCarried ? undefined : one.body]),
      ),
    };
    return current;
  };
}
