/** The authorization of a console's user, so that the console closes when it is revoked. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addConsoleAuthorization(db: MigrationDb): Promise<void> {
  await addColumns(db, 'compute_console').text('standing?').execute();
}
