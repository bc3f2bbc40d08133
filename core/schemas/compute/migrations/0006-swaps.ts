/** During a volume swap, a server's disk has two volumes and two attachments. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addSwaps(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_disk')
    .text('attachment_id? other_volume_id? other_attachment_id?')
    .execute();
}
