/** Lists the next objects of a task. */
import { inParallel } from '#common';
import type { TaskCursor, TaskItem } from '#objects';
import { findInfo, readsInFlightMax, type TaskPage } from './task-page.ts';

type Listing = Pick<TaskPage, 'task' | 'source' | 'send'>;

interface Batch {
  readonly items: TaskItem[];
  /** Undefined if the selection had ended before this batch. */
  readonly cursor: TaskCursor | undefined;
}

const limit = 500;

export async function listBatch(listing: Listing): Promise<Batch> {
  const { action, selection, cursor } = listing.task;
  if (action === 'delete-bucket') return await listContents(listing);
  const entry = selection[cursor.at];
  if (entry === undefined) return { items: [], cursor: undefined };
  if (entry.isFolder) return await listFolder(listing, entry.key);
  const next = selection.slice(cursor.at, cursor.at + limit);
  const end = next.findIndex(({ isFolder }) => isFolder);
  const items = next.slice(0, end < 0 ? limit : end).map(({ isFolder: _, ...item }) => item);
  return { items: await withoutMissing(listing, items), cursor: { at: cursor.at + items.length } };
}

/** Only a user who may list a key learns that it is missing. */
function withoutMissing({ source, send }: Listing, items: TaskItem[]): Promise<TaskItem[]> {
  return send({ operation: 'ListObjectsV2', container: source }, async (acting) => {
    if (!acting.may('s3:ListBucket', source)) return items;
    const missing = new Set<TaskItem>();
    await inParallel(items, readsInFlightMax, async (item) => {
      if (item.versionId === undefined && !(await findInfo(acting.services, source, item.key)))
        missing.add(item);
    });
    return items.filter((item) => !missing.has(item));
  });
}

function listFolder({ task: { cursor }, source, send }: Listing, prefix: string): Promise<Batch> {
  const query = { 'list-type': '2', prefix };
  return send({ operation: 'ListObjectsV2', container: source, query }, async (acting) => {
    acting.need('s3:ListBucket', source);
    const range = { prefix, limit, ...(cursor.key !== undefined && { marker: cursor.key }) };
    const { entries, more } = await acting.services.objects.containers.list(source, range);
    const items = entries.flatMap(({ name }) => (name === undefined ? [] : { key: name }));
    return { items, cursor: after(cursor, more && items.at(-1)) };
  });
}

/** All versions, and then the unfinished uploads. */
async function listContents({ task: { cursor }, source, send }: Listing): Promise<Batch> {
  const { at, key, within } = cursor;
  const range = { limit, ...(key !== undefined && { nameMarker: key }) };
  if (at === 0)
    return await send({ operation: 'ListObjectVersions', container: source }, async (acting) => {
      acting.need('s3:ListBucketVersions', source);
      const page = await acting.services.objects.containers.listVersions(source, {
        ...range,
        ...(within !== undefined && { versionMarker: within }),
      });
      const versions = page.entries.flatMap((one) => (one.name === undefined ? [] : one));
      const last = page.more && versions.at(-1);
      return {
        items: versions.map(({ name, versionId }) => ({ key: name, versionId })),
        cursor: after(cursor, last && { key: last.name, within: last.position }),
      };
    });
  if (at > 1) return { items: [], cursor: undefined };
  return await send({ operation: 'ListMultipartUploads', container: source }, async (acting) => {
    acting.need('s3:ListBucketMultipartUploads', source);
    const page = await acting.services.objects.uploads.list(source, {
      ...range,
      ...(within !== undefined && { uploadIdMarker: within }),
    });
    const items = page.entries.flatMap((one) =>
      one.name === undefined ? [] : { key: one.name, uploadId: one.uploadId },
    );
    const last = page.more && items.at(-1);
    return { items, cursor: after(cursor, last && { key: last.key, within: last.uploadId }) };
  });
}

const after = ({ at }: TaskCursor, last: Omit<TaskCursor, 'at'> | false | undefined) =>
  last ? { at, ...last } : { at: at + 1 };
