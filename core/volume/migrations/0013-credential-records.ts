/** The records of attachments and transfer offers (docs/formats/credential-record.md). */
import { addColumns, type MigrationDb } from '#core/state';

export async function addCredentialRecords(db: MigrationDb): Promise<void> {
  await addColumns(db, 'volume_attachment').text('record_json?').execute();
  await addColumns(db, 'volume_transfer').text('record_json?').execute();
}
