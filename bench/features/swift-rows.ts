/** The rows for Swift. A store without it gets the S3 request that has the same effect. */
import type { HttpRequest } from '../dialect.ts';
import { bulkDeletion, deleteObjects, list, listing } from './bucket-rows.ts';
import type { Call } from './client.ts';
import {
  changeMetadata,
  changing,
  copy,
  copying,
  deleting,
  each,
  get,
  head,
  put,
  reading,
  remove,
  writing,
} from './object-rows.ts';
import { openStackCall } from './openstack-rows.ts';
import {
  type Feature,
  type Given,
  repeated,
  requestsFor,
  type StoredObject,
  type Trial,
} from './trial.ts';
import { largeObject, partsOf, randomRange } from './upload-rows.ts';

type Request = readonly [method: HttpRequest['method'], path: string, given?: Given];

const swift =
  <T>(requestOf: (subject: T) => Request, s3: (trial: Trial, subject: T) => Call | Promise<Call>) =>
  async (trial: Trial, subject: T): Promise<Call> =>
    trial.store.pileus
      ? openStackCall(trial, 'object-store', ...requestOf(subject))
      : s3(trial, subject);

/** Makes a static large object with the content of a multipart one, and returns its path. */
function segmented(trial: Trial, { path, body }: StoredObject): Promise<string> {
  return trial.once(`segmented ${path}`, async () => {
    const segments = await trial.put(
      partsOf(body).map((body, at) => ({ path: `${path}-${at}`, body })),
    );
    const manifest = JSON.stringify(segments.map(({ path }) => ({ path })));
    const target = `${path}-whole?multipart-manifest=put`;
    await trial.client.send(
      await openStackCall(trial, 'object-store', 'PUT', target, { body: manifest }),
    );
    return `${path}-whole`;
  });
}

export const swiftRows: readonly Feature[] = [
  each(
    'Swift: PUT {size}',
    swift(({ path, body }) => ['PUT', path, { body }], put()),
    writing,
  ),
  each(
    'Swift: GET {size}',
    swift(({ path, body }) => ['GET', path, { content: body }], get()),
    reading,
  ),
  each(
    'Swift: HEAD {size}',
    swift(({ path }) => ['HEAD', path, { header: 'etag' }], head),
    reading,
  ),
  each(
    'Swift: DELETE {size}',
    swift(({ path }) => ['DELETE', path], remove),
    deleting,
  ),
  each(
    'Swift: POST {size}',
    swift(
      ({ path }) => ['POST', path, { headers: { 'x-object-meta-state': 'changed' } }],
      changeMetadata,
    ),
    changing,
  ),
  each(
    'Swift: COPY {size}',
    swift(({ path }) => ['COPY', path, { headers: { destination: `${path}-copy` } }], copy),
    copying,
  ),
  listing(
    'Swift: listing of {count} keys',
    swift(
      ({ bucket, prefix, objects }) => [
        'GET',
        `${bucket}?format=json&prefix=${prefix}`,
        { has: ['"name"', objects.length] },
      ],
      list,
    ),
  ),
  bulkDeletion(
    'Swift: bulk delete of {count} keys, for each',
    swift(({ objects }) => {
      const body = objects.map(({ path }) => path).join('\n');
      return ['POST', '?bulk-delete', { body, headers: { 'content-type': 'text/plain' } }];
    }, deleteObjects),
  ),
  {
    name: 'Swift: range of {size} of a large object',
    prepare: async (trial, size, clients) => {
      const object = await largeObject(trial, size);
      const path = trial.store.pileus ? await segmented(trial, object) : object.path;
      const read = swift(
        (range: Given) => ['GET', path, range],
        (_, range) => trial.s3('GET', path, range),
      );
      const calls = repeated(requestsFor(size, clients), () =>
        read(trial, randomRange(object, size)),
      );
      return trial.round(await Promise.all(calls));
    },
  },
];
