/** Error codes, statuses, messages and details match Amazon's. */

import * as net from 'node:net';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { exchangeRaw } from '../testing/raw-http.ts';
import { redKey, type S3TestServer, startS3TestServer } from './testing/s3-test-server.ts';
import {
  type Call,
  type S3TestResponse,
  send,
  sendRaw,
  signCall,
  texts,
} from './testing/signed-client.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
  await call('PUT', '/words');
  await call('PUT', '/words/o', { body: 'abc' });
});
afterAll(() => world.close());

const call = (method: string, path: string, rest: Partial<Call> = {}) =>
  send(world, { method, path, ...rest });

const plain = (text: string) =>
  text
    .replaceAll('&quot;', '"')
    .replaceAll('&apos;', "'")
    .replaceAll('&lt;', '<')
    .replaceAll('&gt;', '>');

/** Status, code and message. */
const said = (answer: S3TestResponse) => [
  answer.status,
  answer.code,
  plain(texts(answer, 'Message')[0] ?? ''),
];

const detail = (answer: S3TestResponse, name: string) => texts(answer, name)[0];

describe('requests with misplaced parameters', () => {
  const copySource = { 'x-amz-copy-source': '/words/o' };
  test.each([
    ['GET', '/words/o?uploads', {}, 400, 'InvalidRequest'],
    ['GET', '/words/o?versions', {}, 400, 'InvalidRequest'],
    ['PUT', '/words/o?partNumber=1', {}, 400, 'InvalidArgument'],
    ['PUT', '/words/o?uploadId=x', {}, 405, 'MethodNotAllowed'],
    ['POST', '/words/o', {}, 405, 'MethodNotAllowed'],
    ['PUT', '/', {}, 405, 'MethodNotAllowed'],
    ['PATCH', '/words/o', {}, 405, 'MethodNotAllowed'],
    ['GET', '/words/o', copySource, 400, 'InvalidArgument'],
    ['DELETE', '/words', copySource, 400, 'InvalidArgument'],
    ['POST', '/words/o?uploadId=x', copySource, 400, 'InvalidArgument'],
  ] as const)('%s %s %j: %i %s', async (method, path, headers, status, code) => {
    const answer = await call(method, path, { headers });
    expect([answer.status, answer.code]).toEqual([status, code]);
    if (status === 405) {
      expect(answer.headers.allow).toMatch(/[A-Z]/);
      expect(detail(answer, 'Method')).toBe(method);
    }
    expect((await call('GET', '/words/o')).text).toBe('abc');
  });

  test('a grant to an email address is rejected, since it would reveal the owner', async () => {
    const headers = { 'x-amz-grant-read': 'emailAddress=a@b.c' };
    const answer = await call('PUT', '/words/o?acl', { headers });
    expect([answer.status, answer.code]).toEqual([405, 'MethodNotAllowed']);
  });

  test('a POST to the root path without a form is rejected', async () => {
    const answer = await call('POST', '/', { anonymous: true, headers: { 'content-length': '0' } });
    expect([answer.status, answer.code, detail(answer, 'ResourceType')]).toEqual([
      ...[405, 'MethodNotAllowed', 'SERVICE'],
    ]);
  });

  test('unknown methods and malformed HTTP get XML errors', async () => {
    const brew = await exchangeRaw(world.port, ['BREW /words/o HTTP/1.1\r\nHost: x\r\n\r\n']);
    expect(brew).toMatch(/^HTTP\/1\.1 405 .*<Code>MethodNotAllowed<\/Code>/s);
    expect(brew).toMatch(/x-amz-request-id: [0-9A-F]{16}/);
    const noise = await exchangeRaw(world.port, ['\x16\x03\x01 garbage\r\n\r\n']);
    expect(noise).toMatch(/^HTTP\/1\.1 400 .*<Code>BadRequest<\/Code>/s);
  });
});

describe('signatures', () => {
  const malformed = 'AuthorizationHeaderMalformed';
  const begins = 'The authorization header is malformed; ';
  const form = '<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request';
  test.each([
    [/^.*$/, 'nonsense', 'InvalidArgument', /^Authorization header is invalid -- one and only one/],
    [/^.*$/, 'Bearer abc', 'InvalidArgument', /^Unsupported Authorization Type$/],
    [
      /Credential=[^,]*/,
      'Credential=a/b',
      malformed,
      `the Credential is mal-formed; expecting "${form}".`,
    ],
    [
      'aws4_request',
      'aws4',
      malformed,
      'incorrect terminal "aws4". This endpoint uses "aws4_request".',
    ],
    ['/s3/', '/ec2/', malformed, 'incorrect service "ec2". This endpoint belongs to "s3".'],
    [/\/20\d{6}\//, '/2030/', malformed, /incorrect date format "2030"/],
    [/\/20\d{6}\//, '/20300101/', malformed, /Date is not the same as X-Amz-Date/],
    [/, SignedHeaders=[^,]*/, '', malformed, /requires three components/],
    ['SignedHeaders=', 'Headers=', malformed, 'missing SignedHeaders.'],
    [
      /, Signature=.*/,
      ', Signature',
      malformed,
      'the authorization component "Signature" is malformed.',
    ],
  ] as const)('header %s as %j: %s', async (from, to, code, message) => {
    const { headers = {}, path = '' } = signCall(world, { path: '/words/o' });
    const authorization = String(
      Object.entries(headers).find(([name]) => name === 'Authorization')?.[1],
    ).replace(from, to);
    const answer = await sendRaw(world, {
      method: 'GET',
      path,
      headers: { ...headers, Authorization: authorization },
    });
    const [status, found, sentence] = said(answer);
    expect([status, found]).toEqual([400, code]);
    if (typeof message === 'string') expect(sentence).toBe(begins + message);
    else expect(sentence).toMatch(message);
  });

  const query = 'AuthorizationQueryParametersError';
  test.each([
    [/X-Amz-Credential=[^%]*%2F/, 'X-Amz-Credential=', /X-Amz-Credential parameter; .* mal-formed/],
    [/X-Amz-Expires=\d+/, 'X-Amz-Expires=soon', /^X-Amz-Expires should be a number$/],
    [/X-Amz-Expires=\d+/, 'X-Amz-Expires=-1', /^X-Amz-Expires must be non-negative$/],
    [/X-Amz-Expires=\d+/, 'X-Amz-Expires=604801', /^X-Amz-Expires must be less than a week/],
    [/X-Amz-Date=[^&]*/, 'X-Amz-Date=today', /ISO8601 Long Format/],
    [/X-Amz-SignedHeaders=[^&]*/, '', /^Query-string authentication version 4 requires/],
  ] as const)('presigned %s as %j', async (from, to, message) => {
    const signed = signCall(world, { path: '/words/o?X-Amz-Expires=60', presign: true });
    const path = (signed.path ?? '').replace(from, to);
    const answer = await call('GET', path, { anonymous: true });
    const [status, code, sentence] = said(answer);
    expect([status, code]).toEqual([400, query]);
    expect(sentence).toMatch(message);
  });
});

test('a missing key is revealed only to callers who could list it', async () => {
  const statement = (Action: string, Resource: string, more = {}) => ({
    Effect: 'Allow',
    Principal: { AWS: 'red' },
    Action,
    Resource: `arn:aws:s3:::homes${Resource}`,
    ...more,
  });
  await call('PUT', '/homes');
  const put = async (operator: string) => {
    const own = { Condition: { [operator]: { 's3:prefix': 'home/*' } } };
    const Statement = [statement('s3:ListBucket', '', own), statement('s3:GetObject', '/*')];
    const body = JSON.stringify({ Version: '2012-10-17', Statement });
    expect((await call('PUT', '/homes?policy', { body })).status).toBe(204);
  };
  const ask = async (method: string, key: string) =>
    (await call(method, `/homes/${key}`, { key: redKey })).status;
  for (const operator of ['StringLike', 'StringLikeIfExists']) {
    await put(operator);
    for (const method of ['HEAD', 'GET'])
      expect([await ask(method, 'home/none'), await ask(method, 'none')]).toEqual([404, 403]);
  }
});

test('a policy can require tags on uploads', async () => {
  await call('PUT', '/tagged');
  const Condition = { StringEquals: { 's3:RequestObjectTag/Team': 'blue' } };
  const statement = {
    Effect: 'Allow',
    Principal: { AWS: 'red' },
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::tagged/*',
    Condition,
  };
  const body = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
  await call('PUT', '/tagged?policy', { body });
  const put = async (headers: Record<string, string>) =>
    (await call('PUT', '/tagged/o', { key: redKey, body: 'x', headers })).status;
  expect(await put({ 'x-amz-tagging': 'Team=blue&Other=1' })).toBe(200);
  expect(await put({ 'x-amz-tagging': 'Team=red' })).toBe(403);
  expect(await put({})).toBe(403);
});

describe('error details', () => {
  test('of missing resources, taken names and buckets that are not empty', async () => {
    expect(detail(await call('GET', '/nowhere'), 'BucketName')).toBe('nowhere');
    expect(detail(await call('GET', '/words/nothing'), 'Key')).toBe('nothing');
    const upload = await call('DELETE', '/words/o?uploadId=0123456789abcdef0123456789abcdef');
    expect([upload.code, detail(upload, 'UploadId')?.length]).toEqual(['NoSuchUpload', 32]);
    const full = await call('DELETE', '/words');
    expect([...said(full), detail(full, 'BucketName')]).toEqual([
      ...[409, 'BucketNotEmpty', 'The bucket you tried to delete is not empty', 'words'],
    ]);
    const lock = { 'x-amz-bucket-object-lock-enabled': 'true' };
    const own = await call('PUT', '/words', { headers: lock });
    expect(said(own).slice(0, 2)).toEqual([409, 'BucketAlreadyOwnedByYou']);
    const others = await call('PUT', '/words', { key: redKey });
    expect(said(others).slice(0, 2)).toEqual([409, 'BucketAlreadyExists']);
  });

  test('of conditions and ranges', async () => {
    const long = 'Sat, 01 Jan 2000 00:00:00 GMT';
    for (const [name, value] of [
      ['If-Match', '"x"'],
      ['If-Unmodified-Since', long],
    ] as const) {
      const answer = await call('GET', '/words/o', { headers: { [name]: value } });
      expect([...said(answer), detail(answer, 'Condition')]).toEqual([
        ...[412, 'PreconditionFailed'],
        ...['At least one of the pre-conditions you specified did not hold', name],
      ]);
    }
    const range = await call('GET', '/words/o', { headers: { range: 'bytes=10-20' } });
    expect([range.status, range.code, detail(range, 'ActualObjectSize')]).toEqual([
      ...[416, 'InvalidRange', '3'],
    ]);
  });

  test('of bodies that do not match their headers', async () => {
    const md5 = (value: string) =>
      call('PUT', '/words/bad', { body: 'x', headers: { 'content-md5': value } });
    const invalid = await md5('abc');
    expect([invalid.code, detail(invalid, 'Content-MD5')]).toEqual(['InvalidDigest', 'abc']);
    const wrong = await md5(Buffer.alloc(16).toString('base64'));
    expect([wrong.code, detail(wrong, 'ExpectedDigest')]).toEqual(['BadDigest', '0'.repeat(32)]);
    expect((await call('HEAD', '/words/bad')).status).toBe(404);
  });
});

test('a client that is still sending receives the error response', async () => {
  const body = `<Delete>${' '.repeat(12_000_000)}</Delete>`;
  for (const path of ['/words?delete', '/words?policy', '/words?tagging']) {
    const method = path.endsWith('delete') ? 'POST' : 'PUT';
    const answer = await call(method, path, { body });
    expect([answer.status, answer.code]).toEqual([400, 'MaxMessageLengthExceeded']);
  }
});

test('listings show the checksum algorithm', async () => {
  await call('PUT', '/words/summed', {
    body: 'abc',
    headers: { 'x-amz-checksum-sha1': 'qZk+NkcGgWq6PiVxeFDCbJzQ2J0=' },
  });
  for (const path of ['/words?list-type=2&prefix=summed', '/words?versions&prefix=summed'])
    expect(texts(await call('GET', path), 'ChecksumAlgorithm')).toEqual(['SHA1']);
});

test('a request over the concurrency limit gets Retry-After', async () => {
  const busy = await startS3TestServer({ proxy: { requestsInFlightMax: 1 } });
  try {
    const { port } = busy;
    await send(busy, { method: 'PUT', path: '/busy' });
    // This request is admitted and never sends its body.
    const slow = net.connect(port, '127.0.0.1');
    const { path = '', headers } = signCall(busy, {
      method: 'PUT',
      path: '/busy?policy',
      body: '{}',
    });
    const lines = Object.entries(headers ?? {}).map(([name, value]) => `${name}: ${value}\r\n`);
    slow.write(`PUT ${path} HTTP/1.1\r\n${lines.join('')}\r\n`);
    await until(async () => expect((await send(busy, { path: '/' })).status).toBe(503));
    const answer = await send(busy, { path: '/' });
    expect([answer.status, answer.code]).toEqual([503, 'SlowDown']);
    expect(answer.headers['retry-after']).toMatch(/^\d+$/);
    const head = await send(busy, { method: 'HEAD', path: '/b/o' });
    expect([head.status, head.text, head.headers['retry-after']]).toEqual([503, '', '1']);
    slow.destroy();
  } finally {
    await busy.close();
  }
});
