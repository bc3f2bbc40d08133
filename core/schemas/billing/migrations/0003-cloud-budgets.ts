/** A budget may count the costs of all projects. */
import { addColumns, type MigrationDb } from '#core/state';

export async function addCloudBudgets(db: MigrationDb): Promise<void> {
  await addColumns(db, 'billing_budget').integer('all_projects?').execute();
}
