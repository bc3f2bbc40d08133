/**
 * Releases to 0.5.0 could leave changes out of a mirror's update after a revert. This makes the
 * regular comparison of content due for every mirror, and that repairs what differs.
 */
import { sql } from 'kysely';
import type { MigrationDb } from '#core/state';

export async function recheckMirrors(db: MigrationDb): Promise<void> {
  await sql`update volume_mirror set verified_at_us = 0, scan_at_us = 0, scan_offset = 0`.execute(
    db,
  );
}
