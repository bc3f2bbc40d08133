/** Creates test databases from a template, so that migrations run only once per process. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import type { ModuleMigrations } from '../index.ts';
import { TestDatabase } from './engines.ts';

const templates = new Map<string, Promise<Buffer>>();

/** Creates a migrated, empty database at `path`, unless a file is there. */
export async function ensureMigratedFile(
  path: string,
  migrations: readonly ModuleMigrations[],
): Promise<void> {
  const key = migrations.map(({ room, steps }) => `${room} ${steps.length}`).join();
  const template = templates.get(key) ?? migrate(migrations);
  templates.set(key, template);
  const bytes = await template;
  if (fs.existsSync(path)) return;
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(path, bytes, { mode: 0o600 });
}

async function migrate(migrations: readonly ModuleMigrations[]): Promise<Buffer> {
  const database = new TestDatabase('sqlite');
  try {
    // Closing moves the write-ahead log into the file.
    await (await database.open(migrations)).close();
    return fs.readFileSync(database.path);
  } finally {
    await database.remove();
  }
}
