/**
 * Deletes backups without a lock, while other backups may be made or deleted (see `backup.ts`):
 *   1. Delete the backup's drafts, and then its manifest.
 *   2. List the shared objects. An object that is written later is not a candidate.
 *   3. Read all drafts and manifests, until two passes agree.
 *   4. Delete the candidates that none of them needs.
 */
import { assert, Failure, inParallel, isFailure } from '#common';
import type { BackupEntry, BackupRecord, BackupStore } from './backup-types.ts';
import { orDamage } from './failures.ts';
import { type Area, BackupFolder, folderOf } from './stored/backup-folder.ts';
import { beginsLikeObject, runOf } from './stored/data-object.ts';
import { readDrafts } from './stored/draft.ts';
import { findManifest, manifestName, tablesOf } from './stored/manifest.ts';

export interface Freed {
  readonly freedBytes: number;
  /** Why objects were kept that may be unused. */
  readonly obstacle?: string;
}

interface Roots {
  readonly runs: ReadonlySet<string>;
  readonly tables: ReadonlySet<string>;
}

const deletionsAtOnce = 8;
const candidatesMax = 20_000;
const passesMax = 8;

/** Idempotent. The caller must ensure that no backup of version 1 builds on this backup. */
export async function deleteBackup(request: {
  readonly record: Pick<BackupRecord, 'prefix'>;
  readonly store: BackupStore;
}): Promise<void> {
  const { record, store } = request;
  await forgetBackup(store, record.prefix);
  await collectGarbage(new BackupFolder(store, folderOf(record.prefix)));
}

/** Step 1. Also deletes the objects of a backup of version 1. Returns the bytes freed. */
export async function forgetBackup(store: BackupStore, prefix: string): Promise<number> {
  const isOurs = /^(draft-[\da-f]+|manifest|record|\d{8})(\.|$)/;
  const entries = (await store.list(`${prefix}/`)).filter(({ name }) => isOurs.test(name));
  const remove = ({ name }: BackupEntry) => store.delete(`${prefix}/${name}`);
  const isDraft = ({ name }: BackupEntry) => name.startsWith('draft-');
  await inParallel(entries.filter(isDraft), deletionsAtOnce, remove);
  await store.delete(manifestName(prefix));
  const rest = entries.filter((one) => !isDraft(one) && one.name !== 'manifest');
  await inParallel(rest, deletionsAtOnce, remove);
  return entries.reduce((sum, { bytes = 0 }) => sum + bytes, 0);
}

/**
 * Keeps whatever a damaged backup might need. With `isLazy` it reads no table or index while every
 * table is in use, and what an interrupted backup has left waits until a table is unused.
 */
export async function collectGarbage(folder: BackupFolder, isLazy = false): Promise<Freed> {
  let freedBytes = 0;
  let damage: Failure | undefined;
  for await (const batch of candidatesIn(folder)) {
    const roots = await orDamage(readStableRoots(folder));
    if (isFailure(roots)) return { freedBytes, obstacle: obstacleOf(roots) };
    const tables = isLazy ? [...(await folder.present('tables'))] : [];
    if (tables.length > 0 && tables.every((name) => roots.tables.has(name))) break;
    const indexes = await orDamage(readIndexNames(folder, roots, [...batch.keys()]));
    if (isFailure(indexes)) return { freedBytes, obstacle: obstacleOf(indexes) };
    for (const [area, entries] of batch) {
      assert(indexes.has(area), 'the indexes of an area are read before its objects are judged');
      const needed =
        area === 'tables'
          ? roots.tables
          : await orDamage(withPacks(folder, area, indexes.get(area)));
      if (isFailure(needed)) {
        damage = needed;
        continue;
      }
      await inParallel(entries, deletionsAtOnce, async ({ name, bytes = 0 }) => {
        if (needed.has(name) || roots.runs.has(runOf(name))) return;
        await folder.store.delete(folder.pathOf(area, name));
        freedBytes += bytes;
      });
    }
  }
  return { freedBytes, ...(damage && { obstacle: obstacleOf(damage) }) };
}

const obstacleOf = ({ facts }: Failure): string =>
  `Some data was kept, because ${facts.object ?? 'a manifest'} cannot be read. Verify the backups, and delete those that are damaged`;

async function* candidatesIn(folder: BackupFolder): AsyncIterable<Map<Area, BackupEntry[]>> {
  let [batch, count] = [new Map<Area, BackupEntry[]>(), 0];
  // Tables go last, so that an interrupted deletion leaves an unused table.
  for (const area of (await folder.areas()).sort()) {
    const entries = await folder.store.list(folder.pathOf(area, ''));
    batch.set(
      area,
      entries.filter(({ name }) => beginsLikeObject(name)),
    );
    count += entries.length;
    if (count < candidatesMax) continue;
    yield batch;
    [batch, count] = [new Map(), 0];
  }
  if (count > 0) yield batch;
}

/** One pass can miss both a parent that is deleted during it and a child that begins during it. */
async function readStableRoots(folder: BackupFolder): Promise<Roots> {
  let before: string | undefined;
  for (let pass = 0; pass < passesMax; pass++) {
    const [runs, tables] = [new Set<string>(), new Set<string>()];
    const prefixes = await folder.prefixes();
    await inParallel(prefixes, deletionsAtOnce, async (prefix) => {
      // In this order, because a backup writes its manifest before it deletes its draft.
      const drafts = await readDrafts(folder.store, prefix);
      const own = tablesOf(await findManifest(folder.store, prefix));
      for (const { run } of drafts) runs.add(run);
      for (const table of [...own, ...drafts.flatMap((draft) => draft.tables)]) tables.add(table);
    });
    const seen = [...prefixes, ...runs, ...tables].sort().join();
    if (seen === before) return { runs, tables };
    before = seen;
  }
  const message = `The backups in ${folder.path} keep changing. Repeat the deletion later`;
  throw new Failure('busy', 'backups-changing', message);
}

async function readIndexNames(folder: BackupFolder, { tables }: Roots, areas: readonly Area[]) {
  const indexes = new Map(areas.map((area) => [area, new Set<string>()]));
  for (const table of tables)
    for (const [region, index] of await folder.readRegions([table]))
      indexes.get(region)?.add(index);
  return indexes;
}

async function withPacks(folder: BackupFolder, region: number, indexes: Iterable<string> = []) {
  const needed = new Set(indexes);
  for (const index of indexes)
    for (const { pack } of await folder.readIndex(region, index)) needed.add(pack.name);
  return needed;
}
