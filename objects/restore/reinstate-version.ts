/**
 * Makes an old version current again, as a new version. The two share their blobs by the steps of
 * `blobs/blob-shares.ts`, so the parts, the ETag and the ciphertext stay as they are.
 */
import { Buffer } from 'node:buffer';
import { borrowedField, linkClaim, newCopyClaim } from '../blobs/blob-shares.ts';
import { borrow } from '../blobs/copy-blobs.ts';
import type { ObjectContext } from '../context.ts';
import { discardUnwritten } from '../discard-replaced.ts';
import type { Fields } from '../fields.ts';
import { originField } from '../import/origin.ts';
import { rewriteBlobs } from '../move-object.ts';
import type { ObjectRef, PutOutcome } from '../object-service.ts';
import { originOf, writeRowLocally } from '../objects.ts';
import { stampFields } from '../regions/stamps/stamp.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import { receiptPrefix } from '../rows/s3-fields.ts';
import { objectRef } from '../rows/tables.ts';
import { findVersion } from '../versions/find-version.ts';
import { replicaField } from '../versions/put-replica.ts';
import { lockFields } from '../versions/version-lock.ts';

interface Reinstatement extends ObjectRef {
  readonly versionId: string;
  /** As in `DeleteOptions`. */
  readonly ifCurrent: string;
}

const ofOneVersion = [borrowedField, originField, replicaField, ...stampFields, ...lockFields];

/** The system fields that describe the object, and not one of its versions. */
export const lastingFields = (system: Fields): Fields =>
  Object.fromEntries(
    Object.entries(system).filter(
      ([name]) => !ofOneVersion.includes(name) && !name.startsWith(receiptPrefix),
    ),
  );

export async function reinstateVersion(
  context: ObjectContext,
  request: Reinstatement,
): Promise<PutOutcome> {
  const { container, name, ifCurrent } = request;
  const row = await findVersion(context, request, true);
  const { versionId: _, deleteAtS: __, ...lasting } = row.info;
  const write = (blobs: readonly BodyBlob[], own?: Fields) => {
    const system = { ...lastingFields(lasting.system), ...own };
    const info = { ...lasting, system, modifiedUs: context.clock.latestUs() };
    const inline = Buffer.from(row.body ?? []);
    return writeRowLocally(context, { container, name, ifCurrent }, { info, blobs }, inline);
  };
  if (row.blobs.length === 0) return await write([]);
  const origin = originOf(context, { ref: request, row, body: undefined });
  const release = context.reads.begin(origin.blobs, origin.openedMs);
  try {
    if (origin.claim !== linkClaim) {
      const copy = { ...objectRef(container, name), claim: newCopyClaim(context.random) };
      const shared = await borrow(context, origin, origin.blobs, copy);
      if (shared !== undefined) return await write(shared, { [borrowedField]: copy.claim });
      discardUnwritten(context, copy, origin.blobs, copy.claim);
    }
    const code = context.coding.codeFor(container.policy, lasting.system);
    return await rewriteBlobs(context, row.blobs, code, write);
  } finally {
    release();
  }
}
