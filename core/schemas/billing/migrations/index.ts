import type { ModuleMigrations } from '#core/state';
import { createBillingTables } from './0001-billing.ts';
import { addTerms } from './0002-terms.ts';

export const billingMigrations: ModuleMigrations = {
  room: 'billing',
  steps: [
    { number: 1, name: 'billing', apply: createBillingTables },
    { number: 2, name: 'terms', apply: addTerms },
  ],
};
