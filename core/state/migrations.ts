/** Applies each module's numbered migrations. Each commits together with its record. */
import type { Kysely, Transaction } from 'kysely';
import { type Clock, Failure } from '#common';

export interface Migration {
  /** Counts from 1 in each module, without gaps. Invariant: a released step never changes. */
  readonly number: number;
  readonly name: string;
  apply(transaction: Transaction<unknown>): Promise<void>;
}

export interface ModuleMigrations {
  /** The module's name, such as `identity`. */
  readonly room: string;
  readonly steps: readonly Migration[];
  /** Runs at every start, after the steps and under the same lock. */
  afterSteps?(db: Kysely<unknown>): Promise<void>;
}

// Kysely needs a type that is assignable to a record, which an interface is not.
type MigrationTables = {
  state_migration: {
    room: string;
    number: number;
    name: string;
    applied_at_us: number;
  };
};

/** Applies the missing migrations. A database from a newer release is refused unchanged. */
export async function migrate(
  db: Kysely<unknown>,
  modules: readonly ModuleMigrations[],
  clock: Clock,
): Promise<void> {
  for (const module of modules) checkNumbers(module);
  await db.schema
    .createTable('state_migration')
    .ifNotExists()
    .addColumn('room', 'text', (column) => column.notNull())
    .addColumn('number', 'integer', (column) => column.notNull())
    .addColumn('name', 'text', (column) => column.notNull())
    .addColumn('applied_at_us', 'bigint', (column) => column.notNull())
    .addPrimaryKeyConstraint('state_migration_pk', ['room', 'number'])
    .execute();
  const applied = await appliedSteps(db);
  refuseNewer(applied, modules);
  for (const module of modules) {
    for (const step of module.steps.slice(applied.get(module.room) ?? 0))
      await applyOnce(db, module.room, step, clock);
    await module.afterSteps?.(db);
  }
}

function checkNumbers(module: ModuleMigrations): void {
  module.steps.forEach((step, index) => {
    if (step.number !== index + 1) {
      const facts = { room: module.room, number: step.number, expected: index + 1 };
      throw new Failure(
        'bug',
        'bad-migrations',
        'Database migrations must be numbered from 1 without gaps. Report this as a bug',
        { facts },
      );
    }
  });
}

/** The number of each module's last applied step. */
async function appliedSteps(db: Kysely<unknown>): Promise<Map<string, number>> {
  const tables = db.$extendTables<MigrationTables>();
  const applied = await tables
    .selectFrom('state_migration')
    .select((select) => ['room', select.fn.max('number').as('newest')])
    .groupBy('room')
    .execute();
  return new Map(applied.map(({ room, newest }) => [room, newest]));
}

function refuseNewer(
  applied: ReadonlyMap<string, number>,
  modules: readonly ModuleMigrations[],
): void {
  for (const [room, newest] of applied) {
    const known = modules.find((other) => other.room === room)?.steps.length ?? 0;
    if (newest > known) {
      throw new Failure(
        'invalid',
        'state-newer',
        'The database was written by a newer version of Pileus. Start that version, or restore an older backup',
        { facts: { room, found: newest, known } },
      );
    }
  }
}

async function applyOnce(
  db: Kysely<unknown>,
  room: string,
  step: Migration,
  clock: Clock,
): Promise<void> {
  await db.transaction().execute(async (transaction) => {
    const tables = transaction.$extendTables<MigrationTables>();
    // Checked inside the transaction, because another control plane may be starting too.
    const done = await tables
      .selectFrom('state_migration')
      .select('number')
      .where('room', '=', room)
      .where('number', '=', step.number)
      .executeTakeFirst();
    if (done !== undefined) return;
    await step.apply(transaction);
    await tables
      .insertInto('state_migration')
      .values({ room, number: step.number, name: step.name, applied_at_us: clock.nowUs() })
      .execute();
  });
}
