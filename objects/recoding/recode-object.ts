/** Rewrites one version with the erasure code that a new object would get. */
import { Failure } from '#common';
import { type Code, codeOfId } from '#quorum';
import { BlobShares, claimOf } from '../blobs/blob-shares.ts';
import { hasCode } from '../blobs/coding-policies.ts';
import type { Container } from '../containers/container-service.ts';
import { isInternal } from '../containers/internal-container.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { findRow, replaceBlobs } from '../move-object.ts';
import type { ObjectInfo, ObjectRef } from '../object-service.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { objectRef } from '../rows/tables.ts';
import { updateObject } from '../update-object.ts';

/** The code that the row's blobs lack. Coded blobs never return to replicas. */
export function findMissingCode(
  { coding }: ObjectContext,
  container: Container,
  { info, blobs }: Pick<ObjectRow, 'info' | 'blobs'>,
): Code | undefined {
  if (blobs.length === 0 || isInternal(container)) return undefined;
  const code = coding.findCodeFor(container.policy, info.system);
  return code && !blobs.every((blob) => hasCode(blob, code)) ? code : undefined;
}

/** For a row that has just been written, perhaps by an upload that began before a conversion. */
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
  const code = findMissingCode(context, ref.container, row);
  if (code === undefined) return 'unneeded';
  const holder = { ...objectRef(ref.container, ref.name), claim: claimOf(row) };
  if (await new BlobShares(context.tables).mayHaveOthers(row.blobs, holder)) return 'shared';
  const probe = await context.blobs.open({ code });
  await probe.abort();
  if (codeOfId(probe.id) === undefined) throw tooFewDevices(code);
  let isCoded = true;
  await replaceBlobs(context, { ref, row, code }, async (blobs) => {
    isCoded = blobs.to.every((blob) => hasCode(blob, code));
    // A refusal, so that the copies are discarded at once.
    if (!isCoded) throw objectFailure('condition-failed', tooFewDevices(code).message);
    const options = { versionId, keepModified: true, frees: true, blobs };
    await updateObject(context, ref, (present: ObjectInfo) => present, options);
  }).catch((error: unknown) => {
    throw isCoded ? error : tooFewDevices(code);
  });
  return 'rewritten';
}

function tooFewDevices({ k, m }: Code): Failure {
  const message = `Too few devices accept fragments of ${k}+${m}. See \`pileus status\``;
  return new Failure('busy', 'code-unavailable', message);
}
