/** The volumes that are served as shared folders. */
import { addColumns, createIndex, type MigrationDb } from '#core/state';

export async function addShares(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume').text('share_name?').text('share_json?').execute();
  await createIndex(db, 'volume', 'share_name');
}
