/** The load balancer service's tables. */
import { createTable, type MigrationDb, type ModuleMigrations } from '#core/state';

export type ObjectRow = {
  readonly id: string;
  readonly kind: string;
  /** Empty for flavors and their profiles, as is `project_id`. */
  readonly balancer_id: string;
  readonly project_id: string;
  /** JSON: the attributes by the API's names. */
  readonly document: string;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

export type Counters = Record<
  'bytes_in' | 'bytes_out' | 'request_errors' | 'total_connections',
  number
>;

export type BalancerTables = {
  readonly balancer_object: ObjectRow;
  readonly balancer_traffic: Counters & { readonly listener_id: string };
};

export const balancerMigrations: ModuleMigrations = {
  room: 'balancer',
  steps: [{ number: 1, name: 'balancer', apply: createBalancerTables }],
};

async function createBalancerTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'balancer_object')
    .text('id', { primaryKey: true, notNull: true })
    .text('kind balancer_id project_id document')
    .bigint('created_at_us updated_at_us')
    .index('balancer_id', { name: 'balancer_object_by_balancer' })
    .index('kind project_id', { name: 'balancer_object_by_kind' })
    .execute();
  await createTable(db, 'balancer_traffic')
    .text('listener_id', {
      primaryKey: true,
      notNull: true,
      references: 'balancer_object.id',
      onDelete: 'cascade',
    })
    .bigint('bytes_in bytes_out request_errors total_connections')
    .execute();
}
