/**
 * Starts the replicator's jobs and reports their progress. Every machine runs a replicator, which
 * scrubs and heals its devices and runs tasks. The replicator that is not paused is the
 * coordinator: it also runs the passes and collects garbage.
 */

import {
  type BackgroundWork,
  type Clock,
  type JobOptions,
  type Logger,
  type MemoryBudget,
  type Metrics,
  noteActivity,
  type RunningJob,
  startJob,
  type WorkObservers,
} from '#common';
import type { WorkFolder } from '#common/work/line-file';
import type { Code, MovingRows, Referrers, RowSweep } from '#quorum';
import type { Entry } from '#ring';
import type { DeviceService } from '#wire';
import type { ReplicatorSettings } from '../settings.ts';
import { copySlots } from './copy/copy-slots.ts';
import { PartitionRepairer } from './copy/partition-repairer.ts';
import type { RenewRow } from './copy/row-copy.ts';
import { StripeRepairer } from './copy/stripe-repairer.ts';
import type { CursorStore } from './cursor.ts';
import { holdsAnything, primariesOfHeld } from './holdings.ts';
import { IrreparableList, mergeIrreparable } from './irreparable.ts';
import { fullDevicesOf, JobReports } from './job-reports.ts';
import { Heal } from './jobs/heal.ts';
import { Moves } from './jobs/moves.ts';
import { Rebuild } from './jobs/rebuild.ts';
import { Reclaim } from './jobs/reclaim.ts';
import { Repair } from './jobs/repair.ts';
import { ScrubDevice } from './jobs/scrub.ts';
import { Scrubs } from './jobs/scrubs.ts';
import { Layout, type ReplicatorRing } from './layout.ts';
import { Executor } from './machines/executor.ts';
import { Machines } from './machines/machines.ts';
import type { RepairMachine, RepairService } from './machines/protocol.ts';
import { Scheduler } from './machines/scheduler.ts';
import { Throttle } from './machines/throttle.ts';
import { type Measured, measure } from './measure.ts';
import type { ReplicatorStatus } from './metrics.ts';
import { declareMetrics } from './metrics.ts';
import { RepairCounters } from './repair-counters.ts';

export interface ReplicatorParts {
  readonly ring: ReplicatorRing;
  /** Keyed by the ring's device IDs. */
  readonly devices: ReadonlyMap<number, DeviceService>;
  /** The epoch of the cluster map that contains the ring. */
  readonly epoch?: number;
  readonly cursors: CursorStore;
  readonly clock: Clock;
  readonly settings: ReplicatorSettings;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly memoryBudget: MemoryBudget;
  readonly metrics: Metrics;
  /** The blob references of every table. Without it, no garbage is collected. */
  readonly referrers?: Referrers;
  /** Enables the passes over erasure-coded blobs. */
  readonly hasFragments?: boolean;
  /**
   * `Cluster.renew`, for rows whose copies a primary refuses. Without it, they stay stale until
   * they are written again.
   */
  readonly renew?: RenewRow;
  /** Called before a blob is deleted, to find references that the row scan may have missed. */
  readonly stillNeeded?: (blobId: string, fenceUs: number) => Promise<boolean>;
  /** The rows between which references move. Needed with `referrers` if there are any. */
  readonly movingRows?: MovingRows;
  /** Deletes orphaned rows during garbage collection. */
  readonly orphanRows?: RowSweep;
  /** For the files of garbage collection; by default they are kept in memory. */
  readonly scratch?: WorkFolder;
  /** How often devices are polled for quarantined records; by default every second. */
  readonly healEveryMs?: () => number;
  /** Counts the device calls of this machine's clients; without it, copies do not yield to them. */
  readonly clientCalls?: () => number;
  /** Counts the reads of this machine's clients that found data missing or corrupt. */
  readonly failedReads?: () => number;
  /** The controller scrubs and heals for a storage node that cannot reach every device. */
  readonly isStorageNode?: boolean;
  /** Includes the devices of removed members, which have no mark in the ring. */
  readonly removedDevices?: () => readonly number[];
  /** While true, another process is the coordinator. */
  readonly isPaused?: (() => boolean) | undefined;
}

export interface Replicator {
  /** The calls that this machine serves to the coordinator. */
  readonly service: RepairService;
  /** `machines` lists the other replicators, and is called before each use. */
  shareWith(machines: () => readonly RepairMachine[]): void;
  /** On the coordinator, this covers the whole cluster. */
  status(): ReplicatorStatus;
  /** Runs every background job once, immediately. */
  runOnce(signal?: AbortSignal): Promise<void>;
  /** One complete pass that compares and repairs replicas. */
  repairOnce(signal?: AbortSignal): Promise<void>;
  /** Resolves once a complete pass of this process has found every device free of handoffs. */
  readonly handoffsEmptied: Promise<void>;
  /** One complete pass that checks and repairs fragments. */
  rebuildOnce(signal?: AbortSignal): Promise<void>;
  /** Deletes the copies that a wave has left on former primaries, without the usual pauses. */
  releaseMoved(signal: AbortSignal): Promise<void>;
  /** One complete scrub of every device, all at the same time. */
  scrubOnce(signal?: AbortSignal): Promise<void>;
  /**
   * Lets the refills of these devices end although too few other replicas are left. Holds until the
   * ring changes.
   */
  acceptLoss(devices: readonly number[]): void;
  /** One complete pass of garbage collection. */
  reclaimOnce(signal?: AbortSignal): Promise<void>;
  /** Switches to a new ring. Resolves when no deletion under the previous one is in flight. */
  follow(
    ring: ReplicatorRing,
    devices: ReadonlyMap<number, DeviceService>,
    map?: { readonly epoch: number },
  ): Promise<void>;
  /** Whether the device stores any readable record; false if it does not respond. */
  holds(device: number): Promise<boolean>;
  /** The primaries of every partition of which these devices store anything. */
  primariesOfHeld(devices: readonly number[]): Promise<readonly Entry[]>;
  /** The erasure codes in use on the reachable devices. This lists every blob. */
  storedCodes(): Promise<readonly Code[]>;
  /**
   * Adds to `fragments.codes` of the status, and returns the devices that could not be listed.
   * Undefined if the last pass has listed all devices.
   */
  learnCodes(devices: readonly number[]): Promise<readonly number[] | undefined>;
  /** Copies all fences to the new primaries. Call before the old primaries are released. */
  bringFences(): Promise<void>;
  /** The bytes of one replica or fragment of each partition, measured on its primaries. */
  measure(what: Measured, signal?: AbortSignal): Promise<ReadonlyMap<number, number>>;
  close(): Promise<void>;
}

const idleMs = 1000;
/** Between passes, the coordinator polls the machines' counters this often. */
const reportsEveryMs = 5000;

export function createReplicator(parts: ReplicatorParts): Replicator {
  const { clock, settings, cursors, isPaused, clientCalls } = parts;
  const { callTimeoutMs: timeoutMs, copyBytesPerSecond: bytesPerSecond } = settings;
  const log = parts.log.child({ room: 'replicator' });
  const { observers } = parts;
  const layout = new Layout({ ...parts, timeoutMs });
  const tally = new RepairCounters();
  const irreparable = new IrreparableList(settings.irreparableMax);
  const throttle = new Throttle({ clock, bytesPerSecond, clientCalls });
  const nowUs = () => clock.nowUs();
  const common = {
    layout,
    throttle,
    tally,
    irreparable,
    nowUs,
    clock,
    cursors,
    settings,
    log,
    observers,
    memoryBudget: parts.memoryBudget,
  };
  const slots = copySlots(settings.copiesInFlightMax);
  const stripes = new StripeRepairer({ ...common, slots });
  const partitions = new PartitionRepairer({ ...common, slots, renew: parts.renew });
  const executor = new Executor({
    ...common,
    partitions,
    stripes,
    scrubbedUs: () => scrubs.completedUs,
  });
  const machines = new Machines({ ...common, own: executor.service, timeoutMs, bytesPerSecond });
  const isCoordinator = () => isPaused?.() !== true;
  const covered = () => {
    const coversOthers = isCoordinator();
    // Healing needs every device that may have an intact replica.
    if (parts.isStorageNode === true && !layout.reachesAll) return [];
    return layout.peers.filter(
      ({ device, isRemote }) => !isRemote || (coversOthers && !machines.isElsewhere(device)),
    );
  };
  const moves = new Moves(layout);
  const scheduler = new Scheduler({ machines, layout, clock });
  const passParts = { ...common, machines, scheduler, isPaused, onProgress: () => jobs.update() };
  const rebuild: Rebuild = new Rebuild(passParts, parts.removedDevices);
  const repair: Repair = new Repair({
    ...passParts,
    moves,
    onRefill: () => rebuild.passes.hurry(),
    onRefilled: () => rebuild.noteRefill(),
  });
  const jobs = new JobReports({ log, observers, layout, repair, rebuild, moves });
  const heal = new Heal({
    ...common,
    covered,
    healFragment: (peer, fragment, signal) => stripes.heal(peer, fragment, signal),
  });
  const reclaim = new Reclaim({
    ...common,
    ...(parts.scratch && { scratch: parts.scratch }),
    referrers: parts.referrers,
    orphanRows: parts.orphanRows,
    movingRows: parts.movingRows,
    stillNeeded: parts.stillNeeded ?? (async () => false),
  });
  const closing = new AbortController();
  const healNow = () => {
    heal
      .step(closing.signal)
      .catch((err: unknown) => log.info({ err }, 'repair of corrupt replicas was postponed'));
  };
  const catchingUp = () => {
    const { codes, catchingUp: withoutFragments } = rebuild.progress();
    return [
      ...new Set([...repair.progress().catchingUp, ...(codes.length > 0 ? withoutFragments : [])]),
    ];
  };
  const total = () => {
    const sum = new RepairCounters();
    if (isCoordinator()) for (const one of [tally, machines.tally]) sum.addSince({}, one.shared());
    return sum;
  };
  const passes = [repair.passes, rebuild.passes];
  const listIrreparable = () => {
    const found = passes.flatMap((one) => [
      ...one.irreparable,
      ...(one.current?.irreparable ?? []),
    ]);
    const ofOthers = isCoordinator() ? [...machines.irreparable, ...found] : [];
    return mergeIrreparable([...irreparable.list(), ...ofOthers], settings.irreparableMax);
  };
  const oldestScrubUs = () => {
    const known = { ...machines.scrubbedUs, ...scrubs.completedUs };
    const present = layout.peers.filter(({ device }) => !layout.isRemoved(device));
    const oldestUs = Math.min(...present.map(({ device }) => known[device] ?? 0));
    return oldestUs > 0 && present.length > 0 ? oldestUs : undefined;
  };
  const status = (): ReplicatorStatus => {
    const sum = total();
    return {
      ...repair.progress(),
      catchingUp: settings.enabled && isCoordinator() ? catchingUp() : [],
      full: [...new Set(passes.flatMap(fullDevicesOf))],
      copiedRows: sum.rows,
      copiedBlobs: sum.blobs,
      copiedBytes: sum.bytes,
      handedBack: sum.handedBack,
      healed: sum.healed,
      scrubbedBytes: sum.scrubbedBytes,
      scrubbedUs: oldestScrubUs(),
      foundBad: sum.foundBad,
      failedReads: sum.failedReads,
      irreparable: listIrreparable(),
      reclaim: reclaim.progress(),
      freedBlobs: tally.freedBlobs,
      restoredBlobs: tally.restoredBlobs,
      freedBytes: tally.freedBytes,
      forgottenRows: tally.forgottenRows,
      moves: moves.progress,
      movesWaitFor: [...new Set([...moves.waitsFor, ...rebuild.progress().waitsFor])],
      movedBytes: sum.movedBytes,
      fragments: { ...rebuild.progress(), rebuilt: sum.rebuilt },
    };
  };
  declareMetrics(parts.metrics, status, { layout, isCoordinator });
  const start = (
    name: string,
    duty: Pick<BackgroundWork, 'step' | 'lastError'>,
    options: Partial<Pick<JobOptions, 'restRatio' | 'isPaused' | 'idleMs' | 'subject'>>,
    listed: Pick<BackgroundWork, 'job' | 'progress'> = {},
  ) => {
    const work = {
      ...listed,
      name,
      step: (signal: AbortSignal) => duty.step(signal),
      get lastError() {
        return duty.lastError;
      },
    };
    return startJob(work, {
      clock,
      log,
      observers,
      restRatio: 0,
      idleMs,
      isPoll: true,
      ...options,
    });
  };
  let nextHealMs = 0;
  const healWhenDue: BackgroundWork['step'] = (signal) => {
    if (clock.monotonicMs() < nextHealMs) return Promise.resolve('idle');
    nextHealMs = clock.monotonicMs() + (parts.healEveryMs?.() ?? 0);
    return heal.step(signal);
  };
  const scrubs: Scrubs = new Scrubs({
    make: (peer) => new ScrubDevice({ ...common, peer, onBad: healNow }),
    start: (scrub) =>
      settings.enabled
        ? start(
            `scrub-${scrub.device}`,
            scrub,
            {
              restRatio: settings.scrubRestRatio,
              subject: `device ${scrub.device}`,
              idleMs: () => Math.max(idleMs, Math.ceil(scrub.waitMs)),
            },
            { job: 'scrub', progress: () => scrub.progress() },
          )
        : undefined,
  });
  const followMachines = async () => {
    machines.refresh();
    tally.failedReads = parts.failedReads?.() ?? 0;
    await scrubs.follow(covered());
    if (isCoordinator()) await machines.poll();
    else jobs.clear();
    return 'idle' as const;
  };
  const isReclaimPaused = () => {
    if (isCoordinator()) return false;
    reclaim.standBy();
    return true;
  };
  void scrubs.follow(covered());
  // Repair, rebuild and garbage collection pause within their own steps.
  const running: RunningJob[] = settings.enabled
    ? [
        start('repair', repair.passes, { isPaused }),
        ...(parts.hasFragments === true ? [start('rebuild', rebuild.passes, { isPaused })] : []),
        start('heal', { step: healWhenDue }, { restRatio: settings.restRatio }),
        start('reclaim', reclaim, { isPaused: isReclaimPaused }),
        start('repair reports', { step: followMachines }, { idleMs: reportsEveryMs }),
      ]
    : [];
  return {
    status,
    service: executor.service,
    shareWith: (source) => machines.add(source),
    repairOnce: (signal = closing.signal) => repair.passes.once(signal),
    handoffsEmptied: repair.handoffsEmptied.promise,
    scrubOnce: async (signal = closing.signal) => {
      await Promise.all(scrubs.all.map((scrub) => scrub.pass(signal)));
    },
    acceptLoss: (devices) => repair.acceptLoss(devices),
    rebuildOnce: (signal = closing.signal) => rebuild.passes.once(signal),
    releaseMoved: async (signal) => {
      await repair.passes.onceNow(signal);
      if (rebuild.progress().codes.length > 0) await rebuild.passes.onceNow(signal);
    },
    reclaimOnce: (signal = new AbortController().signal) => reclaim.pass(signal),
    runOnce: async (signal = closing.signal) => {
      if (isCoordinator()) await repair.passes.once(signal);
      await scrubs.follow(covered());
      for (const scrub of scrubs.all) while ((await scrub.advance()) === 'busy');
      await heal.step(signal);
      if (isCoordinator() && parts.hasFragments === true) await rebuild.passes.once(signal);
    },
    follow: async (ring, devices, map) => {
      const adopted = layout.adopt(ring, devices, map?.epoch);
      for (const one of passes) one.hurry();
      noteActivity(observers);
      await Promise.all([adopted, scrubs.follow(covered())]);
    },
    holds: (device) => holdsAnything(layout, device),
    primariesOfHeld: (devices) => primariesOfHeld(layout, devices),
    storedCodes: () => rebuild.storedCodes(closing.signal),
    learnCodes: (devices) => rebuild.learnCodes(devices, closing.signal),
    bringFences: () => moves.bringFences(),
    measure: (what, signal = new AbortController().signal) => measure(layout, what, signal),
    close: async () => {
      closing.abort();
      await Promise.all([...running.map((job) => job.stop()), scrubs.close()]);
      await executor.close();
      machines.close();
      throttle.close();
      jobs.clear();
    },
  };
}
