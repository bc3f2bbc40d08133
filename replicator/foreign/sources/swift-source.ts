/**
 * A Swift container as an import source.
 *
 * A large object or a symlink keeps its type if the containers that it refers to are imported too.
 * Otherwise it would be unreadable here, so it becomes a plain object with the same content and
 * ETag.
 */
import { hash } from 'node:crypto';
import { unescape as decodePercent } from 'node:querystring';
import { isDeepStrictEqual } from 'node:util';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { textOfHeader } from '#common/http/header-text';
import {
  type Fields,
  type ImportSource,
  linkAccountField,
  linkBytesField,
  linkEtagField,
  linkTargetField,
  type OpenSourceRequest,
  type SourceBucket,
  type SourceEntry,
  type SourceObject,
  type SourceRange,
} from '#objects';
import {
  definedFields,
  etagOf,
  fieldsUnder,
  pageMax,
  pathOf,
  plainInfo,
  type Query,
  timeUsOf,
  wholeNumber,
} from './source-fields.ts';
import type { SourceHttp, SourceResponse } from './source-http.ts';
import type { Login, SwiftSession } from './swift-session.ts';

const text = Type.String();
const Listed = Type.Object({
  name: text,
  hash: text,
  bytes: Type.Integer(),
  last_modified: text,
  content_type: Type.Optional(text),
  slo_etag: Type.Optional(text),
  version_id: Type.Optional(text),
  is_latest: Type.Optional(Type.Boolean()),
});
const Listing = Type.Array(Type.Union([Listed, Type.Object({ subdir: text })]));
const Manifest = Type.Array(Type.Object({ name: Type.Optional(text) }));

const containerBytesMax = 256;
/** Without this header, Swift answers from the first replica, which may be stale. */
const newest = { 'x-newest': 'true' };
const isTrue = (value: string | undefined) => value?.toLowerCase() === 'true';
const containerOf = (path: string) => path.replace(/^\/+/, '').split('/', 1)[0] ?? '';

type SwiftObject = SourceObject & { readonly headers: Fields };

export class SwiftSource implements ImportSource {
  readonly companions: readonly string[];
  private readonly http: SourceHttp;
  private readonly session: SwiftSession;
  private readonly opened: OpenSourceRequest;

  constructor(http: SourceHttp, session: SwiftSession, opened: OpenSourceRequest) {
    this.http = http;
    this.session = session;
    this.opened = opened;
    this.companions = [`${opened.bucket}_segments`, `${opened.bucket}+segments`].filter(
      (name) => Buffer.byteLength(name) <= containerBytesMax,
    );
  }

  async inspect(): Promise<SourceBucket | undefined> {
    const response = await this.send('HEAD', '', {});
    if (response.status === 404) return undefined;
    this.http.check(response);
    const versions = response.headers['x-versions-enabled'];
    return {
      versioning: versions === undefined ? 'off' : isTrue(versions) ? 'enabled' : 'suspended',
      metadata: fieldsUnder(response.headers, 'x-container-meta-'),
      system: {},
    };
  }

  /** Only an empty page is the end: a store may shorten pages. */
  async *list(range: SourceRange): AsyncIterable<readonly SourceEntry[]> {
    const { prefix, delimiter, versions } = range;
    const query = {
      format: 'json',
      prefix,
      delimiter: delimiter || undefined,
      versions: versions ? '' : undefined,
    };
    let from: Query = { marker: range.marker || undefined };
    for (let limit = Math.min(range.limit, pageMax); ; limit = pageMax) {
      const response = await this.send('GET', '', { ...query, ...from, limit: String(limit) });
      const entries = await this.http.document(response, (body): SourceEntry[] =>
        response.status === 204
          ? []
          : Value.Parse(Listing, JSON.parse(body.toString())).map((entry) =>
              'name' in entry ? toEntry(entry, versions) : { prefix: entry.subdir },
            ),
      );
      const last = entries.at(-1);
      if (last === undefined) return;
      const next =
        last.prefix === undefined
          ? { marker: last.name, version_marker: versions ? last.versionId : undefined }
          : { marker: last.prefix };
      if (isDeepStrictEqual(next, from)) throw this.http.malformed(response);
      yield entries;
      from = next;
    }
  }

  async find(name: string, versionId?: string): Promise<SourceObject | undefined> {
    const query = { 'version-id': versionId };
    const object = await this.head(name, { ...query, symlink: 'get' });
    if (object === undefined) return undefined;
    if (object.headers['x-symlink-target'] !== undefined) return await this.symlink(object, query);
    if (isTrue(object.headers['x-static-large-object']))
      return await this.staticManifest(object, query);
    const prefix = textOfHeader(object.headers['x-object-manifest'] ?? '');
    if (prefix === '' || !(await this.opened.isImported(containerOf(decodePercent(prefix)))))
      return object;
    const own = await this.head(name, { ...query, 'multipart-manifest': 'get' });
    return (
      own && { ...own, info: { ...own.info, kind: 'dlo', system: { 'x-object-manifest': prefix } } }
    );
  }

  /** A link into another account is never followed with the operator's credentials. */
  private async symlink(link: SwiftObject, query: Query): Promise<SourceObject> {
    const { headers, info } = link;
    const target = decodePercent(headers['x-symlink-target'] ?? '');
    const account = decodePercent(headers['x-symlink-target-account'] ?? '');
    const { storage } = await this.session.login();
    const isOwn = (name = '') =>
      name === '' || decodePercent(storage.pathname).split('/').includes(name);
    const isForeign = !isOwn(account);
    if (!isForeign && !(await this.opened.isImported(containerOf(target)))) {
      const content = await this.head(info.name, query);
      // The target may be another link. Swift names the end of the chain.
      const end = /\/v1(?:\.0)?\/([^/]+)/.exec(content?.headers['content-location'] ?? '')?.[1];
      if (content !== undefined && isOwn(end && decodePercent(end))) return content;
    }
    const system = definedFields({
      [linkTargetField]: target,
      [linkAccountField]: isForeign ? account : undefined,
      [linkEtagField]: headers['x-symlink-target-etag'],
      [linkBytesField]: headers['x-symlink-target-bytes'],
    });
    return { ...link, info: { ...info, kind: 'symlink', system } };
  }

  private async staticManifest(whole: SwiftObject, query: Query): Promise<SourceObject> {
    const { info } = whole;
    const response = await this.send('GET', info.name, { ...query, 'multipart-manifest': 'get' });
    const [manifest, segments] = await this.http.document(
      response,
      (body) => [body, Value.Parse(Manifest, JSON.parse(body.toString()))] as const,
    );
    for (const container of new Set(
      segments.flatMap(({ name }) => (name ? containerOf(name) : [])),
    ))
      if (!(await this.opened.isImported(container))) return whole;
    const system = { 'slo-etag': info.etag, 'slo-size': String(info.size) };
    return {
      ...whole,
      info: { ...info, kind: 'slo', size: manifest.length, etag: hash('md5', manifest), system },
      async *read(offset, length) {
        yield manifest.subarray(offset, offset + length);
      },
    };
  }

  /** What a GET with this query returns, as a plain object. */
  private async head(name: string, query: Query): Promise<SwiftObject | undefined> {
    const response = await this.send('HEAD', name, query);
    if (response.status === 404) return undefined;
    this.http.check(response);
    const { headers } = response;
    const { 'x-delete-at': deleteAt, 'x-object-version-id': versionId = 'null' } = headers;
    const plain = plainInfo(name, headers, 'x-object-meta-');
    const isLarge = isTrue(headers['x-static-large-object']) || 'x-object-manifest' in headers;
    return {
      headers,
      info: {
        ...plain,
        versionId,
        ...(deleteAt && { deleteAtS: wholeNumber(deleteAt, 'expiry time') }),
      },
      isEncrypted: false,
      hasMd5Etag: !isLarge && this.http.settings.verifyEtags !== false,
      read: this.http.reader((range) => this.send('GET', name, query, range), plain),
    };
  }

  private async send(
    method: 'GET' | 'HEAD',
    name: string,
    query: Query,
    headers: Fields = {},
  ): Promise<SourceResponse> {
    const send = ({ token, storage }: Login) =>
      this.http.send({
        origin: storage.origin,
        method,
        path: storage.pathname.replace(/\/$/, '') + pathOf(this.opened.bucket, name, query),
        headers: { ...headers, ...newest, 'x-auth-token': token },
      });
    const login = this.session.login();
    const response = await send(await login);
    return response.status === 401 ? await send(await this.session.login(login)) : response;
  }
}

function toEntry(listed: Static<typeof Listed>, versions: boolean): SourceEntry {
  const { content_type: contentType = 'application/octet-stream' } = listed;
  return {
    name: listed.name,
    size: listed.bytes,
    etag: etagOf(listed.hash),
    contentType,
    modifiedUs: timeUsOf(listed.last_modified),
    versionId: (versions && listed.version_id) || 'null',
    isLatest: listed.is_latest !== false,
    isDeleteMarker: versions && contentType.startsWith('application/x-deleted;'),
    ...(listed.slo_etag && { sloEtag: etagOf(listed.slo_etag) }),
  };
}
