/**
 * The builder with which migrations create and alter tables, on both engines. Column lists are
 * names separated by spaces. A column is `not null` unless its name ends in `?`.
 *
 * Invariant: released migrations use this builder, so the SQL that a call produces never changes.
 */
import type {
  ColumnDefinitionBuilder,
  CreateTableBuilder,
  Expression,
  SqlBool,
  Transaction,
} from 'kysely';

export type MigrationDb = Transaction<unknown>;

type ColumnType = 'text' | 'integer' | 'bigint' | 'bigserial';

interface ColumnOptions {
  /** Declares the key on the column, without a constraint name and without `not null`. */
  readonly primaryKey?: true;
  /** For a `primaryKey` column, which SQLite would otherwise allow to be null. */
  readonly notNull?: true;
  readonly autoIncrement?: boolean;
  readonly unique?: true;
  readonly default?: string | number | Expression<unknown>;
  /** The referenced column, as `table.column`. */
  readonly references?: string;
  readonly onDelete?: 'cascade';
}

interface ForeignKeyOptions {
  /** The constraint is named `<table>_<suffix>`. The default is the column's name without `_id`. */
  readonly suffix?: string;
  readonly onDelete?: 'cascade';
}

interface IndexOptions {
  /** The default is `<table>_by_<columns>`. */
  readonly name?: string;
  readonly unique?: true;
  readonly where?: Expression<SqlBool>;
}

interface Column {
  readonly name: string;
  readonly type: ColumnType;
  readonly define: (column: ColumnDefinitionBuilder) => ColumnDefinitionBuilder;
}

type Statement = CreateTableBuilder<string, string>;

export const createTable = (db: MigrationDb, table: string) => new CreateTable(db, table);

export const addColumns = (db: MigrationDb, table: string) => new AddColumns(db, table);

export async function createIndex(
  db: MigrationDb,
  table: string,
  columns: string,
  { name, unique, where }: IndexOptions = {},
): Promise<void> {
  const names = namesOf(columns);
  let index = db.schema
    .createIndex(name ?? `${table}_by_${names.join('_')}`)
    .on(table)
    .columns(names);
  if (unique) index = index.unique();
  if (where !== undefined) index = index.where(where);
  await index.execute();
}

/** Collects columns in the order of the calls. */
abstract class ColumnList {
  protected readonly db: MigrationDb;
  protected readonly table: string;
  protected readonly columns: Column[] = [];

  constructor(db: MigrationDb, table: string) {
    this.db = db;
    this.table = table;
  }

  text(names: string, options?: ColumnOptions): this {
    return this.add(names, 'text', options);
  }

  integer(names: string, options?: ColumnOptions): this {
    return this.add(names, 'integer', options);
  }

  bigint(names: string, options?: ColumnOptions): this {
    return this.add(names, 'bigint', options);
  }

  add(names: string, type: ColumnType, options: ColumnOptions = {}): this {
    for (const marked of namesOf(names)) {
      const name = marked.replace(/\?$/, '');
      const isRequired = options.notNull ?? (name === marked && !options.primaryKey);
      const define: Column['define'] = (column) =>
        withOptions(isRequired ? column.notNull() : column, options);
      this.columns.push({ name, type, define });
    }
    return this;
  }
}

class CreateTable extends ColumnList {
  private readonly constraints: ((statement: Statement) => Statement)[] = [];
  private readonly indexes: (() => Promise<void>)[] = [];

  /** The constraint is named `<table>_pk`. */
  primaryKey(columns: string): this {
    this.constraints.push((statement) =>
      statement.addPrimaryKeyConstraint(`${this.table}_pk`, namesOf(columns)),
    );
    return this;
  }

  /** The constraint is named `<table>_<suffix>`. */
  unique(columns: string, { suffix }: { readonly suffix: string }): this {
    this.constraints.push((statement) =>
      statement.addUniqueConstraint(`${this.table}_${suffix}`, namesOf(columns)),
    );
    return this;
  }

  /** Refers to the column `id` of `target`. */
  foreignKey(column: string, target: string, { suffix, onDelete }: ForeignKeyOptions = {}): this {
    const name = `${this.table}_${suffix ?? column.replace(/_id$/, '')}`;
    this.constraints.push((statement) =>
      statement.addForeignKeyConstraint(name, [column], target, ['id'], (key) =>
        onDelete === undefined ? key : key.onDelete(onDelete),
      ),
    );
    return this;
  }

  index(columns: string, options?: IndexOptions): this {
    this.indexes.push(() => createIndex(this.db, this.table, columns, options));
    return this;
  }

  async execute(): Promise<void> {
    let statement: Statement = this.db.schema.createTable(this.table);
    for (const { name, type, define } of this.columns)
      statement = statement.addColumn(name, type, define);
    for (const constrain of this.constraints) statement = constrain(statement);
    await statement.execute();
    for (const create of this.indexes) await create();
  }
}

class AddColumns extends ColumnList {
  /** SQLite adds only one column per statement. */
  async execute(): Promise<void> {
    for (const { name, type, define } of this.columns)
      await this.db.schema.alterTable(this.table).addColumn(name, type, define).execute();
  }
}

function withOptions(plain: ColumnDefinitionBuilder, options: ColumnOptions) {
  let column = plain;
  if (options.primaryKey) column = column.primaryKey();
  if (options.autoIncrement) column = column.autoIncrement();
  if (options.unique) column = column.unique();
  if (options.default !== undefined) column = column.defaultTo(options.default);
  if (options.references !== undefined) column = column.references(options.references);
  if (options.onDelete !== undefined) column = column.onDelete(options.onDelete);
  return column;
}

const namesOf = (list: string): string[] => list.split(' ');
