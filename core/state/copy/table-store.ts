/** One end of a database copy. It runs in one transaction, without triggers and foreign keys. */

export type Row = (string | number | null)[];

export interface Table {
  readonly name: string;
  readonly columns: readonly string[];
}

export interface TableStore {
  tables(): Promise<Table[]>;
  read(table: Table): AsyncIterable<Row[]>;
  clear(table: Table): Promise<void>;
  insert(table: Table, rows: readonly Row[]): Promise<void>;
  commit(): Promise<void>;
  /** Rolls back what was not committed. */
  close(): Promise<void>;
}

export type Direction = 'source' | 'target';

export const batchRowsMax = 1_000;

export const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`;

export const selectAll = ({ name, columns }: Table): string =>
  `select ${columns.map(quoted)} from ${quoted(name)}`;
