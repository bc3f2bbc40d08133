/** The embedded flavor: a copy stored with the server when the flavor is chosen. */
import type { CpuLimits } from '../drivers/driver.ts';
import type { DiskRow, FlavorRow } from '../tables.ts';

export interface FlavorSpec {
  readonly id: string;
  readonly name: string;
  readonly vcpus: number;
  readonly memoryMib: number;
  readonly diskGib: number;
  readonly ephemeralGib: number;
  readonly swapMib: number;
  readonly specs: Readonly<Record<string, string>>;
}

export function embedFlavor(row: FlavorRow): FlavorSpec {
  return {
    id: row.id,
    name: row.name,
    vcpus: row.vcpus,
    memoryMib: row.memory_mib,
    diskGib: row.disk_gib,
    ephemeralGib: row.ephemeral_gib,
    swapMib: row.swap_mib,
    specs: JSON.parse(row.specs_json) as Record<string, string>,
  };
}

export const parseFlavor = (stored: string): FlavorSpec => JSON.parse(stored) as FlavorSpec;

export function cpuLimitsOf({ specs }: FlavorSpec): CpuLimits {
  const number = (name: string) => {
    const value = specs[`quota:cpu_${name}`];
    return value !== undefined && /^-?\d{1,12}$/.test(value) ? Number(value) : undefined;
  };
  const [shares, quotaUs, periodUs] = ['shares', 'quota', 'period'].map(number);
  return {
    ...(shares === undefined ? {} : { shares }),
    ...(quotaUs === undefined ? {} : { quotaUs }),
    ...(periodUs === undefined ? {} : { periodUs }),
  };
}

export function resourcesOf(flavor: FlavorSpec): Readonly<Record<string, number>> {
  const disk = flavor.diskGib + flavor.ephemeralGib + Math.ceil(flavor.swapMib / 1024);
  return {
    VCPU: flavor.vcpus,
    MEMORY_MB: flavor.memoryMib,
    ...(disk === 0 ? {} : { DISK_GB: disk }),
  };
}

export function quotaAmounts(flavor: FlavorSpec): Readonly<Record<string, number>> {
  return { instances: 1, cores: flavor.vcpus, ram: flavor.memoryMib };
}

/** With the root disk's real size: after a failed resize, it is larger than the flavor's. */
export function flavorWithRoot(flavor: FlavorSpec, disks: readonly DiskRow[]): FlavorSpec {
  const rootGib = disks.find(({ kind }) => kind === 'root')?.size_gib ?? 0;
  return { ...flavor, diskGib: flavor.diskGib && Math.max(flavor.diskGib, rootGib) };
}
