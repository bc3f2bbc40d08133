/** Deletes one object, version or upload of a task. */
import { isFailure } from '#common';
import {
  type Container,
  depthMax,
  type ObjectInfo,
  publicEtag,
  readSegments,
  splitSegmentName,
  type TaskItem,
  versioningOf,
  type WriteConditions,
} from '#objects';
import { removeObject } from '../operations/object/delete-object.ts';
import { conditionsFor, findInfo, hasChanged, type Outcome, type TaskPage } from './task-page.ts';

export async function deleteItem(page: TaskPage, item: TaskItem): Promise<Outcome> {
  const { task, source: container, send } = page;
  const { key, versionId, uploadId } = item;
  const ref = { container, name: key };
  if (uploadId !== undefined) {
    const query = { uploadId };
    await send({ operation: 'AbortMultipartUpload', container, key, query }, async (acting) => {
      acting.need('s3:AbortMultipartUpload', container, { key });
      await acting.services.objects.uploads.abort({ ...ref, uploadId }).catch(unlessMissing);
    });
    return 'done';
  }
  if (versionId !== undefined) {
    const query = { versionId };
    return await send({ operation: 'DeleteObject', container, key, query }, async (acting) => {
      acting.need('s3:DeleteObjectVersion', container, { key });
      // The ID `null` also names an object that has replaced the selected object.
      const isReusable = versionId === 'null' && task.action === 'delete';
      const conditions = isReusable && {
        conditions: {
          ifUnmodifiedSinceUs: task.asOfUs,
          ...(item.etag && { ifMatch: [item.etag] }),
        },
      };
      return await outcomeOf(
        removeObject(acting.request, acting.services, ref, { versionId, ...conditions }),
      );
    });
  }
  const info = await findInfo(page, container, key);
  if (info === undefined || hasChanged(page, item, info)) {
    // The outcome reveals something about the object, so it needs the right too.
    await send({ operation: 'HeadObject', container, key }, async (acting) =>
      acting.need('s3:DeleteObject', container, { key }),
    );
    return info === undefined ? 'done' : 'SourceChanged';
  }
  return await deleteWithSegments(page, { container, info, depth: 1 });
}

/** By default this spares an object that has replaced `info`. */
export function deleteCurrent(
  { send }: TaskPage,
  container: Container,
  info: ObjectInfo,
  conditions: WriteConditions = conditionsFor(info),
): Promise<Outcome> {
  const { name } = info;
  return send({ operation: 'DeleteObject', container, key: name }, (acting) => {
    acting.need('s3:DeleteObject', container, { key: name });
    const options = { conditions };
    return outcomeOf(removeObject(acting.request, acting.services, { container, name }, options));
  });
}

interface Found {
  readonly container: Container;
  readonly info: ObjectInfo;
  readonly depth: number;
}

/**
 * The segments of a Swift static large object go first, since only its manifest names them. They
 * stay in a versioned bucket, where the manifest stays too.
 */
async function deleteWithSegments(page: TaskPage, found: Found): Promise<Outcome> {
  const { container, info, depth } = found;
  if (info.kind === 'slo' && versioningOf(container) === 'off' && depth <= depthMax)
    for (const { name, hash } of await segmentsToDelete(page, found)) {
      if (name === undefined) continue;
      const at = splitSegmentName(name);
      const holder = await page.objects.containers
        .open(container.account, at.container)
        .catch(unlessMissing);
      const segment = holder && (await findInfo(page, holder, at.object));
      if (holder && segment && publicEtag(segment) === hash)
        await deleteWithSegments(page, { container: holder, info: segment, depth: depth + 1 });
    }
  return await deleteCurrent(page, container, info);
}

function segmentsToDelete({ send, objects }: TaskPage, { container, info }: Found) {
  const { name } = info;
  return send({ operation: 'GetObject', container, key: name }, async (acting) => {
    acting.need('s3:DeleteObject', container, { key: name });
    const stored = await objects.objects.get({ container, name }).catch(unlessMissing);
    return stored?.info.modifiedUs === info.modifiedUs ? await readSegments(stored) : [];
  });
}

function unlessMissing(error: unknown): undefined {
  if (!isFailure(error, 'missing')) throw error;
}

async function outcomeOf(deletion: Promise<{ readonly existed: boolean }>): Promise<Outcome> {
  try {
    return (await deletion).existed ? 'done' : 'gone';
  } catch (error) {
    if (isFailure(error) && error.code === 'condition-failed') return 'SourceChanged';
    throw error;
  }
}
