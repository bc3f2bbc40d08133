/** Requests that go, in this order, to MinIO and to Pileus. */
import { createHmac, hash } from 'node:crypto';
import { rootKeys } from '../../support/minio-server.ts';

export interface Sample {
  /** `METHOD TARGET`. `$UPLOAD` and `$VERSION` stand for the server's last IDs. */
  readonly line: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** By default it is signed in its headers. `curl` omits `x-amz-content-sha256`. */
  readonly signing?: 'none' | 'query' | 'curl' | 'wrong';
}

type More = Omit<Sample, 'line'>;
const ask = (line: string, headers: More['headers'] = {}, more: More = {}): Sample => ({
  line,
  headers,
  ...more,
});
const send = (line: string, body: string, headers: More['headers'] = {}): Sample => ({
  line,
  body,
  headers: { 'content-md5': hash('md5', body, 'base64'), ...headers },
});
const anonymous = (line: string, headers: More['headers'] = {}) =>
  ask(line, headers, { signing: 'none' });

const etag = `"${hash('md5', '0123456789')}"`;
const [past, future] = ['Mon, 01 Jan 2001 00:00:00 GMT', 'Fri, 01 Jan 2100 00:00:00 GMT'];
const tagging = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';
const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
const policy = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    {
      Effect: 'Allow',
      Principal: { AWS: ['*'] },
      Action: ['s3:GetObject', 's3:PutObject'],
      Resource: ['arn:aws:s3:::shop/open/*'],
    },
  ],
});
const day = new Date().toISOString().slice(0, 10).replaceAll('-', '');
const scope = [day, 'us-east-1', 's3', 'aws4_request'];
const fields = {
  key: 'open/form',
  'x-amz-algorithm': 'AWS4-HMAC-SHA256',
  'x-amz-credential': [rootKeys.access_key, ...scope].join('/'),
  'x-amz-date': `${day}T000000Z`,
};
const conditions = Object.entries({ ...fields, bucket: 'shop' }).map(([name, value]) => [
  'eq',
  `$${name}`,
  value,
]);
const formPolicy = btoa(JSON.stringify({ expiration: '2100-01-01T00:00:00.000Z', conditions }));
const signature = [...scope, formPolicy].reduce(
  (key, text) => createHmac('sha256', key).update(text).digest(),
  Buffer.from(`AWS4${rootKeys.secret_key}`),
);
const form = [
  ...Object.entries({
    ...fields,
    policy: formPolicy,
    'x-amz-signature': signature.toString('hex'),
  }).flatMap(([name, value]) => [
    '--b',
    `Content-Disposition: form-data; name="${name}"`,
    '',
    value,
  ]),
  ...['--b', 'Content-Disposition: form-data; name="file"; filename="p.png"'],
  ...['Content-Type: image/png', '', 'x', '--b--', ''],
].join('\r\n');
const lifecycle =
  '<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>7</Days></Expiration></Rule></LifecycleConfiguration>';
const subresources = [
  'location',
  'versioning',
  'policy',
  'tagging',
  'lifecycle',
  'encryption',
  'object-lock',
  'notification',
  'replication',
  'cors',
  'acl',
  'website',
  'uploads',
];

export const corpus: Readonly<Record<string, Sample>> = {
  'create a bucket': ask('PUT /shop'),
  'create it again': ask('PUT /shop'),
  'create a bucket with a bad name': ask('PUT /Bad_Name'),
  'create a bucket in a region': send(
    'PUT /placed',
    '<CreateBucketConfiguration><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>',
  ),
  'head a bucket': ask('HEAD /shop'),
  'head a missing bucket': ask('HEAD /missing'),
  'list buckets': ask('GET /'),
  ...Object.fromEntries(
    subresources.map((name) => [`get ${name} of a new bucket`, ask(`GET /shop?${name}=`)]),
  ),
  put: send('PUT /shop/a', '0123456789', {
    ...{ 'content-type': 'text/plain', 'cache-control': 'no-cache', 'content-language': 'de' },
    ...{ 'content-disposition': 'inline', expires: future, 'x-amz-meta-Mixed-Case': 'Value' },
  }),
  get: ask('GET /shop/a'),
  head: ask('HEAD /shop/a'),
  'get by a presigned URL': ask('GET /shop/a', {}, { signing: 'query' }),
  'get as curl 7 signs it': ask('GET /shop/a', {}, { signing: 'curl' }),
  'put as curl 7 signs it': ask('PUT /shop/curl', {}, { signing: 'curl', body: 'text' }),
  'get with a wrong secret': ask('GET /shop/a', {}, { signing: 'wrong' }),
  'get anonymously': anonymous('GET /shop/a'),
  'get a missing key': ask('GET /shop/missing'),
  'head a missing key': ask('HEAD /shop/missing'),
  ...Object.fromEntries(
    ['2-4', '-3', '8-', '0-99', '10-', '5-2', '0-1,4-5'].map((range) => [
      `get bytes ${range}`,
      ask('GET /shop/a', { range: `bytes=${range}` }),
    ]),
  ),
  'get part 1': ask('GET /shop/a?partNumber=1'),
  'get part 2': ask('GET /shop/a?partNumber=2'),
  'get if none matches': ask('GET /shop/a', { 'if-none-match': etag }),
  'get if another matches': ask('GET /shop/a', { 'if-match': '"0"' }),
  'get if modified': ask('GET /shop/a', { 'if-modified-since': future }),
  'get if unmodified': ask('GET /shop/a', { 'if-unmodified-since': past }),
  'get with other headers': ask('GET /shop/a?response-content-type=a%2Fb&response-cache-control=x'),
  'get attributes': ask('GET /shop/a?attributes=', {
    'x-amz-object-attributes': 'ETag,ObjectSize',
  }),
  'put if absent': send('PUT /shop/a', 'x', { 'if-none-match': '*' }),
  'put without a type': send('PUT /shop/untyped', 'x'),
  'head it without a type': ask('HEAD /shop/untyped'),
  'put with a wrong MD5': send('PUT /shop/b', 'x', { 'content-md5': hash('md5', 'y', 'base64') }),
  'put with a checksum': send('PUT /shop/sum', 'x', {
    'x-amz-checksum-sha256': hash('sha256', 'x', 'base64'),
  }),
  'put with a wrong checksum': send('PUT /shop/b', 'x', { 'x-amz-checksum-crc32': 'AAAAAA==' }),
  'head with its checksum': ask('HEAD /shop/sum', { 'x-amz-checksum-mode': 'ENABLED' }),
  ...Object.fromEntries(
    [
      'acl',
      'storage-class',
      'tagging',
      'website-redirect-location',
      'meta-empty',
      'expected-bucket-owner',
    ].map((name) => [
      `put with an empty x-amz-${name}`,
      send('PUT /shop/b', 'x', { [`x-amz-${name}`]: '' }),
    ]),
  ),
  'put with an unknown class': send('PUT /shop/b', 'x', { 'x-amz-storage-class': 'COLD' }),
  'put with 3 KiB of metadata': send('PUT /shop/b', 'x', { 'x-amz-meta-a': 'a'.repeat(3_000) }),
  'put with encryption': send('PUT /shop/b', 'x', { 'x-amz-server-side-encryption': 'AES256' }),
  'put a folder': ask('PUT /shop/dir/'),
  'put an odd name': send('PUT /shop/dir/%C3%BC%20%2B%26%3C', 'x'),
  'put a name with two slashes': send('PUT /placed/x//y', 'x'),
  'put into a missing bucket': send('PUT /missing/a', 'x'),
  copy: ask('PUT /shop/copy', { 'x-amz-copy-source': '/shop/a' }),
  'copy onto itself': ask('PUT /shop/a', { 'x-amz-copy-source': '/shop/a' }),
  'copy a missing key': ask('PUT /shop/copy', { 'x-amz-copy-source': '/shop/missing' }),
  'put tags': send('PUT /shop/copy?tagging=', tagging),
  'get tags': ask('GET /shop/copy?tagging='),
  'head with tags': ask('HEAD /shop/copy'),
  'delete tags': ask('DELETE /shop/copy?tagging='),
  'delete a missing key': ask('DELETE /shop/missing'),
  'delete several': send(
    'POST /shop?delete=',
    '<Delete><Object><Key>b</Key></Object><Object><Key>none</Key></Object></Delete>',
  ),
  ...Object.fromEntries(
    [
      '',
      'delimiter=%2F&max-keys=2',
      'list-type=2',
      'list-type=2&delimiter=%2F&start-after=copy',
      'list-type=2&prefix=dir%2F&encoding-type=url',
      'list-type=2&max-keys=0',
      'max-keys=-1',
      'versions=&prefix=a',
    ].map((query) => [`list ?${query}`, ask(`GET /shop?${query}`)]),
  ),
  'begin an upload': ask('POST /shop/film?uploads='),
  'upload a part': send('PUT /shop/film?partNumber=1&uploadId=$UPLOAD', '0123456789'),
  'list the parts': ask('GET /shop/film?uploadId=$UPLOAD'),
  'complete with a missing part': send(
    'POST /shop/film?uploadId=$UPLOAD',
    `<CompleteMultipartUpload>${part.replace('>1<', '>2<')}</CompleteMultipartUpload>`,
  ),
  'complete with the root of an old SDK': send(
    'POST /shop/film?uploadId=$UPLOAD',
    `<CompletedMultipartUpload>${part}</CompletedMultipartUpload>`,
  ),
  'head the upload': ask('HEAD /shop/film'),
  'abort an unknown upload': ask('DELETE /shop/film?uploadId=none'),
  'put a policy': send('PUT /shop?policy=', policy),
  'put a malformed policy': send('PUT /shop?policy=', '{'),
  'put anonymously': ask('PUT /shop/open/a', {}, { signing: 'none', body: 'x' }),
  'get a public link with a file name': anonymous(
    'GET /shop/open/a?response-content-disposition=attachment',
  ),
  'post a form': ask(
    'POST /shop',
    { 'content-type': 'multipart/form-data; boundary=b' },
    { signing: 'none', body: form },
  ),
  'head what the form stored': ask('HEAD /shop/open/form'),
  'get from a page': anonymous('GET /shop/open/a', { origin: 'https://app.example' }),
  preflight: anonymous('OPTIONS /shop/a', {
    origin: 'https://app.example',
    'access-control-request-method': 'PUT',
    'access-control-request-headers': 'content-type',
  }),
  'put a lifecycle rule': send('PUT /shop?lifecycle=', lifecycle),
  'get the lifecycle rule': ask('GET /shop?lifecycle='),
  'put tags of the bucket': send('PUT /shop?tagging=', tagging),
  'put malformed XML': send('PUT /shop?tagging=', '<Tagging>'),
  'enable versioning': send(
    'PUT /shop?versioning=',
    '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  ),
  'put a version': send('PUT /shop/v', 'x'),
  'get the version': ask('GET /shop/v?versionId=$VERSION'),
  'delete it': ask('DELETE /shop/v'),
  'get the deleted key': ask('GET /shop/v'),
  'get the delete marker': ask('GET /shop/v?versionId=$VERSION'),
  'list its versions': ask('GET /shop?versions=&prefix=v'),
  'get a malformed version': ask('GET /shop/v?versionId=x'),
  'get retention without a lock': ask('GET /shop/a?retention='),
  'delete a bucket with objects': ask('DELETE /shop'),
  'health probe': anonymous('GET /minio/health/live'),
};

/** The environment, or the file of `MINIO_CONFIG_ENV_FILE`, and the keys to try afterwards. */
export const starts: Readonly<Record<string, { env?: Record<string, string>; file?: string }>> = {
  'no variable': {},
  'the former names': { env: { MINIO_ACCESS_KEY: 'shop', MINIO_SECRET_KEY: 'long#secret' } },
  'a user without a password': { env: { MINIO_ROOT_USER: 'shop' } },
  'a short password': { env: { MINIO_ROOT_USER: 'shop', MINIO_ROOT_PASSWORD: 'long' } },
  "the image's names of secrets": {
    env: {
      ...{ MINIO_ROOT_USER_FILE: 'access_key', MINIO_ROOT_PASSWORD_FILE: 'secret_key' },
      ...{ MINIO_ROOT_USER: 'shop', MINIO_ROOT_PASSWORD: 'long#secret' },
      MINIO_CONFIG_ENV_FILE: 'config.env',
    },
  },
  'a missing file of a password': {
    env: { MINIO_ROOT_USER_FILE: '/none', MINIO_ROOT_PASSWORD_FILE: '/none' },
  },
  'a file with a #': { file: 'MINIO_ROOT_USER=shop\nMINIO_ROOT_PASSWORD=long#secret\n' },
  'a file with quotes': {
    file: `# Root\r\nexport MINIO_ROOT_USER='shop'\r\nMINIO_ROOT_PASSWORD="long#secret"\r\n`,
  },
  'a file over the environment': {
    env: { MINIO_ROOT_USER: 'shop', MINIO_ROOT_PASSWORD: 'another secret' },
    file: 'MINIO_ROOT_PASSWORD=long#secret',
  },
  'a malformed file': { file: 'MINIO_ROOT_USER shop\n' },
  'a region': {
    env: {
      MINIO_SITE_REGION: 'eu-west-1',
      MINIO_ROOT_USER: 'shop',
      MINIO_ROOT_PASSWORD: 'long#secret',
    },
  },
};
