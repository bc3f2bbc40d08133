/** Lists the objects of a bucket, or their versions. */
import { Failure } from '#common';
import { type S3Response, s3ErrorField } from '#common/http/s3-client';
import { type ListedEntry, parseListingPage } from '#common/http/s3-listing';
import { expectStatus } from './backup-requests.ts';

export interface ListingRange {
  readonly prefix: string;
  readonly delimiter?: string;
  readonly startAfter?: string;
}

/** A common prefix has no `bytes`. */
export type ListingPage = readonly { readonly name: string; readonly bytes?: number }[];

type Get = (query: string) => Promise<S3Response>;
type Fields = Readonly<Record<string, string | undefined>>;

/** A missing bucket is empty. */
export async function* listingPages(
  get: Get,
  { prefix, delimiter, startAfter }: ListingRange,
): AsyncIterable<ListingPage> {
  for await (const page of entryPages(get, 'v2', { prefix, delimiter, 'start-after': startAfter }))
    yield page.map((one) =>
      one.name === undefined ? { name: one.prefix } : { name: one.name, bytes: one.size },
    );
}

/** A listing that may be incomplete fails, as deletions and restores rely on it. */
export async function* entryPages(
  get: Get,
  kind: 'v2' | 'versions',
  first: Fields,
): AsyncIterable<readonly ListedEntry[]> {
  const queryOf = (fields: Fields) =>
    Object.entries(fields).reduce(
      (query, [name, value]) => (value ? `${query}&${name}=${encodeURIComponent(value)}` : query),
      `?${kind === 'v2' ? 'list-type=2' : 'versions='}&encoding-type=url`,
    );
  for (let query = queryOf(first); ;) {
    const response = await get(query);
    const isAbsent = response.status === 404 && s3ErrorField(response, 'Code') === 'NoSuchBucket';
    if (isAbsent && kind === 'v2') return;
    expectStatus(response, [200]);
    const { entries, isLast, next } = parsePage(response, kind);
    yield entries;
    if (isLast) return;
    const following = queryOf({ ...first, ...next });
    if (next === undefined || following === query) throw malformedListing();
    query = following;
  }
}

function parsePage({ body, headers }: S3Response, kind: 'v2' | 'versions') {
  try {
    return parseListingPage(body, kind, /minio/i.test(String(headers.server)));
  } catch (error) {
    throw malformedListing(error);
  }
}

function malformedListing(cause?: unknown): Failure {
  const message = 'The backup target sent an invalid listing. Check that its endpoint serves S3';
  return new Failure('unreachable', 'backup-target-refused', message, { cause });
}
