/** The region that each volume type means by the name in its extra specs. */
import { createTable, type MigrationDb } from '#core/state';

export async function createTypePeers(db: MigrationDb): Promise<void> {
  await createTable(db, 'volume_type_peer')
    .text('type_id region region_id')
    .primaryKey('type_id')
    .foreignKey('type_id', 'volume_type', { onDelete: 'cascade' })
    .execute();
}
