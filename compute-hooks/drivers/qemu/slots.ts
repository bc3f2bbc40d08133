/**
 * The PCI slots of a guest's disks and ports: PCIe root ports first, then the slots of one PCI
 * bridge. A root port holds one device, and costs boot time even when it is empty.
 *
 * A guest that release 0.3 or earlier booted has no bridge, and gets none while its memory lasts.
 */
import type { DeviceLayout } from '../driver.ts';

const rootPorts = 16;
/** For the random number generator, the balloon and the config drive's controller. */
const fixedRootPorts = 3;
/** The bridge's hot-plug controller takes slot 0. */
const bridgeSlots = 31;

export const bridgeId = 'bridge';
export const bridgeModel = 'pci-bridge';

export const bridgeSlot = (number: number): string => `${bridgeId}.${number}`;

const rootSlots = Array.from({ length: rootPorts }, (_, at) => `slot${at}`).slice(fixedRootPorts);
const bridgedSlots = Array.from({ length: bridgeSlots }, (_, at) => bridgeSlot(at + 1));

/** Without a recorded layout the guest is booting. */
export const hasBridge = (places: DeviceLayout | undefined): boolean =>
  places === undefined || places.bridge !== undefined;

/** In the order in which a guest enumerates them. */
export function freeSlots(places: DeviceLayout | undefined): string[] {
  const taken = new Set(Object.values(places ?? {}));
  const slots = hasBridge(places) ? [...rootSlots, ...bridgedSlots] : rootSlots;
  return slots.filter((slot) => !taken.has(slot));
}

/** The properties that put a virtio device into the slot. Without one, it is on the root bus. */
export function slotProperties(slot: string | undefined): object {
  const number = bridgedSlots.indexOf(slot ?? '') + 1;
  if (number === 0) return { bus: slot };
  // As in a root port. Legacy virtio needs I/O ports, of which the bridge has too few.
  return { bus: bridgeId, addr: number.toString(16), 'disable-legacy': 'on' };
}

export function slotArguments(places: DeviceLayout | undefined): string[] {
  const devices = Array.from({ length: rootPorts }, (_, at) => {
    // Eight root ports are functions of one PCI device.
    const [device, part] = [0x10 + Math.floor(at / 8), at % 8];
    const many = part === 0 ? ',multifunction=on' : '';
    return `pcie-root-port,id=slot${at},chassis=${at + 1},port=${at},addr=0x${device.toString(16)}.${part}${many}`;
  });
  // The reserved addresses are for the option ROMs of hot-plugged NICs.
  if (hasBridge(places))
    devices.push(
      `${bridgeModel},id=${bridgeId},chassis_nr=${rootPorts + 1},bus=pcie.0,addr=0x12,mem-reserve=16M`,
    );
  return devices.flatMap((device) => ['-device', device]);
}

/** Gives each disk and port its recorded slot, or the first free one. */
export function withSlots(args: readonly string[], places: DeviceLayout | undefined): string[] {
  const free = freeSlots(places);
  return args.map((value, at) => {
    if (args[at - 1] !== '-device' || !value.startsWith('{')) return value;
    const device = JSON.parse(value) as { readonly id: string };
    return JSON.stringify({ ...device, ...slotProperties(places?.[device.id] ?? free.shift()) });
  });
}
