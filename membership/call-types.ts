/** The arguments and results of the operator calls. Their field names are public. */
import { type Static, Type } from 'typebox';
import type { ChangeFile } from './folder/change-file.ts';

/** Times are ISO 8601. The true time is between `earliest` and `latest`. */
export interface ClockReport {
  readonly confirmed: boolean;
  readonly systemTime: string;
  /** The kernel reports that NTP keeps the system clock. */
  readonly synchronized: boolean;
  readonly earliest: string;
  readonly latest: string;
  /** How far the system clock is ahead of the last confirmed time. */
  readonly offsetSeconds: number;
  /** The reachable members. Empty on a single machine. */
  readonly members: readonly { readonly name: string; readonly offsetSeconds: number }[];
  readonly problems: readonly string[];
}

const DeviceName = Type.String({ pattern: '^d[1-9][0-9]{0,4}$' });

export const RingChangeRequest = Type.Object({
  /** By device name; 0 drains it. */
  weights: Type.Record(DeviceName, Type.Number({ minimum: 0, maximum: 1e9 })),
  /** Devices to remove from the ring, whether they are drained or not. */
  remove: Type.Array(DeviceName, { maxItems: 1000 }),
  /** Devices to remove only if the others can do without them. */
  retire: Type.Optional(Type.Array(DeviceName, { maxItems: 1000 })),
  /** By device name. `auto` returns to the detected class. */
  classes: Type.Optional(Type.Record(DeviceName, Type.Enum(['ssd', 'hdd', 'auto']))),
  /**
   * A number stays in force for later changes. `auto` means one replica for each disk, up to three.
   */
  replicas: Type.Optional(
    Type.Union([Type.Number({ minimum: 1, maximum: 16 }), Type.Literal('auto')]),
  ),
  overload: Type.Optional(Type.Number({ minimum: 0, maximum: 10 })),
  bytesPerSecond: Type.Optional(Type.Integer({ minimum: 1 })),
  /** Accepts the loss of redundancy that the plan reports in `lowers`. */
  force: Type.Optional(Type.Boolean()),
});

export type RingChangeRequest = Static<typeof RingChangeRequest>;

export interface PlannedDevice {
  readonly device: string;
  readonly node: string;
  readonly region: number;
  readonly zone: number;
  readonly weight: number;
  readonly share_before: number;
  readonly share_after: number;
  readonly arriving_bytes: number;
  readonly leaving_bytes: number;
}

export interface RingPlan {
  /** The number of replicas. Release 0.7 does not report it. */
  readonly replicas?: {
    readonly before: number;
    readonly after: number;
    /** The disks call for more replicas than `after`. `because` is a clause. */
    readonly limit?: { readonly wanted: number; readonly because: string } | undefined;
  };
  readonly replicas_moved: number;
  /** Entries of the fragment tables. Release 0.6 does not count them. */
  readonly fragments_moved?: number;
  readonly partitions_touched: number;
  readonly partitions: number;
  readonly bytes: number;
  readonly bytes_per_second: number;
  readonly seconds: number;
  readonly waves: number;
  readonly balance_before: number;
  readonly balance_after: number;
  readonly devices: readonly PlannedDevice[];
  /**
   * Absent if all disks are of one class. The data of a class that is not `used` is on all disks.
   */
  readonly classes?:
    | readonly {
        readonly name: 'ssd' | 'hdd';
        readonly devices: readonly string[];
        readonly used_before: boolean;
        readonly used: boolean;
      }[]
    | undefined;
  /** Why the devices of `retire` stay in the ring. */
  readonly kept_because?: string;
  /** Which loss would no longer be survived, as a clause. */
  readonly lowers?: string | undefined;
  /** The space that the change lacks, as a clause. The change is then refused. */
  readonly lacks?: string | undefined;
  /** The bytes to copy between each pair of nodes. */
  readonly links: readonly { readonly from: string; readonly to: string; readonly bytes: number }[];
  readonly exposure: {
    /** The most replicas of one partition that move at a time. */
    readonly in_motion_max: number;
    /** A moving partition has one extra owner. This is its quorum during the move. */
    readonly majority_while_moving: number;
    readonly owners_while_moving: number;
    /** Partitions that lack a replica until the change ends, because a device is unusable. */
    readonly short_of_copies: number;
    /** The devices that are unreachable or being refilled, each with the reason. */
    readonly unwell: readonly string[];
    /** Machines without which some partitions of the new ring would have no majority. */
    readonly needed: readonly { readonly node: string; readonly partitions: number }[];
    /** Erasure policies that need more devices than remain. They hold no blobs yet. */
    readonly policies_unusable: readonly string[];
  };
}

export interface DiskAddition {
  /** `found`: the disk held a device of this cluster, and keeps its data. */
  readonly disks: readonly {
    readonly device: string;
    readonly folder: string;
    readonly state: 'new' | 'found' | 'in use';
  }[];
  /** The devices in the data folder. They are retired, unless the plan says why not. */
  readonly trialDevices: readonly string[];
  /** Null if the ring needs no change, or if the controller plans it. */
  readonly plan: RingPlan | null;
}

export interface RingProgress {
  readonly state: ChangeFile['state'] | 'none' | 'paused';
  readonly epoch: number;
  readonly wave: number;
  readonly waves: number;
  /** The settled partitions of the running wave, out of `partitions`. */
  readonly settled: number;
  readonly partitions: number;
  readonly moved_bytes: number;
  readonly planned_bytes: number;
  readonly started_at: string | null;
  readonly ended_at: string | null;
  readonly waits_for: readonly string[];
  /** The devices of `waits_for` that are full. Release 0.6 does not send it. */
  readonly full?: readonly string[];
  /**
   * The pass over all partitions that the change waits for: the one that moves the wave's
   * fragments, or the one that deletes the old copies. Release 0.6 does not send it.
   */
  readonly pass?: 'fragments' | 'old-copies';
  readonly last_error: string | null;
}

/** The data at risk that `pileus disk accept-loss` reports. */
export interface LossReport {
  /** Before the loss is accepted: a line for each bucket and volume that loses data. */
  readonly losses?: readonly string[];
  readonly devices: readonly string[];
  readonly partitions: number;
  /** Partitions with a majority of their replicas on `devices`. */
  readonly partitionsAtRisk: number;
  /** The partitions at risk that have no other replica. */
  readonly partitionsLost: number;
  /** Codes such as `4+2`, of which objects may have lost too many fragments. */
  readonly erasureCodes: readonly string[];
  readonly accepted: boolean;
}

/** The result of a command that succeeds when it is repeated. */
export interface Repeatable {
  /** False if there was nothing to do. Release 88e80482 omits it. */
  readonly changed?: boolean;
}

export interface RecoverReport extends Repeatable {
  readonly controller: string;
  readonly term: number;
  readonly removedMembers: readonly string[];
  /** The devices that were given up, with those of `removedMembers`. */
  readonly removedDevices?: readonly string[];
  /** Descriptions of the data that was lost, or may have been. */
  readonly losses: readonly string[];
}

export interface MaintenanceStatus {
  /** `active`: the machine may be stopped. */
  readonly state: 'entering' | 'active';
  readonly since: string;
  readonly reason: string | null;
  /** The steps that remain while the state is `entering`. */
  readonly pending: readonly string[];
}

export interface Release {
  readonly kind: 'git' | 'debian' | 'npm';
  /** A commit, or the SHA-256 of a package. */
  readonly id: string;
}

export type UpgradeStep = 'check' | 'handover' | 'install' | 'restart' | 'verify';

export interface UpgradeReport {
  readonly state: 'running' | 'failed' | 'done';
  readonly done: readonly string[];
  /** `step` applies to the first of these members. */
  readonly remaining: readonly string[];
  readonly step: UpgradeStep;
  readonly release: Release | null;
  readonly text: string;
}

export interface CaReport {
  /** The SHA-256 of the certificate of the CA that signs. */
  readonly fingerprint: string;
  /** How many rotations were started. */
  readonly rotations: number;
  /** Null unless a rotation runs. */
  readonly phase: 'trust' | 'issue' | 'drop' | null;
  /** The phase is complete, and the next one waits for the operator. */
  readonly held: boolean;
  readonly waitingFor: readonly { readonly name: string; readonly reason: string }[];
  /** Why the last step, which replaces the token keys, has failed so far. */
  readonly tokenKeysError?: string;
  /** A removed member's secrets are not all replaced yet. */
  readonly isRemovalPending?: boolean;
  /**
   * Only in the result of `ca show`: each joined region that still accepts the former link key,
   * with the remedy.
   */
  readonly openRegions?: readonly string[];
  /** The machines that the last rotation did not wait for. */
  readonly without: readonly string[];
}

/** A change of `settings.yaml` that nobody has stored yet. Empty stands for the present file. */
export const SettingsProposal = Type.Object({
  text: Type.Optional(Type.String()),
  /** The changed settings, by `SECTION.NAME`. Null is the default. */
  values: Type.Optional(
    Type.Record(
      Type.String(),
      Type.Union([Type.String(), Type.Number(), Type.Boolean(), Type.Null()]),
    ),
  ),
  /** The chain that members without the files of `api.certificateFile` will get. */
  certificate: Type.Optional(Type.String()),
});
export type SettingsProposal = Static<typeof SettingsProposal>;

export interface SettingsVerdict {
  readonly warnings: readonly string[];
  /** Why the last restart failed, if it put the previous settings back. */
  readonly undone?: string;
}
