/** The driver interface. All calls are idempotent, as interrupted operations repeat them. */
import type { Duplex } from 'node:stream';
import type { DriverDetails } from './capabilities.ts';
import type { DeviceLayout, HostCapabilities } from './compatibility.ts';

export type { DeviceLayout, HostCapabilities };

export interface GuestDisk {
  /** The attachment's ID, by which the disk is unplugged. */
  readonly id: string;
  /** The device name, such as `vda`. */
  readonly device: string;
  /** Lower values boot first. Undefined for a disk that is not bootable. */
  readonly bootIndex: number | undefined;
  readonly socketPath: string;
  /** A secret, like a password. */
  readonly exportName: string;
  readonly readOnly: boolean;
  /** What the guest sees as the disk's serial number. */
  readonly serial: string;
}

export interface GuestPort {
  readonly id: string;
  readonly macAddress: string;
  readonly mtu: number;
  readonly tap: string;
  /** Whether checksum offloading is allowed. */
  readonly vnetHeader: boolean;
  /** The command prefix that enters the tap's namespace; the same for all ports of a host. */
  readonly enter: readonly string[];
  /** For a container, which has no DHCP client. */
  readonly addressing?: PortAddressing;
}

export interface PortAddressing {
  /** With prefix lengths. */
  readonly addresses: readonly string[];
  readonly routes: readonly { readonly destination: string; readonly nexthop: string }[];
  readonly dnsServers: readonly string[];
}

export interface ContainerSpec {
  readonly hostname: string;
  /** Replaces the image's entry point and command. */
  readonly command?: readonly string[];
  /** `NAME=VALUE`. */
  readonly environment: readonly string[];
  readonly publicKey: string;
}

export interface CpuLimits {
  readonly shares?: number;
  readonly quotaUs?: number;
  readonly periodUs?: number;
}

export interface GuestSpec {
  readonly id: string;
  readonly name: string;
  /** The name of its driver; QEMU's if absent. */
  readonly driver?: string;
  readonly vcpus: number;
  readonly memoryMib: number;
  /** Its CPU weight relative to other guests, and its quota per vCPU. */
  readonly cpu?: CpuLimits;
  readonly disks: readonly GuestDisk[];
  readonly ports: readonly GuestPort[];
  /** An ISO 9660 image for the guest to read its configuration from. */
  readonly configDrive: Buffer | undefined;
  /** CPU features that its flavor or image requires. */
  readonly cpuFeatures?: readonly string[];
  readonly container?: ContainerSpec;
  /** Absent for a guest that boots by BIOS. */
  readonly uefi?: {
    /** A rescue system starts with empty variables, and leaves the guest's own unchanged. */
    readonly isRescue: boolean;
    /** What the guest had on its last host. Variables that this host has take precedence. */
    readonly variables?: Buffer;
  };
  /** Set if the guest continues from memory state. */
  readonly places?: DeviceLayout;
}

export interface MoveProgress {
  readonly totalBytes: number;
  readonly doneBytes: number;
  readonly leftBytes: number;
}

/** Cancellation and progress reports for a live copy of a guest's memory or disk. */
export interface TransferOptions {
  readonly signal: AbortSignal;
  progress(now: MoveProgress): void;
}

export type GuestPower = 'running' | 'paused' | 'off';

export interface GuestState {
  readonly id: string;
  readonly power: GuestPower;
}

export interface HypervisorDetails {
  readonly type: string;
  /** `7.2.9` as 7002009. */
  readonly version: number;
  readonly vcpus: number;
  readonly memoryMib: number;
  readonly cpu: {
    readonly arch: string;
    readonly vendor: string;
    readonly model: string;
    readonly accelerator: string;
  };
  /** Absent if the host has a `problem`, or its first driver is not QEMU's. */
  readonly capabilities?: HostCapabilities;
  /** In order of preference. Read them with `driversOf`. The other facts are those of the first. */
  readonly drivers?: readonly DriverDetails[];
  /** Inventory of other resource classes, such as that of a bare-metal node. */
  readonly resources?: Readonly<Record<string, number>>;
  readonly traits?: readonly string[];
  /** Why guests cannot start on this host, and the remedy. */
  readonly problem?: string;
  /** Why guests on this host are not limited to their flavors. */
  readonly unlimited?: string;
}

export interface Diagnostics {
  readonly state: GuestPower;
  readonly uptimeS: number;
  readonly cpuTimesNs: readonly number[];
  readonly memoryMaxMib: number;
  readonly memoryUsedMib: number;
  /** Its resident memory on the host, if the driver can measure it. */
  readonly memoryResidentMib?: number;
  readonly disks: readonly {
    readonly id?: string;
    readonly readBytes: number;
    readonly readRequests: number;
    readonly writeBytes: number;
    readonly writeRequests: number;
    readonly errors: number;
  }[];
}

export interface Hypervisor {
  facts(): Promise<HypervisorDetails>;
  /** Every guest that has any state on this host. */
  list(): Promise<readonly GuestState[]>;
  /** `off` for an unknown guest too. */
  power(id: string): Promise<GuestPower>;
  /** A guest that already runs is left unchanged, even if its spec differs. */
  start(spec: GuestSpec, signal: AbortSignal): Promise<void>;
  /** Requests a shutdown, and powers the guest off after `graceMs`. */
  stop(id: string, options: { readonly graceMs: number }): Promise<void>;
  /** Requests a reboot, which the guest may ignore. */
  askReboot(id: string): Promise<void>;
  pause(id: string): Promise<void>;
  resume(id: string): Promise<void>;
  /** Saves the guest's memory to disk, and stops it. */
  suspend(id: string, signal: AbortSignal): Promise<void>;
  wake(spec: GuestSpec, signal: AbortSignal): Promise<void>;
  places(id: string): Promise<DeviceLayout>;
  /** Starts the paused destination of a live migration. Write the memory to the result. */
  receive(spec: GuestSpec, before: { readonly console: Buffer }): Promise<Duplex>;
  /**
   * Resolves when the memory is complete, and fails `conflict` if it never will be. The guest stays
   * paused and writes nothing until `resume`.
   */
  received(id: string, signal: AbortSignal): Promise<void>;
  /**
   * Copies a running guest's memory, and pauses the guest for the last pass. On success it stays
   * paused with its writes flushed. On failure it keeps running here.
   */
  send(id: string, to: Duplex, sending: TransferOptions): Promise<void>;
  /** Whether the guest has migrated completely to another host. */
  hasGone(id: string): Promise<boolean>;
  /** Undefined if the guest has not booted by UEFI on this host. */
  uefiVariables(id: string): Promise<Buffer | undefined>;
  /** Kills the guest and deletes all its state on this host. */
  remove(id: string): Promise<void>;
  plugDisk(id: string, disk: GuestDisk): Promise<void>;
  /** Resolves when the guest has released the disk; fails `busy` if it does not. */
  unplugDisk(id: string, diskId: string, signal: AbortSignal): Promise<void>;
  resizeDisk(id: string, diskId: string, sizeBytes: number): Promise<void>;
  /**
   * Mirrors a disk in use to `other`, which has the same ID and size but another serial. When this
   * resolves they are equal, and each write completes only when both have it.
   */
  mirrorDisk(id: string, other: GuestDisk, copying: TransferOptions): Promise<void>;
  /** After `mirrorDisk`: switches the guest to `other`, under the same device name. */
  pivotDisk(id: string, other: GuestDisk): Promise<void>;
  /** Cancels the mirror and keeps the original disk. Does nothing after `pivotDisk`. */
  unmirrorDisk(id: string, diskId: string): Promise<void>;
  plugPort(id: string, port: GuestPort): Promise<void>;
  unplugPort(id: string, portId: string, signal: AbortSignal): Promise<void>;
  /** The last `bytesMax` of what the guest has printed on its serial console. */
  consoleLog(id: string, bytesMax: number): Promise<Buffer>;
  /** Connects to the screen (RFB) or the serial port. Fails `conflict` if the guest is off. */
  open(id: string, what: 'screen' | 'serial'): Promise<Duplex>;
  diagnostics(id: string): Promise<Diagnostics>;
  /** Fails `conflict` if the guest has no agent that can set it. */
  setPassword(id: string, user: string, password: string): Promise<void>;
  /** Flushes and freezes the guest's file systems until `thaw`; false if it cannot. */
  freeze(id: string): Promise<boolean>;
  thaw(id: string): Promise<void>;
  /** A non-maskable interrupt, for a guest that should dump its core. */
  interrupt(id: string): Promise<void>;
  /** Reports guests that exit by themselves. The returned function unsubscribes. */
  watch(listener: (state: GuestState) => void): () => void;
  /** Disconnects from the guests, which keep running. */
  close(): Promise<void>;
}
