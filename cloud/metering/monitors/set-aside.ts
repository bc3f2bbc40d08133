/** Moves a user's resource to another ID if it has the ID of a monitored resource. */

import { findRow, updateRows } from '#core/state';
import type { Creator } from '../caller.ts';
import type { Tx } from '../database.ts';
import { creatorOfRow, derivedIdOf, presentResource } from '../resources/resource-rows.ts';
import type { ResourceRow } from '../tables.ts';

export interface Ownership {
  readonly creator: Creator;
  readonly projectId: string | null;
}

/** Whether the recorder, or an operator for the same project, created the row. */
export async function isRecorderOwned(
  tx: Tx,
  row: ResourceRow,
  claim: Ownership,
): Promise<boolean> {
  if (row.creator_project_id === claim.creator.projectId) return true;
  if (claim.projectId === null || row.creator_project_id === claim.projectId) return false;
  // Earlier versions overwrote the project of any row, so only the first revision is reliable.
  const first = await findRow(tx, 'metering_resource', { id: row.id, revision: 1 }, ['project_id']);
  return (first ?? row).project_id === claim.projectId;
}

export async function moveResourceAside(
  tx: Tx,
  row: ResourceRow,
  claim: Ownership,
): Promise<string> {
  let id = row.id;
  do id = derivedIdOf(id, creatorOfRow(row));
  while ((await presentResource(tx, id)) !== undefined);
  await updateRows(tx, 'metering_resource', { id: row.id }, { id });
  if (claim.projectId !== null)
    await tx
      .updateTable('metering_resource')
      .set({ project_id: null })
      .where('id', '=', id)
      .where('project_id', '=', claim.projectId)
      .where('creator_project_id', '<>', claim.projectId)
      .execute();
  await tx
    .updateTable('metering_metric')
    .set({ resource_id: id })
    .where('resource_id', '=', row.id)
    .where('creator_project_id', '<>', claim.creator.projectId)
    .execute();
  return id;
}
