/** SQLite without its thread, so that virtual time decides the order of all events. */
import * as fs from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { Kysely, type Transaction } from 'kysely';
import type { State } from '#cloud/state';
import { assert, type Clock } from '#common';
import { sqliteThreadDialect } from '../../../../cloud/state/sqlite/dialect.ts';
import { sqliteFailure } from '../../../../cloud/state/sqlite/failures.ts';
import type { ConnectionName, SqlValue } from '../../../../cloud/state/sqlite/protocol.ts';
import { SqliteWriteLock } from '../../../../cloud/state/sqlite/write-lock.ts';

export class SimState implements State {
  readonly db: Kysely<unknown>;
  private readonly path: string;
  private readonly connections: Readonly<Record<ConnectionName, DatabaseSync>>;
  private readonly statements = new Map<string, StatementSync>();

  constructor(path: string, clock: Clock) {
    const connect = () => {
      const database = new DatabaseSync(path);
      database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
      return database;
    };
    this.path = path;
    this.connections = { write: connect(), read: connect() };
    this.db = new Kysely({
      dialect: sqliteThreadDialect({
        client: { execute: async (...statement) => this.execute(...statement) },
        turns: new SqliteWriteLock(1_000),
        transactionTimeoutMs: 10_000,
        clock,
      }),
    });
  }

  transaction<T>(work: (transaction: Transaction<unknown>) => Promise<T>): Promise<T> {
    return this.db.transaction().execute(work);
  }

  afterCommit(): void {
    assert(false, 'identity does not use it');
  }

  /** The file, as a snapshot of the machine would have it. */
  snapshot(): Buffer {
    this.connections.write.exec('PRAGMA wal_checkpoint(TRUNCATE)');
    return fs.readFileSync(this.path);
  }

  async close(): Promise<void> {
    this.connections.read.close();
    this.connections.write.close();
  }

  private execute(connection: ConnectionName, sql: string, parameters: readonly SqlValue[]) {
    const key = `${connection} ${sql}`;
    const statement = this.statements.get(key) ?? this.connections[connection].prepare(sql);
    this.statements.set(key, statement);
    try {
      if (statement.columns().length > 0)
        return { rows: statement.all(...parameters), changes: undefined };
      return { rows: [], changes: Number(statement.run(...parameters).changes) };
    } catch (error) {
      const sqliteCode = Number(Reflect.get(Object(error), 'errcode'));
      throw sqliteFailure({ message: String(error), sqliteCode });
    }
  }
}
