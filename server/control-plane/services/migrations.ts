/** The schema of the control plane's database. It is the same whichever services run. */

import { apiMigrations } from '#core/api';
import { identityMigrations } from '#core/identity';
import { journalMigrations } from '#core/journal';
import { operationMigrations } from '#core/operations';
import { quotaMigrations } from '#core/quotas';
import { alarmMigrations } from '#core/schemas/alarm/migrations/index';
import { balancerMigrations } from '#core/schemas/balancer/migrations';
import { bareMetalMigrations } from '#core/schemas/baremetal/migrations/index';
import { billingMigrations } from '#core/schemas/billing/migrations/index';
import { computeMigrations } from '#core/schemas/compute/migrations/index';
import { imageMigrations } from '#core/schemas/image/migrations/index';
import { meteringMigrations } from '#core/schemas/metering/migrations/index';
import { networkMigrations } from '#core/schemas/network/migrations';
import { orchestrationMigrations } from '#core/schemas/orchestration/migrations/index';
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
