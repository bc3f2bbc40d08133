/** The rows for multipart uploads, and for ranges of the objects that they make. */
import { bodyOf, seededUnitRandom } from '../bodies.ts';
import { textsOf } from '../scale/stores/s3-requests.ts';
import type { Call } from './client.ts';
import { each } from './object-rows.ts';
import {
  type Feature,
  type Given,
  kib,
  mib,
  repeated,
  requestsFor,
  type StoredObject,
  type Trial,
} from './trial.ts';

/** The least that S3 allows. */
const partBytes = 5 * mib;
const random = seededUnitRandom(1);

/** Returns the path with the query that names the upload. */
async function begin(trial: Trial, path: string): Promise<string> {
  const [id = ''] = textsOf((await trial.do('POST', `${path}?uploads=`)).text, 'UploadId');
  return `${path}?uploadId=${encodeURIComponent(id)}`;
}

export const partsOf = (body: Buffer): Buffer[] =>
  repeated(Math.ceil(body.length / partBytes), (at) =>
    body.subarray(at * partBytes, (at + 1) * partBytes),
  );

/** Uploads the parts, and returns the request that completes the object. */
async function uploadParts(trial: Trial, { path, body: whole }: StoredObject): Promise<Call> {
  const upload = await begin(trial, path);
  let parts = '';
  for (const [at, body] of partsOf(whole).entries()) {
    const { etag } = await trial.do('PUT', `${upload}&partNumber=${at + 1}`, { body });
    parts += `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`;
  }
  const body = `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`;
  return trial.s3('POST', upload, { body, has: ['</ETag>', 1] });
}

/** An object of several parts, which holds at least two ranges of `rangeBytes`. */
export function largeObject(trial: Trial, rangeBytes: number): Promise<StoredObject> {
  const bytes = Math.max(4 * partBytes, 2 * rangeBytes);
  return trial.once(`large ${bytes}`, async () => {
    const path = `${await trial.bucket()}/large-${bytes}`;
    const object = { path, body: bodyOf(path, bytes) };
    await trial.client.send(await uploadParts(trial, object));
    return object;
  });
}

export function randomRange({ body }: StoredObject, bytes: number): Given {
  const from = Math.floor(random() * (body.length - bytes));
  const headers = { range: `bytes=${from}-${from + bytes - 1}` };
  return { headers, status: [206], content: body.subarray(from, from + bytes) };
}

/** A round of parts of one upload. */
const parts = (
  name: string,
  partOf: (trial: Trial, size: number) => Promise<(part: StoredObject) => Given>,
): Feature => ({
  name,
  prepare: async (trial, size, clients) => {
    const [given, all] = [
      await partOf(trial, size),
      await trial.name(requestsFor(size, clients), size),
    ];
    const upload = await begin(trial, all[0]?.path ?? '');
    const calls = all.map((part, at) =>
      trial.s3('PUT', `${upload}&partNumber=${at + 1}`, given(part)),
    );
    const after = trial.s3('GET', upload, { has: ['<PartNumber>', Math.min(1000, all.length)] });
    return trial.round(calls, { after });
  },
});

export const uploadRows: readonly Feature[] = [
  each('CreateMultipartUpload', (trial, { path }) =>
    trial.s3('POST', `${path}?uploads=`, { has: ['<UploadId>', 1] }),
  ),
  each('AbortMultipartUpload', async (trial, { path }) =>
    trial.s3('DELETE', await begin(trial, path)),
  ),
  parts('UploadPart {size}', async () => ({ body }) => ({ body, header: 'etag' })),
  parts('UploadPartCopy {size}', async (trial, size) => {
    const source = await largeObject(trial, size);
    return () => {
      const range = randomRange(source, size).headers?.range ?? '';
      return { headers: { 'x-amz-copy-source': source.path, 'x-amz-copy-source-range': range } };
    };
  }),
  {
    name: 'CompleteMultipartUpload of {count} parts',
    values: () => [2, 8],
    clients: 1,
    prepare: async (trial, count) => {
      const objects = await trial.name(count > 2 ? 1 : 4, (count - 1) * partBytes + kib);
      const calls = await Promise.all(objects.map((object) => uploadParts(trial, object)));
      const [first] = objects;
      return trial.round(calls, {
        after: first && trial.s3('GET', first.path, { content: first.body }),
      });
    },
  },
  {
    name: 'GET of a range of {size}',
    prepare: async (trial, size, clients) => {
      const object = await largeObject(trial, size);
      const range = () => trial.s3('GET', object.path, randomRange(object, size));
      return trial.round(repeated(requestsFor(size, clients), range));
    },
  },
];
