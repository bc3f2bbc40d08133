/** The rows of multipart uploads and their parts (docs/formats/object-row.md). */
import type { RowValue, StoredRow } from '#quorum';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import type { Fields } from '../fields.ts';
import { isCompressed } from '../rows/blob-entries.ts';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { type BodyBlob, soleInOf } from '../rows/object-row.ts';
import { heldSince } from '../rows/object-value.ts';
import { partTable, uploadRef } from '../rows/tables.ts';
import { compressedPartVersion, partBlobs } from './part-blobs.ts';
import type { Upload, UploadedPart, UploadRef } from './upload-service.ts';

export const partNumberMax = 10_000;

export type UploadState = 'open' | 'completing';

/** The process that is completing an upload. Two processes at once would write the object twice. */
export interface Completer {
  readonly by: string;
  readonly atUs: number;
}

export interface UploadRow {
  readonly upload: Upload;
  readonly state: UploadState;
  readonly claim?: Completer;
}

export interface PartRow {
  readonly part: UploadedPart;
  readonly blobs: readonly BodyBlob[];
  /** The IV of an encrypted part, in base64. */
  readonly iv?: string;
}

export function uploadMissing(ref: UploadRef): Error {
  const message = 'Multipart upload not found. Check its ID, or start a new upload';
  return objectFailure('upload-missing', message, {
    facts: { container: ref.container.name, object: ref.name, upload: ref.uploadId },
  });
}

export function completing(ref: UploadRef): Error {
  const message = 'The multipart upload is being completed. Retry later';
  return objectFailure('upload-completing', message, { facts: { upload: ref.uploadId } });
}

export function decodeUpload(row: StoredRow): UploadRow {
  const values = new JsonRow('u', row.meta);
  const cut = row.sort.lastIndexOf('\0');
  return {
    upload: {
      name: row.sort.slice(0, cut),
      uploadId: row.sort.slice(cut + 1),
      startedUs: values.number('startedUs'),
      fields: {
        contentType: values.text('contentType'),
        metadata: values.fields('metadata'),
        headers: values.fields('headers'),
        system: values.fields('system'),
      },
    },
    state: values.text('state') === 'open' ? 'open' : 'completing',
    ...claimOf(values.fields('claim')),
  };
}

function claimOf({ by, atUs }: Fields): { readonly claim?: Completer } {
  return by === undefined ? {} : { claim: { by, atUs: Number(atUs) } };
}

export function encodeUpload({ upload, state, claim }: UploadRow): RowValue {
  return jsonRowValue('u', {
    startedUs: upload.startedUs,
    ...upload.fields,
    state,
    ...(claim === undefined ? {} : { claim: { by: claim.by, atUs: String(claim.atUs) } }),
  });
}

export function decodePart(row: StoredRow): PartRow {
  const values = new JsonRow('p', row.meta, compressedPartVersion);
  return {
    part: {
      number: Number(row.sort),
      size: values.number('size'),
      etag: values.text('etag'),
      modifiedUs: values.number('modifiedUs'),
      checksums: values.fields('checksums'),
    },
    blobs: partBlobs(row.meta),
    ...values.fields('encryption'),
  };
}

export function encodePart({ part, blobs, iv }: PartRow): RowValue {
  const { size, etag, modifiedUs, checksums } = part;
  const pairs = blobs.map((blob) => [blob.id, blob.length]);
  const encryption = iv === undefined ? {} : { encryption: { iv } };
  const soleIn = soleInOf(blobs) || undefined;
  const fields = { size, etag, modifiedUs, checksums, blobs: pairs, soleIn, ...encryption };
  const stored = blobs.filter(isCompressed).map((blob) => [blob.id, blob.storedLength]);
  const value =
    stored.length === 0
      ? jsonRowValue('p', fields, size)
      : jsonRowValue('p', { ...fields, stored }, size, compressedPartVersion);
  return { ...value, heldSinceUs: heldSince(blobs) };
}

const uploadIdForm = /^[0-9a-f]{32}$/;

export async function findUpload(
  context: ObjectContext,
  ref: UploadRef,
): Promise<UploadRow | undefined> {
  if (!uploadIdForm.test(ref.uploadId)) return undefined;
  const row = await context.tables.get(uploadRef(ref.container, ref.name, ref.uploadId));
  return row && decodeUpload(row);
}

export async function getUpload(context: ObjectContext, ref: UploadRef): Promise<UploadRow> {
  const upload = await findUpload(context, ref);
  if (upload === undefined) throw uploadMissing(ref);
  return upload;
}

export async function allParts(
  context: ObjectContext,
  uploadId: string,
): Promise<readonly PartRow[]> {
  const page = await context.tables.list({
    table: partTable,
    partition: uploadId,
    limit: partNumberMax,
  });
  return page.entries.flatMap(({ row }) => (row === undefined ? [] : [decodePart(row)]));
}
