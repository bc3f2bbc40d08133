/** The rows for single objects through S3. */
import { hash } from 'node:crypto';
import { type Call, lacks } from './client.ts';
import { addUser } from './mc.ts';
import { putWithDigests, putWithSignedChunks, putWithTrailer } from './payloads.ts';
import {
  type Feature,
  type Given,
  newName,
  requestsFor,
  type StoredObject,
  type Trial,
} from './trial.ts';

export type CallFor = (trial: Trial, object: StoredObject) => Call | Promise<Call>;

interface Each extends Pick<Feature, 'stage'> {
  /** The objects exist beforehand, and were written like this. */
  readonly stored?: Given;
  readonly isVersioned?: boolean;
  /** For the first object, after the round. */
  readonly after?: CallFor;
}

/** One request for each object. The objects are new in every round, so no cache helps. */
export function each(name: string, call: CallFor, how: Each = {}): Feature {
  const prepare: Feature['prepare'] = async (trial, size, clients) => {
    const objects = await trial.name(requestsFor(size, clients), size, how.isVersioned);
    if (how.stored) await trial.put(objects, how.stored);
    const calls = await Promise.all(objects.map((object) => call(trial, object)));
    return trial.round(calls, { after: objects[0] && (await how.after?.(trial, objects[0])) });
  };
  return { name, stage: how.stage ?? 's3', prepare };
}

export const put =
  (given?: Given): CallFor =>
  (trial, { path, body }) =>
    trial.s3('PUT', path, { ...given, body });

export const get =
  (given?: Given): CallFor =>
  (trial, { path, body }) =>
    trial.s3('GET', path, { ...given, content: body });

export const head: CallFor = (trial, { path }) => trial.s3('HEAD', path, { header: 'etag' });
export const remove: CallFor = (trial, { path }) => trial.s3('DELETE', path);

export const copy: CallFor = (trial, { path }) =>
  trial.s3('PUT', `${path}-copy`, { headers: { 'x-amz-copy-source': path } });

export const changeMetadata: CallFor = (trial, { path }) => {
  const source = { 'x-amz-copy-source': path, 'x-amz-metadata-directive': 'REPLACE' };
  return trial.s3('PUT', path, { headers: { ...source, 'x-amz-meta-state': 'changed' } });
};

export const reading: Each = { stored: {} };
export const writing: Each = { after: get() };
export const deleting: Each = {
  stored: {},
  after: (trial, { path }) => trial.s3('GET', path, { status: [404] }),
};
export const copying: Each = {
  stored: {},
  after: (trial, { path, body }) => get()(trial, { path: `${path}-copy`, body }),
};
export const changing: Each = { stored: {}, after: get({ header: 'x-amz-meta-state' }) };

const anew = { isNewConnection: true };

/** A store that ignores the condition would get the row for the price of a plain PUT. */
const conditionalPut =
  (header: string, conditionOf: (body: Buffer) => string): CallFor =>
  async (trial, { path, body }) => {
    await trial.once(header, async () => {
      const [{ path: other = '' } = {}] = await trial.fill(1, 1);
      const headers = { [header]: conditionOf(Buffer.alloc(0)) };
      // MinIO closes the connection after a refusal, without saying so.
      const call = trial.s3('PUT', other, { headers, body, status: [200, 412], ...anew });
      if ((await trial.client.send(call)).status === 200) throw lacks(header);
    });
    return trial.s3('PUT', path, { body, headers: { [header]: conditionOf(body) } });
  };

const encryption = 'x-amz-server-side-encryption';
const encrypted = { headers: { [encryption]: 'AES256' }, header: encryption };
const tags = '<Tagging><TagSet><Tag><Key>kind</Key><Value>sample</Value></Tag></TagSet></Tagging>';
const putTags: CallFor = (trial, { path }) => trial.s3('PUT', `${path}?tagging=`, { body: tags });
const getTags: CallFor = (trial, { path }) =>
  trial.s3('GET', `${path}?tagging=`, { has: ['>sample<', 1] });

export const objectRows: readonly Feature[] = [
  each('PUT {size}', put(), writing),
  each('GET {size}', get(), reading),
  each('HEAD {size}', head, reading),
  each('DELETE {size}', remove, deleting),
  each('PUT {size}, versioned', put({ header: 'x-amz-version-id' }), {
    ...writing,
    isVersioned: true,
  }),
  each('DELETE {size}, versioned', remove, { ...deleting, isVersioned: true }),
  each(
    'PUT {size}, If-None-Match',
    conditionalPut('if-none-match', () => '*'),
    writing,
  ),
  each(
    'PUT {size}, If-Match',
    conditionalPut('if-match', (body) => `"${hash('md5', body)}"`),
    { ...reading, ...writing },
  ),
  each('PUT {size}, presigned', put({ isPresigned: true }), writing),
  each('GET {size}, presigned', get({ isPresigned: true }), reading),
  each('PUT {size}, SHA-256 and CRC32', putWithDigests, writing),
  each('PUT {size}, signed chunks', putWithSignedChunks, writing),
  each('PUT {size}, SSE-S3', put(encrypted), writing),
  each('GET {size}, SSE-S3', get(), { stored: encrypted }),
  each('GET {size}, new connection', get(anew), reading),
  each(
    'GET {size}, IAM user',
    async (trial, object) => get({ keys: await addUser(trial) })(trial, object),
    reading,
  ),
  each('PutObjectTagging {size}', putTags, { ...reading, after: getTags }),
  each(
    'GetObjectTagging {size}',
    async (trial, object) => {
      await trial.client.send(await putTags(trial, object));
      return getTags(trial, object);
    },
    reading,
  ),
  each('CopyObject {size}', copy, copying),
  each('CopyObject {size}, onto itself', changeMetadata, changing),
  {
    name: 'PUT {size}, all to one key',
    prepare: async (trial, size, clients) => {
      const path = `${await trial.bucket()}/${newName()}`;
      const objects = await trial.name(requestsFor(size, clients), size);
      return trial.round(objects.map(({ body }) => trial.s3('PUT', path, { body })));
    },
  },
  each('TLS: PUT {size}, trailing CRC32', putWithTrailer, { ...writing, stage: 'tls' }),
  each('TLS: GET {size}', get(), { ...reading, stage: 'tls' }),
  each('TLS: GET {size}, new connection', get(anew), { ...reading, stage: 'tls' }),
];
