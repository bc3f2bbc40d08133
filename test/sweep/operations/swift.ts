/** An entry for each route of Swift. The variants include the stages that write. */
import type { RouteName } from '../../../proxy/swift/dispatch/declarations.ts';
import type { ObjectCloud } from '../fixture/cloud.ts';
import type { Subject } from '../fixture/kinds.ts';
import { type Extras, swift } from '../fixture/requests.ts';
import { type Entry, type Operation, readsOnly } from './operation.ts';
import { newPath } from './s3.ts';

type SwiftOperation = Operation<ObjectCloud>;

/** One request, which may change one object. */
function sending(
  key: string,
  requestOf: (at: Subject, cloud: ObjectCloud) => [line: string, extras?: Extras],
): SwiftOperation {
  return {
    on: 'object',
    changes: [`object ${key}`, `object 006${key}/*`],
    act: (cloud, at) => swift(cloud, ...requestOf(at, cloud)),
  };
}

/** A tar archive of one file. */
function archiveOf(name: string, body: Buffer): Buffer {
  const header = Buffer.alloc(512);
  header.write(name);
  header.write(body.length.toString(8).padStart(11, '0'), 124);
  header.write('        0', 148);
  header.write('ustar\x0000', 257);
  const sum = header.reduce((total, byte) => total + byte, 0);
  header.write(`${sum.toString(8).padStart(6, '0')}\0`, 148);
  return Buffer.concat([header, body, Buffer.alloc(1024 + (-body.length & 511))]);
}

const posting = (headers: (at: Subject) => Record<string, string>): SwiftOperation => ({
  on: 'object',
  changes: ['bucket'],
  act: (cloud, at) => swift(cloud, `POST /${at.bucket}`, { headers: headers(at) }),
});

const overwrite = sending('source', ({ source }, { contents }) => [
  `PUT ${source}`,
  { body: contents.fresh },
]);
const remove = sending('source', ({ source }) => [`DELETE ${source}`]);

/** Turns the bucket into one that keeps old versions in another, and overwrites the source. */
async function stack(cloud: ObjectCloud, { kind, bucket }: Subject): Promise<void> {
  await swift(cloud, `PUT /${kind}-archive`);
  await swift(cloud, `POST /${bucket}`, { headers: { 'x-versions-location': `${kind}-archive` } });
}

async function oldestVersion(cloud: ObjectCloud, { bucket }: Subject): Promise<string> {
  const { body } = await swift(cloud, `GET /${bucket}?versions&format=json&prefix=source`);
  return JSON.parse(String(body)).at(-1).version_id;
}

const reseller = { exempt: 'It needs a reseller. `jobs.ts` sweeps it with the account reaper.' };

export const swiftTable: Readonly<Record<RouteName, Entry<ObjectCloud>>> = {
  GetAccount: readsOnly,
  ListVersions: readsOnly,
  GetContainer: readsOnly,
  // A read of a bucket that is being imported stores the object.
  GetObject: { ...sending('source', ({ source }) => [`GET ${source}`]), changes: [] },
  PutAccount: reseller,
  DeleteAccount: reseller,
  PostAccount: {
    on: ['plain'],
    changes: [],
    act: (cloud) => swift(cloud, 'POST ', { headers: { 'x-account-meta-a': 'b' } }),
    shows: async (cloud) => (await swift(cloud, 'HEAD ')).headers['x-account-meta-a'],
  },
  PutContainer: {
    on: ['plain'],
    changes: ['bucket new'],
    act: (cloud, { kind }) => swift(cloud, `PUT /${kind}-new`),
  },
  PostContainer: {
    variants: {
      metadata: posting(() => ({ 'x-container-meta-a': 'b', 'x-container-read': '.r:*' })),
      versioning: posting(() => ({ 'x-versions-enabled': 'true' })),
    },
  },
  DeleteContainer: {
    on: ['plain'],
    changes: ['bucket new'],
    prepare: (cloud, { kind }) => swift(cloud, `PUT /${kind}-new`),
    act: (cloud, { kind }) => swift(cloud, `DELETE /${kind}-new`),
  },
  PutObject: {
    variants: {
      overwrite,
      archiving: { ...overwrite, prepare: stack },
      copy: sending('new', (at) => [
        `COPY ${at.source}`,
        { headers: { destination: newPath(at) } },
      ]),
      manifest: sending('link', (at) => [
        `PUT /${at.bucket}/link?multipart-manifest=put`,
        { body: JSON.stringify([{ path: at.source }]) },
      ]),
      symlink: sending('link', (at) => [
        `PUT /${at.bucket}/link`,
        { headers: { 'x-symlink-target': at.source.slice(1) }, body: '' },
      ]),
      extract: sending('source', ({ bucket }, { contents }) => [
        `PUT /${bucket}?extract-archive=tar`,
        { body: archiveOf('source', contents.fresh) },
      ]),
      rollback: {
        on: ['versioned', 'suspended', 'locked'],
        changes: ['object source'],
        prepare: oldestVersion,
        act: (cloud, { source }, id) =>
          swift(cloud, `PUT ${source}?version-id=${id}`, { body: '' }),
      },
    },
  },
  PostObject: sending('source', ({ source }) => [
    `POST ${source}`,
    { headers: { 'x-object-meta-a': 'b' } },
  ]),
  DeleteObject: {
    variants: {
      current: remove,
      unarchiving: {
        ...remove,
        prepare: async (cloud, at) => {
          await stack(cloud, at);
          await overwrite.act(cloud, at, '');
        },
      },
      version: {
        ...remove,
        prepare: oldestVersion,
        act: (cloud, { source }, id) => swift(cloud, `DELETE ${source}?version-id=${id}`),
      },
      bulk: sending('source', ({ source }) => [
        'POST ?bulk-delete',
        { headers: { 'content-type': 'text/plain' }, body: source },
      ]),
      segments: {
        ...sending('source', ({ source }) => [`DELETE ${source}?multipart-manifest=delete`]),
        changes: ['object'],
        isPiecewise: 'The manifest is deleted last, and is unreadable without its segments.',
      },
    },
  },
};
