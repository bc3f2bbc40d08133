/** The rating service: price books, CloudKitty reports and invoices. */
export { budgetWatch } from './budgets.ts';
export { BillingCore } from './core.ts';
export { hourlyPrice } from './hourly.ts';
export { invalidPriceBooks } from './invalid-price-books.ts';
export { billingMigrations } from './migrations/index.ts';
export { billingService } from './service.ts';
