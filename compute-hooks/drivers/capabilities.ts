/** A driver's declared capabilities, used by the scheduler, the API and the contract test. */
import { Failure } from '#common';

/** Optional capabilities and their names in errors. Their calls are in `partial-driver.ts`. */
export const capabilityNames = {
  pause: 'Pausing',
  suspend: 'Suspending',
  liveMigrate: 'Live migration',
  /** The root disk stays in its volume, so the server can start on another host. */
  move: 'Resizing, migrating, shelving or evacuating',
  /** The root volume has everything that the guest wrote. */
  snapshot: 'Creating an image',
  rescue: 'Rescuing',
  bootFromVolume: 'Booting from a volume',
  uefi: 'Booting by UEFI',
  attachVolume: 'Attaching a volume',
  swapVolume: 'Swapping a volume',
  attachInterface: 'Attaching or detaching an interface',
  configDrive: 'A config drive',
  screen: 'A graphical console',
  serial: 'A serial console',
  consoleLog: 'The console log',
  diagnostics: 'Reading diagnostics',
  setPassword: 'Changing the password',
  crashDump: 'Triggering a crash dump',
} as const;

export type Capability = keyof typeof capabilityNames;

export const allCapabilities = Object.keys(capabilityNames) as readonly Capability[];

export interface DriverDetails {
  /** `qemu`, `container`, `libvirt`. A server keeps its driver for life. */
  readonly name: string;
  /** Lower-case values of `hypervisor_type` that also select it. Users see the first. */
  readonly types: readonly string[];
  /** A host of a newer release may list capabilities that this one does not know. */
  readonly can: readonly string[];
  /** Why it cannot start guests on this host. */
  readonly problem?: string;
}

export const qemuDriver: DriverDetails = {
  name: 'qemu',
  types: ['qemu', 'kvm'],
  can: allCapabilities,
};

export const containerDriver: DriverDetails = {
  name: 'container',
  types: ['lxc', 'docker', 'lxd'],
  can: [
    'pause',
    'move',
    'snapshot',
    'attachVolume',
    'attachInterface',
    'serial',
    'consoleLog',
    'diagnostics',
  ] satisfies Capability[],
};

export const isContainer = (server: { readonly driver: string | null }): boolean =>
  server.driver === containerDriver.name;

/** A host that lists no drivers has QEMU's, or the fake one in its place. */
export const driversOf = (facts: {
  readonly drivers?: readonly DriverDetails[];
}): readonly DriverDetails[] => facts.drivers ?? [qemuDriver];

export const unsupported = (capability: Capability): Failure =>
  new Failure(
    'invalid',
    'unsupported',
    `${capabilityNames[capability]} is not supported by the server's hypervisor. Use a server of another hypervisor type`,
  );
