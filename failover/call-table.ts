/** The operator calls behind `pileus failover`, `pileus recover` and `pileus address`. */
import type { RecoverReport, Repeatable } from '#membership/call-types';
import { flag, name, optional, path, takes } from '#wire/operator/call-table';
import { addressCallTable } from './address/call-table.ts';
import type { FailoverStatus } from './election/failover-mode.ts';

export type { AddressReport } from './address/call-table.ts';
export type { FailoverStatus, RecoverReport };

export const failoverCallTable = {
  'failover-status': takes({}).returns<FailoverStatus>(),
  'failover-switchover': takes({ to: optional(name) }).returns<FailoverStatus & Repeatable>(),
  'failover-recover': takes({ acceptLoss: flag }).returns<RecoverReport>(),
  'failover-export': takes({ path }).returns<{ exported: boolean }>(),
  ...addressCallTable,
};
