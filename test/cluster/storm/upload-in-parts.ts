/** S3 multipart uploads and Swift static large objects. */
import type { Random } from '#common';
import type { S3ClientResponse } from '../../support/s3-client.ts';
import { bodyOf } from './labelled-body.ts';
import type { ObjectModel } from './object-model.ts';
import type { Dialect, StormClient } from './storm-client.ts';

/** S3's minimum size for every part but the last. */
const partBytesMin = 5 * 1024 * 1024;

export interface Upload {
  readonly dialect: Dialect;
  readonly random: Random;
  readonly client: StormClient;
  readonly known: ObjectModel;
  readonly write: number;
}

/** Undefined if the upload failed before its final request. */
export function putInParts(upload: Upload): Promise<S3ClientResponse | undefined> {
  return upload.dialect === 's3' ? putMultipart(upload) : putStaticLarge(upload);
}

async function putMultipart({
  client,
  known,
  write,
  random,
}: Upload): Promise<S3ClientResponse | undefined> {
  const path = `/s3/${known.name}`;
  const begun = await client.request('s3', 'multipart begin', {
    method: 'POST',
    path: `${path}?uploads`,
  });
  const id = /<UploadId>([^<]+)</.exec(begun.body.toString())?.[1];
  if (id === undefined) return undefined;
  // Most uploads have one part, because two need 5 MiB.
  const lengths = random.below(6) === 0 ? [partBytesMin, 100_000] : [100_000];
  const body = bodyOf(
    known.name,
    write,
    lengths.reduce((a, b) => a + b),
  );
  const parts: string[] = [];
  let from = 0;
  for (const [at, length] of lengths.entries()) {
    const { status, headers } = await client.request('s3', 'multipart part', {
      method: 'PUT',
      path: `${path}?partNumber=${at + 1}&uploadId=${id}`,
      body: body.subarray(from, from + length),
    });
    if (status !== 200) return undefined;
    parts.push(`<Part><PartNumber>${at + 1}</PartNumber><ETag>${headers.etag}</ETag></Part>`);
    from += length;
  }
  known.begin(write, body.length);
  const answer = await client.request('s3', 'multipart complete', {
    method: 'POST',
    path: `${path}?uploadId=${id}`,
    body: `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`,
  });
  // S3 may report an error in the body of a 200 response.
  return answer.body.includes('<Error>') ? { ...answer, status: 500 } : answer;
}

async function putStaticLarge({
  client,
  known,
  write,
}: Upload): Promise<S3ClientResponse | undefined> {
  const lengths = [40_000, 30_000];
  const body = bodyOf(known.name, write, 70_000);
  const manifest: { path: string; size_bytes: number }[] = [];
  let from = 0;
  for (const [at, length] of lengths.entries()) {
    const path = `/parts/${known.name}/${write}/${at}`;
    const piece = body.subarray(from, from + length);
    const { status } = await client.request('swift', 'segment', {
      method: 'PUT',
      path,
      body: piece,
    });
    if (status !== 201) return undefined;
    manifest.push({ path, size_bytes: length });
    from += length;
  }
  known.begin(write, body.length);
  return client.request('swift', 'manifest', {
    method: 'PUT',
    path: `/swift/${known.name}?multipart-manifest=put`,
    body: JSON.stringify(manifest),
  });
}
