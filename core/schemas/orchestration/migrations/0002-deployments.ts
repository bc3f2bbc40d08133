/** Software deployments: the configurations applied to servers, and their results. */
import { createIndex, createTable, type MigrationDb } from '#core/state';

export async function createDeployments(db: MigrationDb): Promise<void> {
  await createTable(db, 'stack_deployment')
    .text('id project_id server_id config_id action status reason content')
    .bigint('created_at_us updated_at_us?')
    .primaryKey('id')
    .index('project_id server_id', { name: 'stack_deployment_by_server' })
    .execute();
  // Guests request their deployments by their server's ID.
  await createIndex(db, 'stack_resource', 'physical_id');
}
