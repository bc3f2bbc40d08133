import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { seededRandom, systemClock, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { tagsField } from '#objects';
import { readImportSources } from './import-sources.ts';
import { S3Source } from './s3-source.ts';
import { SourceHttp } from './source-http.ts';
import { SwiftSession } from './swift-session.ts';
import { SwiftSource } from './swift-source.ts';

const range = { prefix: '', delimiter: '', marker: '', versions: false, limit: 10 };
const unreachable = { kind: 'unreachable' };

async function serve(listener: RequestListener): Promise<SourceHttp> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = {
    endpoint: url,
    accessKey: 'a',
    secretKey: 's',
    authUrl: `${url}/auth`,
    storageUrl: `${url}/v1/a`,
  };
  return new SourceHttp({ name: 'old', settings, clock: systemClock, random: seededRandom(1) });
}

const swiftSource = (http: SourceHttp) =>
  new SwiftSource(http, new SwiftSession(http), {
    source: 'old',
    bucket: 'b',
    isImported: async () => false,
  });

test.each([
  [200, '<html>Maintenance</html>'],
  [200, '<ListBucketResult><Name>b</Name>'],
  [200, '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'],
  [301, ''],
  [403, '<Error><Code>AccessDenied</Code></Error>'],
  [404, '<Error><Code>NoSuchBucket</Code></Error>'],
])('%i %s is not an empty bucket', async (status, body) => {
  const source = new S3Source(
    await serve((_, response) => response.writeHead(status).end(body)),
    'b',
  );
  await expect(source.list(range)[Symbol.asyncIterator]().next()).rejects.toMatchObject(
    unreachable,
  );
});

test('a short transfer continues with a range, unless the object has changed', async () => {
  let etag = 'one';
  const http = await serve(({ headers }, response) =>
    headers.range === 'bytes=3-5'
      ? response.writeHead(206, { etag, 'content-range': 'bytes 3-5/6' }).end('def')
      : response.writeHead(200, { etag: 'one' }).end('abc'),
  );
  const origin = http.settings.endpoint ?? '';
  const read = http.reader(
    (headers) => http.send({ origin, method: 'GET', path: '/b/k', headers }),
    { etag, size: 6 },
  );
  expect(await text(read(0, 6))).toBe('abcdef');
  etag = 'two';
  await expect(text(read(0, 6))).rejects.toMatchObject({
    ...unreachable,
    facts: { hasChanged: true },
  });
});

test.each(['gzip', undefined])(
  'an object with the encoding %s is read as stored from a store that transcodes',
  async (encoding) => {
    const content = Buffer.from('console.log(1);');
    const stored = encoding === 'gzip' ? gzipSync(content) : content;
    const http = await serve(({ url = '', headers }, response) => {
      if (url.includes('tagging')) return void response.writeHead(501).end();
      if (headers.authorization?.includes('accept-encoding'))
        return void response.writeHead(403).end();
      const accepted = headers['accept-encoding'];
      response.setHeader('last-modified', new Date(0).toUTCString());
      if (accepted !== undefined) response.setHeader('content-encoding', accepted);
      if (accepted === encoding)
        response.writeHead(200, { etag: '"e"', 'content-length': stored.length }).end(stored);
      else response.writeHead(200, { etag: 'W/"e"' }).end(accepted ? gzipSync(content) : content);
    });
    const found = await new S3Source(http, 'b').find('app.js');
    expect(found?.info.size).toBe(stored.length);
    expect(found?.info.headers['content-encoding']).toBe(encoding);
    expect(found && (await buffer(found.read(0, stored.length)))).toEqual(stored);
  },
);

test.each([
  [498, {}, [150, 300, 600, 1_200]],
  [503, { 'retry-after': '3' }, [3_000, 3_000, 3_000, 3_000]],
])(
  'the background copy waits out throttling with %i, and a client does not',
  async (status, headers, expected) => {
    const pauses: number[] = [];
    const { name, settings } = await serve((_, response) =>
      response.writeHead(pauses.length < 4 ? status : 204, headers).end(),
    );
    const clock = Object.assign(new VirtualClock(), {
      sleep: async (ms: number) => void pauses.push(ms),
    });
    // The middle of the jitter's range: three quarters of each backoff.
    const random = { ...seededRandom(1), unit: () => 0.5 };
    const send = (signal?: AbortSignal) =>
      new SourceHttp({ name, settings, clock, random }, signal).send({
        origin: settings.endpoint ?? '',
        method: 'GET',
        path: '/b',
        headers: {},
      });
    expect((await send(new AbortController().signal)).status).toBe(204);
    expect(pauses.splice(0)).toEqual(expected);
    expect((await send()).status).toBe(status);
  },
);

test.each([
  ['a', 'plain'],
  ['foreign', 'symlink'],
])('a chain of symlinks that ends in account %s is imported as %s', async (account, kind) => {
  const common = {
    'x-auth-token': 't',
    'content-length': 0,
    'last-modified': new Date(0).toUTCString(),
  };
  const http = await serve(({ url = '' }, response) => {
    const own = url.includes('symlink=get')
      ? { 'x-symlink-target': 'c/next' }
      : { 'content-location': `/v1/${account}/c/o` };
    response.writeHead(200, { ...common, ...own }).end();
  });
  expect((await swiftSource(http).find('link'))?.info.kind).toBe(kind);
});

test('requests share one new login when their token expires', async () => {
  let logins = 0;
  const http = await serve(({ url, headers }, response) =>
    url === '/auth'
      ? response.writeHead(200, { 'x-auth-token': String(++logins) }).end()
      : response.writeHead(headers['x-auth-token'] === '1' ? 401 : 204).end(),
  );
  const source = swiftSource(http);
  expect(await Promise.all([source.inspect(), source.inspect()])).toMatchObject([
    { versioning: 'off' },
    { versioning: 'off' },
  ]);
  expect(logins).toBe(2);
});

test.each([
  ['{ endpoint: "http://s3.example", secretKey: hunter2 }', 'needs accessKey'],
  ['{ authUrl: "http://id.example/v3", user: u, password: hunter2 }', 'needs project'],
  ['{ password: !hunter2 }', 'single quotes'],
  ['{ password: 0123 }', 'single quotes'],
  ['{ secret_key: hunter2 }', '/old/secret_key is an unknown key'],
  ['{ password: hunter2 }', 'needs either'],
  ['{ endpoint: "http://u:hunter2@s3.example" }', '/old/endpoint'],
])('the source %s is refused without quoting its secret', (source, reason) => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'import-sources-'));
  onTestFinished(() => fs.rmSync(folder, { recursive: true }));
  const path = join(folder, 'import-sources.yaml');
  fs.writeFileSync(path, `old: ${source}`, { mode: 0o600 });
  const warn = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => warn.mockRestore());
  expect(() => readImportSources(path)).toThrow(withCode('bad-import-sources', reason));
  expect(warn).not.toHaveBeenCalled();
  expect(() => readImportSources(path)).not.toThrow('hunter2');
});

test.each([
  ['in order', '', [['a', 'b'], ['c']], []],
  ['within a page', '', [['logs/1', 'logs.txt']], ['logs.txt']],
  ['after a page', '', [['logs/1'], ['logs.txt']], ['logs.txt']],
  ['after the marker', 'logs/1', [['logs/2', 'logs.txt']], ['logs.txt']],
])('keys out of order are reported: %s', async (_, marker, pages, expected) => {
  const http = await serve(({ url = '' }, response) => {
    const at = Number(/continuation-token=(\d)/.exec(url)?.[1] ?? 0);
    const entries = (pages[at] ?? []).map(
      (key) =>
        `<Contents><Key>${key}</Key><Size>1</Size><LastModified>2020-01-01T00:00:00Z</LastModified></Contents>`,
    );
    const more = `<IsTruncated>${at + 1 < pages.length}</IsTruncated><NextContinuationToken>${at + 1}</NextContinuationToken>`;
    response.end(`<ListBucketResult>${more}${entries.join('')}</ListBucketResult>`);
  });
  const misplaced: string[] = [];
  const onMisplaced = (key: string) => misplaced.push(key);
  for await (const page of new S3Source(http, 'b').list({ ...range, marker, onMisplaced }))
    expect(page).not.toHaveLength(0);
  expect(misplaced).toEqual(expected);
});

test.each([
  ['encoded', encodeURIComponent],
  ['not encoded, as in Ceph 16', (key: string) => key],
  ['a key of a later page', () => 'z'],
])('no version is skipped or repeated if the marker is %s', async (_, markerOf) => {
  const keys = ['100%', 'a b', 'a%20b', 'a+b', 'a+c', 'u%3A%2F1', 'u%3A%2F2', 'u:/1', 'é'];
  const versions = keys.flatMap((key) => [`${key} new`, `${key} old`]);
  const http = await serve(({ url = '' }, response) => {
    const query = new URLSearchParams(url.split('?')[1]);
    const after = `${query.get('key-marker') ?? ''} ${query.get('version-id-marker') ?? ''}`;
    const from = versions.indexOf(after) + 1 || (after === ' ' ? 0 : versions.length);
    const page = versions.slice(from, from + 3).map((one) => [one.slice(0, -4), one.slice(-3)]);
    const entries = page.map(
      ([key = '', id]) =>
        `<Version><Key>${encodeURIComponent(key)}</Key><VersionId>${id}</VersionId><Size>1</Size><LastModified>2020-01-01T00:00:00Z</LastModified></Version>`,
    );
    const [key = '', id] = page.at(-1) ?? [];
    const more = `<IsTruncated>${from + 3 < versions.length}</IsTruncated><NextKeyMarker>${markerOf(key)}</NextKeyMarker><NextVersionIdMarker>${id}</NextVersionIdMarker>`;
    response.end(
      `<ListVersionsResult><EncodingType>url</EncodingType>${more}${entries.join('')}</ListVersionsResult>`,
    );
  });
  const listed: string[] = [];
  for await (const page of new S3Source(http, 'b').list({ ...range, versions: true }))
    for (const one of page) if (one.name !== undefined) listed.push(`${one.name} ${one.versionId}`);
  expect(listed).toEqual(versions);
});

test('MinIO is listed with ListObjects, which does not end at expired objects', async () => {
  const keys = ['logs/expired', 'logs/live', 'readme'];
  const http = await serve(({ url = '' }, response) => {
    const query = new URLSearchParams(url.split('?')[1]);
    const at = query.has('list-type') ? 2 : Number(query.get('marker')?.split('[')[1] ?? 0);
    const entry = `<Contents><Key>${keys[at]}</Key><Size>1</Size><LastModified>2020-01-01T00:00:00Z</LastModified></Contents>`;
    const more = `<IsTruncated>${at < 2}</IsTruncated><NextMarker>${keys[at]}%5B${at + 1}</NextMarker>`;
    response.setHeader('server', 'MinIO');
    response.end(
      `<ListBucketResult><EncodingType>url</EncodingType>${more}${entry}</ListBucketResult>`,
    );
  });
  const listed: unknown[] = [];
  for await (const page of new S3Source(http, 'b').list(range))
    listed.push(...page.map(({ name }) => name));
  expect(listed).toEqual(keys);
});

test.each([
  [{ server: 'MinIO' }, false],
  [{ server: 'MinIO', 'x-amz-tagging-count': 1 }, true],
  [{ server: 'AmazonS3' }, true],
])('after a HEAD with %j, tags are read: %s', async (own, isRead) => {
  const http = await serve(({ method }, response) =>
    method === 'HEAD'
      ? response
          .writeHead(200, {
            ...own,
            'content-length': 0,
            'last-modified': new Date(0).toUTCString(),
          })
          .end()
      : response.end('<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>'),
  );
  const found = await new S3Source(http, 'b').find('key');
  expect(Object.keys(found?.info.system ?? {})).toEqual(isRead ? [tagsField] : []);
});
