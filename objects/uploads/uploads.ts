/**
 * Multipart uploads. `create` writes an `open` upload row. Each part stores its blobs and then its
 * own row. `complete-upload.ts` completes or aborts the upload.
 *
 * Invariant: a part's blobs are deleted only when no object row can refer to them: the upload was
 * aborted while `open`, or its object was written from other parts. Garbage collection applies the
 * same rule after a crash.
 */

import { afterPrefix, isFailure, randomHex } from '#common';
import type { RowRef } from '#quorum';
import { layoutFor } from '../blobs/blob-layout.ts';
import { storeBody } from '../blobs/body-writer.ts';
import { mayCompress } from '../compression/may-compress.ts';
import type { Container } from '../containers/container-service.ts';
import { containerChanged, withCurrentContainer } from '../containers/current-container.ts';
import { fetchSuccessor, readInContainer } from '../containers/read-container.ts';
import type { ObjectContext } from '../context.ts';
import { isRefusal, objectFailure } from '../failures.ts';
import { noFields } from '../fields.ts';
import { checkName, defaultContentType } from '../live-rows.ts';
import type { ObjectFields, ObjectRef } from '../object-service.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import {
  containerRef,
  objectRef,
  partRef,
  partTable,
  uploadRef,
  uploadTable,
} from '../rows/tables.ts';
import { abortUpload, completeUpload } from './complete-upload.ts';
import {
  completing,
  decodePart,
  decodeUpload,
  encodePart,
  encodeUpload,
  getUpload,
  type PartRow,
  partNumberMax,
  uploadMissing,
} from './upload-rows.ts';
import type {
  ListUploads,
  PutPart,
  Upload,
  UploadedPart,
  UploadListEntry,
  UploadRef,
  UploadService,
} from './upload-service.ts';

export function createUploads(context: ObjectContext): UploadService {
  return {
    create: (ref, fields) => createUpload(context, ref, fields),
    get: async (ref) => (await inSuccessor(context, ref, getUpload)).upload,
    putPart: (request) => inSuccessor(context, request, putPart),
    listParts: async (ref, request) => {
      await inSuccessor(context, ref, getUpload);
      const { marker = 0, limit } = request;
      const { sort } = partRef(ref.uploadId, marker);
      const page = await context.tables.list({
        table: partTable,
        partition: ref.uploadId,
        marker: sort,
        limit,
      });
      const entries = page.entries.flatMap(({ row }) =>
        row === undefined ? [] : [decodePart(row).part],
      );
      return { entries, more: page.more };
    },
    complete: (request) =>
      context.locks.within(`upload ${request.uploadId}`, () =>
        inSuccessor(context, request, completeUpload),
      ),
    abort: (ref) =>
      context.locks.within(`upload ${ref.uploadId}`, () => inSuccessor(context, ref, abortUpload)),
    list: (container, request) =>
      readInContainer(context, container, (now) => listUploads(context, now, request)),
  };
}

/**
 * An upload that is missing in a cached container may be in a container that was created in its
 * place.
 */
async function inSuccessor<Ref extends UploadRef, T>(
  context: ObjectContext,
  ref: Ref,
  run: (context: ObjectContext, ref: Ref) => Promise<T>,
): Promise<T> {
  try {
    return await run(context, ref);
  } catch (error) {
    if (context.sole.isActive || !isFailure(error) || error.code !== 'upload-missing') throw error;
    const { container } = await fetchSuccessor(context, ref.container).catch((other: unknown) => {
      throw isFailure(other, 'missing') ? error : other;
    });
    if (container.id === ref.container.id) throw error;
    return await run(context, { ...ref, container });
  }
}

async function createUpload(
  context: ObjectContext,
  ref: ObjectRef,
  fields: ObjectFields,
): Promise<Upload> {
  checkName(ref.name);
  const startedUs = context.clock.latestUs();
  // The time comes first, so that a name's uploads list in order. The rest is unguessable.
  const uploadId = startedUs.toString(16).padStart(14, '0') + randomHex(context.random, 9);
  const upload: Upload = {
    name: ref.name,
    uploadId,
    startedUs,
    fields: {
      contentType: fields.contentType ?? defaultContentType,
      metadata: fields.metadata ?? noFields,
      headers: fields.headers ?? noFields,
      system: fields.system ?? noFields,
    },
  };
  const value = encodeUpload({ upload, state: 'open' });
  let written: RowRef | undefined;
  try {
    const target = { container: ref.container, followsName: true };
    await withCurrentContainer(context, target, async ({ container, isPresent }) => {
      const at = uploadRef(container, ref.name, uploadId);
      const allow = () => {
        if (!isPresent()) throw containerChanged();
      };
      await context.cache.writing(container, () => context.tables.put(at, value, { allow }));
      written = at;
    });
  } catch (error) {
    // The container was deleted meanwhile, by a process that may have missed this row.
    if (written !== undefined && isFailure(error, 'missing')) await context.tables.delete(written);
    throw error;
  }
  return upload;
}

async function putPart(context: ObjectContext, request: PutPart): Promise<UploadedPart> {
  const { number } = request;
  if (!Number.isInteger(number) || number < 1 || number > partNumberMax)
    throw objectFailure('part-number-invalid', 'The part number must be from 1 to 10000', {
      facts: { number },
    });
  const { upload, state } = await getUpload(context, request);
  if (state !== 'open') throw completing(request);
  request.onUpload?.(upload.fields.system);
  const key = await context.encryption.forPart(upload.fields.system, request.customerKey);
  const discard = (blobs: readonly BodyBlob[]) => context.garbage.add(undefined, blobs);
  // Parts are never inline, because a completion can only refer to blobs.
  const settings = { ...context.settings, inlineBytesMax: -1 };
  const { code, disks } = layoutFor(context, request.container, upload.fields.system);
  const compresses = key === undefined && mayCompress(context, request);
  const stored = await storeBody(
    context,
    settings,
    { ...request, encryption: key, code, disks, compresses },
    discard,
  );
  let row: PartRow;
  try {
    const { size, md5 } = stored;
    const later = request.onBodyEnd?.({ size, md5 });
    const part: UploadedPart = {
      number,
      size,
      etag: md5,
      modifiedUs: context.clock.latestUs(),
      checksums: later?.checksums ?? noFields,
    };
    row = { part, blobs: stored.blobs, ...(key && { iv: key.iv.toString('base64') }) };
  } catch (error) {
    discard(stored.blobs);
    throw error;
  }
  await writePart(context, request, row).finally(() =>
    context.changed.noteWritten(request.container.id),
  );
  return key === undefined ? row.part : { ...row.part, encryption: upload.fields.system };
}

async function writePart(context: ObjectContext, ref: PutPart, row: PartRow): Promise<void> {
  const at = partRef(ref.uploadId, row.part.number);
  // The blobs already occupy their space. Refusing their row would leave them to garbage
  // collection.
  const frees = row.blobs.length > 0;
  const outcome = await context.tables
    .put(at, encodePart(row), { frees })
    .catch((error: unknown) => {
      if (isRefusal(error)) context.garbage.add(undefined, row.blobs);
      throw error;
    });
  const upload = await context.tables.get(uploadRef(ref.container, ref.name, ref.uploadId));
  if (upload === undefined) {
    // The process that ended the upload may have missed this row. Garbage collection decides about
    // the blobs, unless the container is deleted and no object can refer to them.
    await context.tables.delete(at);
    const { account, name } = ref.container;
    if ((await context.tables.get(containerRef(account, name))) === undefined)
      context.garbage.add(at, row.blobs);
    throw uploadMissing(ref);
  }
  // A completion in progress may use the replaced part, whose blobs must then stay.
  if (outcome.previous !== undefined && decodeUpload(upload).state === 'open')
    context.garbage.add(
      [objectRef(ref.container, ref.name), at],
      decodePart(outcome.previous).blobs,
    );
}

async function listUploads(
  context: ObjectContext,
  container: Container,
  request: ListUploads,
): Promise<{ entries: readonly UploadListEntry[]; more: boolean }> {
  const page = await context.tables.list({
    table: uploadTable,
    partition: container.id,
    limit: request.limit,
    ...(request.prefix === undefined ? {} : { prefix: request.prefix }),
    ...(request.delimiter === undefined ? {} : { delimiter: request.delimiter }),
    ...uploadsAfter(request),
  });
  const entries = page.entries.map((entry) =>
    entry.row === undefined ? { prefix: entry.prefix } : decodeUpload(entry.row).upload,
  );
  return { entries, more: page.more };
}

function uploadsAfter(request: ListUploads): { marker?: string; from?: string } {
  const { nameMarker, uploadIdMarker, delimiter, prefix = '' } = request;
  if (nameMarker === undefined || nameMarker === '') return {};
  if (uploadIdMarker !== undefined && uploadIdMarker !== '')
    return { marker: `${nameMarker}\0${uploadIdMarker}` };
  const cut = delimiter ? nameMarker.indexOf(delimiter, prefix.length) : -1;
  const collapsed = cut >= 0 && cut + (delimiter?.length ?? 0) === nameMarker.length;
  const after = collapsed ? afterPrefix(nameMarker) : `${nameMarker}\u0001`;
  return after === undefined ? { marker: nameMarker } : { from: after };
}
