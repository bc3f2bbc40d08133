/** The schema of the control plane's database. It is the same whichever services run. */

import { alarmMigrations } from '#cloud/alarm/migrations';
import { apiMigrations } from '#cloud/api';
import { balancerMigrations } from '#cloud/balancer/migrations';
import { bareMetalMigrations } from '#cloud/baremetal/migrations';
import { billingMigrations } from '#cloud/billing/migrations';
import { identityMigrations } from '#cloud/identity';
import { imageMigrations } from '#cloud/image/migrations';
import { journalMigrations } from '#cloud/journal';
import { meteringMigrations } from '#cloud/metering/migrations';
import { networkMigrations } from '#cloud/network/migrations';
import { operationMigrations } from '#cloud/operations';
import { orchestrationMigrations } from '#cloud/orchestration/migrations';
import { quotaMigrations } from '#cloud/quotas';
import { secretMigrations } from '#cloud/secret/migrations';
import type { ModuleMigrations } from '#cloud/state';
import { usageMigrations } from '#cloud/usage';
import { volumeMigrations } from '#cloud/volume/migrations';
import { computeMigrations } from '#compute-hooks/migrations';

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
