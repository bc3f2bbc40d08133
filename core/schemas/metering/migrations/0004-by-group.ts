/** An index for retention and deletion, which look up the metrics of a series group. */
import { createIndex, type MigrationDb } from '#core/state';

export async function indexByGroup(db: MigrationDb): Promise<void> {
  await createIndex(db, 'metering_metric', 'series_group', { name: 'metering_metric_by_group' });
}
