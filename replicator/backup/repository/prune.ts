/**
 * Deletes the backups that are past the retention, and the files that only they name.
 *
 * 1. Find the newest backup that may displace the earlier ones. That backup and all later ones
 *    stay.
 * 2. Mark the files of each remaining backup whose parent is not among them.
 * 3. Delete the earlier manifests, and then the unmarked files of earlier generations.
 *
 * Invariant: a backup names only files of its own generation and files that its parent names. So
 * the marks also cover all later backups, and a backup that is being written.
 */
import { assert, inParallel } from '#common';
import { type BackupSummary, needsEarlier } from '../schemas.ts';
import { FileSet, listFiles } from './data-files.ts';
import { listBackups, manifestPath } from './manifests.ts';
import { filesOf, namedFiles } from './named-files.ts';
import { dataFolder, generationOf, type Repository } from './repository.ts';

interface PruneRequest {
  mayDisplace(backup: BackupSummary): boolean;
  /** Asked before the first deletion, because marking can take hours. */
  isStillRight(): Promise<boolean>;
}

const inFlightMax = 8;
/** Files with other names are not the repository's. */
const dataPath = /^data\/[0-9a-f]{3}\/(\d{8})-[0-9a-f]{24}(\.\d+)?$/;

/** Yields between steps. Returns the oldest generation that is left, if any was due. */
export async function* prune(
  repository: Repository,
  { mayDisplace, isStillRight }: PruneRequest,
): AsyncGenerator<undefined, string | undefined> {
  const { store } = repository;
  const all = await listBackups(repository);
  // A former controller's backup of the same generation has an earlier parent, and must be marked.
  const unknown = new Set(all.flatMap(({ id, manifest }) => (manifest ? [] : generationOf(id))));
  const base = all.findLast(
    ({ id, manifest }) =>
      manifest !== undefined &&
      !needsEarlier(manifest.summary) &&
      !unknown.has(generationOf(id)) &&
      mayDisplace(manifest.summary),
  );
  if (base === undefined) return undefined;
  const oldest = generationOf(base.id);
  const kept = new Map(
    all.flatMap(({ id, manifest }) => (generationOf(id) < oldest ? [] : [[id, manifest]])),
  );
  const marks = new FileSet(repository.random);
  for (const manifest of kept.values())
    if (manifest !== undefined && kept.get(manifest.parent) === undefined)
      for await (const { files } of namedFiles(repository, manifest)) {
        for (const { path } of files) marks.add(path);
        yield;
      }
  const isUnused = ({ path }: { readonly path: string }) =>
    (dataPath.exec(path)?.[1] ?? oldest) < oldest && !marks.mayHave(path);
  for (const one of kept.values())
    assert(!one || !filesOf(one.control).some(isUnused), 'the marks cover every kept backup');
  if (!(await isStillRight())) return undefined;
  for (const { id } of all) if (!kept.has(id)) await store.delete(manifestPath(id));
  for await (const page of listFiles(store, `${dataFolder}/`)) {
    await inParallel(page.filter(isUnused), inFlightMax, ({ path }) => store.delete(path));
    yield;
  }
  return oldest;
}
