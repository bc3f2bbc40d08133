/** The operator calls behind `pileus address`. */
import { flag, name, optional, takes } from '#wire/operator/call-table';

export interface AddressReport {
  /** The host in the service catalog's URLs. */
  readonly address: string | null;
  readonly virtualIp: string | null;
  readonly heldBy: readonly string[];
}

export const addressCallTable = {
  'address-set': takes({
    address: name,
    name: optional(name),
    external: flag,
  }).returns<AddressReport>(),
  'address-show': takes({}).returns<AddressReport>(),
  'address-unset': takes({}).returns<void>(),
};
