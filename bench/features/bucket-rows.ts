/** The rows for listings, bulk deletions and buckets through S3. */
import type { Call } from './client.ts';
import { each } from './object-rows.ts';
import {
  type Feature,
  type Given,
  kib,
  newName,
  repeated,
  type StoredObject,
  type Trial,
} from './trial.ts';

export interface Folder {
  /** `/BUCKET`. */
  readonly bucket: string;
  /** Ends with an encoded slash. */
  readonly prefix: string;
  readonly objects: readonly StoredObject[];
}

export type FolderCall = (trial: Trial, folder: Folder) => Call | Promise<Call>;

const versionsEach = 5;

async function newFolder(trial: Trial, count: number, isVersioned = false): Promise<Folder> {
  const objects = await trial.put(await trial.name(count, kib, isVersioned));
  const [, bucket, folder] = objects[0]?.path.split('/') ?? [];
  return { bucket: `/${bucket}`, prefix: `${folder}%2F`, objects };
}

/** Repeats a request on a folder that does not change. */
export const listing = (name: string, call: FolderCall): Feature => ({
  name,
  prepare: async (trial, count, clients) => {
    const folder = await trial.once(`folder ${count}`, () => newFolder(trial, count));
    return trial.round(Array(Math.max(clients, 16)).fill(await call(trial, folder)));
  },
});

/** One request that deletes a new folder. */
export const bulkDeletion = (name: string, call: FolderCall): Feature => ({
  name,
  clients: 1,
  prepare: async (trial, count) => {
    const folder = await newFolder(trial, count);
    const after = list(trial, { ...folder, objects: [] });
    return trial.round([await call(trial, folder)], { units: count, after });
  },
});

export const list = (trial: Trial, { bucket, prefix, objects }: Folder): Call =>
  trial.s3('GET', `${bucket}?list-type=2&prefix=${prefix}`, { has: ['<Key>', objects.length] });

export const deleteObjects: FolderCall = (trial, { bucket, objects }) => {
  const keys = objects.map(
    ({ path }) => `<Object><Key>${path.slice(bucket.length + 1)}</Key></Object>`,
  );
  const body = `<Delete>${keys.join('')}</Delete>`;
  return trial.s3('POST', `${bucket}?delete=`, { body, has: ['<Deleted>', objects.length] });
};

/** Leaves the store with `count` empty buckets, beside the two that hold objects. */
export async function ensureBuckets(trial: Trial, count: number): Promise<void> {
  const paths = await trial.once('buckets', async (): Promise<string[]> => []);
  await trial.sendAll(paths.splice(count).map((path) => trial.s3('DELETE', path)));
  while (paths.length < count) {
    const path = `/many-${newName()}`;
    await trial.do('PUT', path);
    paths.push(path);
  }
}

/** Creates buckets and deletes them, and measures one of the two. */
const buckets = (name: string, measured: 'PUT' | 'DELETE'): Feature => ({
  name,
  prepare: async (trial, count, clients) => {
    await ensureBuckets(trial, count);
    const paths = repeated(Math.max(clients, 12), () => `/${newName()}`);
    const all = (method: 'PUT' | 'DELETE' | 'HEAD', given?: Given) =>
      paths.map((path) => trial.s3(method, path, given));
    if (measured === 'DELETE') await trial.sendAll(all('PUT'));
    const after = measured === 'PUT' ? all('DELETE') : all('HEAD', { status: [404] });
    return { ...trial.round(all(measured)), verify: () => trial.sendAll(after) };
  },
});

export const bucketRows: readonly Feature[] = [
  each('HEAD of a missing key', (trial, { path }) => trial.s3('HEAD', path, { status: [404] })),
  each('HeadBucket', async (trial) => trial.s3('HEAD', await trial.bucket())),
  listing('ListObjectsV2 of {count} keys', list),
  listing('ListObjectsV2, first of {count} keys', (trial, { bucket, prefix }) =>
    trial.s3('GET', `${bucket}?list-type=2&delimiter=%2F&max-keys=1&prefix=${prefix}`, {
      has: ['<Key>', 1],
    }),
  ),
  {
    name: 'ListObjectVersions of {count} versions',
    prepare: async (trial, count, clients) => {
      const { bucket, prefix, objects } = await trial.once(`versions ${count}`, async () => {
        const folder = await newFolder(trial, Math.ceil(count / versionsEach), true);
        for (let at = 1; at < versionsEach; at++) await trial.put([...folder.objects]);
        return folder;
      });
      const has = ['<Version>', objects.length * versionsEach] as const;
      const call = trial.s3('GET', `${bucket}?versions=&prefix=${prefix}`, { has });
      return trial.round(Array(Math.max(clients, 8)).fill(call));
    },
  },
  bulkDeletion('DeleteObjects of {count} keys, for each', deleteObjects),
  {
    name: 'ListBuckets of {count}',
    prepare: async (trial, count, clients) => {
      await ensureBuckets(trial, count);
      return trial.round(
        Array(Math.max(clients, 8)).fill(trial.s3('GET', '/', { has: ['<Name>many-', count] })),
      );
    },
  },
  buckets('CreateBucket beside {count}', 'PUT'),
  buckets('DeleteBucket beside {count}', 'DELETE'),
];
