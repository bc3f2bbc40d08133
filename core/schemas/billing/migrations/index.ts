import type { ModuleMigrations } from '#core/state';
import { createBillingTables } from './0001-billing.ts';
import { addTerms } from './0002-terms.ts';
import { addCloudBudgets } from './0003-cloud-budgets.ts';

export const billingMigrations: ModuleMigrations = {
  room: 'billing',
  steps: [
    { number: 1, name: 'billing', apply: createBillingTables },
    { number: 2, name: 'terms', apply: addTerms },
    { number: 3, name: 'cloud-budgets', apply: addCloudBudgets },
  ],
};
