/**
 * Whether a guest's memory state can continue on a host. A guest reads its CPU's features once, at
 * boot, and QEMU loads its memory onto any CPU without complaint, so the scheduler and the
 * destination both check here.
 */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';

// These values come from another host and end up on a command line.
const Name = Type.String({ pattern: '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$' });
const Names = Type.Array(Name, { maxItems: 2_048 });
const Label = Type.String({ pattern: '^[ -+\\--~]{0,48}$' });
const Count = Type.Integer({ minimum: 0 });

export const VirtualCpu = Type.Object({
  accelerator: Name,
  /** QEMU's CPU model: `host`, `max`, `Haswell-v4`. */
  type: Name,
  vendor: Label,
  brand: Label,
  family: Count,
  model: Count,
  stepping: Count,
  /** The highest basic and extended CPUID leaves. */
  level: Count,
  xlevel: Count,
  addressBits: Count,
  /** Whether it has the host's performance counters, which differ between processor models. */
  pmu: Type.Boolean(),
  features: Names,
});
export type VirtualCpu = Static<typeof VirtualCpu>;

/**
 * The virtual hardware that a guest's memory state depends on: device name → slot, `machine` →
 * machine type, `cpu` → `VirtualCpu` as JSON, `bridge` → the model of its PCI bridge if it has one,
 * and `memory` → `padded` as in `qemu/dirty-tracking.ts`. It is flat text so that a controller of
 * an older release passes it on unchanged.
 */
export type DeviceLayout = Readonly<Record<string, string>>;

export const HostCapabilities = Type.Object({
  /** The virtual CPU with every feature that the host can provide. */
  fullCpu: VirtualCpu,
  /** The features that the host's settings offer to guests that boot there. */
  bootFeatures: Names,
  cpuModels: Names,
  machineTypes: Names,
  /** Always true. A controller of release 0.6 needs it to move a guest with a PCI bridge. */
  pciBridge: Type.Optional(Type.Boolean()),
});
export type HostCapabilities = Static<typeof HostCapabilities>;

/** Undefined if release 0.2 or earlier suspended the guest, or its driver records no CPU. */
export function recordedCpu({ cpu }: DeviceLayout = {}): VirtualCpu | undefined {
  if (cpu === undefined) return undefined;
  const parsed: unknown = JSON.parse(cpu);
  if (Value.Check(VirtualCpu, parsed)) return parsed;
  throw new Failure(
    'invalid',
    'bad-cpu-record',
    "The description of the server's CPU is malformed. Hard reboot the server",
  );
}

/** Why the host cannot continue the guest; undefined if it can. */
export function incompatibility(guest: DeviceLayout, host: HostCapabilities): string | undefined {
  if (guest.machine !== undefined && !host.machineTypes.includes(guest.machine))
    return `its QEMU does not have the machine type ${guest.machine}`;
  const cpu = recordedCpu(guest);
  if (cpu === undefined) return undefined;
  const mismatch = cpuMismatch(cpu, host.fullCpu);
  if (mismatch !== undefined || host.cpuModels.includes(cpu.type)) return mismatch;
  return `its QEMU does not have the CPU model ${cpu.type}`;
}

/** No processor was built with it, and guests do not use it. Only older QEMUs emulate it. */
const withdrawnFeature = 'pcommit';

/** Why the CPU `offered` cannot replace the guest's; undefined if it can. */
export function cpuMismatch(guest: VirtualCpu, offered: VirtualCpu): string | undefined {
  if (guest.accelerator !== offered.accelerator)
    return `its accelerator is ${offered.accelerator}, and the server's is ${guest.accelerator}`;
  const isHardware = guest.accelerator === 'kvm';
  if (isHardware && guest.vendor !== offered.vendor)
    return `its CPU vendor is ${offered.vendor}, and the server's is ${guest.vendor}`;
  const missing = guest.features.filter(
    (name) => name !== withdrawnFeature && !offered.features.includes(name),
  );
  if (missing.length > 0) return `its CPU does not have the features ${abridged(missing)}`;
  if (guest.addressBits > offered.addressBits)
    return `its CPU has ${offered.addressBits} physical address bits, and the server's has ${guest.addressBits}`;
  if (isHardware && guest.pmu && (guest.family !== offered.family || guest.model !== offered.model))
    return `its CPU is ${offered.brand}, and the server uses host-passthrough on ${guest.brand}`;
  return undefined;
}

const namesMax = 16;

const abridged = (names: readonly string[]): string =>
  names.length <= namesMax
    ? names.join(', ')
    : `${names.slice(0, namesMax).join(', ')} and ${names.length - namesMax} more`;

export const incompatibleHost = (serverId: string, reason: string): Failure =>
  new Failure(
    'conflict',
    'host-incompatible',
    `The host cannot load the memory of server ${serverId}: ${reason}. Use a cold migration, or hard reboot the server if it is suspended`,
  );
