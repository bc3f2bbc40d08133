/** The rating service: price books, CloudKitty reports and invoices. */

export { billingMigrations } from '#core/schemas/billing/migrations/index';
export { budgetWatch } from './budgets.ts';
export { BillingCore } from './core.ts';
export { hourlyPrice } from './hourly.ts';
export { invalidPriceBooks } from './invalid-price-books.ts';
export { billingService } from './service.ts';
