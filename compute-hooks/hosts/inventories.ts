/** Placement inventories of providers, by resource class. */

import type { ComputeCore } from '../core.ts';
import type { HypervisorDetails } from '../drivers/driver.ts';
import type { HostRow, InventoryRow } from '../tables.ts';

export interface Inventory {
  readonly total: number;
  readonly reserved: number;
  readonly min_unit: number;
  readonly max_unit: number;
  readonly step_size: number;
  readonly allocation_ratio: number;
}
export type Inventories = Readonly<Record<string, Inventory>>;

export const capacityIn = ({ total, reserved, allocation_ratio }: Inventory): number =>
  Math.max(Math.floor((total - reserved) * allocation_ratio), 0);

export function hasCapacity(there: Inventory | undefined, used: number, amount: number): boolean {
  if (there === undefined || amount < there.min_unit || amount > there.max_unit) return false;
  return amount % there.step_size === 0 && used + amount <= capacityIn(there);
}

/** The host's report with the configured allocation ratios. Disks are thinly provisioned. */
export function reportedInventories(core: ComputeCore, row: HostRow): Inventories {
  const { cpuRatio, memoryPercent, reservedMemoryMib } = core.settings;
  const reserved = Math.min(reservedMemoryMib, row.memory_mib);
  const { resources = {} } = JSON.parse(row.facts_json) as Pick<HypervisorDetails, 'resources'>;
  const reported: readonly (readonly [string, number, number, number])[] = [
    ['VCPU', row.vcpus, 0, cpuRatio],
    ['MEMORY_MB', row.memory_mib, reserved, memoryPercent / 100],
    ['DISK_GB', row.disk_gib, 0, 16],
    ...Object.entries(resources).map(([name, total]) => [name, total, 0, 1] as const),
  ];
  return Object.fromEntries(
    reported
      .filter(([, total]) => total > 0)
      .map(([name, total, reserved, allocation_ratio]) => [
        name,
        { total, reserved, min_unit: 1, max_unit: total, step_size: 1, allocation_ratio },
      ]),
  );
}

/** Applies API changes. For a reported class, only `reserved` and `allocation_ratio` count. */
export function withOverrides(
  reported: Inventories,
  rows: readonly Pick<InventoryRow, 'resource_class' | 'values_json'>[],
): Inventories {
  if (rows.length === 0) return reported;
  const written = rows.map(({ resource_class, values_json }) => [
    resource_class,
    { ...reported[resource_class], ...(JSON.parse(values_json) as Partial<Inventory>) },
  ]);
  return { ...reported, ...Object.fromEntries(written) };
}
