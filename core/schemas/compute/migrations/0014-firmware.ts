/** How a server boots, and its UEFI variables. Existing servers keep their BIOS. */
import { addColumns, createTable, type MigrationDb } from '#core/state';

export async function addFirmware(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_server').text('firmware? rescue_firmware?').execute();
  await addColumns(db, 'compute_undo_point').text('firmware?').execute();
  await createTable(db, 'compute_uefi')
    .text('server_id variables')
    .primaryKey('server_id')
    .execute();
}
