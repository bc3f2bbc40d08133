/** Object listings: a page of a container's rows. */

import { visitInLongLoop } from '#common';
import type { ListEntry, ListRequest } from '#quorum';
import type { Container, ListObjects, ObjectListEntry } from './containers/container-service.ts';
import type { ObjectContext } from './context.ts';
import type { Page } from './fields.ts';
import { listDecoded } from './rows/list-decoded.ts';
import { decodeSummary, holdsObject } from './rows/object-row.ts';
import { objectTable } from './rows/tables.ts';

function toEntry(entry: ListEntry): ObjectListEntry {
  return entry.row === undefined ? { prefix: entry.prefix } : decodeSummary(entry.row);
}

export function listObjects(
  context: ObjectContext,
  container: Container,
  request: ListObjects,
): Promise<Page<ObjectListEntry>> {
  const { prefix = '', delimiter = '', limit } = request;
  const key = `${container.id}\0${limit}\0${prefix}\0${delimiter}`;
  return context.listings.run(key, () => readPage(context, container, request));
}

function readPage(
  context: ObjectContext,
  container: Container,
  request: ListObjects,
): Promise<Page<ObjectListEntry>> {
  const range: ListRequest = {
    table: objectTable,
    partition: container.id,
    ...request,
    skip: (row) => {
      if (holdsObject(row)) return false;
      context.unfinished.add({ container, name: row.sort });
      return true;
    },
  };
  return listDecoded(context.tables, range, async (listed) => {
    const entries: ObjectListEntry[] = [];
    await visitInLongLoop(context.clock, listed, (some) => {
      for (const entry of some) entries.push(toEntry(entry));
    });
    return entries;
  });
}
