/**
 * Volume mirrors. A mirror's row has no foreign key: it outlives a deleted volume until the other
 * region has deleted its copy.
 */
import { addColumns, createTable, type MigrationDb } from '#core/state';

export async function createMirrors(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume').text('replication_status? mirror_of?').execute();
  await addColumns(db, 'volume_group').text('replication?').execute();
  await createTable(db, 'volume_mirror')
    .text('id role peer')
    .bigint('is_origin term')
    .text('type_id pin?')
    .bigint('pin_at_us')
    .text('next_pin?')
    .bigint('next_at_us next_offset')
    .primaryKey('id')
    .execute();
}
