/** Placement's resource providers, inventories, traits, classes, aggregates and consumers. */
import { addColumns, createTable, type MigrationDb } from '#core/state';

export async function addProviders(db: MigrationDb): Promise<void> {
  await createTable(db, 'compute_provider')
    .text('id', { primaryKey: true })
    .text('name', { unique: true })
    .text('parent_id?')
    .bigint('generation')
    .execute();
  await createTable(db, 'compute_inventory')
    .text('provider_id resource_class values_json')
    .primaryKey('provider_id resource_class')
    .execute();
  await createTable(db, 'compute_provider_mark')
    .text('provider_id kind name')
    .primaryKey('provider_id kind name')
    .execute();
  await createTable(db, 'compute_custom_name').text('kind name').primaryKey('kind name').execute();
  await addColumns(db, 'compute_allocation')
    .bigint('consumer_generation', { default: 1 })
    .text('consumer_type', { default: 'INSTANCE' })
    .execute();
}
