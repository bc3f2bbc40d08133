/** Access rules are listed in order of creation. Existing rules get position 0 and come first. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addOrderOfRules(db: MigrationDb): Promise<void> {
  await addColumns(db, 'identity_access_rule').bigint('place', { default: 0 }).execute();
}
