/** Retention and deletion look for the metrics that share a group. A published step never changes. */
import type { Transaction } from 'kysely';

export async function indexByGroup(db: Transaction<unknown>): Promise<void> {
  await db.schema
    .createIndex('metering_metric_by_group')
    .on('metering_metric')
    .column('series_group')
    .execute();
}
