/** The resource type for the label sets of series that Prometheus writes. */
import type { MigrationDb } from '#core/state';

export async function addLabelledType(db: MigrationDb): Promise<void> {
  const labels = { type: 'string', required: true, min_length: 0, max_length: 4_096 };
  await db
    .$extendTables<Record<string, Record<string, unknown>>>()
    .insertInto('metering_resource_type')
    .values({ name: 'prometheus', attributes: JSON.stringify({ labels }) })
    // A user-defined type of this name is left as it is.
    .onConflict((conflict) => conflict.column('name').doNothing())
    .execute();
}
