import * as http from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { dispatcherFor, seededRandom, systemClock } from '#common';
import type { BackupBucket } from '#common/http/s3-targets';
import { withCode } from '#common/testing/failures';
import { expectStatus } from './backup-requests.ts';
import { s3Backups } from './s3-backups.ts';
import { storeAsOf } from './s3-versions.ts';

const withoutPauses = { clock: { ...systemClock, sleep: async () => {} }, random: seededRandom(1) };

const received: Buffer[] = [];
let listings: string[] = [];
let refusals = 0;
const server = http.createServer(async (request, response) => {
  if (request.url === '/b/locked')
    return void response.writeHead(403).end('<Code>SignatureDoesNotMatch</Code>');
  if (request.url === '/b') return void response.end();
  if (request.url?.startsWith('/b?')) return void response.end(listings.shift());
  if (request.headers.range) return void response.writeHead(206).end(request.headers.range);
  const pieces: Buffer[] = [];
  for await (const piece of request) pieces.push(piece);
  received.push(Buffer.concat(pieces));
  if (refusals-- > 0)
    response
      .writeHead(400)
      .end('<Error><Code>RequestTimeout</Code><Message>idle</Message></Error>');
  else response.writeHead(request.url === '/b/gone' ? 404 : 200).end();
});

let place: BackupBucket;
beforeEach(async () => {
  received.length = 0;
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const keys = { accessKey: 'AK', secretKey: 'secret', projects: ['*'], buckets: ['*'] };
  place = { target: { endpoint: `http://127.0.0.1:${port}`, ...keys }, bucket: 'b' };
});
afterEach(async () => {
  vi.restoreAllMocks();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

const chunks = [Buffer.alloc(100_000, 'a'), Buffer.alloc(100_000, 'b')];

it('sends a body in pieces, so that the timeout limits only stalls', async () => {
  const sent = vi.spyOn(await dispatcherFor(place.target.endpoint), 'request');
  await s3Backups(place, withoutPauses).put('o', chunks);
  expect(received).toEqual([Buffer.concat(chunks)]);
  const uploads = sent.mock.calls.filter(([{ method }]) => method === 'PUT');
  expect(uploads.map(([{ body }]) => Buffer.isBuffer(body))).toEqual([false]);
});

it("retries an upload after S3's RequestTimeout", async () => {
  refusals = 2;
  await s3Backups(place, withoutPauses).put('o', chunks);
  expect(received.map((body) => body.length)).toEqual([200_000, 200_000, 200_000]);
});

it('reports whether an object exists', async () => {
  const store = s3Backups(place, withoutPauses);
  expect([await store.has('o'), await store.has('gone')]).toEqual([true, false]);
});

it('names the cause of a refused HEAD, which has no body', async () => {
  await expect(s3Backups(place, withoutPauses).has('locked')).rejects.toThrow(
    withCode('backup-target-refused', 'secret key'),
  );
});

it('reads a range', async () => {
  const part = await s3Backups(place, withoutPauses).get('o', { offset: 2, length: 3 });
  expect(String(part)).toBe('bytes=2-4');
});

it('lists all pages below its root, and refuses a listing that is cut short', async () => {
  const page = (isTruncated: boolean, rest: string) =>
    `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated><EncodingType>url</EncodingType>${rest}</ListBucketResult>`;
  const object = '<Contents><Key>r/a+%2B</Key><Size>7</Size></Contents>';
  const list = () => s3Backups({ ...place, root: 'r/' }, withoutPauses).list('');
  listings = [
    page(true, `${object}<NextContinuationToken>t</NextContinuationToken>`),
    page(false, '<CommonPrefixes><Prefix>r/b/</Prefix></CommonPrefixes>'),
  ];
  expect(await list()).toEqual([{ name: 'a +', bytes: 7 }, { name: 'b' }]);
  for (const short of [page(true, object), page(false, object).slice(0, -19), '']) {
    listings = [short];
    await expect(list()).rejects.toThrow(withCode('backup-target-refused'));
  }
});

it.each([
  [403, 'QuotaExceeded'],
  [507, 'XMinioStorageFull'],
])('names the remedy for a full target: %i %s', (status, code) => {
  const request = { method: 'PUT', path: '/a' } as const;
  const body = Buffer.from(`<Error><Code>${code}</Code></Error>`);
  expect(() => expectStatus({ request, status, headers: {}, body }, [200])).toThrow(
    withCode('backup-target-refused', 'Enlarge'),
  );
});

it.each(['first', 'last'])('reads an earlier time where delete markers come %s', async (where) => {
  const entry = (tag: string, key: string, day: number) =>
    `<${tag}><Key>${key}</Key><VersionId>v${day}</VersionId><LastModified>2027-01-0${day}T00:00:00Z</LastModified><Size>1</Size></${tag}>`;
  const keys = ['f.1', 'f.10'];
  const parts = [
    keys.map((key) => entry('DeleteMarker', key, 3)),
    keys.map((key) => entry('Version', key, 1)),
  ];
  const entries = (where === 'first' ? parts : parts.toReversed()).flat().join('');
  const hasOn = (day: number) => {
    listings = [
      `<ListVersionsResult><IsTruncated>false</IsTruncated>${entries}</ListVersionsResult>`,
    ];
    return storeAsOf(s3Backups(place, withoutPauses), Date.UTC(2027, 0, day)).has('f.1');
  };
  expect([await hasOn(2), await hasOn(4)]).toEqual([true, false]);
});

it.each([
  [413, {}, '', 'client_max_body_size in nginx. Backups need 10 MiB'],
  [407, {}, '', "the proxy's user and password"],
  [403, {}, 'http://proxy.test:3128', 'no_proxy'],
  [403, {}, '', 'a web page'],
  [403, { 'x-amz-request-id': '1' }, 'http://proxy.test:3128', 'bucket and keys'],
])("tells a proxy's refusal from the store's: %i %j %s", (status, headers, proxy, remedy) => {
  for (const name of ['http_proxy', 'https_proxy', 'HTTP_PROXY', 'HTTPS_PROXY'])
    vi.stubEnv(name, proxy);
  onTestFinished(() => void vi.unstubAllEnvs());
  const request = { method: 'PUT', path: '/a' } as const;
  const body = Buffer.from('<html>No</html>');
  expect(() => expectStatus({ request, status, headers, body }, [200])).toThrow(
    withCode('backup-target-refused', remedy),
  );
});
