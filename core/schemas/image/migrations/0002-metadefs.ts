/** Metadata definitions: namespaces and their items. */
import { createTable, type MigrationDb } from '#core/state';

export async function createMetadefTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'image_metadef_namespace')
    .text('id namespace owner visibility')
    .bigint('protected')
    .text('display_name? description?')
    .bigint('created_at_us updated_at_us')
    .primaryKey('id')
    .unique('namespace', { suffix: 'name' })
    .execute();
  await createTable(db, 'image_metadef_item')
    .text('namespace_id kind name document')
    .bigint('created_at_us updated_at_us')
    .primaryKey('namespace_id kind name')
    .foreignKey('namespace_id', 'image_metadef_namespace', { onDelete: 'cascade' })
    .execute();
}
