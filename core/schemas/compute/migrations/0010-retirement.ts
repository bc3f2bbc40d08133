/** The time until which a retired server can be restored. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addRetirement(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_server').bigint('retired_until_us?').execute();
}
