/** Request building and listing parsing for S3 and Swift. */
import aws4 from 'aws4';
import { chunkedHeaders, withSignedChunks } from './aws-chunked.ts';
import type { S3Session, Session } from './session.ts';

export interface HttpRequest {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'COPY' | 'DELETE';
  readonly path: string;
  readonly headers: Record<string, string>;
  readonly body: Buffer | null;
}

export interface Page {
  readonly names: readonly string[];
  /** Where the next page begins; absent on the last one. */
  readonly next: string | undefined;
  /** The same for `folderPage`. */
  readonly token: string | undefined;
}

export interface Dialect {
  container(method: 'PUT' | 'DELETE'): HttpRequest;
  /** Only S3 can sign a body. */
  object(
    method: 'GET' | 'HEAD' | 'PUT' | 'DELETE',
    name: string,
    body?: Buffer,
    isSigned?: boolean,
  ): HttpRequest;
  folderPage(folder: string, token: string | undefined, limit: number): HttpRequest;
  page(after: string | undefined, limit: number): HttpRequest;
  readPage(body: Buffer): Page;
}

export function dialectOf(session: Session, container: string): Dialect {
  return session.dialect === 'swift' ? swift(session, container) : s3(session, container);
}

function swift(session: Extract<Session, { dialect: 'swift' }>, container: string): Dialect {
  const base = `${session.basePath}/${container}`;
  const headers = { 'x-auth-token': session.token };
  const typed = { ...headers, 'content-type': 'application/octet-stream' };
  const folderPage: Dialect['folderPage'] = (folder, after, limit) => {
    const prefix = folder === '' ? '' : `&prefix=${encodeURIComponent(folder)}`;
    const marker = after === undefined ? '' : `&marker=${encodeURIComponent(after)}`;
    const path = `${base}?format=json&limit=${limit}${prefix}${marker}`;
    return { method: 'GET', path, headers, body: null };
  };
  return {
    container: (method) => ({ method, path: base, headers, body: null }),
    object: (method, name, body) => ({
      method,
      path: `${base}/${name}`,
      headers: body ? typed : headers,
      body: body ?? null,
    }),
    page: (after, limit) => folderPage('', after, limit),
    folderPage,
    readPage(body) {
      const rows: unknown = body.length === 0 ? [] : JSON.parse(body.toString('utf8'));
      const names = (Array.isArray(rows) ? rows : []).map((row: { name?: unknown }) =>
        String(row.name),
      );
      return { names, next: names.at(-1), token: names.at(-1) };
    },
  };
}

interface Signing {
  readonly headers?: Readonly<Record<string, string>>;
  /** The signature goes into the query. */
  readonly isPresigned?: boolean | undefined;
}

/** Uses UNSIGNED-PAYLOAD by default, because hashing bodies would slow the generator. */
export function signerOf(session: S3Session) {
  const host = new URL(session.origin).host;
  const keys = { accessKeyId: session.accessKey, secretAccessKey: session.secretKey };
  return (
    method: HttpRequest['method'],
    path: string,
    body?: Buffer,
    how?: Signing,
  ): HttpRequest => {
    const signQuery = how?.isPresigned ?? false;
    const headers = {
      ...(!signQuery && { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' }),
      ...how?.headers,
    };
    const signed = aws4.sign(
      { service: 's3', region: session.region, host, method, path, headers, signQuery },
      keys,
    );
    const sent = Object.entries(signed.headers ?? {}).filter(
      ([name]) => !/^(host|content-length)$/i.test(name),
    );
    const named = Object.fromEntries(sent.map(([name, value]) => [name, String(value)]));
    return {
      method,
      path: signQuery ? (signed.path ?? path) : path,
      headers: named,
      body: body ?? null,
    };
  };
}

function s3(session: S3Session, container: string): Dialect {
  const base = `${session.basePath}/${container}`;
  const sign = signerOf(session);
  return {
    container: (method) => sign(method, base),
    object(method, name, body, isSigned) {
      if (!isSigned || body === undefined) return sign(method, `${base}/${name}`, body);
      const request = sign(method, `${base}/${name}`, undefined, { headers: chunkedHeaders(body) });
      return withSignedChunks(request, body, session.secretKey);
    },
    folderPage(folder, token, limit) {
      const start = token === undefined ? '' : `&continuation-token=${encodeURIComponent(token)}`;
      const query = `encoding-type=url&fetch-owner=true&prefix=${encodeURIComponent(folder)}`;
      return sign('GET', `${base}?list-type=2&max-keys=${limit}&${query}${start}`);
    },
    page(after, limit) {
      const start = after === undefined ? '' : `&start-after=${encodeURIComponent(after)}`;
      return sign('GET', `${base}?list-type=2&max-keys=${limit}${start}`);
    },
    readPage(body) {
      const text = body.toString('utf8');
      // The benchmark's own names contain no XML entities.
      const names = [...text.matchAll(/<Key>([^<]*)<\/Key>/g)].map((match) => match[1] ?? '');
      const token = /<NextContinuationToken>([^<]+)/.exec(text)?.[1];
      return { names, token, next: text.includes('<IsTruncated>true') ? names.at(-1) : undefined };
    },
  };
}
