/** Project quotas, counted exactly in the transaction that creates a resource. */
export { quotaMigrations } from './migrations.ts';
export { createQuotas, type Quotas, type QuotaUsage, unlimited } from './quotas.ts';
