/**
 * Counts what scheduled snapshots store against the quota of gigabytes. A volume's snapshots share
 * their data, so the newest scheduled snapshot holds the reservation for all, and the other
 * snapshots hold none.
 */
import { findRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { EngineReport } from '../engine.ts';
import { resourceOf } from '../quota-declarations.ts';
import { countExisting, gigabyteAmounts } from '../quotas.ts';
import { gibOf } from '../recovery/comparison.ts';
import { findRow } from '../rows.ts';
import type { SnapshotRow } from '../tables.ts';
import { typeNameOf } from '../workflows/change-volume.ts';

export async function countScheduled(
  core: VolumeCore,
  projectId: string,
  reports: ReadonlyMap<string, Pick<EngineReport, 'space'>>,
): Promise<void> {
  const all = await findRows(core.db, 'volume_snapshot', { project_id: projectId });
  const rows = all.filter((one) => !isBeingDeleted(one));
  if (!rows.some(({ scheduled }) => scheduled === 1)) return;
  const held = await core.quotas.holdings(projectId, resourceOf('gigabytes'));
  for (const [volumeId, snapshots] of Map.groupBy(rows, ({ volume_id }) => volume_id)) {
    const pinnedBytes = reports.get(volumeId)?.space?.pinnedBytes;
    if (pinnedBytes === undefined) continue;
    const plan = planReservations(snapshots, pinnedBytes);
    const changes = plan.filter(([id, gib]) => (held.get(id) ?? gib) !== gib);
    if (changes.length > 0) await apply(core, projectId, changes);
  }
}

/** A snapshot's reservation ends with its row, so another snapshot must hold the reservation. */
const isBeingDeleted = ({ operation_id, operation_kind }: SnapshotRow): boolean =>
  operation_id !== null && operation_kind === 'snapshot.delete';

type Reservations = readonly (readonly [snapshotId: string, gib: number])[];

/** Other snapshots count with their full size, as in Cinder, which covers that much of the data. */
function planReservations(snapshots: readonly SnapshotRow[], pinnedBytes: number): Reservations {
  const sizeOf = (rows: readonly SnapshotRow[]) => rows.reduce((sum, one) => sum + one.size_gib, 0);
  const scheduled = snapshots
    .filter((one) => one.scheduled === 1)
    .sort((one, other) => other.created_at_us - one.created_at_us);
  const coveredGib = sizeOf(snapshots) - sizeOf(scheduled);
  const gib = Math.min(Math.max(gibOf(pinnedBytes) - coveredGib, 0), sizeOf(scheduled));
  return scheduled.map(({ id }, index) => [id, index === 0 ? gib : 0]);
}

function apply(core: VolumeCore, projectId: string, changes: Reservations): Promise<void> {
  return core.changeOf(projectId, async (transaction) => {
    for (const [id, gib] of changes) {
      const row = await findRow(transaction, 'volume_snapshot', id);
      const volume = row && (await findRow(transaction, 'volume', row.volume_id));
      if (row?.scheduled !== 1 || volume?.project_id !== projectId) continue;
      const amounts = gigabyteAmounts(await typeNameOf(transaction, volume.type_id), gib);
      await countExisting(core, transaction, projectId, id, amounts);
    }
  });
}
