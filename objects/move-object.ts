/**
 * Transitions an object to the storage policy of its class. The stored bytes are copied as they
 * are, encrypted, compressed or neither. The row then switches to the copy if it still refers to
 * the original. A failure changes nothing.
 */
import { sumOf } from '#common';
import { hasLayout, layoutFor } from './blobs/blob-layout.ts';
import { uploadDeadline } from './blobs/body-writer.ts';
import { codeForLength } from './blobs/coding-policies.ts';
import { type BlobLayout, disksForLength } from './blobs/layout-disks.ts';
import { checkHandoffs, mayBeHandedOff } from './check-handoffs.ts';
import type { ObjectContext } from './context.ts';
import { discardBlobs } from './discard-replaced.ts';
import { isRefusal, objectFailure } from './failures.ts';
import { checkName, liveRow } from './live-rows.ts';
import type { ObjectFields, ObjectInfo, ObjectRef, UpdateOptions } from './object-service.ts';
import { contentOf, storedLengthOf } from './rows/blob-entries.ts';
import type { BodyBlob, ObjectRow } from './rows/object-row.ts';
import { held } from './rows/object-value.ts';
import { objectRef, uploadRef } from './rows/tables.ts';
import { type ChangedBlobs, updateObject } from './update-object.ts';
import { completing } from './uploads/upload-rows.ts';
import { discardVersion } from './versions/change-versions.ts';
import { findVersion } from './versions/find-version.ts';
import type { VersionRow } from './versions/version-rows.ts';
import { versioningOf } from './versions/versioning.ts';

export async function moveObject(
  context: ObjectContext,
  ref: ObjectRef,
  change: (present: ObjectInfo) => ObjectFields,
  options: UpdateOptions,
): Promise<ObjectInfo> {
  checkName(ref.name);
  const row = await findRow(context, ref, options.versionId);
  const { system } = change(await context.encryption.open(row.info));
  const layout = layoutFor(context, ref.container, system);
  if (!row.blobs.every((blob) => hasLayout(context.blobs, blob, layout)))
    return await replaceBlobs(context, { ref, row, layout }, (blobs) =>
      updateObject(context, ref, change, { ...options, blobs }),
    );
  await checkRewrite(context, ref, row);
  return await updateObject(context, ref, change, options);
}

/** Copies the row's blobs, lets `update` switch to the copies, and discards the originals. */
export async function replaceBlobs<T>(
  context: ObjectContext,
  { ref, row, layout }: { ref: ObjectRef; row: ObjectRow | VersionRow; layout: BlobLayout },
  update: (blobs: ChangedBlobs) => Promise<T>,
): Promise<T> {
  await checkUpload(context, ref, row);
  // The first check only saves a copy that would be refused.
  await checkRewrite(context, ref, row);
  const release = context.garbage.hold(row.blobs);
  try {
    const from = row.blobs;
    const bytes = sumOf(from.map(storedLengthOf));
    const result = await context.headroom.within(bytes, layout, () =>
      rewriteBlobs(context, from, layout, async (to) => {
        await checkRewrite(context, ref, row);
        return await update({ from, to });
      }),
    );
    if ('stored' in row) discardVersion(context, ref, row);
    else discardBlobs(context, ref, row);
    return result;
  } finally {
    release();
  }
}

export async function findRow(
  context: ObjectContext,
  ref: ObjectRef,
  versionId: string | undefined,
): Promise<ObjectRow | VersionRow> {
  if (versioningOf(ref.container) !== 'off')
    return await findVersion(context, { ...ref, versionId }, false);
  return liveRow(context, ref, await context.tables.get(objectRef(ref.container, ref.name)));
}

async function checkRewrite(context: ObjectContext, ref: ObjectRef, row: ObjectRow): Promise<void> {
  if (await mayBeHandedOff(context, ref, row)) await checkHandoffs(context, ref);
}

/** An unfinished completion may write the row again, with the blobs of its parts. */
async function checkUpload(context: ObjectContext, ref: ObjectRef, row: ObjectRow): Promise<void> {
  const { uploadId } = row;
  if (uploadId === undefined) return;
  if ((await context.tables.get(uploadRef(ref.container, ref.name, uploadId))) === undefined)
    return;
  throw completing({ ...ref, uploadId });
}

/** Rewrites every blob, so that the old and the new row share none. */
export async function rewriteBlobs<T>(
  context: ObjectContext,
  blobs: readonly BodyBlob[],
  layout: BlobLayout,
  use: (written: readonly BodyBlob[]) => Promise<T>,
): Promise<T> {
  const checkDeadline = uploadDeadline(context.clock, context.settings);
  const sinceUs = context.referenceClock.heldSinceUs();
  const written: BodyBlob[] = [];
  let release = () => {};
  let isUsed = false;
  try {
    for (const blob of blobs) {
      const step = { job: 'conversion', bytes: Math.min(2 * blob.length, rewriteBytesMax) };
      const ref = await context.memoryBudget.step(step, () => rewriteOne(context, blob, layout));
      written.push({ ...ref, soleIn: context.lossEpoch() });
    }
    checkDeadline();
    release = context.garbage.hold(written);
    isUsed = true;
    return await use(held(written, sinceUs));
  } catch (error) {
    if (!isUsed || isRefusal(error)) context.garbage.add(undefined, written, { own: true });
    throw error;
  } finally {
    release();
  }
}

/** The segments that are being coded and written. The reads take spare memory. */
const rewriteBytesMax = 4 * 1024 * 1024;

async function rewriteOne(
  { blobs }: ObjectContext,
  blob: BodyBlob,
  { code, disks }: BlobLayout,
): Promise<BodyBlob> {
  const [id, length] = [blob.id, storedLengthOf(blob)];
  const writer = await blobs.open({
    code: codeForLength(code, blob.length),
    disks: disksForLength(disks, blob.length),
    lengthHint: length,
  });
  try {
    let taken = 0;
    for await (const chunk of blobs.stream(id, 0, length, length)) {
      taken += chunk.length;
      await writer.append([chunk]);
    }
    if (taken !== length) {
      const message = 'A blob of the object is truncated. Upload the object again';
      throw objectFailure('row-malformed', message, { facts: { blob: id, length, taken } });
    }
    const ref = await writer.commit();
    return { ...contentOf(blob), id: ref.id };
  } catch (error) {
    await writer.abort();
    throw error;
  }
}
