/** The workloads of `pileus bench metadata`. Each checks the store's responses. */
import { randomUUID } from 'node:crypto';
import { Failure } from '#common';
import { type S3Client, sendRequests, textsOf, type Version } from '../scale/stores/s3-requests.ts';
import type { S3Session } from '../session.ts';

export interface Trial {
  readonly session: S3Session;
  readonly client: S3Client;
  readonly signal: AbortSignal;
  readonly deletions: number;
  readonly folders: number;
  readonly versions: number;
  /** Returns the bucket that `fill` has filled, in this run or in one that kept its store. */
  once(name: string, fill: () => Promise<string>): Promise<string>;
  /** Returns the store's processor time for one of `count` calls in a row, in ms. */
  cost(count: number, call: () => Promise<unknown>): Promise<number>;
}

export interface Workload {
  readonly name: string;
  /** The largest ratio to the workload `against` on Pileus, or else to MinIO. */
  readonly limit?: number;
  readonly against?: string;
  /** It runs only once, before the other workloads of its part have filled any cache. */
  readonly isFirst?: true;
  /** Runs one round, and returns the result of `cost`. */
  round(trial: Trial): Promise<number>;
}

const body = Buffer.from('x');
const numbered = (at: number): string => `${at}`.padStart(8, '0');
const batchMax = 1000;

export function checkListing(what: string, listed: readonly string[], expected: readonly string[]) {
  if (`${listed}` === `${expected}`) return;
  const brief = (names: readonly string[]) => `${names.length} names [${names.slice(0, 3)}]`;
  const message = `The listing of ${what} has ${brief(listed)} instead of ${brief(expected)}. Report this as a bug`;
  throw new Failure('corrupt', 'bench-wrong-listing', message);
}

async function newBucket({ client }: Trial): Promise<string> {
  const bucket = `bench-${randomUUID()}`;
  await client.createBucket(bucket);
  return bucket;
}

/** It has a noncurrent version, since a bucket without any may be a special case. */
async function newVersionedBucket(trial: Trial): Promise<string> {
  const bucket = await newBucket(trial);
  const xml = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await trial.client.call('PUT', `${bucket}?versioning=`, xml);
  await putAll(trial, bucket, ['catalog', 'catalog']);
  return bucket;
}

const keysOf = (length: number, keyAt: (at: number) => string): string[] =>
  Array.from({ length }, (_, at) => keyAt(at));

async function putAll(
  { session, signal }: Trial,
  bucket: string,
  keys: string[],
): Promise<Version[]> {
  const versions: Version[] = [];
  await sendRequests(session, {
    count: keys.length,
    // Writers of one key wait for each other.
    concurrency: new Set(keys).size === 1 ? 2 : 64,
    send: async (client, at) => {
      signal.throwIfAborted();
      versions[at] = await client.putVersion({ bucket, key: keys[at] ?? '' }, body);
    },
  });
  return versions;
}

async function putAndDelete(trial: Trial, bucket: string, keys: string[]): Promise<void> {
  // MinIO rewrites all versions of a key for each new one.
  const batch = keys[0] === keys[1] ? 100 : batchMax;
  for (let at = 0; at < keys.length; at += batch)
    await trial.client.deleteMany(bucket, await putAll(trial, bucket, keys.slice(at, at + batch)));
}

/** Follows truncated pages until it has `count` names, since a store may return short ones. */
async function listFirst({ client }: Trial, path: string, count: number): Promise<string[]> {
  const names: string[] = [];
  for (let next = ''; ;) {
    const page = await client.call('GET', `${path}${next}`);
    names.push(...textsOf(page, '(?:Key|CommonPrefixes><Prefix)'));
    const [token] = textsOf(page, 'NextContinuationToken');
    if (token === undefined || names.length >= count) return names;
    next = `&continuation-token=${encodeURIComponent(token)}`;
  }
}

async function checkOnlyCatalog({ client }: Trial, bucket: string): Promise<void> {
  const page = await client.call('GET', `${bucket}?versions=`);
  checkListing(`the versions of ${bucket}`, textsOf(page, 'Key'), ['catalog', 'catalog']);
}

async function queueHead(trial: Trial, deletions: number, count = 100): Promise<number> {
  const jobAt = (at: number) => `jobs/${numbered(at)}`;
  const bucket = await trial.once(`queue-${deletions}`, async () => {
    const bucket = await newBucket(trial);
    await putAndDelete(trial, bucket, keysOf(deletions, jobAt));
    await putAll(trial, bucket, [jobAt(deletions)]);
    return bucket;
  });
  return trial.cost(count, async () => {
    const listed = await listFirst(trial, `${bucket}?list-type=2&max-keys=1`, 1);
    checkListing(bucket, listed, [jobAt(deletions)]);
  });
}

const agedLockBucket = (trial: Trial): Promise<string> =>
  trial.once(`lock-${trial.deletions}`, async () => {
    const bucket = await newVersionedBucket(trial);
    await putAndDelete(trial, bucket, Array(trial.deletions).fill('lock'));
    return bucket;
  });

async function lockCycle(trial: Trial, bucket: string): Promise<number> {
  const { client } = trial;
  const cycle = async () => client.delete(await client.putVersion({ bucket, key: 'lock' }, body));
  const cost = await trial.cost(30, cycle);
  await checkOnlyCatalog(trial, bucket);
  return cost;
}

async function folderPage(trial: Trial, objectsEach: number, isChanged: boolean): Promise<number> {
  const folders = keysOf(trial.folders, (at) => `${numbered(at)}/`);
  const keyAt = (at: number) => `${folders[at % folders.length]}${numbered(at)}`;
  const bucket = await trial.once(`folders-${folders.length}-${objectsEach}`, async () => {
    const bucket = await newBucket(trial);
    await putAll(trial, bucket, keysOf(folders.length * objectsEach, keyAt));
    return bucket;
  });
  if (isChanged) await putAll(trial, bucket, keysOf(folders.length, keyAt));
  return trial.cost(isChanged ? 1 : 50, async () => {
    const listed = await listFirst(trial, `${bucket}?list-type=2&delimiter=%2F`, Infinity);
    checkListing(bucket, listed, folders);
  });
}

async function deleteVersions(trial: Trial, keyAt: (at: number) => string): Promise<number> {
  const bucket = await newVersionedBucket(trial);
  const versions = await putAll(trial, bucket, keysOf(trial.versions, keyAt));
  const cost = await trial.cost(1, () => trial.client.deleteMany(bucket, versions));
  await checkOnlyCatalog(trial, bucket);
  return cost / versions.length;
}

/** Overwriting the first object of every folder outdates what a store has cached of the page. */
function folderPages(objectsEach: number): Workload[] {
  const name = `page of folders of ${objectsEach} objects`;
  return [
    { name, limit: 0.7, round: (trial) => folderPage(trial, objectsEach, false) },
    { name: `${name}, all changed`, round: (trial) => folderPage(trial, objectsEach, true) },
  ];
}

/** The workloads of a part take turns. */
export const parts = {
  queue: [
    {
      name: 'first queue head after deletions',
      isFirst: true,
      round: (trial) => queueHead(trial, trial.deletions, 1),
    },
    { name: 'queue head, new bucket', round: (trial) => queueHead(trial, 0) },
    {
      name: 'queue head after deletions',
      against: 'queue head, new bucket',
      limit: 2,
      round: (trial) => queueHead(trial, trial.deletions),
    },
  ],
  lock: [
    {
      name: 'lock cycle, new bucket',
      round: async (trial) => lockCycle(trial, await newVersionedBucket(trial)),
    },
    {
      name: 'lock cycle after deletions',
      against: 'lock cycle, new bucket',
      limit: 2,
      round: async (trial) => lockCycle(trial, await agedLockBucket(trial)),
    },
  ],
  'folders-70': folderPages(70),
  'folders-700': folderPages(700),
  versions: [
    {
      name: 'DeleteObjects, per version of many keys',
      limit: 1,
      round: (trial) => deleteVersions(trial, numbered),
    },
    {
      name: 'DeleteObjects, per version of one key',
      limit: 1,
      round: (trial) => deleteVersions(trial, () => 'one'),
    },
  ],
} satisfies Record<string, readonly Workload[]>;
