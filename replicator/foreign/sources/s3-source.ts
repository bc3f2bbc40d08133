/** A bucket of an S3 store as an import source. It sends only GET and HEAD. */
import { isDeepStrictEqual } from 'node:util';
import { compareUtf8 } from '#common';
import { signS3 } from '#common/http/s3-client';
import {
  containerLockField,
  encodeTags,
  type Fields,
  type ImportSource,
  legalHoldField,
  lockModeField,
  lockUntilField,
  redirectField,
  type SourceBucket,
  type SourceEntry,
  type SourceObject,
  type SourceRange,
  tagsField,
} from '#objects';
import { migrationSource } from '../migration/migration-source.ts';
import type { SourceSettings } from './import-sources.ts';
import {
  type ListingKind,
  parseListing,
  parseObjectLock,
  parseTags,
  parseVersioning,
  type S3Page,
} from './s3-documents.ts';
import {
  definedFields,
  fieldsUnder,
  minioMetadataOf,
  pageMax,
  pathOf,
  plainInfo,
  type Query,
  timeUsOf,
  wholeNumber,
} from './source-fields.ts';
import type { SourceHttp, SourceResponse } from './source-http.ts';

const partsMax = 10_000;
const headsInFlightMax = 8;

const listings = {
  versions: { query: { versions: '' }, marker: 'key-marker' },
  v1: { query: {}, marker: 'marker' },
  v2: { query: { 'list-type': '2' }, marker: 'start-after' },
} as const satisfies Record<ListingKind, { query: Query; marker: string }>;

/** The sources whose responses have named MinIO as their server. */
const minioSources = new WeakSet<SourceSettings>();

/** MinIO refuses names that its file system cannot hold, also as a prefix or a marker. */
const isImpossibleName = ({ status, code = '' }: SourceResponse) =>
  status === 400 && /^(XMinioInvalid(Object|Resource)Name|KeyTooLongError)$/.test(code);
const possibleStart = (name: string) => name.replace(/(^|[/\\])(\s*\.\.?\s*([/\\]|$)|\/).*/s, '$1');
const isUnsupported = ({ status }: SourceResponse) => status === 501 || status === 405;

/** The store changes the object's encoding as it sends it, so the bytes are not the stored ones. */
const isTranscoded = ({ status, headers }: SourceResponse) =>
  status === 200 && (headers['content-length'] === undefined || /^W\//.test(headers.etag ?? ''));

export class S3Source implements ImportSource {
  readonly companions = [];
  private readonly http: SourceHttp;
  private readonly bucket: string;

  constructor(http: SourceHttp, bucket: string) {
    this.http = http;
    this.bucket = bucket;
  }

  async inspect(): Promise<SourceBucket | undefined> {
    const { http } = this;
    const listing = await this.send('GET', '', {
      'list-type': '2',
      'max-keys': '1',
      'encoding-type': 'url',
    });
    if (listing.code === 'NoSuchBucket') return undefined;
    await http.document(listing, (body) => parseListing(body, 'v2'));
    const state = await this.send('GET', '', { versioning: '' });
    const versioning = isUnsupported(state) ? 'off' : await http.document(state, parseVersioning);
    if (versioning !== 'enabled') return { versioning, metadata: {}, system: {} };
    const lock = await this.send('GET', '', { 'object-lock': '' });
    const document =
      lock.status === 404 || isUnsupported(lock)
        ? undefined
        : await http.document(lock, parseObjectLock);
    return { versioning, metadata: {}, system: definedFields({ [containerLockField]: document }) };
  }

  async *list(range: SourceRange): AsyncIterable<readonly SourceEntry[]> {
    const { prefix, delimiter, marker, versions } = range;
    // MinIO's ListObjectsV2 skips expired objects, and after a page of them also the keys behind.
    const kind = versions ? 'versions' : this.isMinio ? 'v1' : 'v2';
    const query = {
      ...listings[kind].query,
      'encoding-type': 'url',
      prefix,
      delimiter: delimiter || undefined,
    };
    let next: Query | undefined = { [listings[kind].marker]: marker || undefined };
    let reached = marker;
    for (let limit = Math.min(range.limit, pageMax); next !== undefined; limit = pageMax) {
      const response = await this.send('GET', '', { ...query, ...next, 'max-keys': String(limit) });
      if (isImpossibleName(response)) {
        const wider = { ...range, prefix: possibleStart(prefix), marker: possibleStart(marker) };
        if (!isDeepStrictEqual(wider, range)) return yield* this.list(wider);
        if (prefix !== '' && marker === '') return;
      }
      const page: S3Page = await this.http.document(response, (body) =>
        parseListing(body, kind, this.isMinio),
      );
      if (kind === 'v2' && this.isMinio && reached === marker) return yield* this.list(range);
      if (isDeepStrictEqual(page.next, next)) throw this.http.malformed(response);
      // A common prefix may contain the marker.
      const early = page.entries.find((entry) =>
        entry.prefix === undefined
          ? compareUtf8(entry.name, reached) < 0
          : compareUtf8(entry.prefix, reached) < 0 && !reached.startsWith(entry.prefix),
      );
      const misplaced = early?.name ?? early?.prefix ?? page.misplaced;
      if (misplaced !== undefined) range.onMisplaced?.(misplaced);
      const last = page.entries.at(-1);
      reached = last?.name ?? last?.prefix ?? reached;
      yield page.entries;
      next = page.next;
    }
  }

  async find(name: string, versionId?: string): Promise<SourceObject | undefined> {
    const { http } = this;
    const { head, encoding } = await this.headAsStored(name, versionId);
    const { headers } = head;
    if (head.status === 404 || headers['x-amz-delete-marker'] === 'true' || isImpossibleName(head))
      return undefined;
    http.check(head);
    // Other stores may count tags only in the response to a GET.
    const isUntagged = this.isMinio && headers['x-amz-tagging-count'] === undefined;
    const tags = isUntagged ? [] : await this.tagsOf(name, versionId);
    const plain = plainInfo(name, headers, 'x-amz-meta-');
    const count = Number(/^[0-9a-f]{32}-(\d+)$/.exec(plain.etag)?.[1] ?? 0);
    const isMultipart = count > 0 && count <= partsMax;
    const encryption = headers['x-amz-server-side-encryption'];
    const partSize = async (number: number) => {
      const query = { versionId, partNumber: String(number) };
      const part = await this.send('HEAD', name, query, encoding);
      if (isUnsupported(part) || part.status === 400 || part.status === 416) return Number.NaN;
      http.check(part);
      return wholeNumber(part.headers['content-length'], 'part size');
    };
    const get = (range: Fields) => this.send('GET', name, { versionId }, { ...range, ...encoding });
    const read = http.reader(get, plain);
    return {
      info: {
        ...plain,
        metadata: { ...minioMetadataOf(fieldsUnder(headers, '')), ...plain.metadata },
        kind: isMultipart ? 'multipart' : 'plain',
        versionId: headers['x-amz-version-id'] ?? 'null',
        system: s3SystemFields(headers, tags),
        checksums: checksumsOf(headers),
      },
      isEncrypted: encryption !== undefined,
      hasMd5Etag:
        http.settings.verifyEtags !== false &&
        (encryption === undefined || (encryption === 'AES256' && !isMultipart)),
      ...(isMultipart && {
        partSizes: (isExact: boolean) => partSizes(partSize, { count, size: plain.size, isExact }),
      }),
      read,
      // MinIO checks the hash of each block that it sends.
      ...(http.name === migrationSource && { readVerified: () => read(0, plain.size) }),
    };
  }

  /**
   * Google's store and Cloudflare R2 unpack a gzip object unless the request accepts gzip. R2 packs
   * other objects if the request does, so `encoding` accepts it only for an object that needs it.
   */
  private async headAsStored(
    name: string,
    versionId: string | undefined,
  ): Promise<{ readonly head: SourceResponse; readonly encoding: Fields }> {
    const ask = async (encoding: Fields) => {
      const headers = { 'x-amz-checksum-mode': 'ENABLED', ...encoding };
      return { head: await this.send('HEAD', name, { versionId }, headers), encoding };
    };
    const plain = await ask({});
    if (!isTranscoded(plain.head)) return plain;
    const packed = await ask({ 'accept-encoding': 'gzip' });
    return isTranscoded(packed.head) ? plain : packed;
  }

  private async tagsOf(name: string, versionId: string | undefined) {
    const tagging = await this.send('GET', name, { tagging: '', versionId });
    if (tagging.status === 404 || isUnsupported(tagging)) return [];
    return await this.http.document(tagging, parseTags);
  }

  private get isMinio(): boolean {
    return this.http.name === migrationSource || minioSources.has(this.http.settings);
  }

  private async send(
    method: 'GET' | 'HEAD',
    name: string,
    query: Query,
    input: Fields = {},
  ): Promise<SourceResponse> {
    const target = { endpoint: '', accessKey: '', secretKey: '', ...this.http.settings };
    const path = pathOf(this.bucket, name, query);
    const response = await this.http.send(signS3(target, { method, path, headers: input }));
    if (response.headers.server?.startsWith('MinIO')) minioSources.add(this.http.settings);
    return response;
  }
}

export function s3SystemFields(headers: Fields, tags: Parameters<typeof encodeTags>[0]): Fields {
  const until = headers['x-amz-object-lock-retain-until-date'];
  return definedFields({
    [tagsField]: encodeTags(tags) || undefined,
    [redirectField]: headers['x-amz-website-redirect-location'],
    [lockModeField]: headers['x-amz-object-lock-mode'],
    [lockUntilField]: until && String(Math.ceil(timeUsOf(until) / 1_000_000)),
    [legalHoldField]: headers['x-amz-object-lock-legal-hold'],
  });
}

function checksumsOf(headers: Fields): Fields {
  const { type, mode: _, algorithm: __, ...sums } = fieldsUnder(headers, 'x-amz-checksum-');
  const isComposite = type === 'COMPOSITE' || Object.values(sums).some((sum) => sum.includes('-'));
  return isComposite ? { ...sums, type: 'COMPOSITE' } : sums;
}

async function partSizes(
  sizeOf: (number: number) => Promise<number>,
  {
    count,
    size,
    isExact,
  }: { readonly count: number; readonly size: number; readonly isExact: boolean },
): Promise<readonly number[] | undefined> {
  if (count === 1) return [size];
  const [first, last] = await Promise.all([sizeOf(1), sizeOf(count)]);
  // The store refuses or ignores part numbers.
  if (!(first + last <= size)) return undefined;
  const sizes = [...Array.from({ length: count - 1 }, () => first), last];
  const addsUp = () => sizes.reduce((sum, each) => sum + each) === size;
  if (!isExact && addsUp()) return sizes;
  for (let at = 1; at < count - 1; at += headsInFlightMax) {
    const length = Math.min(headsInFlightMax, count - 1 - at);
    sizes.splice(
      at,
      length,
      ...(await Promise.all(Array.from({ length }, (_, n) => sizeOf(at + n + 1)))),
    );
  }
  return addsUp() ? sizes : undefined;
}
