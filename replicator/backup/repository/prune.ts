/**
 * Deletes the backups that are past the retention, and the files that only they name.
 *
 * 1. Find the newest complete backup that ended before the retention began. It shows the state at
 *    that moment, so it stays, with all later ones. It must be trusted in the present epoch.
 * 2. Mark the files of each of these whose parent is not among them.
 * 3. Verify that backup, including all data that it does not share with every earlier one. Delete
 *    their manifests only if it is sound.
 * 4. Delete the unmarked files of earlier generations.
 *
 * Invariant: a backup names only files of its own generation and files that its parent names. So
 * the marks also cover all later backups, and one that is being written.
 */
import { assert, inParallel } from '#common';
import type { Protection } from '../backup-records.ts';
import type { Proof } from '../schemas.ts';
import { filesOf } from './bodies.ts';
import { FileSet, listDataFiles } from './data-files.ts';
import { withCopies } from './index-files.ts';
import { IndexReader } from './index-reader.ts';
import { type ListedBackup, listBackups, type Manifest, manifestPath } from './manifests.ts';
import { generationOf, pathOf, type Repository } from './repository.ts';

interface PruneRequest {
  readonly keptSinceUs: number;
  readonly epoch: Protection['epoch'];
  /** Every backup to be deleted has the data that this one shares with `ancestor`. */
  isSound(id: string, ancestor: Manifest | undefined): AsyncGenerator<Proof, boolean>;
}

const inFlightMax = 8;

/** Yields between steps. Returns the oldest generation that is left, if any was due. */
export async function* prune(
  repository: Repository,
  { keptSinceUs, epoch, isSound }: PruneRequest,
): AsyncGenerator<Proof | undefined, string | undefined> {
  const { store } = repository;
  const all = await listBackups(repository);
  // A former controller's backup of the same generation has an earlier parent, and must be marked.
  const unknown = new Set(all.flatMap(({ id, manifest }) => (manifest ? [] : generationOf(id))));
  const isBase = ({ id, manifest }: ListedBackup) =>
    manifest?.summary.failures.count === 0 &&
    !unknown.has(generationOf(id)) &&
    (manifest.summary.epoch === epoch.id || id === epoch.verified) &&
    manifest.summary.finishedUs < keptSinceUs;
  const base = all.findLast(isBase);
  if (base === undefined) return undefined;
  const oldest = generationOf(base.id);
  const kept = all.filter(({ id }) => generationOf(id) >= oldest);
  const manifests = new Map(kept.map(({ id, manifest }) => [id, manifest]));
  const marks = new FileSet(repository.random);
  for (const manifest of manifests.values())
    if (manifest !== undefined && manifests.get(manifest.parent) === undefined)
      yield* mark(repository, manifest, marks);
  const isUnused = (file: string) => generationOf(file) < oldest && !marks.mayHave(file);
  for (const { manifest } of kept)
    assert(!manifest || !rootsOf(manifest).some(isUnused), 'the marks cover every kept backup');
  const expired = all.filter(({ id }) => !manifests.has(id));
  const isChain = expired.every(({ id }, at) => (expired[at + 1] ?? base).manifest?.parent === id);
  const ancestor = isChain ? expired[0]?.manifest : undefined;
  if (expired.length > 0 && !(yield* isSound(base.id, ancestor))) return undefined;
  assert(
    expired.every(({ id }) => generationOf(id) < oldest),
    'only backups before the verified one are deleted',
  );
  for (const { id } of expired) await store.delete(manifestPath(id));
  for await (const files of listDataFiles(repository)) {
    await inParallel(files.filter(isUnused), inFlightMax, (file) => store.delete(pathOf(file)));
    yield;
  }
  return oldest;
}

/** The files that the manifest itself names. */
const rootsOf = ({ control, branches }: Manifest): string[] => [
  ...filesOf(control),
  ...branches.flatMap(({ files }) => withCopies(files)),
];

/** Fails if any part of the index cannot be read. */
async function* mark(repository: Repository, manifest: Manifest, marks: FileSet) {
  marks.add(rootsOf(manifest));
  const index = new IndexReader(repository, manifest.branches);
  for await (const leaf of index.leaves()) {
    marks.add(withCopies(leaf.files));
    for (const [, { body }] of await index.entriesOf(leaf)) if (body) marks.add(filesOf(body));
    yield undefined;
  }
}
