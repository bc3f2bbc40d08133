/** Joins the duties, each a worker of its own, and tells how far they are. */
import type { Code, Referrers, RowSweep } from '#cluster';
import {
  type BackgroundWork,
  type Clock,
  Gauge,
  type Logger,
  type Metrics,
  type RunningWorker,
  startWorker,
} from '#common';
import { Pace } from '#common/shares/pace';
import type { WorkFolder } from '#common/work/line-file';
import type { DeviceService } from '#wire';
import { PartitionRepairer } from './copy/partition-repairer.ts';
import type { RenewRow } from './copy/row-copy.ts';
import type { CursorStore } from './cursor.ts';
import { holdsAnything } from './holdings.ts';
import { type Irreparable, IrreparableList } from './irreparable.ts';
import { Layout, type ReplicatorRing } from './layout.ts';
import { measureMoves } from './measure.ts';
import type { ReplicatorSettings } from './settings.ts';
import { Tally } from './tally.ts';
import { Heal } from './workers/heal.ts';
import { type MoveProgress, Moves } from './workers/moves.ts';
import { Rebuild, type RebuildProgress } from './workers/rebuild.ts';
import { Reclaim, type ReclaimProgress } from './workers/reclaim.ts';
import { Repair, type RepairProgress } from './workers/repair.ts';
import { ScrubDevice } from './workers/scrub.ts';
import { Scrubs } from './workers/scrubs.ts';

export interface ReplicatorParts {
  readonly ring: ReplicatorRing;
  /** By the ring's device numbers. */
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly cursors: CursorStore;
  readonly clock: Clock;
  readonly settings: ReplicatorSettings;
  readonly log: Logger;
  readonly metrics: Metrics;
  /** Every table there is, with the blobs that its rows refer to; without it nothing is reclaimed. */
  readonly referrers?: Referrers;
  /** There may be erasure-coded blobs; without it nobody looks for them. */
  readonly hasFragments?: boolean;
  /** `Cluster.renew`, for rows that owners take no copy of; without it they wait for somebody to write the row again. */
  readonly renew?: RenewRow;
  /** Asked about a blob before it is freed: whether something refers to it that reading all rows may have missed. */
  readonly stillNeeded?: (blobId: string) => Promise<boolean>;
  /** Takes part in the passes of reclaim. */
  readonly orphanRows?: RowSweep;
  /** For the files of garbage collection; by default they are kept in memory. */
  readonly scratch?: WorkFolder;
  /** How often devices are asked for quarantined records; by default every second. */
  readonly healEveryMs?: () => number;
  /** While true, another process does the background work. */
  readonly isPaused?: (() => boolean) | undefined;
}

export interface ReplicatorStatus extends RepairProgress {
  readonly copiedRows: number;
  readonly copiedBlobs: number;
  readonly copiedBytes: number;
  readonly handedBack: number;
  readonly healed: number;
  readonly scrubbedBytes: number;
  readonly foundBad: number;
  readonly irreparable: readonly Irreparable[];
  readonly reclaim: ReclaimProgress;
  readonly freedBlobs: number;
  readonly freedBytes: number;
  readonly forgottenRows: number;
  /** Partitions of which a replica moves, and how many of them need their old owner no more. */
  readonly moves: MoveProgress;
  /** Devices that keep moving partitions from being settled. */
  readonly movesWaitFor: readonly number[];
  /** Bytes brought to devices that are being given partitions. */
  readonly movedBytes: number;
  readonly fragments: RebuildProgress & { readonly rebuilt: number };
}

export interface Replicator {
  status(): ReplicatorStatus;
  /** Everything once, now; for tests and operators who will not wait. */
  runOnce(signal?: AbortSignal): Promise<void>;
  /** One complete pass that compares and repairs replicas. */
  repairOnce(signal?: AbortSignal): Promise<void>;
  /** One complete pass that checks and repairs fragments. */
  rebuildOnce(signal?: AbortSignal): Promise<void>;
  /** One complete scrub of every device, all at the same time. */
  scrubOnce(signal?: AbortSignal): Promise<void>;
  /** Lets the refills of these devices end although too few other replicas are left. Holds until the ring changes. */
  acceptLoss(devices: readonly number[]): void;
  /** One search for what nothing refers to. */
  reclaimOnce(signal?: AbortSignal): Promise<void>;
  /** Goes by another ring, over these devices. Resolves when nothing is done by the one before any more. */
  follow(ring: ReplicatorRing, devices: ReadonlyMap<number, DeviceService>): Promise<void>;
  /** Whether something that can be read is stored on this device; false when it does not answer. */
  holds(device: number): Promise<boolean>;
  /** The erasure codes of the blobs on the devices that answer; lists every blob. */
  storedCodes(): Promise<readonly Code[]>;
  /** Before the old owners are let go: new ones hear of every fence. */
  bringFences(): Promise<void>;
  /** Bytes of rows and blobs of each of these partitions, by what its owners have now. */
  measure(
    partitions: readonly number[],
    signal?: AbortSignal,
  ): Promise<ReadonlyMap<number, number>>;
  close(): Promise<void>;
}

const idleMs = 1000;

export function createReplicator(parts: ReplicatorParts): Replicator {
  const { clock, settings, cursors } = parts;
  const log = parts.log.child({ room: 'replicator' });
  const layout = new Layout({ ...parts, timeoutMs: settings.callTimeoutMs });
  const tally = new Tally();
  const irreparable = new IrreparableList(settings.irreparableMax);
  const pace = new Pace(clock, settings.copyBytesPerSecond);
  const nowUs = () => clock.nowUs();
  const common = { layout, pace, tally, irreparable, nowUs, clock, cursors, settings };
  const { copiesInFlightMax } = settings;
  const moves = new Moves(layout);
  const repair = new Repair({
    ...common,
    moves,
    repairer: new PartitionRepairer({ ...common, log, copiesInFlightMax, renew: parts.renew }),
  });
  const rebuild = new Rebuild(common);
  const heal = new Heal({
    ...common,
    healFragment: (peer, fragment) => rebuild.heal(peer, fragment),
  });
  const reclaim = new Reclaim({
    ...common,
    ...(parts.scratch && { scratch: parts.scratch }),
    log,
    referrers: parts.referrers,
    orphanRows: parts.orphanRows,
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
  const status = (): ReplicatorStatus => ({
    ...repair.progress(),
    catchingUp: settings.enabled && parts.isPaused?.() !== true ? catchingUp() : [],
    copiedRows: tally.rows,
    copiedBlobs: tally.blobs,
    copiedBytes: tally.bytes,
    handedBack: tally.handedBack,
    healed: tally.healed,
    scrubbedBytes: tally.scrubbedBytes,
    foundBad: tally.foundBad,
    irreparable: irreparable.list(),
    reclaim: reclaim.progress(),
    freedBlobs: tally.freedBlobs,
    freedBytes: tally.freedBytes,
    forgottenRows: tally.forgottenRows,
    moves: moves.progress,
    movesWaitFor: moves.waitsFor,
    movedBytes: tally.movedBytes,
    fragments: { ...rebuild.progress(), rebuilt: tally.rebuilt },
  });
  declareMetrics(parts.metrics, status);
  const start = (
    name: string,
    duty: Pick<BackgroundWork, 'step' | 'lastError'>,
    restRatio: number,
  ) => {
    const work = {
      name,
      step: (signal: AbortSignal) => duty.step(signal),
      get lastError() {
        return duty.lastError;
      },
    };
    return startWorker(work, { clock, log, restRatio, idleMs, isPaused: parts.isPaused });
  };
  let nextHealMs = 0;
  const healWhenDue: BackgroundWork['step'] = (signal) => {
    if (clock.monotonicMs() < nextHealMs) return Promise.resolve('idle');
    nextHealMs = clock.monotonicMs() + (parts.healEveryMs?.() ?? 0);
    return heal.step(signal);
  };
  const workers: RunningWorker[] = settings.enabled
    ? [
        // It rests within its steps, less while something is being refilled.
        start('repair', repair, 0),
        ...(parts.hasFragments === true ? [start('rebuild', rebuild, 0)] : []),
        start('heal', { step: healWhenDue }, settings.restRatio),
        // It rests within its steps as well.
        start('reclaim', reclaim, 0),
      ]
    : [];
  const scrubs = new Scrubs({
    make: (peer) => new ScrubDevice({ ...common, peer, onBad: healNow }),
    start: (scrub) =>
      settings.enabled ? start(`scrub-${scrub.device}`, scrub, settings.scrubRestRatio) : undefined,
  });
  scrubs.follow(layout.peers);
  const repairOnce = async (signal = new AbortController().signal) => {
    const { passes } = repair;
    repair.hurry();
    while (repair.passes === passes) await repair.step(signal);
  };
  return {
    status,
    repairOnce,
    scrubOnce: async (signal = new AbortController().signal) => {
      await Promise.all(scrubs.all.map((scrub) => scrub.pass(signal)));
    },
    acceptLoss: (devices) => repair.acceptLoss(devices),
    rebuildOnce: (signal = new AbortController().signal) => rebuild.pass(signal),
    reclaimOnce: (signal = new AbortController().signal) => reclaim.pass(signal),
    runOnce: async (signal = new AbortController().signal) => {
      await repairOnce(signal);
      for (const scrub of scrubs.all) while ((await scrub.step(signal)) === 'busy');
      await heal.step(signal);
      if (parts.hasFragments === true) await rebuild.pass(signal);
    },
    follow: async (ring, devices) => {
      layout.follow(ring, devices);
      await scrubs.follow(layout.peers);
      await Promise.all([repair.changed(), rebuild.changed()]);
    },
    holds: (device) => holdsAnything(layout, device),
    storedCodes: () => rebuild.storedCodes(),
    bringFences: () => moves.bringFences(),
    measure: (partitions, signal = new AbortController().signal) =>
      measureMoves(layout, partitions, signal),
    close: async () => {
      closing.abort();
      await Promise.all([...workers.map((worker) => worker.stop()), scrubs.close()]);
    },
  };
}

function declareMetrics(metrics: Metrics, status: () => ReplicatorStatus): void {
  const gauge = (name: string, help: string, of: (now: ReplicatorStatus) => number) =>
    new Gauge({
      name: `pileus_replicator_${name}`,
      help,
      registers: [metrics],
      collect() {
        this.set(of(status()));
      },
    });
  gauge(
    'lag_seconds',
    'Time since the last complete replication pass started; -1 before the first',
    (now) => (now.lagMs === undefined ? -1 : now.lagMs / 1000),
  );
  gauge('partitions_compared', 'Ring partitions compared in this pass', ({ done }) => done);
  gauge('partitions', 'Ring partitions', ({ partitions }) => partitions);
  gauge(
    'refilling_devices',
    'Replaced devices that are being refilled',
    ({ refilling }) => refilling.length,
  );
  gauge(
    'catching_up_devices',
    'Devices of returned machines that repair has not finished',
    (now) => now.catchingUp.length,
  );
  gauge('irreparable', 'Records without an intact replica', (now) => now.irreparable.length);
  gauge('copied_rows', 'Rows copied to repair replicas', (now) => now.copiedRows);
  gauge('copied_blobs', 'Blobs copied to repair replicas', (now) => now.copiedBlobs);
  gauge('copied_bytes', 'Bytes copied from device to device', (now) => now.copiedBytes);
  gauge(
    'fragments_rebuilt',
    'Erasure-coded fragments that were reconstructed',
    (now) => now.fragments.rebuilt,
  );
  gauge(
    'fragments_missing',
    'Fragments missing from their primary device',
    (now) => now.fragments.lacking,
  );
  gauge(
    'rebuild_lag_seconds',
    'Time since the last complete fragment pass started; -1 before the first',
    (now) => (now.fragments.lagMs === undefined ? -1 : now.fragments.lagMs / 1000),
  );
  gauge(
    'handed_back',
    'Rows and blobs removed from handoff devices after replication',
    (now) => now.handedBack,
  );
  gauge('healed', 'Corrupt replicas that were repaired', (now) => now.healed);
  gauge('scrubbed_bytes', 'Bytes verified by the scrub', (now) => now.scrubbedBytes);
  gauge(
    'reclaim_lag_seconds',
    'Time since the last complete garbage collection started; -1 before the first',
    (now) => (now.reclaim.lagMs === undefined ? -1 : now.reclaim.lagMs / 1000),
  );
  gauge('reclaim_suspects', 'Unreferenced blobs under observation', (now) => now.reclaim.suspects);
  gauge('reclaim_due', 'Unreferenced blobs that are due for deletion', (now) => now.reclaim.due);
  gauge('freed_blobs', 'Unreferenced blobs that were deleted', (now) => now.freedBlobs);
  gauge(
    'freed_bytes',
    'Bytes freed by garbage collection, over all replicas',
    (now) => now.freedBytes,
  );
  gauge('forgotten_rows', 'Tombstones that were purged', (now) => now.forgottenRows);
  gauge('moved_bytes', 'Bytes moved by ring changes', (now) => now.movedBytes);
  gauge(
    'moving_partitions',
    'Partitions with a replica that is still moving',
    ({ moves }) => moves.partitions - moves.settled,
  );
  gauge('found_bad', 'Corrupt records found by the scrub', (now) => now.foundBad);
}
