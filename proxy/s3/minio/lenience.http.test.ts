/** What clients of Amazon and of MinIO rely on, although no specification requires it. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type S3TestServer, startS3TestServer } from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';

describe.each([false, true])('with s3.followsMinio %s', (followsMinio) => {
  let world: S3TestServer;
  const call = (method: string, path: string, rest: Partial<Call> = {}) =>
    send(world, { method, path, ...rest });

  beforeAll(async () => {
    world = await startS3TestServer({ s3: { followsMinio } });
    await call('PUT', '/shop');
    const Statement = {
      Effect: 'Allow',
      Principal: '*',
      Action: ['s3:GetObject', 's3:PutObject'],
      Resource: 'arn:aws:s3:::shop/*',
    };
    await call('PUT', '/shop?policy', {
      body: JSON.stringify({ Version: '2012-10-17', Statement }),
    });
  });
  afterAll(() => world.close());

  test.each([10, 200_000])(
    'standard headers of %i bytes are spelt as Amazon spells them',
    async (size) => {
      const headers = { 'cache-control': 'no-cache', 'X-Amz-Meta-Name': 'value' };
      const put = await call('PUT', '/shop/a', { headers, body: Buffer.alloc(size) });
      expect(put.rawHeaders).toContain('ETag');
      const names = [
        'ETag',
        'Content-Length',
        'Content-Type',
        'Last-Modified',
        'Cache-Control',
        'x-amz-meta-name',
      ];
      for (const method of ['GET', 'HEAD'])
        expect((await call(method, '/shop/a')).rawHeaders).toEqual(expect.arrayContaining(names));
    },
  );

  test('an empty option is absent, but an empty source or key of encryption is refused', async () => {
    const put = async (name: string) =>
      (await call('PUT', '/shop/b', { headers: { [`x-amz-${name}`]: '' }, body: 'b' })).status;
    for (const name of ['acl', 'storage-class', 'tagging', 'meta-empty'])
      expect(await put(name)).toBe(200);
    expect((await call('HEAD', '/shop/b')).headers['x-amz-meta-empty']).toBe('');
    for (const name of ['copy-source', 'server-side-encryption-customer-key'])
      expect(await put(name)).toBe(400);
  });

  test('the root element can have any name', async () => {
    const [id] = texts(await call('POST', '/shop/c?uploads'), 'UploadId');
    const { headers } = await call('PUT', `/shop/c?partNumber=1&uploadId=${id}`, { body: 'c' });
    const body = `<CompletedMultipartUpload><Part><ETag>${headers.etag}</ETag><PartNumber>1</PartNumber></Part></CompletedMultipartUpload>`;
    expect((await call('POST', `/shop/c?uploadId=${id}`, { body })).status).toBe(200);
  });

  test('the setting decides whether the public ACL of an upload is ignored', async () => {
    await call('PUT', '/invoices');
    const put = await call('PUT', '/invoices/a', { headers: { 'x-amz-acl': 'public-read' } });
    const read = async () => (await call('GET', '/invoices/a', { anonymous: true })).status;
    expect([put.status, await read()]).toEqual([200, followsMinio ? 403 : 200]);
    await call('DELETE', '/invoices?publicAccessBlock');
    expect(await read()).toBe(200);
  });

  test('the setting decides what only MinIO serves', async () => {
    const part = (name: string, more = '') =>
      `--b\r\nContent-Disposition: form-data; name="${name}"${more}\r\n\r\nd\r\n`;
    const body = `${part('key')}${part('file', '; filename="d"\r\nContent-Type: image/png')}--b--\r\n`;
    const headers = { 'content-type': 'multipart/form-data; boundary=b' };
    await call('POST', '/shop', { headers, body, anonymous: true });
    const stored = await call('HEAD', '/shop/d');
    expect([
      stored.headers['content-type'],
      stored.headers['x-content-type-options'],
      (await call('GET', '/shop/d?response-content-disposition=attachment', { anonymous: true }))
        .status,
      (await call('DELETE', '/shop/d?uploadId=none')).status,
    ]).toEqual(
      followsMinio
        ? ['image/png', 'nosniff', 200, 204]
        : ['binary/octet-stream', undefined, 400, 404],
    );
  });
});
