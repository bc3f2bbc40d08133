/** Identity's migrations in order. */

import type { ModuleMigrations } from '#core/state';
import { createIdentityTables } from './0001-identity.ts';
import { createDelegationTables } from './0002-delegation-and-federation.ts';
import { createDirectoryUsers } from './0003-directory-users.ts';
import { addOrderOfRules } from './0004-order-of-rules.ts';
import { createChangeLog } from './0005-change-log.ts';
import { createUserCutoffs } from './0006-user-cutoffs.ts';
import { createRegionTables } from './0007-joined-regions.ts';
import { createProviderAliases } from './0008-provider-aliases.ts';
import { createHistoryTables } from './0009-history.ts';

export const identityMigrations: ModuleMigrations = {
  room: 'identity',
  steps: [
    { number: 1, name: 'identity', apply: createIdentityTables },
    { number: 2, name: 'delegation-and-federation', apply: createDelegationTables },
    { number: 3, name: 'directory-users', apply: createDirectoryUsers },
    { number: 4, name: 'order-of-rules', apply: addOrderOfRules },
    { number: 5, name: 'change-log', apply: createChangeLog },
    { number: 6, name: 'user-cutoffs', apply: createUserCutoffs },
    { number: 7, name: 'joined-regions', apply: createRegionTables },
    { number: 8, name: 'provider-aliases', apply: createProviderAliases },
    { number: 9, name: 'history', apply: createHistoryTables },
  ],
};
