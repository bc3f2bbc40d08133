/** Lists a bucket with ListObjectsV2. */
import { XMLParser } from 'fast-xml-parser';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { type S3Response, s3ErrorField } from '#common/http/s3-client';
import { expectStatus } from './backup-requests.ts';

export interface ListingRange {
  readonly prefix: string;
  readonly delimiter?: string;
  readonly startAfter?: string;
}

/** A common prefix has no `bytes`. */
export type ListingPage = readonly { readonly name: string; readonly bytes?: number }[];

const text = Type.String();
const listing = Type.Object({
  ListBucketResult: Type.Object({
    IsTruncated: text,
    EncodingType: Type.Optional(text),
    NextContinuationToken: Type.Optional(text),
    Contents: Type.Optional(Type.Array(Type.Object({ Key: text, Size: text }))),
    CommonPrefixes: Type.Optional(Type.Array(Type.Object({ Prefix: text }))),
  }),
});

const parser = new XMLParser({
  parseTagValue: false,
  isArray: (name) => name === 'Contents' || name === 'CommonPrefixes',
});

/** A missing bucket is empty. A listing that may be incomplete fails, as deletions rely on it. */
export async function* listingPages(
  get: (query: string) => Promise<S3Response>,
  { prefix, delimiter, startAfter }: ListingRange,
): AsyncIterable<ListingPage> {
  for (let token: string | undefined; ;) {
    const fields = { prefix, delimiter, 'start-after': startAfter, 'continuation-token': token };
    const query = Object.entries(fields).map(([name, value]) =>
      value ? `&${name}=${encodeURIComponent(value)}` : '',
    );
    const response = await get(`?list-type=2&encoding-type=url${query.join('')}`);
    if (response.status === 404 && s3ErrorField(response, 'Code') === 'NoSuchBucket') return;
    expectStatus(response, [200]);
    const { page, isLast, next } = parsePage(response.body);
    yield page;
    if (isLast) return;
    if (!next || next === token) throw malformedListing();
    token = next;
  }
}

function parsePage(body: Buffer): { page: ListingPage; isLast: boolean; next: string | undefined } {
  try {
    const document: unknown = parser.parse(body, true);
    Value.Assert(listing, document);
    const { Contents = [], CommonPrefixes = [], ...result } = document.ListBucketResult;
    const decode = (key: string) =>
      result.EncodingType === 'url' ? decodeURIComponent(key.replaceAll('+', ' ')) : key;
    const page = [
      ...Contents.map(({ Key, Size }) => ({ name: decode(Key), bytes: Number(Size) })),
      ...CommonPrefixes.map(({ Prefix }) => ({ name: decode(Prefix) })),
    ];
    return { page, isLast: result.IsTruncated === 'false', next: result.NextContinuationToken };
  } catch (error) {
    throw malformedListing(error);
  }
}

export function malformedListing(cause?: unknown): Failure {
  const message = 'The backup target sent an invalid listing. Check that its endpoint serves S3';
  return new Failure('unreachable', 'backup-target-refused', message, { cause });
}
