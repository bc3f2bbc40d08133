/**
 * Answers the requests for one SQLite file at a time, and blocks meanwhile. It has two connections
 * in WAL mode, so the reader sees the last commit during a write transaction.
 */
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import type {
  ConnectionName,
  SqlValue,
  StatementError,
  StatementRequest,
  StatementResult,
  ThreadReply,
  ThreadRequest,
  ThreadStart,
} from './protocol.ts';

type SqlRow = Record<string, SqlValue>;

class Connection {
  private readonly database: DatabaseSync;
  private readonly statementsMax: number;
  /** Prepared statements, least recently used first. */
  private readonly prepared = new Map<string, StatementSync>();

  constructor(start: ThreadStart, name: ConnectionName) {
    this.statementsMax = start.statementsMax;
    this.database = new DatabaseSync(start.path, { timeout: start.busyTimeoutMs });
    this.database.exec('PRAGMA journal_mode = WAL');
    this.database.exec('PRAGMA synchronous = FULL');
    this.database.exec('PRAGMA foreign_keys = ON');
    this.database.exec('PRAGMA trusted_schema = OFF');
    if (name === 'read') this.database.exec('PRAGMA query_only = ON');
  }

  run(request: StatementRequest): StatementResult {
    // After a full or failed disk, SQLite has already rolled back by itself.
    if (request.sql === 'rollback' && !this.database.isTransaction)
      return { rows: [], changes: undefined };
    const statement = this.prepare(request.sql);
    // A statement with result columns returns rows. Any other statement returns its count of
    // changes.
    if (statement.columns().length > 0)
      return { rows: rowsOf(statement, request), changes: undefined };
    const outcome = statement.run(...request.parameters);
    return { rows: [], changes: Number(outcome.changes) };
  }

  close(): void {
    this.prepared.clear();
    this.database.close();
  }

  private prepare(sql: string): StatementSync {
    const known = this.prepared.get(sql);
    if (known !== undefined) {
      this.prepared.delete(sql);
      this.prepared.set(sql, known);
      return known;
    }
    const statement = this.database.prepare(sql);
    const oldest = this.prepared.keys().next();
    if (this.prepared.size >= this.statementsMax && oldest.done !== true)
      this.prepared.delete(oldest.value);
    this.prepared.set(sql, statement);
    return statement;
  }
}

/**
 * Times in the far future exceed a safe integer, and `node:sqlite` reads them only as bigints.
 * Bigints are slower, so only statements that cannot be repeated use them on the first attempt.
 */
function rowsOf(statement: StatementSync, { sql, parameters }: StatementRequest): SqlRow[] {
  if (/^(select|pragma) /i.test(sql)) {
    try {
      return statement.all(...parameters);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
    }
  }
  statement.setReadBigInts(true);
  try {
    return statement.all(...parameters).map(withNumbers);
  } finally {
    statement.setReadBigInts(false);
  }
}

function withNumbers(row: SqlRow): SqlRow {
  for (const [name, value] of Object.entries(row))
    if (typeof value === 'bigint') row[name] = Number(value);
  return row;
}

function describe(error: unknown): StatementError {
  const message = error instanceof Error ? error.message : String(error);
  const code = error instanceof Error && 'errcode' in error ? error.errcode : 0;
  return { message, sqliteCode: typeof code === 'number' ? code : 0 };
}

interface Connections {
  readonly write: Connection;
  readonly read: Connection;
}

/** The writer opens first, because it creates the file and switches it to WAL. */
function open(start: ThreadStart): Connections {
  const write = new Connection(start, 'write');
  try {
    return { write, read: new Connection(start, 'read') };
  } catch (error) {
    write.close();
    throw error;
  }
}

const nothing: StatementResult = { rows: [], changes: undefined };

export function serveSqliteFile(): (request: ThreadRequest) => ThreadReply {
  let opened: Connections | undefined;
  const answer = (request: ThreadRequest): StatementResult => {
    if ('open' in request) {
      opened = open(request.open);
      return nothing;
    }
    if (opened === undefined) throw new Error('No SQLite file is open');
    if (!('close' in request)) return opened[request.connection].run(request);
    const { read, write } = opened;
    opened = undefined;
    read.close();
    write.close();
    return nothing;
  };
  return (request) => {
    try {
      return { id: request.id, result: answer(request) };
    } catch (error) {
      return { id: request.id, error: describe(error) };
    }
  };
}
