/**
 * Accounts for every directory entry of MinIO's folder. The census shares no walk with the import's
 * reader, so it also finds what the reader skips. Each lane holds one open folder for each level.
 */
import { join } from 'node:path';
import { inParallel, systemCodeOf } from '#common';
import type { BucketCount, Census } from '../migration/minio-configuration.ts';
import { type Drive, metaBytesMax, systemBucket } from './drive.ts';
import { Malformed } from './message-pack.ts';
import { decodeXlMeta, type XlVersion } from './xl-meta.ts';

/** `pileus server` keeps its data there. */
const ownFolder = '.pileus';
const lanesMax = 16;
const examplesMax = 100;
const examplesOfBucketMax = 10;

interface Walk {
  readonly drive: Drive;
  readonly signal: AbortSignal | undefined;
  readonly count: BucketCount;
  /** How many folders may be read at once. */
  readonly lanes: number;
  leave(path: string): void;
}

export async function takeCensus(
  drive: Drive,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<Census> {
  const buckets = new Map(names.map((name) => [name, { keys: 0, versions: 0 }]));
  const others = { count: 0, examples: [] as string[] };
  const leave = (path: string) => {
    others.count += 1;
    if (others.examples.length === examplesMax) return;
    const bucket = path.replace(/\/.*/s, '/');
    const { length } = others.examples.filter((one) => one.startsWith(bucket));
    if (length < examplesOfBucketMax) others.examples.push(path);
  };
  const root = await drive.entriesIn('').catch((error: unknown) => {
    throw drive.unreadable('', error);
  });
  for await (const { name } of root) {
    const count = buckets.get(name);
    if (count !== undefined)
      await visit({ drive, signal, count, leave, lanes: lanesMax }, name, new Set());
    else if (name !== systemBucket && name !== ownFolder) leave(name);
  }
  return { buckets, others };
}

/** `parts` are the files that the `xl.meta` of the parent folder describes. */
async function visit(walk: Walk, path: string, parts: ReadonlySet<string>): Promise<void> {
  walk.signal?.throwIfAborted();
  try {
    // An `xl.meta` directly in a bucket belongs to no key, and no import reads below `a__XLDIR__`.
    const isKey = path.includes('/') && !path.includes('__XLDIR__/');
    const versions = isKey ? await versionsIn(walk.drive, path) : undefined;
    walk.count.keys += versions?.length ? 1 : 0;
    walk.count.versions += versions?.length ?? 0;
    const own = new Set(versions?.flatMap((version) => filesOf(path, version)));
    const folders: string[] = [];
    const visitFolders = () => {
      const shared = { ...walk, lanes: Math.floor(walk.lanes / folders.length) };
      return inParallel(folders.splice(0), walk.lanes, (child) => visit(shared, child, own));
    };
    for await (const entry of await walk.drive.entriesIn(path)) {
      const child = join(path, entry.name);
      if (entry.isDirectory()) folders.push(child);
      else if (!(entry.name === 'xl.meta' ? versions : parts.has(child))) walk.leave(child);
      if (folders.length === walk.lanes) await visitFolders();
    }
    await visitFolders();
  } catch (error) {
    if (walk.signal?.aborted || systemCodeOf(error) === undefined) throw error;
    walk.leave(path);
  }
}

/**
 * Undefined without an `xl.meta`. A damaged file counts as one version, as in the import's listing.
 */
async function versionsIn(drive: Drive, path: string): Promise<XlVersion[] | undefined> {
  try {
    const file = await drive.readFile(join(path, 'xl.meta'), metaBytesMax);
    return file && decodeXlMeta(file);
  } catch (error) {
    if (error instanceof Malformed) return [{ id: 'null', modifiedUs: 0 }];
    throw error;
  }
}

const filesOf = (path: string, { object }: XlVersion): string[] =>
  object === undefined || object.inline
    ? []
    : object.parts.map(({ number }) => join(path, object.dataFolder, `part.${number}`));
