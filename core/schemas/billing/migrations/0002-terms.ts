/** Invoice terms, customers, credits and budgets. */
import { addColumns, createTable, type MigrationDb } from '#core/state';

export async function addTerms(db: MigrationDb): Promise<void> {
  await addColumns(db, 'billing_invoice').text('terms?').execute();
  await createTable(db, 'billing_customer')
    .text('project_id', { primaryKey: true })
    .text('name address tax_id')
    .integer('tax_free')
    .text('note')
    .execute();
  await createTable(db, 'billing_credit')
    .text('id', { primaryKey: true })
    .text('project_id name currency amount remaining')
    .bigint('valid_until_us? created_at_us')
    .index('project_id', { name: 'billing_credit_by_project' })
    .execute();
  await createTable(db, 'billing_budget')
    .text('id', { primaryKey: true })
    .text('project_id name amount warn_at told')
    .bigint('created_at_us')
    .index('project_id', { name: 'billing_budget_by_project' })
    .execute();
}
