/**
 * Object operations on rows and blobs. A put stores the body, verifies it, writes the row that
 * makes the object visible, and queues the replaced blobs for deletion. A conditional put writes
 * its row by compare-and-set.
 */

import { giveBack } from '#common';
import { layoutFor } from './blobs/blob-layout.ts';
import { borrowedField } from './blobs/blob-shares.ts';
import { type StoredBody, storeBody } from './blobs/body-writer.ts';
import { planSharedCopy } from './blobs/copy-blobs.ts';
import { copyInPlace, isInPlace } from './blobs/copy-in-place.ts';
import { createPin, lendObject } from './blobs/lend-object.ts';
import { linkObject } from './blobs/link-object.ts';
import { originOf, shareBlobs, whileCopying } from './blobs/share-blobs.ts';
import { openStored } from './blobs/stored-object.ts';
import { mayCompress } from './compression/may-compress.ts';
import { checkConditions } from './conditions.ts';
import { withCurrentContainer } from './containers/current-container.ts';
import { readInContainer } from './containers/read-container.ts';
import type { ObjectContext } from './context.ts';
import { deleteObject } from './delete-object.ts';
import { withoutEncryption } from './encryption/object-encryption.ts';
import { type Fields, noFields } from './fields.ts';
import { checkName, findLive, infoOf, isRemovedByExpiry, missing } from './live-rows.ts';
import { moveObject } from './move-object.ts';
import type {
  CopyObject,
  ObjectFields,
  ObjectInfo,
  ObjectOperations,
  ObjectRef,
  PutObject,
  PutOutcome,
  VersionChoice,
  WriteConditions,
  WriteKey,
} from './object-service.ts';
import { regionsOf } from './regions/bucket-regions.ts';
import { stampFields } from './regions/stamps/stamp.ts';
import type { ObjectRow } from './rows/object-row.ts';
import { objectRef } from './rows/tables.ts';
import { updateObject } from './update-object.ts';
import { findVersion, readVersions, versionMissing } from './versions/find-version.ts';
import { restoreVersion } from './versions/put-version.ts';
import { versioningOf } from './versions/versioning.ts';
import { writeRow } from './write-row.ts';

export function createObjects(context: ObjectContext): ObjectOperations {
  return {
    put: (request) =>
      request.copyOf === undefined
        ? putObject(context, request)
        : whileCopying(context, [request.copyOf.object.origin], () => putObject(context, request)),
    get: async (ref, choice) => {
      const found = await findObject(context, ref, choice, true);
      const object = openStored(context, found.row, found.body, choice?.customerKey);
      if (found.row.blobs.length === 0) return object;
      const origin = originOf(context, found.ref, found.row);
      return { ...(await object), origin };
    },
    head: async (ref, choice) => {
      const { row } = await findObject(context, ref, choice, false);
      return await context.encryption.open(row.info);
    },
    update: (ref, change, options) => updateObject(context, ref, change, options ?? {}),
    move: (ref, change, options) => moveObject(context, ref, change, options ?? {}),
    delete: (ref, options) => deleteObject(context, ref, options ?? {}),
    restore: async (ref, { versionId }) => {
      checkName(ref.name);
      const target = { container: ref.container, followsName: true, needsVersions: true };
      return await withCurrentContainer(context, target, ({ container }) => {
        if (versioningOf(container) === 'off') throw versionMissing({ ...ref, versionId });
        return context.cache.writing(container, () =>
          restoreVersion(context, { ...ref, container, versionId }),
        );
      });
    },
    copy: (request) =>
      whileCopying(context, [request.source.origin], () => copyObject(context, request)),
    link: (source, target) => linkObject(context, source, target),
    lend: async (request) => (await lendObject(context, request))?.info,
    hold: (request) => createPin(context, request),
  };
}

interface LiveObject {
  readonly ref: ObjectRef;
  readonly row: ObjectRow;
  readonly body: Buffer | undefined;
}

const withBody = { body: true };

function findObject(
  context: ObjectContext,
  { container: opened, name }: ObjectRef,
  choice: VersionChoice | undefined,
  body: boolean,
): Promise<LiveObject> {
  const read = (container: ObjectRef['container']) =>
    readObject(context, { container, name }, choice, body);
  return readInContainer(context, opened, read, choice?.versionId !== undefined);
}

async function readObject(
  context: ObjectContext,
  ref: ObjectRef,
  choice: VersionChoice | undefined,
  body: boolean,
): Promise<LiveObject> {
  checkName(ref.name);
  const versionId = choice?.versionId;
  if (versioningOf(ref.container) !== 'off') {
    const row = await findVersion(context, { ...ref, versionId }, body);
    if (versionId === 'null' && isRemovedByExpiry(context, row.info))
      throw versionMissing({ ...ref, versionId });
    return { ref, row, body: row.body };
  }
  if (versionId !== undefined && versionId !== 'null') throw versionMissing({ ...ref, versionId });
  const readOptions = body ? withBody : undefined;
  const stored = await context.tables.get(objectRef(ref.container, ref.name), readOptions);
  const row = findLive(context, stored);
  if (row === undefined) throw missing(ref);
  return { ref, row, body: stored?.body };
}

async function putObject(context: ObjectContext, request: PutObject): Promise<PutOutcome> {
  checkName(request.name);
  const { name, conditions } = request;
  // A body that fits into the row costs less than the check.
  const isLong = (request.length ?? Infinity) > context.settings.inlineBytesMax;
  if (conditions !== undefined && isLong && regionsOf(request.container) === undefined)
    await readInContainer(context, request.container, (container) =>
      checkEarly(context, { container, name }, conditions),
    );
  const copy = request.copyOf && (await planSharedCopy(context, request));
  if (copy === undefined) return await putBody(context, request);
  const describe = (body: StoredBody) => describeBody(context, request, body, copy.encryption);
  const changed = isInPlace(request, copy) && (await copyInPlace(context, request, copy, describe));
  if (changed) return changed;
  // The share rows already occupy their space. Refusing the object's row would leave a holder too
  // many.
  return await shareBlobs(
    context,
    { ...request, frees: true },
    {
      sources: [copy.origin],
      describe: async () => describe(await copy.check()),
      otherwise: () => putBody(context, request),
    },
  );
}

async function putBody(context: ObjectContext, request: PutObject): Promise<PutOutcome> {
  const stored = await storeObjectBody(context, request);
  let info: ObjectInfo;
  try {
    info = describeBody(context, request, stored, request.encryption);
  } catch (error) {
    context.garbage.add(undefined, stored.blobs, { own: true });
    giveBack(stored.inline);
    throw error;
  }
  try {
    // The blobs already occupy their space. Refusing their row would leave them to garbage
    // collection.
    const write = stored.blobs.length > 0 ? { ...request, frees: true } : request;
    return await writeRow(context, write, { info, blobs: stored.blobs }, stored.inline);
  } finally {
    giveBack(stored.inline);
  }
}

/** Throws if the API's own checks refuse the body. */
function describeBody(
  context: ObjectContext,
  request: PutObject,
  { size, md5 }: StoredBody,
  key: WriteKey | undefined,
): ObjectInfo {
  const later = request.onBodyEnd?.({ size, md5 });
  const own = key ? { ...request, system: { ...request.system, ...key.fields } } : request;
  const fields = later === undefined ? own : mergeFields(own, later);
  const body = { size, etag: md5, kind: request.kind ?? 'plain' };
  const info = infoOf(request.name, body, fields, request.modifiedUs ?? context.clock.latestUs());
  return key?.encryptsMetadata === true ? context.encryption.encryptFields(info, key.key) : info;
}

async function storeObjectBody(context: ObjectContext, request: PutObject): Promise<StoredBody> {
  const { encryption } = request;
  const discard = (blobs: StoredBody['blobs']) =>
    context.garbage.add(undefined, blobs, { own: true });
  const { code, disks } = layoutFor(context, request.container, request.system);
  const compresses = encryption === undefined && mayCompress(context, request);
  const { container, body, length, expectedMd5, quota } = request;
  const storable = {
    container,
    body,
    length,
    expectedMd5,
    quota,
    encryption,
    code,
    disks,
    compresses,
  };
  const { settings } = context;
  const bytesMax = Buffer.isBuffer(body) ? 0 : (body.bytesMax ?? 0);
  const limits = bytesMax > settings.objectBytesMax && { ...settings, objectBytesMax: bytesMax };
  return await storeBody(context, limits || settings, storable, discard);
}

/** Avoids receiving a body in vain. The binding check is made when the row is written. */
async function checkEarly(
  context: ObjectContext,
  ref: ObjectRef,
  conditions: WriteConditions,
): Promise<void> {
  if (versioningOf(ref.container) !== 'off')
    return checkConditions(conditions, (await readVersions(context, ref, false)).live);
  const row = await context.tables.get(objectRef(ref.container, ref.name));
  checkConditions(conditions, findLive(context, row)?.info);
}

function mergeFields(fields: ObjectFields, later: ObjectFields): ObjectFields {
  return {
    ...fields,
    ...later,
    metadata: { ...fields.metadata, ...later.metadata },
    headers: { ...fields.headers, ...later.headers },
    system: { ...fields.system, ...later.system },
    checksums: { ...fields.checksums, ...later.checksums },
  };
}

/** Drops the fields that describe how the source's bytes are stored. */
function ownFields(system: Fields): Fields {
  const { [borrowedField]: _, ...fields } = withoutEncryption(system);
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !stampFields.includes(name)));
}

async function copyObject(context: ObjectContext, request: CopyObject): Promise<PutOutcome> {
  const { source, target, conditions, encryption } = request;
  const { info } = source;
  const kind = info.kind === 'multipart' ? 'plain' : info.kind;
  const fields: ObjectFields = request.fields ?? info;
  const { deleteAtS } = fields;
  return await putObject(context, {
    container: target.container,
    name: target.name,
    body: source.inline ?? source.read(0, info.size),
    length: info.size,
    copyOf: { object: source },
    kind,
    contentType: fields.contentType ?? info.contentType,
    metadata: fields.metadata ?? noFields,
    headers: fields.headers ?? noFields,
    system: ownFields(fields.system ?? noFields),
    // A multipart checksum may be composite, which does not apply to a single-part copy.
    checksums: info.kind === 'multipart' ? noFields : (fields.checksums ?? info.checksums),
    ...(deleteAtS === undefined ? {} : { deleteAtS }),
    ...(conditions === undefined ? {} : { conditions }),
    ...(encryption === undefined ? {} : { encryption }),
  });
}
