/** The operator calls behind `pileus failover`, `recover` and `address`. */
import { flag, type HandlersOf, name, optional, path, takes } from '#wire/operator/call-table';
import type { FailoverStatus, RecoverReport } from './failover-mode.ts';

export type FailoverHandlers<Prefix extends string = ''> = HandlersOf<
  typeof failoverCallTable,
  Prefix
>;

export const failoverCallTable = {
  'failover-status': takes({}).returns<FailoverStatus>(),
  'failover-switchover': takes({ to: optional(name) }).returns<FailoverStatus>(),
  'failover-recover': takes({ acceptLoss: flag }).returns<RecoverReport>(),
  'failover-export': takes({ path }).returns<{ exported: boolean }>(),

  'address-set': takes({
    address: name,
    name: optional(name),
    external: flag,
  }).returns<AddressReport>(),
  'address-show': takes({}).returns<AddressReport>(),
  'address-unset': takes({}).returns<void>(),
};

/** What both commands print: the versions of a key, the newest last. */
export interface AddressReport {
  /** What the catalog names. */
  readonly address: string | null;
  readonly virtualIp: string | null;
  readonly heldBy: readonly string[];
}
