/** Copies all rows between two databases of the same schema, and verifies before committing. */
import { crc32 } from 'node:zlib';
import { Failure, messageOf } from '#common';
import { postgresTables } from './postgres-tables.ts';
import { sqliteTables } from './sqlite-tables.ts';
import type { Direction, Row, Table, TableStore } from './table-store.ts';

export type DatabaseLocation = { readonly path: string } | { readonly url: string };

export interface CopyReport {
  rows: number;
  /** By `table.column`: how many values were changed because only SQLite can store them. */
  readonly adjusted: Record<string, number>;
}

export async function copyDatabase(
  ends: Readonly<Record<Direction, DatabaseLocation>>,
): Promise<CopyReport> {
  await using opened = new AsyncDisposableStack();
  const open = async (direction: Direction) => {
    const end = ends[direction];
    const store =
      'url' in end ? await postgresTables(end.url, direction) : sqliteTables(end.path, direction);
    opened.defer(() => store.close());
    return store;
  };
  return await copyTables(await open('source'), await open('target'));
}

export async function copyTables(source: TableStore, target: TableStore): Promise<CopyReport> {
  const report: CopyReport = { rows: 0, adjusted: {} };
  for (const table of await source.tables()) {
    const [sent, stored] = [new Digest(), new Digest()];
    try {
      // Migrations insert rows too.
      await target.clear(table);
      let inserting: Promise<void> | undefined;
      for await (const rows of source.read(table)) {
        makePortable(table, rows, report);
        sent.add(rows);
        await inserting;
        // The target works while the next batch is read. A failure is thrown by the next await.
        inserting = target.insert(table, rows);
        inserting.catch(() => undefined);
      }
      await inserting;
      for await (const rows of target.read(table)) stored.add(rows);
    } catch (error) {
      throw copyFailed(table, messageOf(error));
    }
    if (`${sent}` !== `${stored}`) throw copyFailed(table, `sent ${sent}, but read back ${stored}`);
    report.rows += sent.rows;
  }
  await target.commit();
  return report;
}

/**
 * PostgreSQL rejects NUL in text and fractions in integer columns. One tenant's odd value must not
 * keep a cluster from forming.
 */
function makePortable(table: Table, rows: readonly Row[], { adjusted }: CopyReport): void {
  for (const row of rows)
    row.forEach((value, at) => {
      if (value === null) return;
      row[at] = typeof value === 'string' ? value.replaceAll('\0', '\uFFFD') : Math.round(value);
      if (row[at] === value) return;
      const column = `${table.name}.${table.columns[at]}`;
      adjusted[column] = (adjusted[column] ?? 0) + 1;
    });
}

/** Independent of the order of rows, which the engines sort differently. */
class Digest {
  rows = 0;
  private sum = 0;

  add(rows: readonly Row[]): void {
    this.rows += rows.length;
    for (const row of rows) this.sum = (this.sum + crc32(JSON.stringify(row))) % 2 ** 52;
  }

  toString(): string {
    return `${this.rows} rows with checksum ${this.sum.toString(16)}`;
  }
}

const copyFailed = ({ name }: Table, reason: string): Failure =>
  new Failure(
    'corrupt',
    'state-copy-failed',
    `Cannot copy database table ${name}: ${reason}. The original is unchanged. Check the free space of the data folder`,
  );
