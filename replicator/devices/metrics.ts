/** The replicator's metrics. The coordinator reports cluster totals, and other machines zero. */

import { Gauge, type Metrics } from '#common';
import { deviceName } from '#common/device-name';
import type { Layout } from './layout.ts';
import type { ReplicatorStatus } from './replicator.ts';

export function declareMetrics(
  metrics: Metrics,
  status: () => ReplicatorStatus,
  { layout, isCoordinator }: { layout: Layout; isCoordinator(): boolean },
): void {
  const gauge = (name: string, help: string, of: (now: ReplicatorStatus) => number) =>
    new Gauge({
      name: `pileus_replicator_${name}`,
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
    'lag_seconds',
    'Time since the last complete replication pass started; -1 before the first',
    lagOf,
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
  gauge('copied_rows', 'Rows copied to repair replicas', (now) => now.copiedRows);
  gauge('copied_blobs', 'Blobs copied to repair replicas', (now) => now.copiedBlobs);
  gauge('copied_bytes', 'Bytes copied from device to device', (now) => now.copiedBytes);
  gauge(
    'fragments_rebuilt',
    'Erasure-coded fragments that were reconstructed',
    (now) => now.fragments.rebuilt,
  );
  gauge('fragments_missing', 'Fragments missing from their primary device', (now) =>
    isCoordinator() ? now.fragments.lacking : 0,
  );
  gauge(
    'rebuild_lag_seconds',
    'Time since the last complete fragment pass started; -1 before the first',
    (now) => lagOf(now.fragments),
  );
  gauge(
    'handed_back',
    'Rows and blobs removed from handoff devices after replication',
    (now) => now.handedBack,
  );
  gauge('healed', 'Corrupt replicas that were repaired', (now) => now.healed);
  gauge(
    'scrub_completed_timestamp_seconds',
    'The oldest of the times at which the devices last completed a scrub; 0 while one has not',
    (now) => (isCoordinator() ? (now.scrubbedUs ?? 0) / 1e6 : 0),
  );
  gauge('scrubbed_bytes', 'Bytes verified by the scrub', (now) => now.scrubbedBytes);
  gauge(
    'reclaim_lag_seconds',
    'Time since the last complete garbage collection started; -1 before the first',
    (now) => lagOf(now.reclaim),
  );
  gauge('reclaim_suspects', 'Unreferenced blobs under observation', (now) => now.reclaim.suspects);
  gauge(
    'reclaim_condemned',
    'Unreferenced blobs that are kept in case they are needed',
    (now) => now.reclaim.condemned,
  );
  gauge(
    'restored_blobs',
    'Condemned blobs that a row needed after all',
    (now) => now.restoredBlobs,
  );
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
  gauge(
    'full_devices',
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
