/**
 * Statement-based replication of SQLite. A transaction that changed something:
 *
 *  1. stores its log position in the file,
 *  2. appends its statements to the log,
 *  3. commits. Only now can readers see it.
 *
 * Invariant: statements are deterministic. Times and IDs are parameters, never SQL functions.
 */
import type { SqliteClient } from './client.ts';
import type { ConnectionName, SqlValue, StatementResult } from './protocol.ts';

export const positionTable = 'state_log_position';

export interface LoggedStatement {
  readonly sql: string;
  readonly parameters: readonly SqlValue[];
  /** Rows changed. A replay must change as many. */
  readonly changes: number;
}

/** Runs the work while no transaction is open. */
export type Exclusively = <T>(work: () => Promise<T>) => Promise<T>;

/** One transaction at a time uses the commit log. */
export interface CommitLog {
  /** Called when the file is opened. */
  bind?(exclusively: Exclusively): void;
  /** Undefined if the transaction commits without the log. */
  nextPosition(): string | undefined;
  append(position: string, statements: readonly LoggedStatement[]): Promise<void>;
  /** An entry for which this is not called is superseded by the next entry. */
  committed(position: string): void;
}

export type Executor = Pick<SqliteClient, 'execute'>;

export const isDataChange = (sql: string): boolean => /^\s*(insert|update|delete)\b/i.test(sql);

export const changesOf = ({ changes, rows }: StatementResult): number => changes ?? rows.length;

export class LoggingExecutor implements Executor {
  private readonly client: Executor;
  private readonly log: CommitLog;
  /** The statements of the open transaction. */
  private statements: Promise<LoggedStatement[]>[] | undefined;

  constructor(client: Executor, log: CommitLog) {
    this.client = client;
    this.log = log;
  }

  async execute(
    connection: ConnectionName,
    sql: string,
    parameters: readonly SqlValue[],
  ): Promise<StatementResult> {
    const run = () => this.client.execute(connection, sql, parameters);
    if (connection === 'read' || /^\s*select\b/i.test(sql)) return run();
    if (sql === 'commit') return this.commit();
    if (sql === 'rollback' || sql === 'begin immediate') {
      this.statements = undefined;
      const result = await run();
      if (sql !== 'rollback') this.statements = [];
      return result;
    }
    if (this.statements === undefined) return this.inTransaction(sql, parameters);
    const running = run();
    this.statements.push(
      running.then(
        (result) => {
          const changes = changesOf(result);
          return changes === 0 && isDataChange(sql) ? [] : [{ sql, parameters, changes }];
        },
        // A failed statement had no effect, and its caller gets the error.
        () => [],
      ),
    );
    return running;
  }

  private async inTransaction(
    sql: string,
    parameters: readonly SqlValue[],
  ): Promise<StatementResult> {
    await this.execute('write', 'begin immediate', []);
    try {
      const result = await this.execute('write', sql, parameters);
      await this.commit();
      return result;
    } catch (error) {
      await this.execute('write', 'rollback', []);
      throw error;
    }
  }

  private async commit(): Promise<StatementResult> {
    const { client, log } = this;
    const statements = (await Promise.all(this.statements ?? [])).flat();
    this.statements = undefined;
    const position = statements.length === 0 ? undefined : log.nextPosition();
    if (position === undefined) return client.execute('write', 'commit', []);
    await client.execute('write', `update ${positionTable} set position = ?`, [position]);
    await log.append(position, statements);
    const result = await client.execute('write', 'commit', []);
    log.committed(position);
    return result;
  }
}
