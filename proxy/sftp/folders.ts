/** Buckets and prefixes as folders. An empty folder is an object whose key ends in a slash. */
import { posix } from 'node:path';
import type { S3Address } from '../s3/request/address.ts';
import { parseStoredXml, type XmlNode } from '../s3/xml/parse.ts';
import type { Attributes, Entry } from './packets.ts';
import { exists, noSuchFile, notAFile, Refusal, refusalOf, unless } from './refusal.ts';
import type { Call, S3Requests } from './s3-requests.ts';

const pageBytesMax = 2 * 1024 ** 2;

/** Relative paths begin at the root, which lists the buckets. */
export const absolute = (path: string): string => posix.resolve('/', path);

export function addressOf(path: string): S3Address {
  const [, bucket = '', ...names] = absolute(path).split('/');
  return { bucket, key: names.join('/') };
}

export const prefixOf = ({ key }: S3Address): string => (key === '' ? '' : `${key}/`);

export const attributesIn = (headers: Readonly<Record<string, string | number>>) => {
  const named = new Headers(Object.entries(headers).map(([name, value]) => [name, String(value)]));
  return {
    size: Number(named.get('content-length')),
    modifiedMs: Date.parse(named.get('last-modified') ?? ''),
    etag: named.get('etag') ?? '',
  };
};

const folderAt = ({ parts }: S3Requests): Attributes => ({
  size: undefined,
  modifiedMs: parts.clock.nowUs() / 1000,
});

async function fetchDocument(s3: S3Requests, call: Call): Promise<XmlNode | undefined> {
  const text = (await s3.send(call)).body.toString();
  const root = parseStoredXml(text.slice(text.indexOf('?>') + 2));
  return root.child('ListBucketResult') ?? root.child('ListAllMyBucketsResult');
}

/** One page of keys and common prefixes, with their whole names. */
export async function listKeys(s3: S3Requests, bucket: string, options: Call['query']) {
  const query = { 'list-type': '2', 'encoding-type': 'url', ...options };
  const page = await fetchDocument(s3, { operation: 'ListObjectsV2', bucket, key: '', query });
  const files = (page?.children('Contents') ?? []).map((one) => ({
    name: decodeURIComponent(one.childText('Key') ?? ''),
    size: Number(one.childText('Size')),
    modifiedMs: Date.parse(one.childText('LastModified') ?? ''),
  }));
  const folders = (page?.children('CommonPrefixes') ?? []).map((one) => ({
    ...folderAt(s3),
    name: decodeURIComponent(one.childText('Prefix') ?? ''),
  }));
  return { entries: [...folders, ...files], next: page?.childText('NextContinuationToken') };
}

async function* listBuckets(s3: S3Requests): AsyncGenerator<Entry> {
  for (let query = {}; ;) {
    const page = await fetchDocument(s3, { operation: 'ListBuckets', bucket: '', key: '', query });
    for (const one of page?.child('Buckets')?.children('Bucket') ?? []) {
      const modifiedMs = Date.parse(one.childText('CreationDate') ?? '');
      yield { name: one.childText('Name') ?? '', size: undefined, modifiedMs };
    }
    const next = page?.childText('ContinuationToken');
    if (next === undefined) return;
    query = { 'continuation-token': next };
  }
}

async function* listPrefix(s3: S3Requests, folder: S3Address): AsyncGenerator<Entry> {
  // An open folder holds a page.
  using held = new DisposableStack();
  const spare = held.adopt(s3.takeSpare(pageBytesMax), (one) => one?.release());
  const query = { prefix: prefixOf(folder), delimiter: '/', ...(!spare && { 'max-keys': '20' }) };
  let page = await listKeys(s3, folder.bucket, query);
  if (page.entries.length === 0 && folder.key !== '') throw noSuchFile();
  for (;;) {
    for (const entry of page.entries)
      yield { ...entry, name: entry.name.slice(query.prefix.length).replace(/\/$/, '') };
    if (page.next === undefined) return;
    page = await listKeys(s3, folder.bucket, { ...query, 'continuation-token': page.next });
  }
}

/** Leaves out the names that no path can address, which would lead a client out of the folder. */
export async function* listFolder(s3: S3Requests, folder: S3Address): AsyncGenerator<Entry> {
  for await (const entry of folder.bucket === '' ? listBuckets(s3) : listPrefix(s3, folder))
    if (!['', '.', '..'].includes(entry.name)) yield entry;
}

/** A key that may only list the file finds it in a listing. */
export async function statFile(s3: S3Requests, file: S3Address): Promise<Attributes | undefined> {
  try {
    return attributesIn((await s3.send({ operation: 'HeadObject', ...file })).headers);
  } catch (error) {
    if (refusalOf(error).status !== 'denied') return unless('missing')(error);
    const { entries } = await listKeys(s3, file.bucket, { prefix: file.key, 'max-keys': '1' });
    return entries.find(({ name }) => name === file.key);
  }
}

/** If a key is also a prefix, the path means the file. */
export async function stat(s3: S3Requests, path: S3Address): Promise<Attributes> {
  if (path.key === '') return await statBucket(s3, path);
  // A key that is confined to the folder may not ask for a file of that name.
  const file = await statFile(s3, path).catch(unless('denied'));
  if (file !== undefined) return file;
  if (!(await isPrefix(s3, path))) throw noSuchFile();
  return folderAt(s3);
}

export const isPrefix = async (s3: S3Requests, path: S3Address): Promise<boolean> =>
  (await listKeys(s3, path.bucket, { prefix: prefixOf(path), 'max-keys': '1' })).entries.length > 0;

async function statBucket(s3: S3Requests, path: S3Address): Promise<Attributes> {
  try {
    if (path.bucket !== '') await s3.send({ operation: 'HeadBucket', ...path });
    return folderAt(s3);
  } catch (error) {
    if (refusalOf(error).status === 'denied')
      for await (const entry of listBuckets(s3)) if (entry.name === path.bucket) return entry;
    throw error;
  }
}

export async function makeFolder(s3: S3Requests, path: S3Address): Promise<void> {
  if (await stat(s3, path).catch(unless('missing', 'denied'))) throw exists();
  const operation = path.key === '' ? 'CreateBucket' : 'PutObject';
  await s3.send({ ...path, operation, key: prefixOf(path), headers: { 'content-length': '0' } });
}

/** A missing folder is no error, because one without a marker vanishes with its last file. */
export async function removeFolder(s3: S3Requests, path: S3Address): Promise<void> {
  if (path.bucket === '') throw new Refusal('denied', 'The root cannot be removed');
  if (path.key === '') return void (await s3.send({ operation: 'DeleteBucket', ...path }));
  const prefix = prefixOf(path);
  const { entries } = await listKeys(s3, path.bucket, { prefix, 'max-keys': '2' });
  if (entries.some(({ name }) => name !== prefix))
    throw new Refusal('failure', 'The folder is not empty. Remove its files first');
  if (entries.length > 0) await s3.send({ ...path, operation: 'DeleteObject', key: prefix });
  else if (await statFile(s3, path).catch(unless('denied')))
    throw new Refusal('failure', 'The path is a file, and not a folder');
}

export async function removeFile(s3: S3Requests, path: S3Address): Promise<void> {
  const found = await stat(s3, path).catch(unless('denied'));
  if (path.key === '' || (found && found.size === undefined)) throw notAFile();
  await s3.send({ operation: 'DeleteObject', ...path });
}
