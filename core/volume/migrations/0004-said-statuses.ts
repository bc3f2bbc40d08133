/** A status that an administrator has set. It overrides the derived one until the next change. */
import { addColumns, type MigrationDb } from '#core/state';

const tables = [
  'volume',
  'volume_snapshot',
  'volume_backup',
  'volume_group',
  'volume_group_snapshot',
];

export async function addStatusOverrides(db: MigrationDb): Promise<void> {
  for (const table of tables) await addColumns(db, table).text('said_status?').execute();
  await addColumns(db, 'volume_snapshot').text('said_progress?').execute();
}
