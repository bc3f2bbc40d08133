/** What a mirror needs to notice a restored database, a replaced region and differing content. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addMirrorChecks(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume_mirror')
    .text('peer_id? replaces?')
    .bigint('revision fork_order verified_at_us scan_at_us scan_offset', { default: 0 })
    .execute();
}
