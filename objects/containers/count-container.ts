/** How many objects and older versions a container has, and their bytes. */
import type { PartitionTotals } from '#cluster';
import type { ObjectContext } from '../context.ts';
import { objectTable, versionTable } from '../rows/tables.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { Container, ContainerUsage } from './container-service.ts';

export async function countContainer(
  context: ObjectContext,
  container: Container,
): Promise<ContainerUsage> {
  const count = (table: string): Promise<PartitionTotals> =>
    context.tables.totals(table, container.id);
  const { rows: objects, bytes } = await count(objectTable);
  if (versioningOf(container) === 'off') return { objects, bytes };
  const { rows: versions, bytes: versionBytes } = await count(versionTable);
  return { objects, bytes, versions, versionBytes };
}
