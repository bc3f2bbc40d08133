/** Opens the driver for the hypervisor of `compute.libvirtUri`. */
import type { Clock, Logger, Net, WorkObservers } from '#common';
import type { ComputeSettings } from '#core/schemas/compute/settings';
import type { Hypervisor } from '../driver.ts';
import { QemuHost } from '../qemu/host.ts';
import { schemeOf } from './describe.ts';
import { LocalLibvirt } from './local-libvirt.ts';
import { QemuLibvirt } from './qemu-libvirt.ts';

export async function openLibvirt(
  settings: ComputeSettings,
  parts: {
    readonly folder: string;
    readonly clock: Clock;
    readonly net: Net;
    readonly log: Logger;
    readonly observers: WorkObservers;
    prepare(): Promise<void>;
  },
): Promise<Hypervisor> {
  const uri = settings.libvirtUri;
  const options = {
    ...settings,
    ...parts,
    uri,
    pollMs: 5_000,
    consoleBytesMax: settings.consoleLogMib * 2 ** 20,
  };
  if (schemeOf(uri) === 'xen') return new LocalLibvirt(options);
  if (schemeOf(uri) === 'esx') return new (await import('./esx-libvirt.ts')).EsxLibvirt(options);
  const host = new QemuHost(options);
  return new QemuLibvirt({ ...options, accelerator: () => host.acceleratorOf() });
}
