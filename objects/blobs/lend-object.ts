/** Creates an object from the blobs of other objects: the data of an image, or a pin. */
import { isFailure } from '#common';
import { type BlobRef, codeOfId } from '#quorum';
import { makeInternal } from '../containers/change-container.ts';
import type { ObjectContext } from '../context.ts';
import { encryptionField, encryptionFields } from '../encryption/object-encryption.ts';
import { infoOf } from '../live-rows.ts';
import { findRow } from '../move-object.ts';
import type { BlobOrigin, ObjectInfo, ShareBlobs } from '../object-service.ts';
import { isCompressed } from '../rows/blob-entries.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { versioningOf } from '../versions/versioning.ts';
import { originOf, shareBlobs } from './share-blobs.ts';

/** Undefined if the caller must copy the bytes, as for a source that `accepts` refuses. */
export async function lendObject(
  context: ObjectContext,
  request: ShareBlobs,
  accepts: (source: ObjectRow) => boolean = () => true,
): Promise<ObjectRow | undefined> {
  const { target } = request;
  const [rows, sources]: [ObjectRow[], BlobOrigin[]] = [[], []];
  for (const ref of request.sources) {
    const row = await findRow(context, ref, undefined);
    if (!isLendable(row) || !accepts(row)) return undefined;
    if (ref.etag !== undefined && ref.etag !== row.info.etag) return undefined;
    rows.push(row);
    sources.push(originOf(context, ref, row));
  }
  const info = joinedInfo(target.name, rows, context.clock.latestUs());
  if (info === undefined || versioningOf(target.container) !== 'off') return undefined;
  try {
    const otherwise = (cause: unknown) => Promise.reject(cause);
    await shareBlobs(context, target, { sources, frees: true, describe: () => info, otherwise });
  } catch (error) {
    // The list of blobs, or of their holders, does not fit in one row.
    if (isFailure(error) && error.code === 'row-too-large') return undefined;
    throw error;
  }
  return { info, blobs: rows.flatMap(({ blobs }) => blobs) };
}

/** Direct readers support no encrypted, erasure-coded or compressed blobs. */
export async function createPin(
  context: ObjectContext,
  { sources, target }: ShareBlobs,
): Promise<readonly BlobRef[] | undefined> {
  await makeInternal(context, target.container);
  const isPlain = ({ info, blobs }: ObjectRow) =>
    !(encryptionField in info.system) &&
    blobs.every((blob) => codeOfId(blob.id) === undefined && !isCompressed(blob));
  const pin = await lendObject(context, { sources, target: { ...target, isOwner: true } }, isPlain);
  return pin?.blobs.map(({ id, length }) => ({ id, length }));
}

function isLendable({ info, blobs }: ObjectRow): boolean {
  const isPlain = info.kind === 'plain' || info.kind === 'multipart';
  return isPlain && blobs.length > 0 && info.system[encryptionField] !== 'SSE-C';
}

/** Undefined for several sources of which any is encrypted, since each has its own key. */
function joinedInfo(name: string, rows: ObjectRow[], nowUs: number): ObjectInfo | undefined {
  const [first] = rows;
  if (first === undefined) return undefined;
  if (rows.length === 1) {
    const { size, etag, parts, system, kind } = first.info;
    const keys = Object.entries(system).filter(([field]) => encryptionFields.includes(field));
    const info = infoOf(name, { size, etag, kind }, { system: Object.fromEntries(keys) }, nowUs);
    return parts === undefined ? info : { ...info, parts };
  }
  if (rows.some(({ info }) => encryptionField in info.system)) return undefined;
  const size = rows.reduce((sum, { info }) => sum + info.size, 0);
  // The MD5 of the concatenation is unknown, and no caller uses it.
  return infoOf(name, { size, etag: '0'.repeat(32), kind: 'plain' }, {}, nowUs);
}
