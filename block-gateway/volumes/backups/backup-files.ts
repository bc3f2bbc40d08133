/** Names the objects that a backup needs, from its tables and indexes alone. It needs no key. */
import { type Failure, isFailure } from '#common';
import type { BackupEntry, BackupStore } from './backup-types.ts';
import { orDamage } from './failures.ts';
import { type Area, BackupFolder, folderOf } from './stored/backup-folder.ts';
import { sizeOf } from './stored/data-object.ts';
import { readManifest, tablesOf } from './stored/manifest.ts';

/** Leaves out most of the objects that the backup `earlier` needs too, and goes on after damage. */
export async function* backupFiles(
  store: BackupStore,
  prefix: string,
  { earlier, onDamage }: { earlier: string | undefined; onDamage(damage: Failure): void },
): AsyncIterable<BackupEntry> {
  const folder = new BackupFolder(store, folderOf(prefix));
  const entryOf = (area: Area, name: string) => ({
    name: folder.pathOf(area, name),
    bytes: sizeOf(name),
  });
  const find = <T>(reading: Promise<T>) =>
    orDamage(reading).then((found) => (isFailure(found) ? void onDamage(found) : found));
  const base = earlier === undefined ? undefined : await find(readManifest({ store }, earlier));
  const tables = new Set(tablesOf(await find(readManifest({ store }, prefix))));
  for (const table of tablesOf(base)) tables.delete(table);
  if (tables.size === 0) return;
  const before = await find(folder.readRegions(base?.version === 2 ? base.tables : []));
  const changed = new Map<number, Set<string>>();
  for (const table of tables) {
    yield entryOf('tables', table);
    for (const [region, index] of (await find(folder.readRegions([table]))) ?? [])
      if (index !== before?.get(region))
        changed.set(region, (changed.get(region) ?? new Set()).add(index));
  }
  for (const [region, indexes] of changed) {
    const packsOf = async (index?: string) =>
      (await find(folder.readIndex(region, index)))?.map(({ pack }) => pack.name) ?? [];
    const seen = new Set(await packsOf(before?.get(region)));
    for (const index of indexes)
      for (const name of [index, ...(await packsOf(index))]) {
        if (!seen.has(name)) yield entryOf(region, name);
        seen.add(name);
      }
  }
}
