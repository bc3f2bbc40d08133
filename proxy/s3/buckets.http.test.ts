import { createHmac } from 'node:crypto';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { updateNamed } from '../../objects/testing/update-named.ts';
import {
  blueKey,
  blueReader,
  redKey,
  type S3TestServer,
  startS3TestServer,
} from './testing/s3-test-server.ts';
import { type Call, send, sendRaw, signCall, texts } from './testing/signed-client.ts';

let world: S3TestServer;
beforeAll(async () => {
  world = await startS3TestServer();
});
afterAll(() => world.close());

const call = (method: string, path: string, rest: Partial<Call> = {}) =>
  send(world, { method, path, ...rest });

describe('creating and deleting buckets', () => {
  test('create, head, list, get the location and delete', async () => {
    const created = await call('PUT', '/first-bucket');
    expect([created.status, created.headers.location]).toEqual([200, '/first-bucket']);
    expect((await call('HEAD', '/first-bucket')).status).toBe(200);
    expect(texts(await call('GET', '/'), 'Name')).toEqual(['first-bucket']);
    expect((await call('GET', '/first-bucket?location')).text).toContain(
      '<LocationConstraint xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></LocationConstraint>',
    );
    const versioning = await call('GET', '/first-bucket?versioning');
    expect(versioning.text).toMatch(/<VersioningConfiguration [^>]*><\/VersioningConfiguration>$/);
    expect(texts(await call('GET', '/first-bucket?acl'), 'Permission')).toEqual(['FULL_CONTROL']);
    expect((await call('DELETE', '/first-bucket')).status).toBe(204);
    expect((await call('HEAD', '/first-bucket')).status).toBe(404);
    expect((await call('GET', '/first-bucket')).code).toBe('NoSuchBucket');
    expect((await call('DELETE', '/first-bucket')).code).toBe('NoSuchBucket');
  });

  test('bucket names are unique across projects', async () => {
    await call('PUT', '/taken-bucket');
    const lock = { 'x-amz-bucket-object-lock-enabled': 'true' };
    const locked = await call('PUT', '/taken-bucket', { headers: lock });
    expect([locked.status, locked.code]).toEqual([409, 'BucketAlreadyOwnedByYou']);
    const other = await call('PUT', '/taken-bucket', { key: redKey });
    expect([other.status, other.code]).toEqual([409, 'BucketAlreadyExists']);
  });

  test('a bucket that its owner creates again keeps everything but its ACL', async () => {
    const open = { headers: { 'x-amz-acl': 'public-read' } };
    await call('PUT', '/again', open);
    await call('PUT', '/again/kept', { body: 'x' });
    const versioning =
      '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await call('PUT', '/again?versioning', { body: versioning });
    const read = async () => (await call('GET', '/again', { anonymous: true })).status;
    expect(await read()).toBe(200);
    expect((await call('PUT', '/again')).status).toBe(200);
    expect(await read()).toBe(403);
    expect((await call('PUT', '/again', open)).status).toBe(200);
    expect(await read()).toBe(200);
    expect(texts(await call('GET', '/again'), 'Key')).toEqual(['kept']);
    expect(texts(await call('GET', '/again?versioning'), 'Status')).toEqual(['Enabled']);
    const block = '<BlockPublicAcls>true</BlockPublicAcls>';
    await call('PUT', '/again?publicAccessBlock', {
      body: `<PublicAccessBlockConfiguration>${block}</PublicAccessBlockConfiguration>`,
    });
    expect((await call('PUT', '/again')).status).toBe(200);
    expect((await call('PUT', '/again', open)).code).toBe('BucketAlreadyOwnedByYou');
    expect(await read()).toBe(403);
  });

  test('a location constraint is optional, and must be valid XML', async () => {
    const body = (inner: string) =>
      `<CreateBucketConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${inner}</CreateBucketConfiguration>`;
    const located = body('<LocationConstraint>eu-west-1</LocationConstraint>');
    expect((await call('PUT', '/located-bucket', { body: located })).status).toBe(200);
    for (const bad of [body('<Wrong/>'), 'no xml', body('<Loc'), '<!DOCTYPE a><a/>'])
      expect((await call('PUT', '/badly-located', { body: bad })).code).toBe('MalformedXML');
  });

  test.each(['ab', 'A-Upper', '-dash', 'dot..dot', '1.2.3.4', 'under_score', 'x'.repeat(64)])(
    'the name %s is refused',
    async (name) => {
      const answer = await call('PUT', `/${name}`);
      expect([answer.status, answer.code]).toEqual([400, 'InvalidBucketName']);
    },
  );

  test('a bucket that is not empty cannot be deleted', async () => {
    await call('PUT', '/full-bucket');
    await call('PUT', '/full-bucket/object', { body: 'x' });
    expect((await call('DELETE', '/full-bucket')).code).toBe('BucketNotEmpty');
  });

  test('the reader role can read but not write', async () => {
    await call('PUT', '/read-only');
    await call('PUT', '/read-only/a', { body: 'x' });
    const reader = { key: blueReader };
    expect((await call('GET', '/read-only/a', reader)).text).toBe('x');
    expect((await call('PUT', '/read-only/b', { ...reader, body: 'x' })).code).toBe('AccessDenied');
    expect((await call('DELETE', '/read-only/a', reader)).code).toBe('AccessDenied');
    expect((await call('PUT', '/readers-own', reader)).code).toBe('AccessDenied');
  });

  test('other projects and anonymous requests are denied', async () => {
    await call('PUT', '/private-bucket');
    await call('PUT', '/private-bucket/a', { body: 'x' });
    for (const path of ['/private-bucket', '/private-bucket/a', '/private-bucket?acl']) {
      expect((await call('GET', path, { key: redKey })).code).toBe('AccessDenied');
      expect((await call('GET', path, { anonymous: true })).code).toBe('AccessDenied');
    }
    expect((await call('GET', '/', { anonymous: true })).code).toBe('AccessDenied');
  });

  test('a container that is public in Swift is readable anonymously', async () => {
    await call('PUT', '/open-bucket');
    await call('PUT', '/open-bucket/a', { body: 'x' });
    const setAcl = (acl: string) =>
      updateNamed(world.objects, 'AUTH_blue', 'open-bucket', () => ({
        system: { 'read-acl': acl },
      }));
    await setAcl('.r:*');
    expect((await call('GET', '/open-bucket/a', { anonymous: true })).text).toBe('x');
    expect((await call('GET', '/open-bucket', { anonymous: true })).code).toBe('AccessDenied');
    await setAcl('.r:*,.rlistings');
    expect(texts(await call('GET', '/open-bucket', { anonymous: true }), 'Key')).toEqual(['a']);
    const put = await call('PUT', '/open-bucket/b', { anonymous: true, body: 'x' });
    expect((await call('DELETE', '/open-bucket', { key: redKey })).code).toBe('AccessDenied');
    expect(put.code).toBe('AccessDenied');
  });
});

test('a Swift ACL gives another project exactly the granted access', async () => {
  await call('PUT', '/granted-bucket');
  await updateNamed(world.objects, 'AUTH_blue', 'granted-bucket', () => ({
    system: { 'write-acl': 'red:*' },
  }));
  const other = { key: redKey };
  expect((await call('PUT', '/granted-bucket/a', { ...other, body: 'x' })).status).toBe(200);
  // The writer owns its object and can read it, but no others.
  expect((await call('GET', '/granted-bucket/a', other)).text).toBe('x');
  await call('PUT', '/granted-bucket/ours', { body: 'x' });
  expect((await call('GET', '/granted-bucket/ours', other)).code).toBe('AccessDenied');
  expect((await call('GET', '/granted-bucket', other)).code).toBe('AccessDenied');
  expect((await call('DELETE', '/granted-bucket/a', other)).status).toBe(204);
  expect((await call('DELETE', '/granted-bucket', other)).code).toBe('AccessDenied');
});

test.each(['/', ''])(
  'Signature Version 2 signs a bucket with the suffix "%s" in any addressing style',
  async (ending) => {
    await call('PUT', '/second-version');
    for (const path of ['/second-version', '/second-version/', '/second-version?acl']) {
      const date = new Date().toUTCString();
      const [bare = '', query] = path.split('?');
      const signed = `${bare.replace(/\/$/, '')}${ending}${query === undefined ? '' : `?${query}`}`;
      const signature = createHmac('sha1', blueReader.secret)
        .update(`GET\n\n\n${date}\n${signed}`)
        .digest('base64');
      const authorization = `AWS ${blueReader.accessKey}:${signature}`;
      const answer = await sendRaw(world, {
        method: 'GET',
        path,
        headers: { date, authorization },
      });
      expect([path, answer.status]).toEqual([path, 200]);
    }
  },
);

describe('unimplemented operations are reported as such', () => {
  beforeAll(() => call('PUT', '/plain-bucket'));

  test.each([
    ['GET', '/plain-bucket?abac'],
    ['PUT', '/plain-bucket?metrics'],
    ['GET', '/plain-bucket?session'],
    ['PUT', '/plain-bucket?intelligent-tiering'],
    ['GET', '/plain-bucket/key?torrent'],
    ['POST', '/plain-bucket/key?select'],
    ['PUT', '/plain-bucket/key?renameObject'],
  ])('%s %s', async (method, path) => {
    const answer = await call(method, path);
    expect([answer.status, answer.code]).toEqual([501, 'NotImplemented']);
  });

  test('a PUT with a write offset', async () => {
    const headers = { 'x-amz-write-offset-bytes': '5' };
    const answer = await call('PUT', '/plain-bucket/key', { headers, body: 'x' });
    expect([answer.status, answer.code]).toEqual([501, 'NotImplemented']);
    expect((await call('HEAD', '/plain-bucket/key')).status).toBe(404);
  });

  test('unsupported methods', async () => {
    expect((await call('POST', '/plain-bucket/key')).code).toBe('MethodNotAllowed');
    expect((await call('PATCH', '/plain-bucket/key')).code).toBe('MethodNotAllowed');
    expect((await call('PUT', '/')).code).toBe('MethodNotAllowed');
  });
});

describe('error responses', () => {
  test('have all the elements that clients expect', async () => {
    const answer = await call('GET', '/no-such-bucket/some%20key');
    expect(answer.status).toBe(404);
    expect(answer.headers['content-type']).toBe('application/xml');
    expect(texts(answer, 'Code')).toEqual(['NoSuchBucket']);
    expect(texts(answer, 'Resource')).toEqual(['/no-such-bucket/some%20key']);
    expect(texts(answer, 'RequestId')).toEqual([answer.headers['x-amz-request-id']]);
    expect(texts(answer, 'HostId')).toEqual([answer.headers['x-amz-id-2']]);
  });

  test('to HEAD have no body', async () => {
    const answer = await call('HEAD', '/no-such-bucket/key');
    expect([answer.status, answer.body.length]).toEqual([404, 0]);
  });

  test('a wrong signature returns the expected string to sign', async () => {
    const forged = { ...blueReader, secret: 'wrong' };
    const answer = await call('GET', '/', { key: forged });
    expect([answer.status, answer.code]).toEqual([403, 'SignatureDoesNotMatch']);
    expect(texts(answer, 'StringToSign')[0]).toContain('AWS4-HMAC-SHA256');
    expect(answer.text).not.toContain(blueReader.secret);
  });

  test('logs contain no secret key and no valid signature', async () => {
    const lines: string[] = [];
    const log = pino({ level: 'trace' }, { write: (line) => void lines.push(line) });
    const logged = await startS3TestServer({ log });
    try {
      const signed = signCall(logged, { path: '/', presign: true });
      const [, right = ''] = /X-Amz-Signature=(\w+)/.exec(signed.path ?? '') ?? [];
      const wrong = right.replace(/.$/, (last) => (last === '0' ? '1' : '0'));
      const ask = (path = '') => sendRaw(logged, { method: 'GET', path, headers: {} });
      const answers = [await ask(signed.path), await ask(signed.path?.replace(right, wrong))];
      expect(answers.map(({ status }) => status)).toEqual([200, 403]);
      expect(lines.filter((line) => line.includes('"request"'))).toHaveLength(2);
      const told = [...lines, ...answers.map(({ text }) => text)].join();
      for (const secret of [blueKey.secret, right]) expect(told).not.toContain(secret);
    } finally {
      await logged.close();
    }
  });

  test.each([
    ['/bucket/%ff', 'InvalidURI'],
    ['/bucket/%00', 'InvalidURI'],
    ['/bucket/%zz', 'InvalidURI'],
    [`/bucket/${'k'.repeat(1025)}`, 'KeyTooLongError'],
    ['//key', 'InvalidBucketName'],
  ])('the path %s', async (path, code) => {
    const answer = await call('GET', path, { anonymous: true });
    expect([answer.status, answer.code]).toEqual([400, code]);
  });

  test('without a quorum, requests fail with 503', async () => {
    const { Failure } = await import('#common');
    await call('PUT', '/quorum-bucket');
    world.cluster.fault = (operation) => {
      if (operation === 'put') throw new Failure('unreachable', 'no-quorum', 'staged');
    };
    const answer = await call('PUT', '/quorum-bucket/a', { body: 'x' });
    world.cluster.fault = () => undefined;
    expect([answer.status, answer.code]).toEqual([503, 'SlowDown']);
  });
});

test('buckets can be addressed by host name', async () => {
  const virtual = await startS3TestServer({ s3: { baseDomains: 's3.example,other.example' } });
  try {
    const to = (method: string, path: string, bucket: string, body?: string) =>
      send(virtual, {
        method,
        path,
        headers: { host: `${bucket}.s3.example:8080` },
        ...(body === undefined ? {} : { body }),
      });
    expect((await to('PUT', '/', 'by-host')).status).toBe(200);
    expect((await to('PUT', '/key/with/slashes', 'by-host', 'hello')).status).toBe(200);
    expect(texts(await to('GET', '/', 'by-host'), 'Key')).toEqual(['key/with/slashes']);
    const byPath = await send(virtual, { path: '/by-host/key/with/slashes' });
    expect(byPath.text).toBe('hello');
  } finally {
    await virtual.close();
  }
});
