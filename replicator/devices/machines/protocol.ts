/**
 * The coordinator's calls to other replicators, in plain JSON. Each result is the response to one
 * call, so it cannot be mistaken for that of an earlier pass or ring.
 */
import { type Static, Type } from 'typebox';

const Whole = Type.Integer({ minimum: 0 });
const Devices = Type.Array(Whole);

const CopyLimits = Type.Object({
  /** The part of each second in which copies may start. */
  share: Type.Number({ minimum: 0, maximum: 1 }),
  /** The coordinator's position within that second, so that all machines pause together. */
  phaseMs: Type.Number(),
  /** This machine's part of `copyBytesPerSecond`; 0 for no limit. */
  bytesPerSecond: Type.Number({ minimum: 0 }),
});
export type CopyLimits = Static<typeof CopyLimits>;

const Irreparable = Type.Object({
  what: Type.Union([Type.Literal('row'), Type.Literal('blob')]),
  name: Type.String(),
  device: Whole,
  reason: Type.String(),
  sinceUs: Type.Number(),
});

/** `limits` is present while the cluster is being repaired. */
const ReportRequest = Type.Object({ epoch: Whole, limits: Type.Optional(CopyLimits) });
export type ReportRequest = Static<typeof ReportRequest>;

const Report = Type.Object({
  /** The epoch of the machine's map. No task of an earlier epoch can still delete. */
  epoch: Whole,
  /** Changes when the process restarts, which resets its counters. */
  startedUs: Type.Number(),
  counters: Type.Record(Type.String(), Type.Number()),
  /** Corrupt records on the machine's devices that have no intact replica. */
  irreparable: Type.Array(Irreparable),
  /** By device: the end of its last complete scrub. */
  scrubbedUs: Type.Optional(Type.Record(Type.String(), Type.Number())),
  /** The share of time that the machine's clients can spare. */
  share: Type.Number({ minimum: 0, maximum: 1 }),
});
export type Report = Static<typeof Report>;

const PartitionRange = Type.Object({ first: Whole, count: Whole });
/** A range of ring partitions. */
export type PartitionRange = Static<typeof PartitionRange>;

const DeviceScan = Type.Array(Type.Object({ device: Whole, chunks: Type.Array(PartitionRange) }));
export type DeviceScan = Static<typeof DeviceScan>;

/** The row and blob digests, in hex, of a partition that is not empty on a device. */
const ReplicaDigest = Type.Object({ device: Whole, partition: Whole, digest: Type.String() });
export type ReplicaDigest = Static<typeof ReplicaDigest>;

/** The digest of a device's fragments with one code and index in a partition. */
const FragmentDigest = Type.Object({
  device: Whole,
  partition: Whole,
  k: Whole,
  m: Whole,
  index: Whole,
  count: Whole,
  digest: Whole,
});
export type FragmentDigest = Static<typeof FragmentDigest>;

export interface DeviceScanResult<Entry> {
  readonly entries: readonly Entry[];
  /** The devices that responded. Only for these does a missing entry mean an empty partition. */
  readonly answered: readonly number[];
}

const ReplicaTask = Type.Object({
  kind: Type.Literal('replicas'),
  partition: Whole,
  rows: Type.Boolean(),
  blobs: Type.Boolean(),
  /** The participating primaries. */
  owners: Devices,
  /** Handoffs: devices that hold data of the partition without being a primary. */
  strangers: Devices,
});
export type ReplicaTask = Static<typeof ReplicaTask>;

const FragmentTask = Type.Object({
  kind: Type.Literal('fragments'),
  partition: Whole,
  /** The participating primaries, and all other devices that hold a fragment. */
  devices: Devices,
  /** The cluster's unreachable devices. */
  away: Devices,
});
export type FragmentTask = Static<typeof FragmentTask>;

export type Task = ReplicaTask | FragmentTask;

export const devicesOf = (task: Task): readonly number[] =>
  task.kind === 'replicas' ? [...task.owners, ...task.strangers] : task.devices;

const TaskRequest = Type.Object({
  id: Type.String(),
  epoch: Whole,
  limits: CopyLimits,
  task: Type.Union([ReplicaTask, FragmentTask]),
});
export type TaskRequest = Static<typeof TaskRequest>;

const TaskResult = Type.Object({
  /** Devices that may still be missing data. */
  behind: Devices,
  /** The devices of `behind` that refused a copy because they are full. */
  full: Devices,
  irreparable: Type.Array(Irreparable),
  /** Fragments still missing from participating primaries, which a later pass may restore. */
  lacking: Whole,
  /** Possibly acknowledged erasure-coded blobs that are incomplete on their primaries. */
  unsettled: Whole,
  /** The machine could not reach a device or renew a row; the coordinator may be able to. */
  needsCoordinator: Type.Boolean(),
  /** An error that needs an operator if it recurs. */
  error: Type.Optional(Type.String()),
});
export type TaskResult = Static<typeof TaskResult>;

export interface RepairService {
  /** Waits briefly for the map of this epoch. */
  report(request: ReportRequest): Promise<Report>;
  replicaDigests(scan: DeviceScan): Promise<DeviceScanResult<ReplicaDigest>>;
  fragmentDigests(scan: DeviceScan): Promise<DeviceScanResult<FragmentDigest>>;
  /** Repairs one partition, without a deadline. Fails if the epoch differs. */
  run(request: TaskRequest): Promise<TaskResult>;
  cancel(request: { readonly id: string }): Promise<null>;
}

/** Another machine that runs a replicator. */
export interface RepairMachine {
  readonly name: string;
  readonly devices: readonly number[];
  readonly service: RepairService;
  /**
   * Devices that the machine cannot connect to. If there are any, the coordinator scrubs and heals
   * for the machine.
   */
  readonly cannotReach?: readonly number[];
}

/** For transports that validate their messages. */
export const repairSchemas = {
  report: { request: ReportRequest, reply: Report },
  replicaDigests: {
    request: DeviceScan,
    reply: Type.Object({ entries: Type.Array(ReplicaDigest), answered: Devices }),
  },
  fragmentDigests: {
    request: DeviceScan,
    reply: Type.Object({ entries: Type.Array(FragmentDigest), answered: Devices }),
  },
  run: { request: TaskRequest, reply: TaskResult },
  cancel: { request: Type.Object({ id: Type.String() }), reply: Type.Null() },
} as const;
