/** The status of a running cloud. `up --json` and `status --json` print it, so names are stable. */

import type { ShardState } from '#objects';
import type { BackupStatus } from '#replicator/backup/backup-status';
import type { JoinedRegionStatus } from '#replicator/regions/region-status';
import type { VerificationStatus } from '#replicator/verify/index';
import type { DeviceState, DiskHealth, DiskStatus } from '#wire';
import type { RingProgress } from '../call-types.ts';
import type { PublishedEndpoints } from '../endpoints.ts';
import type {
  CapacityStatus,
  ClusterMachineStatus,
  Consequence,
  RedundancyStatus,
  Resilience,
  RingRegionStatus,
  SpaceStatus,
} from './machine-types.ts';
import type { NodeJob, NodeWork } from './peer-work.ts';
import type { Problem } from './problem-kinds.ts';

export interface CloudServiceStatus {
  readonly name: string;
  /**
   * `waiting`: a service that this service needs has failed. `disabled`: `--only storage` leaves
   * the service out.
   */
  readonly state: 'running' | 'failed' | 'waiting' | 'disabled';
  readonly waitsFor?: string;
  readonly cause?: string;
  readonly remedy?: string;
}

export interface ProcessStatus {
  /** `data plane`, `control plane`, or `data and control plane` when they share a process. */
  readonly name: string;
  readonly state: 'running' | 'starting' | 'unresponsive' | 'stopped';
  readonly pid: number | undefined;
  /** Since `pileus up`; the control plane's count starts again with the data plane. */
  readonly restarts: number;
  /** How the control plane last ended. */
  readonly lastEnd?: string | undefined;
}

/** The most important fact about a device. */
export type DeviceCondition =
  | DeviceState
  | Exclude<DiskHealth, 'healthy'>
  | 'offline'
  | 'stopped'
  | 'opening'
  | 'rebuilding-index'
  | 'refilling'
  | 'catching-up';

export interface RingDeviceStatus {
  readonly name: string;
  /** The device's machine; `controller` stands for this machine. */
  readonly node: string;
  readonly region: number;
  readonly zone: number;
  /** A weight of 0 marks a new or drained device. */
  readonly weight: number;
  /** The class as the operator chose it, or else as detected. Absent while unknown. */
  readonly class?: 'ssd' | 'hdd' | undefined;
  readonly state: DeviceState;
  readonly condition: DeviceCondition;
  readonly usedBytes: number;
  /** The part of `usedBytes` that is deleted. */
  readonly deadBytes?: number;
  /** The index and the reserve, beside `usedBytes`. */
  readonly overheadBytes?: number;
  readonly freeBytes: number;
  /** The size of the device's file system. Absent for a failed device, and before release 0.7. */
  readonly totalBytes?: number;
  readonly rows: number;
  readonly blobs: number;
  readonly quarantined: number;
  /** The corrupt records that were repaired since the device opened. */
  readonly healed: number;
  /** The progress of a replaced device's refill, in partitions. */
  readonly refilled?: {
    readonly done: number;
    readonly partitions: number;
    /** The device has an earlier state of its data, as after the restore of a snapshot. */
    readonly rolledBack?: true;
  };
  /** Damage that the device has detected. */
  readonly notice?: string;
  readonly error?: string;
  /** The machine is unreachable, so `failed` does not imply a bad disk. */
  readonly offline?: true;
  /** The device may lack writes from the time when its machine was down. */
  readonly catchingUp?: true;
  /** The device catches up after a refill, and its erasure-coded fragments are not all rebuilt. */
  readonly lacksFragments?: true;
  /** The device's former disk, which was replaced, has come back. */
  readonly outdated?: true;
  /** Stopped by `pileus disk stop`. */
  readonly stopped?: true;
  readonly opening?: true;
  /** Given up with its data. `CloudStatus.devices` omits such a device. */
  readonly removed?: true;
  /** Control characters in the disk's texts are escaped. */
  readonly disk?: DiskStatus;
  /** The last reported `disk` of a device that no longer responds. */
  readonly lastDisk?: DiskStatus;
}

/** The state of repair, scrubbing and garbage collection. */
export interface RepairSummary {
  /** The age of the last pass that reached every device; undefined before the first. */
  readonly comparedSecondsAgo: number | undefined;
  readonly copiedRows: number;
  readonly copiedBlobs: number;
  readonly copiedBytes: number;
  readonly handedBack: number;
  /** The sum over all devices. */
  readonly healed: number;
  readonly scrubbedBytes: number;
  /**
   * The oldest of the devices' last complete scrubs; null while a device has had no complete scrub.
   */
  readonly scrubbedAt?: string | null;
  /** The state of erasure-coded blobs. */
  readonly fragments: {
    readonly lookedSecondsAgo: number | undefined;
    /** The number of erasure-coded blobs. */
    readonly stripes: number;
    readonly lacking: number;
    /** Devices are away or data may be lost, so more may be missing. */
    readonly isPartial?: boolean;
    readonly rebuilt: number;
  };
  /** Garbage collection of unreferenced blobs. */
  readonly reclaim: {
    readonly searchedSecondsAgo: number | undefined;
    readonly mode: 'on' | 'report' | 'off';
    readonly suspects: number;
    /** The unreferenced blobs that are kept for `replicator.orphanKeepMs`. */
    readonly condemned: number;
    /** Unreferenced blobs that remain, in `report` mode or because collection is blocked. */
    readonly due: number;
    readonly freedBlobs: number;
    readonly freedBytes: number;
    readonly forgottenRows: number;
    /** Why the last pass freed nothing. */
    readonly blocked?: string;
  };
  /** The cloud's own records without an intact replica, then what `verification` lists. */
  readonly irreparable: readonly {
    readonly what: string;
    readonly name: string;
    readonly device: string;
    readonly reason: string;
  }[];
}

/** A program or privilege that servers or networks need, and that this machine lacks. */
export interface MissingRequirement {
  readonly what: string;
  readonly reason: string;
  readonly advice: string;
  /** The requirement is being installed or built. */
  readonly coming: boolean;
}

export interface CloudStatus {
  readonly healthy: boolean;
  /** Unhealthy for reasons that do not affect requests: `/health` still answers 200. */
  readonly degraded: boolean;
  readonly problems: readonly string[];
  /** `problems`, each with its kind and subject. A controller of release 0.6 omits it. */
  readonly problemDetails?: readonly Problem[];
  /** The entries of `problems` that concern a device or its machine. */
  readonly problemsByDevice: Readonly<Record<string, readonly string[]>>;
  /** Failing background work of this process and its peers. `problems` lists this work too. */
  readonly failingWork: readonly NodeWork[];
  /** The clouds that `pileus region join` has connected, including this one. */
  readonly joinedRegions?: readonly JoinedRegionStatus[];
  /** Absent while the state of backups is unknown. */
  readonly backup?: BackupStatus | undefined;
  readonly replicas: number;
  /** Added disks raise `replicas`. */
  readonly replicasFollowDisks?: boolean;
  /** Damage that was found and repaired. */
  readonly repaired: readonly string[];
  /** Unusual conditions that are not problems. */
  readonly notes: readonly string[];
  /** The notes and problems that keep clients from connecting; `up` prints them. */
  readonly warnings?: readonly string[];
  readonly uptimeSeconds: number;
  /** The PID of the supervisor. */
  readonly pid: number;
  readonly processes: readonly ProcessStatus[];
  readonly version: string;
  /** Null if the installation does not record the commit. */
  readonly commit: string | null;
  readonly machines: readonly ClusterMachineStatus[];
  /** The ring's regions. Their `ifLost` covers stored data. */
  readonly regions: readonly RingRegionStatus[];
  readonly redundancy: RedundancyStatus;
  readonly resilience: Resilience;
  /** Present only in a cloud with one machine. */
  readonly diskLoss?: {
    /** All data stays available after the loss of any one drive that holds devices. */
    readonly survives: boolean;
    /** No acknowledged write is on one drive alone, although a failure may stop the service. */
    readonly keepsData?: boolean;
    /** Some drive holds several replicas of a partition. */
    readonly isCrowded?: boolean;
    /** `survives` is false only because the drives behind some devices cannot be seen. */
    readonly isUnknown: boolean;
    /** The outages and data loss that the worst drive's failure would cause. */
    readonly consequences: readonly Consequence[];
    /** The entries of `notes` that name the drives with several replicas, or the unused devices. */
    readonly notes: readonly string[];
    /** Present while the data disks have all keys, the settings and the database. */
    readonly dataFolderCopy?: { readonly isKeyExported: boolean };
  };
  readonly capacity: CapacityStatus;
  /** Absent while the use of space is unknown. */
  readonly space?: SpaceStatus | undefined;
  readonly devices: readonly RingDeviceStatus[];
  /** Replaced devices whose refill cannot finish until `pileus disk accept-loss`. */
  readonly lostDevices: readonly string[];
  /** Devices whose refill has too few replicas to copy from, `lostDevices` among them. */
  readonly blockedRefills?: readonly string[];
  /** The jobs of all reachable machines. */
  readonly jobs: readonly NodeJob[];
  readonly copies: RepairSummary;
  readonly verification: VerificationStatus;
  readonly ring: RingProgress;
  /** The containers that are being resharded. */
  readonly containers: readonly ShardState[];
  /** By compute host: `kvm`, `tcg` (emulation), or `none` without QEMU. */
  readonly accelerators: Readonly<Record<string, string>>;
  /** The Open vSwitch datapath, by compute host. */
  readonly datapaths: Readonly<Record<string, 'kernel' | 'userspace'>>;
  readonly missingRequirements: readonly MissingRequirement[];
  /** `problems` also lists the services that have failed or are waiting. */
  readonly services: readonly CloudServiceStatus[];
  readonly endpoints: PublishedEndpoints;
}
