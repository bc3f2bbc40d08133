/** The driver of a server that does not run on QEMU. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addDrivers(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_server').text('driver?').execute();
}
