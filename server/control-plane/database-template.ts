/**
 * A migrated, empty database, which a first start copies instead of running some 400 statements.
 * Migrations that are newer than the template are applied as usual.
 */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { zstdDecompressSync } from 'node:zlib';
import { type Disk, replaceWhole } from '#common';

/** `npm run template` writes the template. */
export const templatePath = join(import.meta.dirname, 'database-template.sqlite.zst');

export async function copyTemplateIfNew(disk: Disk, path: string): Promise<void> {
  // SQLite would apply a write-ahead log that a deleted file left behind to the template.
  if ((await disk.exists(path)) || (await disk.exists(`${path}-wal`))) return;
  await disk.makeDirectory(dirname(path));
  await replaceWhole(disk, path, zstdDecompressSync(fs.readFileSync(templatePath)));
}
