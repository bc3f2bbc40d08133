/**
 * Object operations on rows and blobs. A put stores the body, verifies it, writes the row that
 * makes the object visible, and queues the replaced blobs for deletion. A conditional put writes
 * its row by compare-and-set.
 */

import { copyIfLent, giveBack } from '#common';
import type { WriteOptions } from '#quorum';
import { borrowedField, claimOf } from './blobs/blob-shares.ts';
import { type StoredBody, storeBody } from './blobs/body-writer.ts';
import { shareObject, whileCopying } from './blobs/copy-blobs.ts';
import { holdBlobs } from './blobs/hold-blobs.ts';
import { linkObject } from './blobs/link-object.ts';
import { shareBlobs } from './blobs/share-blobs.ts';
import { openStored } from './blobs/stored-object.ts';
import { checkConditions } from './conditions.ts';
import { type CurrentContainer, withCurrentContainer } from './containers/current-container.ts';
import { readInContainer } from './containers/read-container.ts';
import type { ObjectContext } from './context.ts';
import { deleteObject } from './delete-object.ts';
import { discardReplaced, discardUnwritten } from './discard-replaced.ts';
import { encryptBody } from './encryption/body-cipher.ts';
import { type WriteKey, withoutEncryption } from './encryption/object-encryption.ts';
import { isRefusal } from './failures.ts';
import { type Fields, noFields } from './fields.ts';
import { checkName, findLive, infoOf, isRemovedByExpiry, missing } from './live-rows.ts';
import { moveObject } from './move-object.ts';
import type {
  BlobOrigin,
  CopyObject,
  DeleteOptions,
  ObjectFields,
  ObjectInfo,
  ObjectOperations,
  ObjectRef,
  PutObject,
  PutOutcome,
  VersionChoice,
  WriteConditions,
} from './object-service.ts';
import { queueUnlessCoded } from './recoding/recode-object.ts';
import { regionsOf } from './regions/bucket-regions.ts';
import { stampFields } from './regions/stamps/stamp.ts';
import { replaceUnversioned } from './replace-unversioned.ts';
import { type ObjectRow, sameBlobs } from './rows/object-row.ts';
import { objectValue } from './rows/object-value.ts';
import { objectRef } from './rows/tables.ts';
import { updateObject } from './update-object.ts';
import { findVersion, readVersions, versionMissing } from './versions/find-version.ts';
import { putReplica, replicaOfField } from './versions/put-replica.ts';
import { putVersion, restoreVersion } from './versions/put-version.ts';
import { defaultLock, keepsLocks, lockUntilField } from './versions/version-lock.ts';
import { versioningOf } from './versions/versioning.ts';

export function createObjects(context: ObjectContext): ObjectOperations {
  return {
    put: (request) =>
      whileCopying(context, request.copyOf?.object, () => putObject(context, request)),
    get: async (ref, choice) => {
      const found = await findObject(context, ref, choice, true);
      const object = openStored(context, found.row, found.body, choice?.customerKey);
      if (found.row.blobs.length === 0) return object;
      const origin = originOf(context, found);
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
    copy: (request) => whileCopying(context, request.source, () => copyObject(context, request)),
    link: (source, target) => linkObject(context, source, target),
    lend: (request) => shareBlobs(context, request),
    hold: (request) => holdBlobs(context, request),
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

export function originOf(context: ObjectContext, { ref, row }: LiveObject): BlobOrigin {
  const claim = claimOf(row);
  return {
    row: objectRef(ref.container, ref.name),
    claim,
    blobs: row.blobs,
    openedMs: context.clock.monotonicMs(),
    isUnchanged: async () => {
      const { row: now } = await readObject(context, ref, row.info, false);
      return claimOf(now) === claim && sameBlobs(now.blobs, row.blobs);
    },
  };
}

async function putObject(context: ObjectContext, request: PutObject): Promise<PutOutcome> {
  checkName(request.name);
  const { name, conditions } = request;
  if (conditions !== undefined && regionsOf(request.container) === undefined)
    await readInContainer(context, request.container, (container) =>
      checkEarly(context, { container, name }, conditions),
    );
  const shared = request.copyOf && (await shareObject(context, request));
  const stored = shared ?? (await storeObjectBody(context, request));
  const { encryption } = shared ?? request;
  let info: ObjectInfo;
  try {
    const later = request.onBodyEnd?.({ size: stored.size, md5: stored.md5 });
    const own = withStorage(request, encryption, shared?.claim);
    const fields = later === undefined ? own : mergeFields(own, later);
    const body = { size: stored.size, etag: stored.md5, kind: request.kind ?? 'plain' };
    info = infoOf(request.name, body, fields, request.modifiedUs ?? context.clock.latestUs());
    if (encryption?.encryptsMetadata === true)
      info = context.encryption.encryptFields(info, encryption.key);
  } catch (error) {
    discardUnwritten(context, objectRef(request.container, name), stored.blobs, shared?.claim);
    giveBack(stored.inline);
    throw error;
  }
  const row: ObjectRow = { info, blobs: stored.blobs };
  try {
    // The blobs have their space. Refusing their row would leave them to garbage collection.
    const write = stored.blobs.length > 0 ? { ...request, frees: true } : request;
    return await writeRow(context, write, row, stored.inline);
  } finally {
    giveBack(stored.inline);
  }
}

function withStorage(
  request: PutObject,
  key: WriteKey | undefined,
  claim: string | undefined,
): ObjectFields {
  if (key === undefined && claim === undefined) return request;
  const borrowed = claim === undefined ? {} : { [borrowedField]: claim };
  return { ...request, system: { ...request.system, ...key?.fields, ...borrowed } };
}

async function storeObjectBody(context: ObjectContext, request: PutObject): Promise<StoredBody> {
  const { encryption } = request;
  const discard = (blobs: StoredBody['blobs']) =>
    context.garbage.add(undefined, blobs, { own: true });
  const code = context.coding.codeFor(request.container.policy, request.system);
  const body = encryption === undefined ? request.body : encryptBody(encryption, request.body);
  const isPlain = encryption === undefined && code === undefined;
  const storable = isPlain ? request : { ...request, body, code };
  return await storeBody(context, context.settings, storable, discard);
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

export interface RowWriteRequest extends ObjectRef, WriteOptions, Pick<DeleteOptions, 'ifCurrent'> {
  readonly conditions?: WriteConditions;
  /** An earlier completion of the same upload may have taken effect. */
  readonly isRepeat?: boolean;
}

/** Makes the object visible. Only a definite refusal discards its blobs. */
export function writeRow(
  context: ObjectContext,
  request: RowWriteRequest,
  row: ObjectRow,
  inline: Buffer,
): Promise<PutOutcome> {
  const { container, conditions } = request;
  if (conditions === undefined || regionsOf(container) === undefined)
    return writeRowLocally(context, request, row, inline);
  return context.regions.of(container).propose({
    ...request,
    conditions,
    row: withDefaultLock(context, container, row),
    inline: copyIfLent(inline),
  });
}

/** Every new version without a retention of its own gets its container's default retention. */
function withDefaultLock(
  { clock }: ObjectContext,
  container: ObjectRef['container'],
  row: ObjectRow,
): ObjectRow {
  const { info } = row;
  if (!keepsLocks(container.system) || lockUntilField in info.system) return row;
  return {
    ...row,
    info: { ...info, system: { ...info.system, ...defaultLock(container, clock) } },
  };
}

/** Like `writeRow`, without involving the bucket's home region. */
export async function writeRowLocally(
  context: ObjectContext,
  request: RowWriteRequest,
  row: ObjectRow,
  inline: Buffer,
): Promise<PutOutcome> {
  // Until its outcome is known, the put may be retried and win over a later write.
  const release = context.garbage.hold(row.blobs);
  try {
    const target = { container: request.container, followsName: row.uploadId === undefined };
    const outcome = await withCurrentContainer(context, target, (present) => {
      const now = { ...request, ...present };
      return context.cache.writing(now.container, () =>
        versioningOf(now.container) === 'off'
          ? writeOnly(context, now, row, inline)
          : (replicaOfField in row.info.system ? putReplica : putVersion)(
              context,
              now,
              withDefaultLock(context, now.container, row),
              inline,
            ),
      );
    });
    const { blobs } = row;
    if (blobs.length > 0)
      await queueUnlessCoded(context, request.container, { info: outcome.info, blobs });
    return outcome;
  } catch (error) {
    const ref = objectRef(request.container, request.name);
    if (isRefusal(error) && row.uploadId === undefined)
      discardUnwritten(context, ref, row.blobs, row.info.system[borrowedField]);
    throw error;
  } finally {
    release();
  }
}

type RowWrite = RowWriteRequest & CurrentContainer;

/** Writes the single row of an unversioned object. */
async function writeOnly(
  context: ObjectContext,
  request: RowWrite,
  row: ObjectRow,
  inline: Buffer,
): Promise<PutOutcome> {
  const ref = objectRef(request.container, request.name);
  const value = objectValue(row, inline);
  // A completion uses compare-and-set, so that another process can supersede a failed one whatever
  // its clock shows.
  const isConditional =
    request.conditions !== undefined || (row.uploadId !== undefined && !context.sole.isActive);
  const write = isConditional ? { ...request, isConditional } : request;
  const { previous } = await replaceUnversioned(context, write, ref, (live) => {
    if (request.conditions !== undefined) checkConditions(request.conditions, live?.info);
    return value;
  });
  return { info: row.info, replaced: discardReplaced(context, ref, previous, row) };
}

/** Drops the fields that describe how the source's bytes are stored. */
function ownFields(system: Fields): Fields {
  const { [borrowedField]: _, ...fields } = withoutEncryption(system);
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !stampFields.includes(name)));
}

async function copyObject(context: ObjectContext, request: CopyObject): Promise<PutOutcome> {
  const { source, target, conditions, mode, encryption } = request;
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
    ...(mode === undefined ? {} : { mode }),
    ...(encryption === undefined ? {} : { encryption }),
  });
}
