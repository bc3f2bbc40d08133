/** The control plane's SQLite database in memory. Every statement passes by `Faults`. */
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { crc32 } from 'node:zlib';
import type { OpenSqlite } from '../../../core/state/sqlite/client.ts';
import { sqliteFailure } from '../../../core/state/sqlite/failures.ts';
import type { SqlValue, StatementResult } from '../../../core/state/sqlite/protocol.ts';
import type { Faults } from './faults.ts';

export interface SqlImage {
  /** The administrator's project, whose volumes have rows. */
  readonly project: string;
  readonly bytes: Uint8Array;
}

const ioError = 10;
const failure = () => sqliteFailure({ message: 'disk I/O error', sqliteCode: ioError });
const tableOf = (sql: string) => /(?:from|into|update) "(\w+)"/.exec(sql)?.[1] ?? '';

export class MemorySql {
  readonly project: string;
  onCommit = () => {};
  private readonly database = new DatabaseSync(':memory:', { readBigInts: true });
  private readonly prepared = new Map<string, StatementSync>();
  private readonly faults: Faults;
  /** The open transaction, with the database before it and the tables that it has written. */
  private open:
    | { before: Uint8Array; tables: Set<string>; ended: PromiseWithResolvers<void> }
    | undefined;

  constructor({ project, bytes }: SqlImage, faults: Faults) {
    [this.project, this.faults] = [project, faults];
    if (bytes.length > 0) this.database.deserialize(bytes);
    else this.database.exec('pragma page_size = 512');
  }

  /** Without the open transaction. */
  image(): SqlImage {
    return { project: this.project, bytes: this.open?.before ?? this.database.serialize() };
  }

  /** The first value of a query, which is not a call that can fail. */
  value(query: string): SqlValue | undefined {
    return Object.values(this.run(query, []).rows[0] ?? {})[0];
  }

  count(rows: string): number {
    return Number(this.value(`select count(*) from ${rows}`));
  }

  readonly openSqlite: OpenSqlite = async () => ({
    close: async () => undefined,
    execute: async (connection, sql, parameters) => {
      // There is one connection, and a reader must not see what is not committed.
      while (connection === 'read' && this.open !== undefined) await this.open.ended.promise;
      const run = () => this.run(sql, parameters);
      if (sql === 'rollback' && !this.faults.hasCrashed) return run();
      return await this.faults.call({ store: 'sql', ...this.callOf(sql) }, { run, failure });
    },
  });

  /** Within a transaction, only the commit has an effect. */
  private callOf(sql: string): { name: string; writes: boolean } {
    const [verb = ''] = sql.split(' ', 1);
    if (verb === 'commit')
      return { name: `commit ${[...(this.open?.tables ?? [])]}`, writes: true };
    if (verb !== 'select') this.open?.tables.add(tableOf(sql));
    if (this.open !== undefined || verb === 'begin') return { name: 'statement', writes: false };
    return { name: `${verb} ${tableOf(sql)}`, writes: verb !== 'select' };
  }

  private run(sql: string, parameters: readonly SqlValue[]): StatementResult {
    const { database } = this;
    if (sql === 'rollback' && !database.isTransaction) return { rows: [], changes: undefined };
    if (sql.startsWith('begin')) {
      const before = database.serialize();
      this.open = { before, tables: new Set(), ended: Promise.withResolvers() };
    }
    try {
      const statement = this.prepared.get(sql) ?? database.prepare(sql);
      this.prepared.set(sql, statement);
      if (statement.columns().length === 0)
        return { rows: [], changes: Number(statement.run(...parameters).changes) };
      return { rows: statement.all(...parameters).map(withNumbers), changes: undefined };
    } catch (error) {
      const sqliteCode = Number(Reflect.get(Object(error), 'errcode'));
      throw sqliteFailure({ message: String(error), sqliteCode });
    } finally {
      if (!database.isTransaction && !sql.startsWith('select')) {
        this.open?.ended.resolve();
        this.open = undefined;
        this.onCommit();
      }
    }
  }
}

function withNumbers(row: Record<string, SqlValue>): Record<string, SqlValue> {
  for (const [name, value] of Object.entries(row))
    if (typeof value === 'bigint') row[name] = Number(value);
  return row;
}

let reader: DatabaseSync | undefined;

/** Equal for databases that differ only in times, and in the records of ended operations. */
export function sqlDigest(image: SqlImage | undefined): number {
  if (image === undefined) return 0;
  reader ??= new DatabaseSync(':memory:', { readBigInts: true });
  reader.deserialize(image.bytes);
  const tables = "select name from sqlite_schema where type = 'table'";
  let sum = 1;
  for (const { name } of reader.prepare(tables).all()) {
    if (/^(operation_|usage|volume_message|state_)/.test(String(name))) continue;
    const which = name === 'operation' ? 'where ended_at_us is null' : '';
    for (const row of reader.prepare(`select * from "${name}" ${which}`).iterate())
      for (const [column, value] of Object.entries(row))
        if (!column.endsWith('_us')) sum = crc32(`${column} ${value}`, sum);
  }
  return sum;
}
