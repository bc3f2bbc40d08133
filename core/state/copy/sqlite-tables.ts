/** A SQLite file as one end of a copy. It blocks its thread. */
import { DatabaseSync } from 'node:sqlite';
import { positionTable } from '../sqlite/commit-log.ts';
import {
  batchRowsMax,
  type Direction,
  quoted,
  type Row,
  selectAll,
  type TableStore,
} from './table-store.ts';

export function sqliteTables(path: string, direction: Direction): TableStore {
  const db = new DatabaseSync(path, {
    readOnly: direction === 'source',
    enableForeignKeyConstraints: false,
  });
  db.exec('begin');
  const schema = db.prepare(
    "select name, sql from sqlite_schema where type = ? and name not like 'sqlite_%'",
  );
  const triggers = direction === 'target' ? schema.all('trigger') : [];
  for (const { name } of triggers) db.exec(`drop trigger ${quoted(String(name))}`);
  const columns = db.prepare('select name from pragma_table_info(?)');
  const namesOf = (rows: Record<string, unknown>[]) => rows.map(({ name }) => String(name));
  return {
    tables: async () =>
      namesOf(schema.all('table'))
        .filter((name) => name !== positionTable)
        .map((name) => ({ name, columns: namesOf(columns.all(name)) })),
    async *read(table) {
      const select = db.prepare(selectAll(table));
      select.setReadBigInts(true);
      select.setReturnArrays(true);
      let batch: Row[] = [];
      for (const row of select.iterate()) {
        batch.push(
          Object.values(row).map((value) =>
            value === null || typeof value === 'string' ? value : Number(value),
          ),
        );
        if (batch.length < batchRowsMax) continue;
        yield batch;
        batch = [];
      }
      if (batch.length > 0) yield batch;
    },
    clear: async ({ name }) => db.exec(`delete from ${quoted(name)}`),
    insert: async ({ name, columns }, rows) => {
      const insert = db.prepare(
        `insert into ${quoted(name)} (${columns.map(quoted)}) values (${columns.map(() => '?')})`,
      );
      for (const row of rows) insert.run(...row);
    },
    commit: async () => {
      for (const { sql } of triggers) db.exec(String(sql));
      db.exec('commit');
    },
    close: async () => db.close(),
  };
}
