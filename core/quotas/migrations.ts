/** The tables of quotas. */
import { createTable, type MigrationDb, type ModuleMigrations } from '#core/state';

export type QuotaTables = {
  /** Overrides of the services' defaults. An empty `scope` sets the default for all scopes. */
  quota_limit: { scope: string; resource: string; amount: number };
  /** Invariant: the sum of the reservations of a scope and resource. */
  quota_usage: { scope: string; resource: string; used: number };
  quota_reservation: { holder: string; resource: string; scope: string; amount: number };
};

export const quotaMigrations: ModuleMigrations = {
  room: 'quotas',
  steps: [{ number: 1, name: 'quotas', apply: createQuotaTables }],
};

async function createQuotaTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'quota_limit')
    .text('scope resource')
    .bigint('amount')
    .primaryKey('scope resource')
    .execute();
  await createTable(db, 'quota_usage')
    .text('scope resource')
    .bigint('used')
    .primaryKey('scope resource')
    .execute();
  await createTable(db, 'quota_reservation')
    .text('holder resource scope')
    .bigint('amount')
    .primaryKey('holder resource')
    .index('scope resource', { name: 'quota_reservation_by_scope' })
    .execute();
}
