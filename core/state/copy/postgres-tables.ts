/** PostgreSQL as one end of a copy. A target needs a superuser, who can disable triggers. */
import pg from 'pg';
import { postgresTypeParsers } from '../postgres/pool.ts';
import {
  batchRowsMax,
  type Direction,
  quoted,
  type Row,
  selectAll,
  type Table,
  type TableStore,
} from './table-store.ts';

interface Column {
  readonly table_name: string;
  readonly column_name: string;
  readonly column_default: string | null;
  data_type: string;
}

export async function postgresTables(url: string, direction: Direction): Promise<TableStore> {
  const client = new pg.Client({ connectionString: url, types: postgresTypeParsers });
  // The current or the next statement reports the error.
  client.on('error', () => {});
  await client.connect();
  await client.query('begin isolation level repeatable read');
  if (direction === 'target') await client.query('set local session_replication_role = replica');
  const { rows: columns } = await client.query<Column>(
    `select table_name, column_name, column_default, data_type from information_schema.columns
     where table_schema = current_schema()`,
  );
  const byTable = Map.groupBy(columns, (column) => column.table_name);

  /** SQLite's `integer` has 64 bits, PostgreSQL's 32. */
  function* widenings(table: Table, rows: readonly Row[]): Iterable<string> {
    for (const column of byTable.get(table.name) ?? []) {
      if (column.data_type !== 'integer') continue;
      const at = table.columns.indexOf(column.column_name);
      if (!rows.some((row) => Math.abs(Number(row[at])) >= 2 ** 31)) continue;
      yield `alter table ${quoted(table.name)} alter ${quoted(column.column_name)} type bigint`;
      column.data_type = 'bigint';
    }
  }

  return {
    tables: async () =>
      [...byTable].map(([name, own]) => ({ name, columns: own.map((one) => one.column_name) })),
    async *read(table) {
      await client.query(`declare copied no scroll cursor for ${selectAll(table)}`);
      for (;;) {
        const { rows } = await client.query<Row>({
          text: `fetch ${batchRowsMax} from copied`,
          rowMode: 'array',
        });
        if (rows.length > 0) yield rows;
        if (rows.length < batchRowsMax) break;
      }
      await client.query('close copied');
    },
    clear: async ({ name }) => void (await client.query(`delete from ${quoted(name)}`)),
    insert: async (table, rows) => {
      for (const statement of widenings(table, rows)) await client.query(statement);
      const typeOf = (name: string) =>
        byTable.get(table.name)?.find((column) => column.column_name === name)?.data_type;
      const values = table.columns.map((name, at) => `(item ->> ${at})::${typeOf(name)}`);
      await client.query(
        `insert into ${quoted(table.name)} (${table.columns.map(quoted)}) select ${values} from jsonb_array_elements($1) as item`,
        [JSON.stringify(rows)],
      );
    },
    commit: async () => {
      for (const { table_name: table, column_name: column, column_default: value } of columns)
        if (value?.startsWith('nextval('))
          await client.query(
            `select setval(pg_get_serial_sequence($1, $2), max(${quoted(column)})) from ${quoted(table)}`,
            [quoted(table), column],
          );
      await client.query('commit');
    },
    close: () => client.end(),
  };
}
