/** Price books and invoices. */
import { createTable, type MigrationDb } from '#core/state';

export async function createBillingTables(db: MigrationDb): Promise<void> {
  await createTable(db, 'billing_price_book')
    .integer('version', { primaryKey: true })
    .bigint('valid_from_us', { unique: true })
    .text('text')
    .bigint('created_at_us')
    .execute();
  await createTable(db, 'billing_invoice')
    .integer('number', { primaryKey: true })
    .text('project_id month')
    .integer('corrects?', { unique: true })
    .integer('corrected_by?')
    .text('currency total content_digest usage_digest')
    .integer('price_book')
    .bigint('issued_at_us')
    .index('project_id month', { name: 'billing_invoice_by_project' })
    .execute();
}
