/** The control plane's state: SQL through Kysely, on SQLite in the data folder or on PostgreSQL. */

import { type Kysely, PostgresAdapter, Transaction } from 'kysely';
import { type Clock, type Disk, Failure, type Logger, type Random, systemRandom } from '#common';
import type { AnyTransaction } from './commit-listeners.ts';
import { CommitListeners } from './commit-listeners.ts';
import type { Engine } from './engine.ts';
import { withInsertReporting } from './insert-observer.ts';
import { type ModuleMigrations, migrate } from './migrations.ts';
import type { StateSettings } from './settings.ts';
import type { OpenSqlite } from './sqlite/client.ts';
import type { CommitLog } from './sqlite/commit-log.ts';
import { sqliteEngine } from './sqlite/engine.ts';

export interface StateOptions {
  /** The SQLite file. Its folder is created if necessary. */
  readonly path: string;
  readonly settings: StateSettings;
  readonly migrations: readonly ModuleMigrations[];
  readonly disk: Disk;
  readonly clock: Clock;
  /** The source of jitter for retries. */
  readonly random?: Random;
  readonly log: Logger;
  /** SQLite only: receives each transaction before it commits. */
  readonly commitLog?: CommitLog;
  /** SQLite only: replaces the SQLite thread, as in a simulation. */
  readonly openSqlite?: OpenSqlite | undefined;
  /** For tests: fails a transaction that takes a second connection. */
  readonly strict?: boolean;
}

export interface TransactionOptions {
  /** Serializes transactions across processes, for rows so contended that retries cost more. */
  readonly lock?: string;
}

/** Types another module's transaction with this module's tables. */
export function tablesOf<Tables extends Record<string, Record<string, unknown>>>(
  transaction: AnyTransaction,
): Transaction<Tables> {
  if (transaction instanceof Transaction) return transaction.$extendTables<Tables>();
  throw new Failure(
    'bug',
    'foreign-transaction',
    'The transaction was not started by State.transaction(). Report this as a bug',
  );
}

/** For the few statements that differ between the engines. */
export function isPostgres(db: Kysely<unknown>): boolean {
  return db.getExecutor().adapter instanceof PostgresAdapter;
}

export interface State {
  /** Untyped on purpose: each module calls `state.db.$extendTables<ItsTables>()`. */
  readonly db: Kysely<unknown>;
  /**
   * Runs `work` atomically. Its statements must use the transaction that it receives: a statement
   * on `state.db` would wait for this transaction until the deadline.
   */
  transaction<T>(
    work: (transaction: Transaction<unknown>) => Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>;
  /** Calls `run` when this transaction has committed; never when it is rolled back. */
  afterCommit(transaction: AnyTransaction, run: () => void): void;
  close(): Promise<void>;
}

export async function openState(options: StateOptions): Promise<State> {
  const engine = await openEngine(options);
  try {
    await engine.locked('pileus migrations', (db) =>
      migrate(db, options.migrations, options.clock),
    );
  } catch (error) {
    await engine.close();
    throw error;
  }
  options.log.debug('opened the database');
  const commits = new CommitListeners();
  return {
    db: engine.db,
    transaction: (work, { lock } = {}) =>
      commits.around((listen) => engine.transaction(listen(withInsertReporting(work)), lock)),
    afterCommit: (transaction, run) => commits.add(transaction, run),
    close: () => engine.close(),
  };
}

async function openEngine(options: StateOptions): Promise<Engine> {
  const { settings, clock, log, path, disk, commitLog, openSqlite } = options;
  if (settings.url === '')
    return sqliteEngine({ path, settings, disk, clock, commitLog, openSqlite });
  // Loaded lazily, because it imports PostgreSQL's client.
  const { PostgresEngine } = await import('./postgres/engine.ts');
  return new PostgresEngine({
    settings,
    clock,
    random: options.random ?? systemRandom,
    log,
    strict: options.strict === true,
  });
}
