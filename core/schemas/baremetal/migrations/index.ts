/** The bare-metal service's tables. */
import { createTable, type MigrationDb, type ModuleMigrations } from '#core/state';

export const bareMetalMigrations: ModuleMigrations = {
  room: 'baremetal',
  steps: [{ number: 1, name: 'nodes', apply: createNodeTables }],
};

async function createNodeTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'baremetal_node')
    .text('uuid', { primaryKey: true })
    .text('name? description? resource_class? instance_uuid? fields_json password? traits_json')
    .text('root_disk?')
    .bigint('disk_count')
    .text('provision_state target_provision_state? power_state? target_power_state? last_error?')
    .bigint('maintenance')
    .text('maintenance_reason? operation_id? job_json? report?')
    .bigint('heartbeat_at_us? created_at_us updated_at_us? provision_updated_at_us?')
    .bigint('inspection_finished_at_us?')
    .execute();
  await createTable(db, 'baremetal_port')
    .text('uuid', { primaryKey: true })
    .text('node_uuid address link_host? link_device? link_switch_id?')
    .bigint('pxe_enabled')
    .text('extra_json vif_id?')
    .bigint('created_at_us updated_at_us?')
    .index('node_uuid', { name: 'baremetal_port_by_node' })
    .execute();
}
