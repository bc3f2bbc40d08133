/** Indexes that let a project's queries read only its own resources. */
import { createIndex, type MigrationDb } from '#core/state';

export async function indexByProject(db: MigrationDb): Promise<void> {
  await createIndex(db, 'metering_resource', 'project_id revision', {
    name: 'metering_resource_by_project',
  });
  await createIndex(db, 'metering_resource', 'creator_project_id revision', {
    name: 'metering_resource_by_creator',
  });
}
