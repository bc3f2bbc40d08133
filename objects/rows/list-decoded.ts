/**
 * Lists a page for a client. A row can have megabytes, of which a listing shows little, so the rows
 * are decoded in parts, and the listing holds only those of about one scan.
 */
import { afterPrefix } from '#common';
import type { ListEntry, ListRequest, Tables } from '#quorum';
import type { Page } from '../fields.ts';

/** Half of what a listing reserves. A page of ordinary rows has far less, and is a single part. */
export const listedBytesMax = 4 * 1024 * 1024;

/** The entries that `decode` returns must not refer to the rows' buffers. */
export async function listDecoded<T>(
  tables: Pick<Tables, 'list'>,
  request: ListRequest,
  decode: (entries: readonly ListEntry[]) => Promise<readonly T[]>,
): Promise<Page<T>> {
  // A function of its own, so that no variable keeps the rows while the next part is read.
  const readPart = async (range: ListRequest) => {
    const page = await tables.list({ ...skipCollapsed(range), bytesMax: listedBytesMax });
    const last = page.entries.at(-1);
    const marker = last?.row?.sort ?? last?.prefix;
    return { entries: await decode(page.entries), more: page.more, marker };
  };
  let { entries, more, marker } = await readPart(request);
  const { from: _, ...later } = request;
  while (more && marker !== undefined && entries.length < request.limit) {
    const part = await readPart({ ...later, marker, limit: request.limit - entries.length });
    entries = entries.concat(part.entries);
    ({ more, marker } = part);
  }
  return { entries, more };
}

type Range = Pick<ListRequest, 'prefix' | 'delimiter' | 'marker' | 'reverse'>;

/** Skips all names under a marker such as `photos/`, or that prefix would be listed again. */
export function skipCollapsed<R extends Range>(
  request: R,
): R | (Omit<R, 'marker'> & { from: string }) {
  const { prefix = '', delimiter, marker, reverse } = request;
  if (!delimiter || marker === undefined || reverse === true || !marker.startsWith(prefix))
    return request;
  const cut = marker.indexOf(delimiter, prefix.length);
  if (cut < 0 || cut + delimiter.length !== marker.length) return request;
  const from = afterPrefix(marker);
  if (from === undefined) return request;
  const { marker: _, ...rest } = request;
  return { ...rest, from };
}
