/**
 * Completes or aborts a multipart upload.
 *
 * 1. Claim the upload as `completing` by compare-and-set. Parts that are replaced from now on keep
 *    their blobs.
 * 2. Choose the parts and write the object's row, unless the claim may have expired.
 * 3. Delete the upload's row unless it was claimed again, and then the part rows.
 *
 * A refusal reopens the upload. After an unknown outcome it stays `completing`. A repeated
 * completion then finds or writes the object. An abort supersedes any write on a single replica,
 * and leaves the blobs to garbage collection.
 *
 * The blobs stay while the upload's row exists, even if the object is deleted. After that only a
 * completion in progress can still write, and `deletion-queue.ts` waits for that completion.
 */
import { Buffer } from 'node:buffer';
import { assert, isRecent, messageOf } from '#common';
import type { RowChange } from '#quorum';
import { stopwatch } from '../blobs/body-writer.ts';
import type { ObjectContext } from '../context.ts';
import { partIvsField } from '../encryption/object-encryption.ts';
import { isRefusal, objectFailure } from '../failures.ts';
import { noFields } from '../fields.ts';
import { infoOf } from '../live-rows.ts';
import type { PutOutcome } from '../object-service.ts';
import { decodeObjectRow, type ObjectRow } from '../rows/object-row.ts';
import { held } from '../rows/object-value.ts';
import { claimLifeUs, objectRef, partRef, uploadRef } from '../rows/tables.ts';
import { orderTimeUs } from '../rows/version-block.ts';
import { supersedeCompletions } from '../supersede-completions.ts';
import { readVersions } from '../versions/find-version.ts';
import { writeRow } from '../write-row.ts';
import { chooseParts, combinedEtag } from './upload-parts.ts';
import {
  allParts,
  type Completer,
  completing,
  decodeUpload,
  encodeUpload,
  findUpload,
  getUpload,
  type PartRow,
  type UploadRow,
  uploadMissing,
} from './upload-rows.ts';
import type { CompleteUpload, Upload, UploadRef } from './upload-service.ts';

const clockSkewUsMax = 3_600_000_000;
/** The part rows have one partition key, so a batch shares one sync on each device. */
const partsAtOnce = 128;

/** An upload's ID begins with its start time. A malformed ID is newer than any version. */
function startTimeUs(uploadId: string): number {
  return /^[0-9a-f]{14}/.test(uploadId) ? Number.parseInt(uploadId.slice(0, 14), 16) : Infinity;
}

export async function completeUpload(
  context: ObjectContext,
  request: CompleteUpload,
): Promise<PutOutcome> {
  const seen = await findUpload(context, request);
  const repeated = await findCompleted(context, request, seen);
  if (repeated !== undefined) return repeated;
  // A ballot would only disturb the process that has the claim.
  checkClaimable(context, request, seen);
  const mine = { by: context.processId, atUs: context.clock.latestUs() };
  const allow = whileClaimed(context, request);
  // Once the claim has expired, another process may abort the upload and remove its parts.
  const sinceUs = context.referenceClock.heldSinceUs();
  const { upload, state: before } = await claim(context, request, mine);
  let isSent = false;
  let outcome: PutOutcome;
  let present: readonly PartRow[];
  let chosen: readonly PartRow[];
  try {
    present = await allParts(context, request.uploadId);
    chosen = chooseParts(request.parts, present, context.settings.partBytesMin);
    const added = request.onParts?.(chosen.map(({ part }) => part));
    const object = objectOf(context, upload, chosen, added?.checksums ?? noFields);
    const row = { ...object, blobs: held(object.blobs, sinceUs) };
    isSent = true;
    const isRepeat = before === 'completing';
    outcome = await writeRow(context, { ...request, allow, isRepeat }, row, Buffer.alloc(0));
  } catch (error) {
    // This attempt cannot resolve the unknown outcome of an earlier attempt.
    if (before === 'open' && (!isSent || isRefusal(error))) await reopen(context, request, mine);
    throw error;
  }
  const used = new Set(chosen.map(({ part }) => part.number));
  const unused = present.filter(({ part }) => !used.has(part.number));
  if (await end(context, request, mine)) await dropParts(context, request, present, unused);
  return outcome;
}

/** The result of an earlier completion of this upload, if its object or version still exists. */
async function findCompleted(
  context: ObjectContext,
  ref: UploadRef,
  upload: UploadRow | undefined,
): Promise<PutOutcome | undefined> {
  if (upload?.state === 'open') return undefined;
  // For an ended upload only the response depends on the result, so the search may trust the
  // clocks.
  const sinceUs = upload === undefined ? startTimeUs(ref.uploadId) - clockSkewUsMax : 0;
  const row = await findObject(context, ref, sinceUs);
  if (row === undefined) return undefined;
  if (upload !== undefined) {
    const parts = await allParts(context, ref.uploadId);
    const used = new Set(row.blobs.map(({ id }) => id));
    const unused = parts.filter(({ blobs }) => !blobs.some(({ id }) => used.has(id)));
    if (await end(context, ref, upload.claim)) await dropParts(context, ref, parts, unused);
  }
  return { info: row.info, replaced: false };
}

/** Versions from before `sinceUs` are not read: a key may have millions. */
async function findObject(
  context: ObjectContext,
  ref: UploadRef,
  sinceUs: number,
): Promise<ObjectRow | undefined> {
  const versions = await readVersions(context, ref, false);
  const { head } = versions;
  if (head?.uploadId === ref.uploadId) return decodeObjectRow(head.stored);
  for await (const row of versions.all()) {
    if (row.uploadId === ref.uploadId) return row;
    if (orderTimeUs(row.version.order) < sinceUs) break;
  }
  return undefined;
}

function objectOf(
  context: ObjectContext,
  upload: Upload,
  chosen: readonly PartRow[],
  checksums: Upload['fields']['metadata'],
): ObjectRow {
  const parts = chosen.map(({ part }) => ({
    number: part.number,
    size: part.size,
    etag: part.etag,
  }));
  const size = parts.reduce((sum, part) => sum + part.size, 0);
  const body = { size, etag: combinedEtag(parts), kind: 'multipart' as const };
  const ivs = chosen.flatMap(({ iv }) => (iv === undefined ? [] : [Buffer.from(iv, 'base64')]));
  const system =
    ivs.length === 0
      ? upload.fields.system
      : { ...upload.fields.system, [partIvsField]: Buffer.concat(ivs).toString('base64') };
  const fields = { ...upload.fields, system, checksums };
  return {
    info: { ...infoOf(upload.name, body, fields, context.clock.latestUs()), parts },
    blobs: chosen.flatMap(({ blobs }) => blobs),
    uploadId: upload.uploadId,
  };
}

/** A claim must be used within this time. The rest of `claimLifeUs` allows for clock skew. */
const claimUsedMs = 25_000;

function whileClaimed(context: ObjectContext, { name }: UploadRef): () => void {
  const tookMs = stopwatch(context.clock);
  return () => {
    if (context.sole.isActive || tookMs() <= claimUsedMs) return;
    const message = 'Completing the multipart upload timed out. Retry the request';
    throw objectFailure('version-contended', message, { facts: { object: name } });
  };
}

const sameClaim = (a: Completer | undefined, b: Completer | undefined) =>
  a?.by === b?.by && a?.atUs === b?.atUs;

/**
 * Claims the upload for this process, whose own attempts are serialized. Another process's claim is
 * respected until it expires, so that one upload never becomes two versions. Returns the previous
 * state.
 */
async function claim(context: ObjectContext, ref: UploadRef, mine: Completer): Promise<UploadRow> {
  let before: UploadRow | undefined;
  const take: RowChange = (present) => {
    before = checkClaimable(context, ref, present && decodeUpload(present));
    return encodeUpload({ ...before, state: 'completing', claim: mine });
  };
  await context.tables.update(uploadRef(ref.container, ref.name, ref.uploadId), take);
  assert(before !== undefined, 'an update has run its change');
  return before;
}

function checkClaimable(
  context: ObjectContext,
  ref: UploadRef,
  row: UploadRow | undefined,
): UploadRow {
  if (row === undefined) throw uploadMissing(ref);
  if (isClaimed(context, row)) throw completing(ref);
  return row;
}

/** Whether another process holds an unexpired claim. */
function isClaimed(context: ObjectContext, { state, claim }: UploadRow): boolean {
  if (state !== 'completing' || claim === undefined || claim.by === context.processId) return false;
  return isRecent(context.clock, claim.atUs, claimLifeUs);
}

async function reopen(context: ObjectContext, ref: UploadRef, mine: Completer): Promise<void> {
  await context.tables.update(uploadRef(ref.container, ref.name, ref.uploadId), (present) => {
    if (present === undefined) throw uploadMissing(ref);
    const { upload, claim } = decodeUpload(present);
    return claim?.by === mine.by ? encodeUpload({ upload, state: 'open' }) : 'keep';
  });
}

export async function abortUpload(context: ObjectContext, ref: UploadRef): Promise<void> {
  const seen = await getUpload(context, ref);
  const isBusy = isClaimed(context, seen);
  if (seen.state === 'completing') {
    if (!isBusy)
      await supersedeCompletions(context, objectRef(ref.container, ref.name), ref.container);
    const now = await findUpload(context, ref);
    if ((await findCompleted(context, ref, now)) !== undefined) throw uploadMissing(ref);
  }
  let isOpen = false;
  await context.tables.update(uploadRef(ref.container, ref.name, ref.uploadId), (present) => {
    if (present === undefined) throw uploadMissing(ref);
    const row = decodeUpload(present);
    isOpen = row.state === 'open';
    if (!isOpen && (isBusy || !sameClaim(row.claim, seen.claim))) throw completing(ref);
    return 'delete';
  });
  const parts = await allParts(context, ref.uploadId);
  await dropParts(context, ref, parts, isOpen ? parts : []);
}

/** Deletes a completed upload's row. False if it is missing or claimed by a later attempt. */
async function end(
  context: ObjectContext,
  ref: UploadRef,
  claim: Completer | undefined,
): Promise<boolean> {
  const at = uploadRef(ref.container, ref.name, ref.uploadId);
  const remove: RowChange = (present) =>
    present !== undefined && sameClaim(decodeUpload(present).claim, claim) ? 'delete' : 'keep';
  return (await context.tables.update(at, remove)).changed;
}

/** Deletes the part rows and the `unused` blobs. Failures are left to garbage collection. */
async function dropParts(
  context: ObjectContext,
  ref: UploadRef,
  parts: readonly PartRow[],
  unused: readonly PartRow[],
): Promise<void> {
  const blobs = unused.flatMap((part) => part.blobs);
  const { container, name, uploadId } = ref;
  context.garbage.add(objectRef(container, name), blobs, { uploadId, claim: uploadId, container });
  for (let at = 0; at < parts.length; at += partsAtOnce) {
    const batch = parts.slice(at, at + partsAtOnce);
    const outcomes = await Promise.allSettled(
      batch.map(({ part }) => context.tables.delete(partRef(ref.uploadId, part.number))),
    );
    const failed = outcomes.find((outcome) => outcome.status === 'rejected');
    if (failed !== undefined)
      context.log.info(
        { reason: messageOf(failed.reason) },
        'part rows left to garbage collection',
      );
  }
}
