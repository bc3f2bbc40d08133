/** The libvirt driver's capabilities by hypervisor, readable without loading the driver. */
import type { Capability, DriverDetails } from '../capabilities.ts';
import { withInstalledUefi } from '../qemu/uefi.ts';

const onVolumes: Capability[] = [
  'pause',
  'move',
  'snapshot',
  'rescue',
  'bootFromVolume',
  'attachVolume',
  'consoleLog',
];

const byScheme = {
  qemu: {
    types: ['qemu', 'kvm'],
    can: [
      ...onVolumes,
      'suspend',
      'attachInterface',
      'configDrive',
      'screen',
      'serial',
      'diagnostics',
      'crashDump',
    ],
  },
  xen: { types: ['xen'], can: onVolumes },
  esx: { types: ['vmware', 'esxi'], can: [] },
} satisfies Record<string, { types: string[]; can: Capability[] }>;

export const schemeOf = (uri: string): keyof typeof byScheme =>
  (['xen', 'esx'] as const).find((scheme) => uri.startsWith(scheme)) ?? 'qemu';

export function libvirtDriver(uri: string): DriverDetails {
  const driver = { name: 'libvirt', ...byScheme[schemeOf(uri)] };
  return schemeOf(uri) === 'qemu' ? withInstalledUefi(driver, 'i440fx') : driver;
}
