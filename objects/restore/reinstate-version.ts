/**
 * Makes an old version current again, as a new version. The two share their blobs by the steps of
 * `blobs/share-blobs.ts`, so the parts, the ETag and the ciphertext stay as they are.
 */
import { Buffer } from 'node:buffer';
import { sumOf } from '#common';
import { layoutFor } from '../blobs/blob-layout.ts';
import { borrowedField } from '../blobs/blob-shares.ts';
import { originOf, shareBlobs } from '../blobs/share-blobs.ts';
import { withoutBlockedGrants } from '../containers/public-access.ts';
import type { ObjectContext } from '../context.ts';
import type { Fields } from '../fields.ts';
import { originField } from '../import/origin.ts';
import { rewriteBlobs } from '../move-object.ts';
import type { ObjectRef, PutOutcome } from '../object-service.ts';
import { stampFields } from '../regions/stamps/stamp.ts';
import { storedLengthOf } from '../rows/blob-entries.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import { receiptPrefix } from '../rows/s3-fields.ts';
import { findVersion } from '../versions/find-version.ts';
import { replicaField } from '../versions/put-replica.ts';
import { lockFields } from '../versions/version-lock.ts';
import { writeRowLocally } from '../write-row.ts';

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
  const system = withoutBlockedGrants(container, lastingFields(lasting.system));
  const describe = () => ({ ...lasting, system, modifiedUs: context.clock.latestUs() });
  const target = { container, name, ifCurrent };
  const write = (blobs: readonly BodyBlob[]) =>
    writeRowLocally(context, target, { info: describe(), blobs }, Buffer.from(row.body ?? []));
  if (row.blobs.length === 0) return await write([]);
  return await shareBlobs(context, target, {
    sources: [originOf(context, { container, name }, row)],
    describe,
    otherwise: () => {
      const layout = layoutFor(context, container, system);
      const bytes = sumOf(row.blobs.map(storedLengthOf));
      return context.headroom.within(bytes, layout, () =>
        rewriteBlobs(context, row.blobs, layout, write),
      );
    },
  });
}
