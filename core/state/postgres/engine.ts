/**
 * The engine for PostgreSQL and compatible databases.
 *
 * Transactions are serializable, as in SQLite, and are retried after a conflict. Transactions that
 * are likely to conflict name a lock: they queue within this process, and hold a session advisory
 * lock against other processes. The lock is taken before the transaction begins, because waiting
 * inside the transaction would fix its snapshot too early.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { Kysely, PostgresDialect, sql, type Transaction } from 'kysely';
import { type Clock, Failure, Gate, isFailure, type Logger, type Random, retry } from '#common';
import type { Engine } from '../engine.ts';
import { insertObserverPlugin } from '../insert-observer.ts';
import type { StateSettings } from '../settings.ts';
import { enterInTime } from './deadlines.ts';
import { connectionFailure, contendedCode } from './failures.ts';
import { ConnectionPool } from './pool.ts';

export interface PostgresOptions {
  readonly settings: StateSettings;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Fails, instead of logging, a request for a second connection inside a transaction. */
  readonly strict?: boolean;
}

/** Set while a connection is held. Waiting for a second connection could deadlock the pool. */
const within = new AsyncLocalStorage<{ isOpen: boolean }>();

export class PostgresEngine implements Engine {
  readonly db: Kysely<unknown>;
  private readonly options: PostgresOptions;
  private readonly pool: ConnectionPool;
  private readonly queues = new Map<string, Gate>();

  constructor(options: PostgresOptions) {
    this.options = options;
    const { url, connectionsMax, waitingMax, transactionTimeoutMs } = options.settings;
    this.pool = new ConnectionPool({
      url,
      connectionsMax,
      waitingMax,
      timeoutMs: transactionTimeoutMs,
      log: options.log,
      connecting: () => this.refuseSecond(),
    });
    this.db = new Kysely<unknown>({
      dialect: new PostgresDialect({ pool: this.pool }),
      plugins: [insertObserverPlugin],
    });
  }

  async transaction<T>(
    work: (transaction: Transaction<unknown>) => Promise<T>,
    lock: string | undefined,
  ): Promise<T> {
    if (lock === undefined) return this.persist(() => this.once(this.db, work));
    return this.locked(lock, (db) => this.once(db, work));
  }

  async locked<T>(name: string, work: (db: Kysely<unknown>) => Promise<T>): Promise<T> {
    return this.queued(name, () =>
      this.db.connection().execute(async (db) => {
        await sql`select pg_advisory_lock(hashtextextended(${name}, 0))`.execute(db);
        try {
          return await this.persist(() => work(db));
        } finally {
          // A lost connection has released the lock already.
          await sql`select pg_advisory_unlock(hashtextextended(${name}, 0))`
            .execute(db)
            .catch((error: unknown) => {
              if (!isFailure(error, 'unreachable') && !isDiscarded(error)) throw error;
            });
        }
      }),
    );
  }

  async close(): Promise<void> {
    await this.pool.end();
  }

  private refuseSecond(): void {
    if (within.getStore()?.isOpen !== true) return;
    const failure = new Failure(
      'bug',
      'second-connection',
      'A transaction requested a second database connection. Report this as a bug',
    );
    if (this.options.strict === true) throw failure;
    this.options.log.warn({ err: failure }, 'a transaction waits for a second connection');
  }

  private once<T>(
    db: Kysely<unknown>,
    work: (transaction: Transaction<unknown>) => Promise<T>,
  ): Promise<T> {
    return db
      .transaction()
      .setIsolationLevel('serializable')
      .execute(async (transaction) => {
        const present = { isOpen: true };
        try {
          return await within.run(present, () => work(transaction));
        } finally {
          // Asynchronous work that outlives the transaction may take its own connection.
          present.isOpen = false;
        }
      });
  }

  private persist<T>(attempt: () => Promise<T>): Promise<T> {
    const { clock, random, settings } = this.options;
    const policy = {
      clock,
      random,
      firstMs: 1,
      maxMs: 128,
      attemptsMax: settings.transactionRetriesMax + 1,
      isRetryable: (error: unknown) => error instanceof Failure && error.code === contendedCode,
    };
    return retry(policy, async () => {
      try {
        return await attempt();
      } catch (error) {
        throw error instanceof Failure ? error : translated(error);
      }
    });
  }

  /** Serializes by name within the process, so that waiters hold no connection. */
  private async queued<T>(name: string, work: () => Promise<T>): Promise<T> {
    const { waitingMax, transactionTimeoutMs } = this.options.settings;
    const gate = this.queues.getOrInsertComputed(
      name,
      () => new Gate({ name, inFlightMax: 1, waitingMax }),
    );
    await enterInTime(gate, transactionTimeoutMs);
    try {
      return await work();
    } finally {
      gate.leave();
      if (gate.inUse === 0 && gate.waiting === 0) this.queues.delete(name);
    }
  }
}

/** Kysely discards a connection whose rollback failed, and throws this on any further use. */
const isDiscarded = (error: unknown): boolean =>
  error instanceof Error && error.message === 'Postgres connection has been discarded';

/** Only database errors are translated, and not those that `work` itself threw. */
function translated(error: unknown): Failure {
  if (error instanceof Error && error.name === 'AbortedTransactionError')
    return new Failure(
      'bug',
      'bad-statement',
      'A transaction continued after a failed statement. Report this as a bug',
      {
        cause: error,
      },
    );
  if (isDiscarded(error)) return connectionFailure(error);
  throw error;
}
