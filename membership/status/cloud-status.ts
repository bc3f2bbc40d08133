/** What a running cloud tells about itself; printed by `up --json`, `status --json` and the rest, so names are kept stable. */

import type { ShardState } from '#objects';
import type { RegionLine } from '#replicator/regions/region-lines';
import type { DeviceState, DiskHealth, DiskStatus } from '#wire';
import type { RingProgress } from '../call-types.ts';
import type { PublishedEndpoints } from '../endpoints.ts';
import type { CapacityLine, MachineLine, RedundancyLine, RingRegionLine } from './machine-types.ts';
import type { NodeJob, NodeWork } from './peer-work.ts';

export type { LossReport } from '../call-types.ts';

export interface ServiceLine {
  readonly name: string;
  /** `waiting`: a service that it needs has failed. `disabled`: `--only storage` leaves it out. */
  readonly state: 'running' | 'failed' | 'waiting' | 'disabled';
  readonly waitsFor?: string;
  readonly cause?: string;
  readonly remedy?: string;
}

export interface ProcessLine {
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

export interface DeviceLine {
  readonly name: string;
  /** The machine that it is on; `controller` is this one. */
  readonly node: string;
  readonly region: number;
  readonly zone: number;
  /** Its share relative to others; one without any is new, or is drained. */
  readonly weight: number;
  readonly state: DeviceState;
  readonly condition: DeviceCondition;
  readonly usedBytes: number;
  readonly freeBytes: number;
  readonly rows: number;
  readonly blobs: number;
  readonly quarantined: number;
  /** Bad records that a good one has replaced since the device was opened. */
  readonly healed: number;
  /** It was put in place empty: ring partitions compared and refilled so far, of all. */
  readonly refilled?: { readonly done: number; readonly partitions: number };
  /** Damage that it found in itself. */
  readonly notice?: string;
  /** Why it could not be asked. */
  readonly error?: string;
  /** Its machine does not respond, so `failed` says nothing about the disk. */
  readonly offline?: true;
  /** It may lack writes from the time when its machine was down. */
  readonly catchingUp?: true;
  /** Its disk was replaced by another and has come back. */
  readonly outdated?: true;
  /** By `pileus disk stop`. */
  readonly stopped?: true;
  /** It has not finished opening. */
  readonly opening?: true;
  /** Control characters in its texts are escaped. */
  readonly disk?: DiskStatus;
  /** In place of `disk` when the device does not answer: what it last reported to this process. */
  readonly lastDisk?: DiskStatus;
}

/** How whole the copies are. */
export interface CopiesLine {
  /** Since the last comparison began that found everybody at home; undefined before the first. */
  readonly comparedSecondsAgo: number | undefined;
  readonly copiedRows: number;
  readonly copiedBlobs: number;
  readonly copiedBytes: number;
  readonly handedBack: number;
  /** On all devices. */
  readonly healed: number;
  readonly scrubbedBytes: number;
  /** Of erasure-coded blobs. */
  readonly fragments: {
    readonly lookedSecondsAgo: number | undefined;
    /** Blobs in fragments. */
    readonly stripes: number;
    readonly lacking: number;
    readonly rebuilt: number;
  };
  /** The search for what no row refers to. */
  readonly reclaim: {
    readonly searchedSecondsAgo: number | undefined;
    readonly mode: 'on' | 'report' | 'off';
    readonly suspects: number;
    /** Nothing refers to them, and they are still there: `report` mode, or something stands in the way. */
    readonly due: number;
    readonly freedBlobs: number;
    readonly freedBytes: number;
    readonly forgottenRows: number;
    /** Why the last search freed nothing. */
    readonly blocked?: string;
  };
  /** Without any good copy. */
  readonly irreparable: readonly {
    readonly what: string;
    readonly name: string;
    readonly device: string;
    readonly reason: string;
  }[];
}

/** Something that servers or networks need and this machine does not have. */
export interface MissingRequirement {
  readonly what: string;
  readonly reason: string;
  readonly advice: string;
  /** It is being installed or built. */
  readonly coming: boolean;
}

export interface CloudStatus {
  readonly healthy: boolean;
  /** Not healthy, but only for reasons that leave requests unaffected: `/health` still answers 200. */
  readonly degraded: boolean;
  readonly problems: readonly string[];
  /** Background work that keeps failing, in this process and those linked to it; each is among `problems` too. */
  readonly failingWork: readonly NodeWork[];
  /** The clouds that `pileus region join` has connected, including this one. */
  readonly joinedRegions?: readonly RegionLine[];
  /** Of the ring in force. */
  readonly replicas: number;
  /** Damage that was found and repaired. */
  readonly repaired: readonly string[];
  /** Alias of `repaired`. Commands read the aliases, because an older release may be running. */
  readonly mended: readonly string[];
  /** What is otherwise than one may expect, and works. */
  readonly notes: readonly string[];
  /** The notes and problems that keep clients from connecting; `up` prints them. */
  readonly warnings?: readonly string[];
  readonly uptimeSeconds: number;
  /** Of the supervisor, which stands for the whole cloud. */
  readonly pid: number;
  readonly processes: readonly ProcessLine[];
  readonly version: string;
  readonly machines: readonly MachineLine[];
  /** Of the ring. Their `ifLost` covers stored data. */
  readonly regions: readonly RingRegionLine[];
  readonly redundancy: RedundancyLine;
  readonly capacity: CapacityLine;
  readonly devices: readonly DeviceLine[];
  /** Replaced devices whose refill cannot finish until `pileus disk accept-loss`. */
  readonly lostDevices: readonly string[];
  /** Of all machines that answer. */
  readonly jobs: readonly NodeJob[];
  readonly copies: CopiesLine;
  readonly ring: RingProgress;
  /** Whose rows are being spread over another number of shards. */
  readonly containers: readonly ShardState[];
  /** By compute host: `kvm`, `tcg` (emulation), or `none` without QEMU. */
  readonly accelerators: Readonly<Record<string, string>>;
  /** The Open vSwitch datapath, by compute host. */
  readonly datapaths: Readonly<Record<string, 'kernel' | 'userspace'>>;
  /** The implementation of each checksum on this machine. */
  readonly checksums: Readonly<Record<string, string>>;
  readonly missingRequirements: readonly MissingRequirement[];
  /** Alias of `missingRequirements`. */
  readonly lacks: readonly MissingRequirement[];
  /** Each that failed or waits is among `problems` too. */
  readonly services: readonly ServiceLine[];
  readonly endpoints: PublishedEndpoints;
}
