/**
 * Kysely's driver over the SQLite thread.
 *
 * Invariant: every writer holds the write lock. A transaction holds it from `begin` to its end, and
 * a standalone write for one statement. A standalone select uses the read connection instead.
 */
import {
  type CompiledQuery,
  type DatabaseConnection,
  type Driver,
  type QueryResult,
  RawNode,
  SelectQueryNode,
} from 'kysely';
import { type Clock, Failure, type Timer } from '#common';
import type { Executor } from './commit-log.ts';
import type { ConnectionName, SqlValue, StatementResult } from './protocol.ts';
import type { SqliteWriteLock } from './write-lock.ts';

export interface ThreadDriverOptions {
  readonly client: Executor;
  /** The lock on the write connection. */
  readonly writeLock: SqliteWriteLock;
  readonly clock: Clock;
  readonly transactionTimeoutMs: number;
}

type TransactionState =
  | { readonly name: 'none' }
  | { readonly name: 'open'; readonly deadline: Timer }
  /** Rolled back at its deadline. Statements fail until the owner ends the transaction. */
  | { readonly name: 'expired' };

export class SqliteThreadDriver implements Driver {
  private readonly options: ThreadDriverOptions;

  constructor(options: ThreadDriverOptions) {
    this.options = options;
  }

  async init(): Promise<void> {}

  async acquireConnection(): Promise<ThreadConnection> {
    return new ThreadConnection(this.options);
  }

  beginTransaction(connection: DatabaseConnection): Promise<void> {
    return ours(connection).begin();
  }

  commitTransaction(connection: DatabaseConnection): Promise<void> {
    return ours(connection).finish('commit');
  }

  rollbackTransaction(connection: DatabaseConnection): Promise<void> {
    return ours(connection).finish('rollback');
  }

  async releaseConnection(): Promise<void> {}

  async destroy(): Promise<void> {}
}

function ours(connection: DatabaseConnection): ThreadConnection {
  if (connection instanceof ThreadConnection) return connection;
  throw new Failure(
    'bug',
    'foreign-connection',
    'The SQLite connection belongs to another driver. Report this as a bug',
  );
}

class ThreadConnection implements DatabaseConnection {
  private readonly options: ThreadDriverOptions;
  private transaction: TransactionState = { name: 'none' };

  constructor(options: ThreadDriverOptions) {
    this.options = options;
  }

  async executeQuery<R>(query: CompiledQuery): Promise<QueryResult<R>> {
    const parameters = query.parameters.map(sqlValueOf);
    const result = await this.route(query, (connection) =>
      this.options.client.execute(connection, query.sql, parameters),
    );
    const rows = result.rows as R[];
    return result.changes === undefined
      ? { rows }
      : { rows, numAffectedRows: BigInt(result.changes) };
  }

  streamQuery<R>(): AsyncIterableIterator<QueryResult<R>> {
    throw new Failure(
      'bug',
      'no-streaming',
      'The SQLite driver does not stream results. Read them in pages',
    );
  }

  async begin(): Promise<void> {
    await this.options.writeLock.enter('transaction');
    try {
      await this.options.client.execute('write', 'begin immediate', []);
    } catch (error) {
      this.options.writeLock.leave();
      throw error;
    }
    const deadline = this.options.clock.after(this.options.transactionTimeoutMs, () => {
      void this.expire();
    });
    this.transaction = { name: 'open', deadline };
  }

  async finish(how: 'commit' | 'rollback'): Promise<void> {
    const { transaction } = this;
    this.transaction = { name: 'none' };
    // The deadline has rolled the transaction back already, so only a commit must fail.
    if (transaction.name === 'expired' && how === 'commit') throw expiredFailure();
    if (transaction.name !== 'open') return;
    transaction.deadline.cancel();
    try {
      await this.options.client.execute('write', how, []);
    } catch (error) {
      // A failed commit (full disk) leaves the transaction open. The next writer must not inherit
      // that transaction.
      if (how === 'commit') await this.options.client.execute('write', 'rollback', []);
      throw error;
    } finally {
      this.options.writeLock.leave();
    }
  }

  private route(
    query: CompiledQuery,
    run: (connection: ConnectionName) => Promise<StatementResult>,
  ): Promise<StatementResult> {
    if (this.transaction.name === 'expired') return Promise.reject(expiredFailure());
    if (this.transaction.name === 'open') return run('write');
    if (isSelect(query)) return run('read');
    return this.options.writeLock.within('statement', () => run('write'));
  }

  private async expire(): Promise<void> {
    if (this.transaction.name !== 'open') return;
    this.transaction = { name: 'expired' };
    try {
      await this.options.client.execute('write', 'rollback', []);
    } catch (error) {
      // SQLite rolls back on close. Any other error is a bug, and stays an unhandled rejection.
      if (!(error instanceof Failure) || error.kind !== 'closed') throw error;
    } finally {
      this.options.writeLock.leave();
    }
  }
}

/** Covers both built and raw statements. */
const isSelect = ({ query, sql }: CompiledQuery): boolean =>
  SelectQueryNode.is(query) || (RawNode.is(query) && /^\s*select\b/i.test(sql));

function expiredFailure(): Failure {
  return new Failure(
    'busy',
    'transaction-expired',
    'The database transaction timed out. Retry, and check the disk of the data folder',
  );
}

function sqlValueOf(value: unknown): SqlValue {
  if (value === null || value === undefined) return null;
  if (typeof value === 'boolean') return value ? 1 : 0;
  if (typeof value === 'string' || typeof value === 'bigint') return value;
  if (typeof value === 'number' && Number.isFinite(value)) return value;
  if (value instanceof Uint8Array) return value;
  throw new Failure(
    'bug',
    'bad-parameter',
    'SQLite cannot store a value of this type. Report this as a bug',
    {
      facts: { type: typeof value },
    },
  );
}
