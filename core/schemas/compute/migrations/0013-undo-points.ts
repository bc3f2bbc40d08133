/** The disks that reverts of servers have replaced. */
import { createTable, type MigrationDb } from '#core/state';

export async function createUndoPoints(db: MigrationDb): Promise<void> {
  await createTable(db, 'compute_undo_point')
    .text('id server_id image_id? image_json')
    .bigint('created_at_us expires_at_us')
    .primaryKey('id')
    .index('server_id')
    .execute();
}
