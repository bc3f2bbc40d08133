/** The load balancer service's tables. A released step never changes. */
import type { ColumnDefinitionBuilder, Transaction } from 'kysely';
import type { ModuleMigrations } from '#cloud/state';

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

async function createTables({ schema }: Transaction<unknown>): Promise<void> {
  const required = (column: ColumnDefinitionBuilder) => column.notNull();
  await schema
    .createTable('balancer_object')
    .addColumn('id', 'text', (column) => column.notNull().primaryKey())
    .addColumn('kind', 'text', required)
    .addColumn('balancer_id', 'text', required)
    .addColumn('project_id', 'text', required)
    .addColumn('document', 'text', required)
    .addColumn('created_at_us', 'bigint', required)
    .addColumn('updated_at_us', 'bigint', required)
    .execute();
  const index = (name: string) => schema.createIndex(name).on('balancer_object');
  await index('balancer_object_by_balancer').column('balancer_id').execute();
  await index('balancer_object_by_kind').columns(['kind', 'project_id']).execute();
  await schema
    .createTable('balancer_traffic')
    .addColumn('listener_id', 'text', (column) =>
      column.notNull().primaryKey().references('balancer_object.id').onDelete('cascade'),
    )
    .addColumn('bytes_in', 'bigint', required)
    .addColumn('bytes_out', 'bigint', required)
    .addColumn('request_errors', 'bigint', required)
    .addColumn('total_connections', 'bigint', required)
    .execute();
}

export const balancerMigrations: ModuleMigrations = {
  room: 'balancer',
  steps: [{ number: 1, name: 'balancer', apply: createTables }],
};
