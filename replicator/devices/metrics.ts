/** The replicator's metrics. The coordinator reports cluster totals, and other machines zero. */

import { Gauge, type Metrics } from '#common';
import { deviceName } from '#common/device-name';
import type { Irreparable } from './irreparable.ts';
import type { MoveProgress } from './jobs/moves.ts';
import type { RebuildProgress } from './jobs/rebuild.ts';
import type { ReclaimProgress } from './jobs/reclaim.ts';
import type { RepairProgress } from './jobs/repair.ts';
import type { Layout } from './layout.ts';

export interface ReplicatorStatus extends RepairProgress {
  /** Devices that are missing data because they are full. */
  readonly full: readonly number[];
  readonly copiedRows: number;
  readonly copiedBlobs: number;
  readonly copiedBytes: number;
  readonly handedBack: number;
  readonly healed: number;
  readonly scrubbedBytes: number;
  /** Since when every device has completed a scrub. Undefined while any device has not. */
  readonly scrubbedUs: number | undefined;
  readonly foundBad: number;
  readonly failedReads: number;
  /**
   * The records that repair has no source for. Only verification knows whether a user needs them.
   */
  readonly irreparable: readonly Irreparable[];
  readonly reclaim: ReclaimProgress;
  readonly freedBlobs: number;
  readonly restoredBlobs: number;
  readonly freedBytes: number;
  readonly forgottenRows: number;
  /** The moving partitions, and how many of them no longer need their old primary. */
  readonly moves: MoveProgress;
  /** Devices that keep moving partitions from being settled. */
  readonly movesWaitFor: readonly number[];
  /** Bytes copied to new primaries during ring changes. */
  readonly movedBytes: number;
  readonly fragments: RebuildProgress & { readonly rebuilt: number };
}

export function declareMetrics(
  metrics: Metrics,
  status: () => ReplicatorStatus,
  { layout, isCoordinator }: { layout: Layout; isCoordinator(): boolean },
): void {
  const gauge = (name: string, help: string, of: (now: ReplicatorStatus) => number) =>
    new Gauge({
      name,
      help,
      registers: [metrics],
      collect() {
        this.set(of(status()));
      },
    });
  // What a former coordinator last found would only grow older.
  const lagOf = ({ lagMs }: { lagMs: number | undefined }) =>
    lagMs === undefined || !isCoordinator() ? -1 : lagMs / 1000;
  gauge(
    'pileus_replicator_lag_seconds',
    'Time since the last complete replication pass started; -1 before the first',
    lagOf,
  );
  gauge(
    'pileus_replicator_refilling_devices',
    'Replaced devices that are being refilled',
    ({ refilling }) => refilling.length,
  );
  gauge(
    'pileus_replicator_catching_up_devices',
    'Devices of returned machines that repair has not finished',
    (now) => now.catchingUp.length,
  );
  gauge(
    'pileus_replicator_copied_bytes',
    'Bytes copied from device to device',
    (now) => now.copiedBytes,
  );
  gauge(
    'pileus_replicator_fragments_missing',
    'Fragments missing from their primary device',
    (now) => (isCoordinator() ? now.fragments.lacking : 0),
  );
  gauge(
    'pileus_replicator_rebuild_lag_seconds',
    'Time since the last complete fragment pass started; -1 before the first',
    (now) => lagOf(now.fragments),
  );
  gauge('pileus_replicator_healed', 'Corrupt replicas that were repaired', (now) => now.healed);
  gauge(
    'pileus_replicator_scrub_completed_timestamp_seconds',
    'The oldest of the times at which the devices last completed a scrub; 0 while one has not',
    (now) => (isCoordinator() ? (now.scrubbedUs ?? 0) / 1e6 : 0),
  );
  gauge(
    'pileus_replicator_scrubbed_bytes',
    'Bytes verified by the scrub',
    (now) => now.scrubbedBytes,
  );
  gauge(
    'pileus_replicator_reclaim_lag_seconds',
    'Time since the last complete garbage collection started; -1 before the first',
    (now) => lagOf(now.reclaim),
  );
  gauge(
    'pileus_replicator_restored_blobs',
    'Condemned blobs that a row needed after all',
    (now) => now.restoredBlobs,
  );
  gauge(
    'pileus_replicator_moving_partitions',
    'Partitions with a replica that is still moving',
    ({ moves }) => moves.partitions - moves.settled,
  );
  gauge('pileus_replicator_found_bad', 'Corrupt records found by the scrub', (now) => now.foundBad);
  gauge(
    'pileus_replicator_full_devices',
    'Devices that repair skips because they are full',
    (now) => now.full.length,
  );
  new Gauge({
    name: 'pileus_replicator_device_bytes',
    help: "Bytes that this machine's replicator read from and wrote to each device for copies",
    labelNames: ['device', 'direction'],
    registers: [metrics],
    collect() {
      this.reset();
      for (const { device: id, readBytes, writtenBytes } of layout.peers) {
        const device = deviceName(id);
        if (readBytes > 0) this.set({ device, direction: 'read' }, readBytes);
        if (writtenBytes > 0) this.set({ device, direction: 'written' }, writtenBytes);
      }
    },
  });
}
