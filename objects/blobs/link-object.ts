/** Copies an object by sharing its blobs. That takes only rows, so full devices accept it. */
import type { ObjectContext } from '../context.ts';
import { checkName, liveRow } from '../live-rows.ts';
import type { ObjectRef } from '../object-service.ts';
import { objectRef } from '../rows/tables.ts';
import { versioningOf } from '../versions/versioning.ts';
import { writeRowLocally } from '../write-row.ts';
import { noBody } from './body-writer.ts';
import { originOf, shareBlobs } from './share-blobs.ts';

export async function linkObject(
  context: ObjectContext,
  source: ObjectRef,
  target: ObjectRef,
): Promise<boolean> {
  checkName(target.name);
  if ([source, target].some(({ container }) => versioningOf(container) !== 'off')) return false;
  const stored = await context.tables.get(objectRef(source.container, source.name), { body: true });
  const row = liveRow(context, source, stored);
  const { deleteAtS: _, ...fields } = row.info;
  const info = { ...fields, name: target.name, modifiedUs: context.clock.latestUs() };
  const request = { ...target, frees: true };
  if (row.blobs.length === 0)
    await writeRowLocally(context, request, { info, blobs: [] }, stored?.body ?? noBody);
  else
    await shareBlobs(context, request, {
      sources: [originOf(context, source, row)],
      frees: true,
      describe: () => info,
      otherwise: (cause) => Promise.reject(cause),
    });
  return true;
}
