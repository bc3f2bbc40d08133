/** Changes entries in the finished index of a backup whose manifest is not yet written. */
import { compareUtf8 } from '#common';
import type { Entry, Keyed } from '../repository/entries.ts';
import { writeIndexFile } from '../repository/index-files.ts';
import { type IndexNode, IndexReader } from '../repository/index-reader.ts';
import type { Manifest } from '../repository/manifests.ts';
import type { Writing } from './store-batch.ts';
import { countEntries, writeLeaf } from './write-leaf.ts';

/** Null removes the key. */
export type Change = readonly [key: string, entry: Entry | null];
type Rewrite = (node: IndexNode, changes: readonly Change[]) => Promise<string[]>;

/** Lookups alternate between a manifest's leaf and those of its segments. */
const cachedMax = 8;

export class IndexEditor {
  /** The index with all changes so far. */
  index: IndexReader;
  private readonly writing: Writing;
  private readonly manifest: Manifest;

  constructor(writing: Writing, manifest: Manifest) {
    this.writing = writing;
    this.manifest = manifest;
    this.index = this.open(manifest.branches);
  }

  async apply(changes: readonly Change[]): Promise<void> {
    const { branches } = this.manifest;
    const changed = await withChanges(branches, changes, this.rewriteBranch);
    branches.splice(0, branches.length, ...changed);
    this.index = this.open(changed);
  }

  private open(branches: readonly IndexNode[]): IndexReader {
    return new IndexReader(this.writing.repository, [...branches], { cachedMax });
  }

  private readonly rewriteBranch: Rewrite = async (branch, changes) => {
    const { repository, generation } = this.writing;
    const leaves: IndexNode[] = [];
    for await (const leaf of this.open([branch]).leaves()) leaves.push(leaf);
    const changed = await withChanges(leaves, changes, this.rewriteLeaf);
    return [await writeIndexFile(repository, generation, changed)];
  };

  private readonly rewriteLeaf: Rewrite = async (leaf, changes) => {
    const before = await this.index.entriesOf(leaf);
    const after = [...new Map([...before, ...changes])]
      .flatMap(([key, entry]): Keyed[] => (entry === null ? [] : [[key, entry]]))
      .sort(([one], [other]) => compareUtf8(one, other));
    countEntries(this.manifest.summary, before, -1);
    countEntries(this.manifest.summary, after);
    return await writeLeaf(this.writing, after, { files: leaf.files, entries: new Map(before) });
  };
}

/** The last node also takes the keys beyond it. */
async function withChanges(
  nodes: readonly IndexNode[],
  changes: readonly Change[],
  rewrite: Rewrite,
): Promise<IndexNode[]> {
  const byNode = Map.groupBy(
    changes,
    ([key]) => nodes.find(({ last }) => compareUtf8(key, last) <= 0) ?? nodes.at(-1),
  );
  const result: IndexNode[] = [];
  for (const node of nodes) {
    const own = byNode.get(node) ?? [];
    const last = own.reduce((most, [key]) => (compareUtf8(key, most) > 0 ? key : most), node.last);
    result.push(own.length === 0 ? node : { last, files: await rewrite(node, own) });
  }
  return result;
}
