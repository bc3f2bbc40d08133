/** Rewrites one version with the erasure code and on the disks that a new object would get. */
import { Failure } from '#common';
import { type BlobRef, type Code, codeOfId } from '#quorum';
import { chosenDisks, isOnDisks } from '../blobs/blob-layout.ts';
import { BlobShares, claimOf } from '../blobs/blob-shares.ts';
import { hasCode } from '../blobs/coding-policies.ts';
import { type BlobLayout, disksForLength } from '../blobs/layout-disks.ts';
import type { Container } from '../containers/container-service.ts';
import { isInternal } from '../containers/internal-container.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { findRow, replaceBlobs } from '../move-object.ts';
import type { ObjectInfo, ObjectRef } from '../object-service.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { objectRef } from '../rows/tables.ts';
import { updateObject } from '../update-object.ts';
import { noHeadroom } from '../walker/headroom.ts';

/** The code that the row's blobs lack. Coded blobs never return to replicas. */
function findMissingCode(
  { coding }: ObjectContext,
  container: Container,
  { info, blobs }: Pick<ObjectRow, 'info' | 'blobs'>,
): Code | undefined {
  if (blobs.length === 0 || isInternal(container)) return undefined;
  const code = coding.findCodeFor(container.policy, info.system);
  return code && !blobs.every((blob) => hasCode(blob, code)) ? code : undefined;
}

/** What the row's blobs should have instead, if anything. */
export function findMissingLayout(
  context: ObjectContext,
  container: Container,
  row: Pick<ObjectRow, 'info' | 'blobs'>,
): BlobLayout | undefined {
  const disks = chosenDisks(container, row.info.system);
  const code = findMissingCode(context, container, row);
  if (code !== undefined) return { code, disks };
  if (isInternal(container) || row.blobs.some(({ id }) => codeOfId(id))) return undefined;
  return row.blobs.every((blob) => isOnDisks(context.blobs, blob, disks)) ? undefined : { disks };
}

/**
 * Called for a row that has just been written, perhaps by an upload that began before a conversion.
 */
export async function queueUnlessCoded(
  context: ObjectContext,
  written: Container,
  row: Pick<ObjectRow, 'info' | 'blobs'>,
): Promise<void> {
  const container = context.cache.find(written.account, written.name) ?? written;
  const [first] = row.blobs;
  if (first === undefined || findMissingCode(context, container, row) === undefined) return;
  const { name: object, versionId = 'null' } = row.info;
  await context.recodes.addObject(container, { blobId: first.id, object, versionId });
}

/**
 * Fails `busy` while too few devices accept fragments, or have room. A shared object stays, since
 * its coded copy would free nothing.
 */
export async function recodeObject(
  context: ObjectContext,
  ref: ObjectRef,
  versionId: string,
): Promise<'rewritten' | 'shared' | 'unneeded'> {
  const row = await findRow(context, ref, versionId);
  const layout = findMissingLayout(context, ref.container, row);
  if (layout === undefined) return 'unneeded';
  const holder = { ...objectRef(ref.container, ref.name), claim: claimOf(row) };
  if (await new BlobShares(context.tables).mayHaveOthers(row.blobs, holder)) return 'shared';
  const { code, disks } = layout;
  const isDone = (blob: BlobRef) =>
    code ? hasCode(blob, code) : isOnDisks(context.blobs, blob, disks);
  const refusal = () =>
    code ? tooFewDevices(code) : noHeadroom('A copy on the other class does not fit');
  const length = Math.max(...row.blobs.map((blob) => blob.length));
  const probe = await context.blobs.open({ code, disks: disksForLength(disks, length) });
  await probe.abort();
  if (code ? codeOfId(probe.id) === undefined : !isDone({ id: probe.id, length })) throw refusal();
  let isRefused = false;
  await replaceBlobs(context, { ref, row, layout }, async (blobs) => {
    isRefused = !blobs.to.every(isDone);
    // A refusal, so that the copies are discarded at once.
    if (isRefused) throw objectFailure('condition-failed', refusal().message);
    const options = { versionId, keepModified: true, frees: true, blobs };
    await updateObject(context, ref, (present: ObjectInfo) => present, options);
  }).catch((error: unknown) => {
    throw isRefused ? refusal() : error;
  });
  return 'rewritten';
}

function tooFewDevices({ k, m }: Code): Failure {
  const message = `Too few devices accept fragments of ${k}+${m}. See \`pileus status\``;
  return new Failure('busy', 'code-unavailable', message);
}
