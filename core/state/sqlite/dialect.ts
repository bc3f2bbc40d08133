/** Kysely's dialect over the SQLite thread. */
import {
  type Dialect,
  type Driver,
  type Kysely,
  SqliteAdapter,
  SqliteIntrospector,
  SqliteQueryCompiler,
} from 'kysely';
import { SqliteThreadDriver, type ThreadDriverOptions } from './driver.ts';

// Otherwise Kysely queues all statements behind an open transaction, including reads.
class ThreadAdapter extends SqliteAdapter {
  override get supportsMultipleConnections(): boolean {
    return true;
  }
}

export function sqliteThreadDialect(options: ThreadDriverOptions): Dialect {
  return {
    createDriver: (): Driver => new SqliteThreadDriver(options),
    createQueryCompiler: () => new SqliteQueryCompiler(),
    createAdapter: () => new ThreadAdapter(),
    createIntrospector: (db: Kysely<unknown>) => new SqliteIntrospector(db),
  };
}
