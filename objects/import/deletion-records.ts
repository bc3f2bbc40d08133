/**
 * Records of what clients deleted during an import. Unlike tombstones they do not expire, and they
 * exist for objects that were never copied.
 *
 * A deletion writes its record and then rewrites the key's head. A copy reads the head, then the
 * record, and writes only if the head is unchanged. So a copy either sees the record, or is stored
 * before the deletion reads the head.
 */
import { afterPrefix } from '#common';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { deleteRows } from '../rows/delete-rows.ts';
import { jsonRowValue } from '../rows/json-row.ts';
import { listAll } from '../rows/list-all.ts';
import { objectRef } from '../rows/tables.ts';
import { importTable, progressRef } from './import-rows.ts';

interface Scope {
  readonly context: ObjectContext;
  readonly container: Container;
}

/** Replaces the version ID in a record: the key may have a local delete marker. */
export const possibleDeleteMarker = '';

const pageMax = 1_000;
const noBody = Buffer.alloc(0);

const rowsOf = ({ id }: Container) => ({ table: importTable, partition: `deleted ${id}` });
const refOf = (container: Container, name: string, versionId: string) => ({
  ...rowsOf(container),
  sort: `${name}\0${versionId}`,
});

export async function recordImportDeletion(
  { context: { tables }, container }: Scope,
  name: string,
  versionId: string,
): Promise<void> {
  await tables.put(refOf(container, name, versionId), jsonRowValue('i', {}), { frees: true });
  if (versionId === possibleDeleteMarker) return;
  await tables.update(
    objectRef(container, name),
    (head) =>
      head ? { meta: head.meta, bytes: head.bytes, body: head.body ?? noBody } : 'delete-again',
    { frees: true },
  );
}

export async function isDeleted(
  { context, container }: Scope,
  name: string,
  versionId: string,
): Promise<boolean> {
  return (await context.tables.get(refOf(container, name, versionId))) !== undefined;
}

export async function deletedVersions(
  { context, container }: Scope,
  name: string,
): Promise<ReadonlySet<string>> {
  const prefix = `${name}\0`;
  const rows = listAll(context.tables, { ...rowsOf(container), prefix });
  const ids = new Set<string>();
  for await (const { sort } of rows) ids.add(sort.slice(prefix.length));
  return ids;
}

/** Which of a page's sorted names and collapsed prefixes have records. */
export async function namesWithDeletions(
  { context, container }: Scope,
  keys: readonly string[],
  { prefix, delimiter }: { readonly prefix: string; readonly delimiter: string },
): Promise<ReadonlySet<string>> {
  const recorded = new Set<string>();
  const requested = new Set(keys);
  const endMarker = afterPrefix(keys.at(-1) ?? '');
  const range = { prefix, ...(delimiter && { delimiter }), ...(endMarker && { endMarker }) };
  for (let from = keys[0]; from !== undefined;) {
    const page = await context.tables.list({
      ...rowsOf(container),
      ...range,
      from,
      limit: pageMax,
    });
    for (const { row, prefix: collapsed } of page.entries) {
      const key = row === undefined ? collapsed : row.sort.slice(0, row.sort.indexOf('\0'));
      if (requested.has(key)) recorded.add(key);
      from = row === undefined ? afterPrefix(key) : `${key}\u0001`;
    }
    if (!page.more) break;
  }
  return recorded;
}

/** Removes the rows of a deleted container's imports. */
export async function purgeImport({ tables }: ObjectContext, container: Container): Promise<void> {
  await tables.delete(progressRef(container));
  await deleteRows(tables, rowsOf(container));
}
