/** The table of hypervisor drivers, and those that this machine offers. */

import { join } from 'node:path';
import { guestResolvers } from '#cloud/network/machine/resolvers';
import { systemClock, systemNet } from '#common';
import { distribution, findProgram } from '#common/system/distribution';
import { ensureFeature } from '#common/system/packages';
import {
  containerDriver,
  type DriverDetails,
  FakeHypervisor,
  type Hypervisor,
  libvirtDriver,
  loadContainers,
  loadLibvirt,
  loadQemu,
  type OfferedDriver,
  openDriverSet,
  qemuDriver,
  withInstalledUefi,
} from '#compute-hooks/availability/index';
import { dataFolder, occupantPidFile } from '#membership/folder/data-folder';
import type { ServerContext } from '../process/context.ts';
import type { Settings } from '../settings.ts';

type Context = Pick<ServerContext, 'settings' | 'log' | 'observers'>;
type DriverName = Settings['compute']['hypervisor'];

interface DriverEntry {
  /** Must not load the driver. */
  describe(settings: Settings): DriverDetails;
  open(folder: string, context: Context): Promise<Hypervisor>;
}

const describeQemu = (): DriverDetails => withInstalledUefi(qemuDriver, 'q35');

const driverTable: Readonly<Record<DriverName, DriverEntry>> = {
  qemu: {
    describe: describeQemu,
    open: async (folder, { settings: { compute }, log }) =>
      new (await loadQemu()).Qemu({
        folder,
        accelerator: compute.accelerator,
        cpu: compute,
        program: compute.qemuProgram,
        consoleBytesMax: compute.consoleLogMib * 2 ** 20,
        net: systemNet,
        clock: systemClock,
        log: log.child({ room: 'qemu' }),
      }),
  },
  container: {
    describe: () => ({
      ...containerDriver,
      ...(process.getuid?.() !== 0 && { problem: 'Containers need root privileges' }),
    }),
    open: async (folder, { settings, log }) =>
      new (await loadContainers()).Containers({
        folder,
        consoleBytesMax: settings.compute.consoleLogMib * 2 ** 20,
        dnsServers: guestResolvers(settings.network.dnsServers),
        // The folder is `guests/container` of the data folder.
        ownerPidFile: occupantPidFile(dataFolder(join(folder, '..', '..'))),
        stallMs: settings.compute.containerStallMs,
        prepare: () => ensureFeature('containers', 'Containers'),
        clock: systemClock,
        log: log.child({ room: 'container' }),
      }),
  },
  libvirt: {
    describe: ({ compute }) => libvirtDriver(compute.libvirtUri),
    open: async (folder, { settings, log, observers }) =>
      (await loadLibvirt()).openLibvirt(settings.compute, {
        folder,
        prepare: () => ensureFeature('libvirt', 'Servers under libvirt'),
        net: systemNet,
        clock: systemClock,
        log: log.child({ room: 'libvirt' }),
        observers,
      }),
  },
  fake: {
    describe: () => qemuDriver,
    open: async () => new FakeHypervisor({ clock: systemClock }),
  },
};

const additionalDrivers = ({ hypervisor, drivers }: Settings['compute']): DriverName[] =>
  [...new Set(drivers)].filter((name) => name !== hypervisor);

export function openHypervisor(guests: string, context: Context): Promise<Hypervisor> {
  const offer = (name: DriverName): OfferedDriver => {
    const { describe, open } = driverTable[name];
    const folder = name === 'qemu' ? guests : join(guests, name);
    return {
      folder,
      // Firmware may be installed while this process runs.
      get facts() {
        return describe(context.settings);
      },
      open: () => open(folder, context),
    };
  };
  const { compute } = context.settings;
  return openDriverSet(offer(compute.hypervisor), additionalDrivers(compute).map(offer));
}

const usesQemu = (compute: Settings['compute']): boolean =>
  [compute.hypervisor, ...additionalDrivers(compute)].includes('qemu');

export const isQemuMissing = ({ compute }: Pick<Settings, 'compute'>): boolean =>
  usesQemu(compute) &&
  findProgram(compute.qemuProgram || distribution.qemu, process.env.PATH) === undefined;

/**
 * Whether to install the packages of servers. An operator's own QEMU comes with its own packages.
 */
export const lacksServerPackages = ({ compute }: Pick<Settings, 'compute'>): boolean =>
  usesQemu(compute) &&
  compute.qemuProgram === '' &&
  (isQemuMissing({ compute }) || !describeQemu().can.includes('uefi'));
