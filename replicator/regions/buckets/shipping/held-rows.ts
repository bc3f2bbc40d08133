/** Rows that keep blobs for a week: the losers of conflicts, and pieces of unfinished transfers. */
import { Buffer } from 'node:buffer';
import { isFailure } from '#common';
import {
  type ContainerName,
  createRecords,
  noteExpiry,
  type ObjectContext,
  type ObjectRef,
  type Page,
} from '#objects';
import { objectFailure } from '#objects/failures';
import {
  borrowedField,
  checkName,
  conflictPrefix,
  conflictRows,
  decodeObjectRow,
  deleteRows,
  type Entry,
  heldTable,
  layoutFor,
  objectValue,
  rewriteBlobs,
  stampOf,
  writeRow,
} from '#objects/for-replicator';
import type { StoredRow } from '#quorum';

export interface Conflict {
  readonly object: string;
  readonly id: string;
  readonly size: number;
  readonly etag: string;
  readonly modifiedUs: number;
  readonly keptUntilUs: number;
}

const lifeUs = 7 * 86_400_000_000;
export const transfers = { table: heldTable, partition: 'transfers' };

const conflictRef = ({ container, name }: ObjectRef, id: string) => ({
  ...conflictRows,
  sort: `${conflictPrefix(container)}${name}\0${id}`,
});

/**
 * Saves the losing version before it is replaced. Its blobs are copied, since a client may delete
 * that version.
 */
export async function keepConflict(
  context: ObjectContext,
  ref: ObjectRef,
  loser: Entry,
): Promise<void> {
  const { tables, log } = context;
  const rowRef = conflictRef(ref, String(stampOf(loser.info).timeUs));
  if ((await tables.get(rowRef)) !== undefined) return;
  const { [borrowedField]: _, ...system } = loser.info.system;
  const { info, body = Buffer.alloc(0) } = loser;
  const facts = { account: ref.container.account, container: ref.container.name, object: ref.name };
  try {
    await rewriteBlobs(context, loser.blobs, {}, (blobs) =>
      tables.put(rowRef, objectValue({ info: { ...info, system }, blobs }, body)),
    );
    log.info(facts, 'an object lost a conflict between regions, and is kept for seven days');
  } catch (error) {
    if (!isFailure(error, 'missing') && !isFailure(error, 'corrupt')) throw error;
    log.warn({ ...facts, err: error }, 'the loser of a conflict between regions cannot be read');
  }
}

export async function listConflicts(
  { tables }: ObjectContext,
  container: ContainerName,
  { prefix, limit }: { readonly prefix: string; readonly limit: number },
): Promise<Page<Conflict>> {
  const page = await tables.list({
    ...conflictRows,
    prefix: conflictPrefix(container) + prefix,
    limit,
  });
  const conflictOf = (row: StoredRow): Conflict => {
    const [object = '', id = ''] = row.sort.slice(conflictPrefix(container).length).split('\0');
    const { size, etag, modifiedUs } = decodeObjectRow(row).info;
    return { object, id, size, etag, modifiedUs, keptUntilUs: row.version.timeUs + lifeUs };
  };
  return {
    entries: page.entries.flatMap(({ row }) => (row ? [conflictOf(row)] : [])),
    more: page.more,
  };
}

/** Restores a conflict's loser to its container, under a name that must be free. */
export async function restoreConflict(
  context: ObjectContext,
  ref: ObjectRef,
  { id, as }: { readonly id: string; readonly as: string },
): Promise<void> {
  checkName(as);
  const stored = await context.tables.get(conflictRef(ref, id), { body: true });
  if (stored === undefined)
    throw objectFailure(
      'object-missing',
      `This region keeps no conflict ${id} of ${ref.name}. List them with \`pileus conflict list\``,
    );
  const row = decodeObjectRow(stored);
  const target = { container: ref.container, name: as, conditions: { ifNoneMatch: ['*'] } };
  const layout = layoutFor(context, ref.container, row.info.system);
  if (row.info.deleteAtS !== undefined) {
    const address = { account: ref.container.account, container: ref.container.name, object: as };
    const parts = { records: createRecords(context), clock: context.clock };
    await noteExpiry(parts, address, row.info.deleteAtS, { frees: false });
  }
  await rewriteBlobs(context, row.blobs, layout, (blobs) =>
    writeRow(
      context,
      target,
      { info: { ...row.info, name: as }, blobs },
      stored.body ?? Buffer.alloc(0),
    ),
  );
}

/** Garbage collection then frees the blobs of the expired rows. */
export async function expireHeldRows(
  { tables, clock }: ObjectContext,
  signal: AbortSignal,
): Promise<void> {
  const isDue = ({ version }: StoredRow) => version.timeUs + lifeUs < clock.earliestUs();
  for (const scope of [conflictRows, transfers]) await deleteRows(tables, scope, { signal, isDue });
}
