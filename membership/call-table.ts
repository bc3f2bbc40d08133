/** The operator calls that concern the ring, disks, machines, maintenance and upgrades. */
import { Type } from 'typebox';
import {
  type ArgumentsOf,
  flag,
  type HandlersOf,
  ids,
  integer,
  name,
  optional,
  path,
  type ResultOf,
  takes,
} from '#wire/operator/call-table';
import type { Progress } from '#wire/operator/protocol';
import {
  type CaReport,
  type ClockReport,
  type DiskAddition,
  type LossReport,
  type MaintenanceStatus,
  type Repeatable,
  RingChangeRequest,
  type RingPlan,
  type RingProgress,
  SettingsProposal,
  type SettingsVerdict,
  type UpgradeReport,
} from './call-types.ts';
import { portBaseMax } from './ports.ts';

type Table = typeof membershipCallTable;
export type MembershipHandlers<Prefix extends string = ''> = HandlersOf<Table, Prefix>;
export type MembershipArguments<Name extends keyof Table> = ArgumentsOf<Table, Name>;
export type MembershipResult<Name extends keyof Table> = ResultOf<Table, Name>;

export const machine = { name: Type.String({ pattern: '^[a-z0-9-]{1,63}$' }) };
const zone = integer(0, 65_535);
const ringRegion = optional(integer(0, 65_535));

export const membershipCallTable = {
  'ring-plan': takes(RingChangeRequest.properties).returns<RingPlan>(),
  'ring-apply': takes(RingChangeRequest.properties).returns<RingPlan>(),
  'ring-status': takes({}).returns<RingProgress>(),
  'ring-pause': takes({}).returns<RingProgress & Repeatable>(),
  'ring-resume': takes({}).returns<RingProgress & Repeatable>(),
  'ring-undo': takes({ force: flag }).returns<RingProgress>(),
  // `mounted` is for remote callers, who must learn nothing about folders that are no mount point.
  'ring-add-device': takes({
    path: optional(path),
    zone: optional(zone),
    region: ringRegion,
    mounted: flag,
    allowShared: flag,
  }).returns<{
    device: string;
  }>(),
  'disk-add': takes({
    paths: Type.Array(path, { minItems: 1, maxItems: 256 }),
    mounted: flag,
    allowShared: flag,
    force: flag,
  }).returns<DiskAddition>(),
  'disk-stop': takes({ device: name, force: flag }).returns<{ device: string } & Repeatable>(),
  'disk-start': takes({ device: name }).returns<{ device: string } & Repeatable>(),
  'disk-replace': takes({
    device: name,
    path: optional(path),
    force: flag,
    allowShared: flag,
  }).returns<{ device: string; folder: string; oldFolder: string | null }>(),
  'disk-accept-loss': takes({ devices: ids, confirmed: flag }).returns<LossReport>(),
  // The member that has the disk makes this call to the controller.
  'disk-check': takes({
    device: name,
    action: Type.Enum(['stop', 'replace']),
    force: flag,
  }).returns<object>(),
  'disk-changed': takes({}).returns<object>(),
  'node-add': takes({ ...machine, zone, region: ringRegion }).returns<{ token: string }>(),
  'node-list': takes({}).returns<NodeListEntry[]>(),
  'node-remove': takes({ ...machine, force: flag, keepSecrets: flag }).returns<{
    /** The controller replaces the secrets that the member knew, once the member has left. */
    replacesSecrets?: boolean;
    draining?: boolean;
    replicas?: number;
    lowers?: string;
  }>(),
  'member-invite': takes({
    machines: optional(integer(1, 32)),
    host: optional(name),
  }).returns<MemberInvitation>(),
  'join-progress': takes({}).returns<{ name: string; pending: Progress | null }>(),
  'member-find': takes({ host: name, portBase: optional(integer(1024, portBaseMax)) }).returns<{
    name: string;
  }>(),
  'node-may-stop': takes(machine).returns<object>(),
  'member-trust': takes(machine).returns<{ name: string }>(),
  'ca-show': takes({}).returns<CaReport>(),
  'ca-rotate': takes({
    holdBefore: optional(Type.Enum(['issue', 'drop'])),
    without: optional(Type.Array(name, { maxItems: 1_000 })),
  }).returns<CaReport>(),
  'ca-rotate-metrics-token': takes({}).returns<void>(),
  'ca-issue': takes(machine).returns<{ files: Record<string, string> }>(),
  'clock-show': takes({}).returns<ClockReport>(),
  'clock-confirm': takes({}).returns<ClockReport & { changed: boolean }>(),

  'maintenance-start': takes({
    ...machine,
    reason: optional(name),
    leaveServers: flag,
  }).returns<MaintenanceStatus>(),
  'maintenance-show': takes(machine).returns<MaintenanceStatus>(),
  'maintenance-end': takes(machine).returns<void>(),
  // The controller's data plane makes this call to its compute service.
  'maintain-host': takes({
    ...machine,
    action: Type.Enum(['plan', 'disable', 'migrate', 'enable']),
  }).returns<string[]>(),
  'members-check-settings': takes(SettingsProposal.properties).returns<SettingsVerdict>(),
  'upgrade-start': takes({
    package: optional(path),
    revision: optional(name),
    allowDowntime: flag,
    timeoutS: integer(1, 86_400),
  }).returns<void>(),
  'upgrade-status': takes({}).returns<UpgradeReport | null>(),
  'upgrade-abort': takes({}).returns<void>(),
};

/** The data plane's calls that need the controller. Its other calls work on any member. */
export const controllerCalls: ReadonlySet<string> = new Set<keyof Table>([
  'ring-plan',
  'ring-apply',
  'ring-status',
  'ring-pause',
  'ring-resume',
  'ring-undo',
  'ring-add-device',
  'disk-accept-loss',
  'disk-check',
  'disk-changed',
  'node-add',
  'node-list',
  'node-remove',
  'node-may-stop',
  'member-invite',
  'ca-show',
  'ca-rotate',
  'ca-rotate-metrics-token',
  'ca-issue',
]);

export interface NodeListEntry {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly devices: readonly string[];
  readonly joined: boolean;
  readonly since: string | null;
  readonly version: string | null;
  readonly epoch: number | null;
  readonly refused: string | null;
  /** Absent for a storage node. */
  readonly member?: 'controller' | 'active' | 'joining' | 'leaving';
  readonly maintenance?: 'entering' | 'active';
}

export interface MemberInvitation {
  readonly token: string;
  /** Where the machines connect. */
  readonly host: string;
  readonly machines: number;
  readonly expires: string;
  /** The cluster has no controller, so only machines that bring its disks can join. */
  readonly isForReturn?: true;
}
