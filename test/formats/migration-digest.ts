/** The digest of the SQL that a migration sends to an empty SQLite and an empty PostgreSQL. */
import { hash } from 'node:crypto';
import {
  type Dialect,
  DummyDriver,
  Kysely,
  PostgresAdapter,
  PostgresIntrospector,
  PostgresQueryCompiler,
  SqliteAdapter,
  SqliteIntrospector,
  SqliteQueryCompiler,
} from 'kysely';
import type { Migration } from '#core/state';

// The driver runs nothing, and answers each query with no rows.
const dialects: readonly Dialect[] = [
  {
    createDriver: () => new DummyDriver(),
    createAdapter: () => new SqliteAdapter(),
    createQueryCompiler: () => new SqliteQueryCompiler(),
    createIntrospector: (db) => new SqliteIntrospector(db),
  },
  {
    createDriver: () => new DummyDriver(),
    createAdapter: () => new PostgresAdapter(),
    createQueryCompiler: () => new PostgresQueryCompiler(),
    createIntrospector: (db) => new PostgresIntrospector(db),
  },
];

/** It covers the statements and their parameters, but not the white space in them. */
export async function migrationDigest(migration: Migration): Promise<string> {
  const statements: unknown[] = [];
  for (const dialect of dialects) {
    const db = new Kysely<unknown>({
      dialect,
      log: ({ query }) => {
        statements.push([query.sql.replace(/\s+/g, ' ').trim(), query.parameters]);
      },
    });
    await db.transaction().execute((transaction) => migration.apply(transaction));
  }
  return hash('sha256', JSON.stringify(statements)).slice(0, 16);
}
