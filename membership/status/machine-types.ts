/** The machines of a cloud as `status --json` and the control API show them. */

import type { MaintenanceStatus } from '../call-types.ts';
import type { FailureDomain } from '../ring/failure-domains.ts';

/** `member` runs every role; the others were added with `node add` or `host add`. */
export type MachineKind = 'member' | 'storage' | 'compute';

/** One effect of losing a machine, given the present state of the others. */
export interface Consequence {
  /** What is affected, such as `storage`, `control plane`, `volumes` or `servers`. */
  readonly subject: string;
  /**
   * `degraded`: the cloud continues or recovers by itself. `outage`: something waits for the
   * machine or an operator. `data-loss`: the machine has the only copy.
   */
  readonly severity: 'degraded' | 'outage' | 'data-loss';
  /** A clause in the conditional: "2 servers would restart on other machines". */
  readonly text: string;
  readonly remedy?: string;
  /** There are enough failure domains, and a rebalance of the ring would avoid this consequence. */
  readonly needsRebalance?: true;
}

export interface LossForecast {
  /** No consequence is worse than `degraded`. */
  readonly survives: boolean;
  readonly consequences: readonly Consequence[];
}

export interface Resilience {
  /** The largest domain of which any one may fail now, while all data stays available. */
  readonly survives: FailureDomain | null;
  /** The domain is a zone or region, and one such domain has half of the members or more. */
  readonly losesMajority: boolean;
}

/** The automatic drain of a machine that is down, or was down. */
export interface DrainStatus {
  readonly state: 'scheduled' | 'blocked' | 'draining' | 'drained' | 'restoring';
  /** When a scheduled drain begins; ISO 8601. */
  readonly at: string | null;
  readonly text: string;
}

export interface ClusterMachineStatus {
  readonly name: string;
  readonly address: string;
  /** Null for a machine without devices. */
  readonly zone: number | null;
  readonly region: number | null;
  readonly kind: MachineKind;
  /**
   * `catching-up`: the machine responds, and repair has not yet confirmed that it has everything.
   */
  readonly state: 'up' | 'catching-up' | 'down';
  /**
   * When the machine began or ceased to respond, as far as the reporting process has seen; ISO
   * 8601.
   */
  readonly since: string | null;
  readonly controller: boolean;
  /** Measured from the reporting machine; null for that machine itself, and while unknown. */
  readonly roundTripMs: number | null;
  readonly devices: readonly string[];
  readonly ifLost: LossForecast;
  readonly maintenance?: MaintenanceStatus;
  readonly drain?: DrainStatus;
  /** The dashboard's URL on this member, while it responds. */
  readonly dashboard?: string;
  /**
   * The running members with which this member has no direct connection. Absent if there are none.
   */
  readonly brokenLinks?: readonly string[];
}

export interface RingRegionStatus {
  readonly region: number;
  readonly machines: readonly string[];
  readonly ifLost: LossForecast;
}

/**
 * What a role contributes about one machine, in `ControlStatus.machines`. Reports with the same
 * name are merged.
 */
export interface MachineReport
  extends Pick<ClusterMachineStatus, 'maintenance' | 'drain' | 'dashboard' | 'brokenLinks'> {
  readonly name: string;
  /** A report with a kind also lists a machine that has no devices. */
  readonly kind?: MachineKind;
  readonly address?: string;
  readonly controller?: boolean;
  /**
   * For a member, the verdict of all members. Otherwise the field is used only for a machine
   * without devices.
   */
  readonly up?: boolean;
  readonly fileSystems?: FileSystems;
  readonly ifLost?: readonly Consequence[];
}

/** By device name, an ID that is equal for devices on the same file system. */
export type FileSystems = Readonly<Record<string, string>>;

/** Ring partitions by how many of their replicas are usable now. */
export interface RedundancyStatus {
  readonly partitions: number;
  /** A replica is on a device that is down, being refilled or catching up. */
  readonly degraded: number;
  /** The degraded partitions that have no quorum. */
  readonly unavailable: number;
  /**
   * The pass that brings returned or replaced devices up to date; null when there are no such
   * devices.
   */
  readonly repair: {
    readonly devices: readonly string[];
    readonly done: number;
    readonly partitions: number;
  } | null;
}

export interface PolicyCapacity {
  /** Such as `4+2`; null for replicas. */
  readonly code: string | null;
  /** The data that fits until the first file system is full. */
  readonly freeBytes: number;
  /** The devices on that file system. */
  readonly limitedBy: readonly string[];
}

/** A disk is a file system here. The file systems of failed devices are not counted. */
export interface FillStatus {
  /**
   * For the fullest disk that takes data: the space that Pileus uses, as a share of that space plus
   * the free space.
   */
  readonly percent: number;
  /** The devices on that disk, and their machine. */
  readonly devices: readonly string[];
  readonly node: string;
  /** On all disks: what is neither free, nor in a device. */
  readonly otherBytes: number;
  /** The growth on all disks, over the last week. Null without a day of history. */
  readonly rawGrowthBytesPerDay: number | null;
  /**
   * The time until the first disk is full. Null if the growth is unknown, or would take over five
   * years.
   */
  readonly fullInSeconds: number | null;
  readonly fullAt: string | null;
  /** When each class that is used will be full, if it keeps its share of the growth. */
  readonly classes?: readonly (Pick<ClassCapacity, 'name'> &
    Pick<FillStatus, 'fullInSeconds' | 'fullAt'>)[];
  /** The warning includes its remedy, and does not affect health. */
  readonly warning: string | null;
}

/** The devices of one class that take data. */
export interface ClassCapacity {
  readonly name: 'ssd' | 'hdd';
  readonly devices: readonly string[];
  /** If false, the data that is meant for this class is spread over all disks. */
  readonly isUsed: boolean;
  readonly rawUsedBytes: number;
  readonly rawFreeBytes: number;
}

/** Failed devices are not counted. */
export interface CapacityStatus {
  /** Absent if all disks are of one class. */
  readonly classes?: readonly ClassCapacity[] | undefined;
  readonly rawUsedBytes: number;
  readonly rawFreeBytes: number;
  /** Stored data, counting one replica. */
  readonly usedBytes: number;
  /** The least of `policies`: what fits whichever policy stores the data. */
  readonly freeBytes: number;
  /** For replicas, then for each erasure code in use. */
  readonly policies: readonly PolicyCapacity[];
  /** The drives that hold several devices. */
  readonly sharedDrives: readonly (readonly string[])[];
  /** The names of the devices on each file system that has several. */
  readonly sharedFileSystems: readonly (readonly string[])[];
  /** Absent while no device responds. Release 0.6 omits this field and `largestBuckets`. */
  readonly fill?: FillStatus | undefined;
  /**
   * The largest buckets of all projects. Sizes include versions and unfinished uploads, and count
   * one replica.
   */
  readonly largestBuckets?: readonly {
    readonly name: string;
    readonly projectId: string;
    readonly bytes: number;
  }[];
}

/** The parts, less `savedBytes`, add up to `totalBytes`, which all devices' files take together. */
export interface SpaceStatus {
  readonly totalBytes: number;
  /** One copy of current objects, noncurrent versions and the parts of unfinished uploads. */
  readonly objectBytes: number;
  readonly versionBytes: number;
  readonly uploadBytes: number;
  /** One copy of volumes, images and metadata, and of the objects in the deletion queue. */
  readonly otherBytes: number;
  /** The further replicas of all this data, and parity. */
  readonly redundancyBytes: number;
  /** Deleted data in the devices' files. */
  readonly freeingBytes: number;
  /** Blobs that garbage collection suspects, or keeps for `replicator.orphanKeepMs`. */
  readonly unreferencedBytes: number;
  /** Indexes and reserves. */
  readonly overheadBytes: number;
  /** Counted above but not stored, because copies share blobs or a storage class is coded. */
  readonly savedBytes: number;
}
