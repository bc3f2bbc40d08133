/** Stores the bytes from another region, under this region's storage policy and data keys. */
import { Buffer } from 'node:buffer';
import {
  type Container,
  type Fields,
  type ObjectContext,
  type ObjectInfo,
  storageClassField,
} from '#objects';
import {
  type BodyBlob,
  codeForLength,
  decodeObjectRow,
  deferredFailure,
  disksForLength,
  encryptionField,
  held,
  infoOf,
  layoutFor,
  listAll,
  mayCompress,
  type ObjectRow,
  objectValue,
  putCompressed,
} from '#objects/for-replicator';
import { noVersion } from '#wire';
import type { OfferContent, Piece } from '../bucket-calls.ts';
import { transfers } from './held-rows.ts';

export interface ReceivedBytes extends Pick<ObjectRow, 'blobs' | 'uploadId'> {
  readonly body: Buffer;
}

const noBytes = Buffer.alloc(0);
const piecesOf = ({ id }: Container, transfer: string) => ({
  ...transfers,
  prefix: `${id}/${transfer}/`,
});

export async function receiveFields(
  { encryption }: ObjectContext,
  name: string,
  meta: Buffer,
): Promise<ObjectRow> {
  const row = decodeObjectRow({ sort: name, meta, version: noVersion, bytes: 0, bodyLength: 0 });
  return { ...row, info: { ...row.info, system: await encryption.wrap(row.info.system) } };
}

/** Undefined if the content has no bytes. */
export async function receiveBytes(
  context: ObjectContext,
  container: Container,
  { body, transfer, info }: Partial<OfferContent> & { readonly info: ObjectInfo },
): Promise<ReceivedBytes | undefined> {
  // The rows of a transfer's pieces expire, and a repeated piece replaces its row.
  const sinceUs = context.referenceClock.heldSinceUs();
  const blobs: BodyBlob[] = [];
  if (transfer !== undefined)
    for await (const row of listAll(context.tables, piecesOf(container, transfer)))
      blobs.push(...decodeObjectRow(row).blobs);
  else if (body === undefined) return undefined;
  else if (body.length === info.size && body.length <= context.settings.inlineBytesMax)
    return { blobs, body };
  else {
    const compresses =
      !(encryptionField in info.system) && mayCompress(context, { container, name: info.name });
    blobs.push(
      await storeBlob(context, container, { system: info.system, bytes: body, compresses }),
    );
  }
  if (blobs.reduce((sum, { length }) => sum + length, 0) !== info.size)
    throw deferredFailure(`Object ${info.name} has not arrived whole. It will be sent again`);
  return { blobs: held(blobs, sinceUs), body: noBytes };
}

async function storeBlob(
  { blobs, coding, lossEpoch }: ObjectContext,
  container: Container,
  { system, bytes, compresses }: { system: Fields; bytes: Buffer; compresses: boolean },
): Promise<BodyBlob> {
  const layout = layoutFor({ coding }, container, system);
  const code = codeForLength(layout.code, bytes.length);
  const disks = disksForLength(layout.disks, bytes.length);
  const storing = compresses
    ? putCompressed(blobs, [bytes], { code, disks })
    : blobs.put([bytes], { code, disks });
  return { ...(await storing), soleIn: lossEpoch() };
}

/** Each piece is a blob with its own row, so a transfer can resume on any member. */
export async function stagePiece(
  context: ObjectContext,
  container: Container,
  piece: Piece,
): Promise<void> {
  const { transfer, index, storageClass, bytes } = piece;
  const system = storageClass === undefined ? {} : { [storageClassField]: storageClass };
  const sinceUs = context.referenceClock.heldSinceUs();
  const compresses = piece.compresses === true && mayCompress(context, { container, name: '' });
  const blobs = held([await storeBlob(context, container, { system, bytes, compresses })], sinceUs);
  const sort = piecesOf(container, transfer).prefix + String(index).padStart(6, '0');
  const info = infoOf(sort, { size: bytes.length, etag: '0'.repeat(32), kind: 'plain' }, {}, 0);
  await context.tables.put({ ...transfers, sort }, objectValue({ info, blobs }, noBytes));
}

export async function stagedPieces(
  { tables }: ObjectContext,
  container: Container,
  transfer: string,
): Promise<number[]> {
  const indexes: number[] = [];
  for await (const { sort } of listAll(tables, piecesOf(container, transfer)))
    indexes.push(Number(sort.slice(-6)));
  return indexes;
}

export async function endTransfer(
  { tables }: ObjectContext,
  container: Container,
  transfer: string | undefined,
): Promise<void> {
  if (transfer === undefined) return;
  for await (const { sort } of listAll(tables, piecesOf(container, transfer)))
    await tables.delete({ ...transfers, sort });
}
