/**
 * A release up to 0.5 may have handed off a Swift write that the primaries have yet to get. The row
 * that it replaced would win over it, if that were written again or deleted.
 */
import { readContainer } from './containers/read-container-row.ts';
import type { ObjectContext } from './context.ts';
import type { ObjectRef } from './object-service.ts';
import type { ObjectRow } from './rows/object-row.ts';
import { objectRef } from './rows/tables.ts';
import { NameVersions } from './versions/name-versions.ts';
import { versioningOf } from './versions/versioning.ts';

/** False if no write that replaces this row can have been handed off. */
export async function mayBeHandedOff(
  context: ObjectContext,
  { container }: ObjectRef,
  row: ObjectRow,
): Promise<boolean> {
  if (row.version !== undefined && row.version.legacy !== true) return false;
  return (await readContainer(context, container))?.strictOnly !== true;
}

/** Precedes a change that no client has asked for. Fails unless the primaries are up to date. */
export async function checkHandoffs({ tables }: ObjectContext, ref: ObjectRef): Promise<void> {
  await tables.get(objectRef(ref.container, ref.name), { checksHandoffs: true });
}

/** Checks unless no write of the name can have been handed off. It may have no row yet. */
export async function checkHandoffsIfNeeded(context: ObjectContext, ref: ObjectRef): Promise<void> {
  if (ref.container.strictOnly === true) return;
  if (versioningOf(ref.container) !== 'off') {
    const top = await (await NameVersions.read(context, ref, false)).top();
    if (top !== undefined && top.version.legacy !== true) return;
  }
  await checkHandoffs(context, ref);
}
