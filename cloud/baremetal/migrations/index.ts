import type { Transaction } from 'kysely';
import type { ModuleMigrations } from '#cloud/state';

async function createTables({ schema }: Transaction<unknown>): Promise<void> {
  await schema
    .createTable('baremetal_node')
    .addColumn('uuid', 'text', (column) => column.primaryKey())
    .addColumn('name', 'text')
    .addColumn('description', 'text')
    .addColumn('resource_class', 'text')
    .addColumn('instance_uuid', 'text')
    .addColumn('fields_json', 'text', (column) => column.notNull())
    .addColumn('password', 'text')
    .addColumn('traits_json', 'text', (column) => column.notNull())
    .addColumn('root_disk', 'text')
    .addColumn('disk_count', 'bigint', (column) => column.notNull())
    .addColumn('provision_state', 'text', (column) => column.notNull())
    .addColumn('target_provision_state', 'text')
    .addColumn('power_state', 'text')
    .addColumn('target_power_state', 'text')
    .addColumn('last_error', 'text')
    .addColumn('maintenance', 'bigint', (column) => column.notNull())
    .addColumn('maintenance_reason', 'text')
    .addColumn('operation_id', 'text')
    .addColumn('job_json', 'text')
    .addColumn('report', 'text')
    .addColumn('heartbeat_at_us', 'bigint')
    .addColumn('created_at_us', 'bigint', (column) => column.notNull())
    .addColumn('updated_at_us', 'bigint')
    .addColumn('provision_updated_at_us', 'bigint')
    .addColumn('inspection_finished_at_us', 'bigint')
    .execute();
  await schema
    .createTable('baremetal_port')
    .addColumn('uuid', 'text', (column) => column.primaryKey())
    .addColumn('node_uuid', 'text', (column) => column.notNull())
    .addColumn('address', 'text', (column) => column.notNull())
    .addColumn('link_host', 'text')
    .addColumn('link_device', 'text')
    .addColumn('link_switch_id', 'text')
    .addColumn('pxe_enabled', 'bigint', (column) => column.notNull())
    .addColumn('extra_json', 'text', (column) => column.notNull())
    .addColumn('vif_id', 'text')
    .addColumn('created_at_us', 'bigint', (column) => column.notNull())
    .addColumn('updated_at_us', 'bigint')
    .execute();
  await schema
    .createIndex('baremetal_port_by_node')
    .on('baremetal_port')
    .column('node_uuid')
    .execute();
}

export const bareMetalMigrations: ModuleMigrations = {
  room: 'baremetal',
  steps: [{ number: 1, name: 'nodes', apply: createTables }],
};
