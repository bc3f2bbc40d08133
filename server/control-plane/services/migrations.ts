/** The schema of the control plane's database. It is the same whichever services run. */

import { alarmMigrations } from '#cloud/alarm/migrations/index';
import { balancerMigrations } from '#cloud/balancer/migrations';
import { bareMetalMigrations } from '#cloud/baremetal/migrations/index';
import { billingMigrations } from '#cloud/billing/migrations/index';
import { imageMigrations } from '#cloud/image/migrations/index';
import { meteringMigrations } from '#cloud/metering/migrations/index';
import { networkMigrations } from '#cloud/network/migrations';
import { orchestrationMigrations } from '#cloud/orchestration/migrations/index';
import { computeMigrations } from '#compute-hooks/migrations/index';
import { apiMigrations } from '#core/api';
import { identityMigrations } from '#core/identity';
import { journalMigrations } from '#core/journal';
import { operationMigrations } from '#core/operations';
import { quotaMigrations } from '#core/quotas';
import { secretMigrations } from '#core/secret/migrations/index';
import type { ModuleMigrations } from '#core/state';
import { usageMigrations } from '#core/usage';
import { volumeMigrations } from '#core/volume/migrations/index';

export const allMigrations: readonly ModuleMigrations[] = [
  identityMigrations,
  imageMigrations,
  operationMigrations,
  quotaMigrations,
  journalMigrations,
  volumeMigrations,
  computeMigrations,
  bareMetalMigrations,
  networkMigrations,
  secretMigrations,
  apiMigrations,
  orchestrationMigrations,
  usageMigrations,
  meteringMigrations,
  billingMigrations,
  alarmMigrations,
  balancerMigrations,
];
