/**
 * Deletes an empty container despite concurrent writers:
 *
 * 1. Mark the row. Marked containers are not cached, and a writer that finds the mark clears the
 *    mark (`current-container.ts`).
 * 2. Raise the fence. Then count the rows, which include every acknowledged write.
 * 3. Delete the container's row if it is unchanged; otherwise start again.
 * 4. Only now abort the container's multipart uploads, which a failed deletion must leave intact.
 *
 * A sole coordinator blocks its own writers instead.
 */

import type { RowChange } from '#quorum';
import { sameVersion, type Version } from '#wire';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { hasImport, isImporting } from '../import/import-service.ts';
import { decodeContainer } from '../rows/container-row.ts';
import { containerRef, objectTable } from '../rows/tables.ts';
import { shardMapRef } from '../shards/shard-map.ts';
import { abortUploadsOf } from '../uploads/abort-uploads.ts';
import type { NameRegistry } from './bucket-names.ts';
import { announceChange, containerMissing } from './change-container.ts';
import type { Container } from './container-service.ts';
import { countContainer, isEmpty } from './count-container.ts';
import { setDeletionMark } from './current-container.ts';
import { readContainer } from './read-container-row.ts';

const triesMax = 3;

export async function deleteContainer(
  context: ObjectContext,
  names: NameRegistry,
  account: string,
  name: string,
): Promise<void> {
  const { cache, tables } = context;
  const sinceUs = context.clock.earliestUs();
  // Only a sole coordinator's cache has seen every change.
  const cached = context.sole.isActive ? cache.find(account, name) : undefined;
  const container = cached ?? (await readContainer(context, { account, name }));
  if (container === undefined) throw containerMissing(account, name);
  const remove = async () => {
    if (context.sole.isActive) await removeAlone(context, container);
    else await removeBesideOthers(context, container);
    cache.markDeleted(container);
    context.changed.note('deleted', container);
    cache.forget(account, name);
    await Promise.all([announceChange(context, container), names.release(container, sinceUs)]);
  };
  cache.forget(account, name);
  await (context.sole.isActive ? cache.deleting(container, remove) : remove());
  await abortUploadsOf(context, container);
  if (container.shards !== 1) await tables.delete(shardMapRef(container.id));
  if (hasImport(container))
    await (await import('../import/deletion-records.ts')).purgeImport(context, container);
}

async function removeAlone(context: ObjectContext, container: Container): Promise<void> {
  await checkEmpty(context, container);
  await removeRow(context, container, () => true);
}

async function removeBesideOthers(context: ObjectContext, container: Container): Promise<void> {
  // Most refusals need no fence.
  await checkEmpty(context, container);
  for (let tries = 0; tries < triesMax; tries++) {
    const marked = await setDeletionMark(context, container, true);
    context.cache.forget(container.account, container.name);
    try {
      await context.fences.raise(container.id);
      await checkEmpty(context, marked.container);
    } catch (error) {
      await setDeletionMark(context, container, false);
      throw error;
    }
    if (await removeRow(context, container, (now) => sameVersion(now, marked.version))) return;
  }
  const message = 'The container was written to during its deletion. Stop its writers and retry';
  throw objectFailure('container-deleting', message, { facts: { container: container.name } });
}

async function checkEmpty(context: ObjectContext, container: Container): Promise<void> {
  if (isImporting(container)) {
    const message = 'The container is being imported. Ask the operator to cancel the import';
    throw objectFailure('container-not-empty', message, { facts: { container: container.name } });
  }
  await checkCount(context, container);
  if (container.strictOnly === true) return;
  await context.tables.checkHandoffs(objectTable, container.id);
  // Repair may have just delivered a write.
  await checkCount(context, container);
}

async function checkCount(context: ObjectContext, container: Container): Promise<void> {
  const usage = await countContainer(context, container);
  const { objects } = usage;
  if (!(await isEmpty(context, container, usage))) {
    const message = 'The container is not empty. Delete its objects first';
    throw objectFailure('container-not-empty', message, {
      facts: { container: container.name, objects },
    });
  }
}

/** False if the row exists and may not be deleted. */
async function removeRow(
  context: ObjectContext,
  { account, name, id }: Container,
  mayGo: (version: Version) => boolean,
): Promise<boolean> {
  let isDeleted = true;
  const remove: RowChange = (present) => {
    isDeleted = true;
    if (present === undefined || decodeContainer(account, present).id !== id) return 'keep';
    isDeleted = mayGo(present.version);
    return isDeleted ? 'delete' : 'keep';
  };
  await context.tables.update(containerRef(account, name), remove);
  return isDeleted;
}
