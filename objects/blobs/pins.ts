/** A pin is an object that keeps the blobs of others for a reader that names them by their IDs. */
import { type BlobRef, codeOfId } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { encryptionField } from '../encryption/object-encryption.ts';
import type { ShareBlobs } from '../object-service.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { lendObject } from './lend-object.ts';

export async function holdBlobs(
  context: ObjectContext,
  request: ShareBlobs,
): Promise<readonly BlobRef[] | undefined> {
  const pin = await lendObject(context, request, isPlain);
  return pin?.blobs.map(({ id, length }) => ({ id, length }));
}

/** Direct readers support neither encrypted nor erasure-coded blobs. */
const isPlain = ({ info, blobs }: ObjectRow): boolean =>
  !(encryptionField in info.system) && blobs.every(({ id }) => codeOfId(id) === undefined);
