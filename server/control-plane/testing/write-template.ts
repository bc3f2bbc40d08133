/** `npm run template`: writes the database template from the current migrations. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { constants, zstdCompressSync } from 'node:zlib';
import { defaultsOf, silentLogger, systemClock, systemDisk } from '#common';
import { openState, stateSettings } from '#core/state';
import { templatePath } from '../database-template.ts';
import { allMigrations } from '../services/migrations.ts';

export async function migrateFile(path: string): Promise<void> {
  const state = await openState({
    path,
    settings: defaultsOf(stateSettings),
    migrations: allMigrations,
    disk: systemDisk,
    clock: systemClock,
    log: silentLogger,
  });
  await state.close();
}

if (import.meta.main) {
  using folder = fs.mkdtempDisposableSync(join(tmpdir(), 'pileus-template-'));
  const path = join(folder.path, 'template.sqlite');
  await migrateFile(path);
  const database = new DatabaseSync(path);
  database.exec('update state_migration set applied_at_us = 0; vacuum');
  database.close();
  const params = { [constants.ZSTD_c_compressionLevel]: 19 };
  fs.writeFileSync(templatePath, zstdCompressSync(fs.readFileSync(path), { params }));
}
