/** Shorthands for statements on one table that match columns by equality. */
import type { InsertObject, Kysely, Selectable, Transaction, UpdateObject } from 'kysely';

/** `Transaction` is listed so that its tables are inferred. */
type Db<DB> = Kysely<DB> | Transaction<DB>;
type Table<DB> = keyof DB & string;
/** Null is excluded, because it equals nothing in SQL. */
type Match<Row> = { readonly [Column in keyof Row]?: NonNullable<Row[Column]> };
type Row<DB, T extends keyof DB> = Selectable<DB[T]>;

/** Kysely cannot check names against a generic table, so the signatures below do. */
const untyped = (db: unknown) => db as Kysely<Record<string, Record<string, unknown>>>;

function matching<Q extends { where(column: string, is: '=', value: unknown): Q }>(
  statement: Q,
  match: object,
): Q {
  return Object.entries(match).reduce((rows, [name, is]) => rows.where(name, '=', is), statement);
}

/** All columns, unless `columns` names some. */
export async function findRows<
  DB,
  T extends Table<DB>,
  C extends keyof Row<DB, T> = keyof Row<DB, T>,
>(
  db: Db<DB>,
  table: T,
  match: Match<Row<DB, T>>,
  columns?: readonly C[],
): Promise<Pick<Row<DB, T>, NoInfer<C>>[]> {
  const rows = matching(untyped(db).selectFrom<string>(table), match);
  return (await (columns ? rows.select(columns.map(String)) : rows.selectAll()).execute()) as never;
}

export async function findRow<
  DB,
  T extends Table<DB>,
  C extends keyof Row<DB, T> = keyof Row<DB, T>,
>(
  db: Db<DB>,
  table: T,
  match: Match<Row<DB, T>>,
  columns?: readonly C[],
): Promise<Pick<Row<DB, T>, NoInfer<C>> | undefined> {
  return (await findRows(db, table, match, columns))[0];
}

/** In ascending order of the columns `by`. */
export async function sortedRows<DB, T extends Table<DB>>(
  db: Db<DB>,
  table: T,
  match: Match<Row<DB, T>>,
  by: readonly (keyof DB[T] & string)[],
): Promise<Row<DB, T>[]> {
  const all = matching(untyped(db).selectFrom<string>(table), match).selectAll();
  return (await by.reduce((rows, column: string) => rows.orderBy(column), all).execute()) as never;
}

export async function insertRows<DB, T extends Table<DB>>(
  db: Db<DB>,
  table: T,
  rows: NoInfer<InsertObject<DB, T> | readonly InsertObject<DB, T>[]>,
): Promise<void> {
  await db.insertInto(table).values(rows).execute();
}

export async function updateRows<DB, T extends Table<DB>>(
  db: Db<DB>,
  table: T,
  match: Match<Row<DB, T>>,
  changes: NoInfer<UpdateObject<DB, T>>,
): Promise<void> {
  await matching(
    untyped(db)
      .updateTable<string>(table)
      .set(changes as object),
    match,
  ).execute();
}

export async function deleteRows<DB, T extends Table<DB>>(
  db: Db<DB>,
  table: T,
  match: Match<Row<DB, T>>,
): Promise<void> {
  await matching(untyped(db).deleteFrom<string>(table), match).execute();
}
