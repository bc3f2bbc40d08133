/**
 * Reads the sorted index of a backup. The manifest names branches, a branch names leaves, and a
 * leaf is a list of files, each with the changes to the files before it.
 */
import { LRUCache } from 'lru-cache';
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/compile';
import { afterPrefix, compareUtf8, type Failure, readAhead } from '#common';
import { Entry, type Keyed } from './entries.ts';
import { indexFileReader } from './index-files.ts';
import { type Repository, unlessDamaged } from './repository.ts';

export const IndexNode = Type.Object({ last: Type.String(), files: Type.Array(Type.String()) });
export type IndexNode = Static<typeof IndexNode>;

/** With this callback, a walk skips the parts of the index that are damaged. */
export type OnDamage = (damage: Failure) => void;

export interface ReadLeaf {
  readonly leaf: IndexNode;
  readonly entries: readonly Keyed[];
}

const leavesAhead = 4;
/** A scan reads ahead only after this many leaves: a lookup may begin at the very end of a leaf. */
const singleLeaves = 2;

const branchFile = Compile(Type.Array(IndexNode));
const leafFile = Compile(Type.Array(Type.Tuple([Type.String(), Type.Union([Entry, Type.Null()])])));

export class IndexReader {
  private readonly branches: readonly IndexNode[];
  private readonly leavesOf: (branch: IndexNode) => Promise<readonly IndexNode[]>;
  readonly entriesOf: (leaf: IndexNode) => Promise<readonly Keyed[]>;

  constructor(
    repository: Repository,
    branches: readonly IndexNode[],
    { cachedMax = 1, needsBoth = false } = {},
  ) {
    const read = indexFileReader(repository, needsBoth);
    this.branches = branches;
    this.leavesOf = cached(cachedMax, ({ files: [file = ''] }) => read(file, branchFile));
    this.entriesOf = cached(cachedMax, (leaf) => readLeaf(read, leaf));
  }

  /** Starts with the leaf that would hold `from`. */
  async *leaves(from = '', onDamage?: OnDamage): AsyncGenerator<IndexNode, void> {
    for (const branch of startingAt(this.branches, from, lastOf))
      yield* startingAt(await orNone(this.leavesOf(branch), onDamage), from, lastOf);
  }

  /** Like `leaves`, but also yields the entries of each leaf, and reads ahead. */
  walk(from = '', onDamage?: OnDamage): AsyncGenerator<ReadLeaf, void> {
    return this.withEntries(this.leaves(from, onDamage), onDamage);
  }

  /** The entries with this prefix, from the key `from` on. */
  async *scan(prefix: string, from = prefix, onDamage?: OnDamage): AsyncGenerator<Keyed, void> {
    const leaves = upTo(this.leaves(from, onDamage), afterPrefix(prefix));
    for await (const { entries } of this.withEntries(leaves, onDamage, singleLeaves))
      for (const keyed of startingAt(entries, from, ([key]) => key)) {
        if (!keyed[0].startsWith(prefix)) return;
        yield keyed;
      }
  }

  private async *withEntries(
    leaves: AsyncGenerator<IndexNode, void>,
    onDamage: OnDamage | undefined,
    singles = 0,
  ): AsyncGenerator<ReadLeaf, void> {
    for (let count = 0; count < singles; count++) {
      const { value: leaf } = await leaves.next();
      if (!leaf) return;
      yield { leaf, entries: await orNone(this.entriesOf(leaf), onDamage) };
    }
    const read = async (leaf: IndexNode) => {
      const reading = this.entriesOf(leaf);
      await Promise.allSettled([reading]);
      return { leaf, reading };
    };
    // Damage is reported in the order of the leaves, and only if the consumer gets that far.
    for await (const { leaf, reading } of readAhead(leaves, { inFlightMax: leavesAhead }, read))
      yield { leaf, entries: await orNone(reading, onDamage) };
  }
}

async function* upTo(leaves: AsyncIterable<IndexNode>, until: string | undefined) {
  for await (const leaf of leaves) {
    yield leaf;
    if (until !== undefined && compareUtf8(leaf.last, until) >= 0) return;
  }
}

const lastOf = ({ last }: IndexNode) => last;

export async function orNone<T>(
  reading: Promise<readonly T[]>,
  onDamage: OnDamage | undefined,
): Promise<readonly T[]> {
  return (await (onDamage ? unlessDamaged(reading, onDamage) : reading)) ?? [];
}

async function readLeaf(
  read: ReturnType<typeof indexFileReader>,
  { files }: IndexNode,
): Promise<Keyed[]> {
  const layers = files.map((file) => read(file, leafFile));
  const entries = new Map<string, Entry>();
  for (const [key, entry] of (await Promise.all(layers)).flat())
    if (entry === null) entries.delete(key);
    else entries.set(key, entry);
  return [...entries].sort(([one], [other]) => compareUtf8(one, other));
}

function* startingAt<T>(sorted: readonly T[], from: string, keyOf: (item: T) => string) {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const item = sorted[middle];
    if (item !== undefined && compareUtf8(keyOf(item), from) < 0) low = middle + 1;
    else high = middle;
  }
  for (let item = sorted[low]; item !== undefined; item = sorted[++low]) yield item;
}

function cached<T>(max: number, read: (node: IndexNode) => Promise<T>) {
  const cache = new LRUCache<string, Promise<T>>({ max });
  return (node: IndexNode): Promise<T> => {
    const reading =
      cache.get(node.last) ??
      read(node).catch((error: unknown) => {
        cache.delete(node.last);
        throw error;
      });
    cache.set(node.last, reading);
    return reading;
  };
}
