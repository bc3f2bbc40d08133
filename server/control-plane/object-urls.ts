/** Parses the URLs of this cloud's objects: Swift and S3 URLs, `swift://` and `s3://`. */
import type { Endpoints } from '#membership/endpoints';

export interface UrlObject {
  /** Absent if the bucket name alone identifies the owner. */
  readonly account?: string;
  readonly bucket: string;
  readonly object: string;
}

/** Returns undefined for foreign URLs, and for URLs with a query, which need a real request. */
export function objectUrlReader(endpoints: Endpoints): (text: string) => UrlObject | undefined {
  const api = new URL(endpoints.api);
  const swift = new URL(endpoints.swift);
  const s3 = new URL(endpoints.s3);
  return (text) => {
    if (text.length > 4_096 || !URL.canParse(text)) return undefined;
    const url = new URL(text);
    if (url.search !== '' || url.hash !== '' || url.username !== '' || url.password !== '')
      return undefined;
    const path = pathOf(text);
    if (url.protocol === 'swift:' || url.protocol === 's3:') return byScheme(text);
    // Behind a proxy, all three services may share the API's address.
    if (!sameServer(url, api)) {
      if (sameServer(url, swift)) return swiftPath(path);
      return sameServer(url, s3) ? bucketPath(path) : undefined;
    }
    if (path.startsWith('/object-store/')) return swiftPath(path.slice('/object-store'.length));
    if (path.startsWith('/s3/')) return bucketPath(path.slice('/s3'.length));
    return undefined;
  };
}

const loopback = (host: string) => (host === 'localhost' ? '127.0.0.1' : host);

const sameServer = (a: URL, b: URL) =>
  a.protocol === b.protocol && a.port === b.port && loopback(a.hostname) === loopback(b.hostname);

/** The path as written, because `URL` would normalize `..` and `//` in object names. */
const pathOf = (text: string) => /^[a-z0-9+.-]+:\/\/[^/]*(\/.*)?$/i.exec(text)?.[1] ?? '/';

/** `swift://container/object` in the caller's project, or `s3://bucket/key`. */
function byScheme(text: string): UrlObject | undefined {
  const bucket = decoded(/^[a-z0-9]+:\/\/([^/]+)\//i.exec(text)?.[1]);
  return named(bucket, decoded(pathOf(text).slice(1)));
}

function swiftPath(path: string): UrlObject | undefined {
  const [, account, bucket, object] = /^\/v1\/([^/]+)\/([^/]+)\/(.+)$/.exec(path) ?? [];
  const target = named(decoded(bucket), decoded(object));
  const of = decoded(account);
  return target === undefined || of === undefined ? undefined : { ...target, account: of };
}

function bucketPath(path: string): UrlObject | undefined {
  const [, bucket, object] = /^\/([^/]+)\/(.+)$/.exec(path) ?? [];
  return named(decoded(bucket), decoded(object));
}

function named(bucket: string | undefined, object: string | undefined): UrlObject | undefined {
  if (bucket === undefined || object === undefined || object === '') return undefined;
  return { bucket, object };
}

function decoded(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}
