/**
 * Every request document is accepted as clients send it, and rejected if an element is mistyped.
 */
// @slow
import { hash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type S3TestServer, startS3TestServer } from '../testing/s3-test-server.ts';
import { send, texts } from '../testing/signed-client.ts';
import { kinds, samples, tag } from '../testing/xml-samples.ts';
import { xmlSchemas } from './documents.ts';

let world: S3TestServer;
let uploadId = '';
let etag = '';

beforeAll(async () => {
  world = await startS3TestServer({
    s3: { notificationTargets: 'hook=http://127.0.0.1:9/#projects=blue' },
  });
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
  await send(world, { method: 'PUT', path: '/docs', headers });
  await send(world, { method: 'PUT', path: '/docs/key', body: 'x' });
  const begun = await send(world, { method: 'POST', path: '/docs/big?uploads' });
  [uploadId = ''] = texts(begun, 'UploadId');
  const path = `/docs/big?uploadId=${uploadId}&partNumber=1`;
  etag = String((await send(world, { method: 'PUT', path, body: 'x' })).headers.etag);
});
afterAll(() => world.close());

/** `Rule(ID(a))` is `<Rule><ID>a</ID></Rule>`. */
function xml(short: string): string {
  const open: string[] = [];
  return short.replace(/\s*([\w-]+)\(|\)/g, (_, name: string | undefined) => {
    if (name === undefined) return `</${open.pop()}>`;
    open.push(name);
    return `<${name}>`;
  });
}

function call(request: string, body: string | Buffer) {
  const [method = '', path = ''] = request.replace('UPLOAD', uploadId).split(' ');
  return send(world, { method, path, body });
}

function put(kind: keyof typeof xmlSchemas, content: string) {
  return call(samples[kind][1], xml(`${xmlSchemas[kind].root}(${content})`));
}

const repeatable = /^(Part|Grant|CORSRule|Allowed\w+|Tag|Object|Event|\w+Rule|Topic\w+)$/;

test.each(kinds)('%s: each element is refused when it is mistyped', async (kind) => {
  const [, request, content, status = 200] = samples[kind];
  const document = xml(`${xmlSchemas[kind].root}(${content.replace('ETAG', etag)})`);
  const code = kind === 'acl' ? 'MalformedACLError' : 'MalformedXML';
  for (const [, name = ''] of [...document.matchAll(/<(\w+)>/g)].slice(1)) {
    const whole = new RegExp(`<${name}>(.*?)</${name}>`, 's');
    const isOnce =
      !repeatable.test(name) && !(/lifecycle|replication/.test(kind) && name === 'Rule');
    const mistakes = [
      [`<${name.toLowerCase()}>$1</${name.toLowerCase()}>`, `element ${name.toLowerCase()} in`],
      [`<${name}>$1<Extra/></${name}>`, 'element Extra in'],
      [`<${name} Prefix="a">$1</${name}>`, 'attribute Prefix of'],
      ['$& stray', 'stray'],
      ...(isOnce ? [['$&$&', `more than one ${name}`]] : []),
    ];
    for (const [mistake = '', cause = ''] of mistakes) {
      const answer = await call(request, document.replace(whole, mistake));
      expect([answer.code, answer.text]).toEqual([code, expect.stringContaining(cause)]);
    }
  }
  const answer = await call(request, document);
  expect(answer.status === 204 ? 200 : answer.status, answer.text).toBe(status);
});

const rule = (inner: string) => `Rule(Status(Enabled) ${inner})`;
const days = 'Expiration(Days(1))';
const encrypted = 'ApplyServerSideEncryptionByDefault(SSEAlgorithm(AES256))';
const topic = 'Topic(arn:aws:sns:::hook) Event(s3:ObjectCreated:*)';

describe('values and combinations', () => {
  test.each([
    ['lifecycle', rule(`Filter(Prefix(a) And(${tag})) ${days}`), 'Prefix beside And'],
    ['lifecycle', rule(`Filter(tmp/) ${days}`), 'not the text &quot;tmp/'],
    ['lifecycle', rule(`Filter() Expiration(Days(1) Prefix(a))`), 'unknown element Prefix'],
    ['lifecycle', rule('Expiration(Date(2031-02-31))'), '2031-02-31'],
    ['lifecycle', rule('Expiration(ExpiredObjectDeleteMarker(yes))'), 'true or false'],
    ['lifecycle', rule('Expiration(Days(1,5))'), 'Days must be an integer'],
    ['retention', 'Mode(GOVERNANCE) RetainUntilDate(2099-04-31T00:00:00Z)', 'ISO 8601'],
    ['website', 'IndexDocument(Suffix(i)) ErrorDocument()', 'ErrorDocument has no Key'],
    ['acl', 'AccessControlList(Grant(Grantee(ID(red) URI(x)) Permission(READ)))', 'ID or URI'],
    [
      'notification',
      `TopicConfiguration(${topic} Filter(S3Key(${'FilterRule(Name(prefix) Value(a))'.repeat(2)})))`,
      'more than one prefix',
    ],
  ] as const)('%s %s is refused', async (kind, content, cause) => {
    const answer = await put(kind, content);
    expect([answer.status, answer.text]).toEqual([400, expect.stringContaining(cause)]);
  });

  test.each([
    ['lifecycle', rule('Expiration(Days(1) ExpiredObjectAllVersions(true))')],
    ['lifecycle', rule(`${days} DelMarkerExpiration(Days(1))`)],
    ['versioning', 'Status(Enabled) PurgeOnDelete(on)'],
    ['versioning', 'Status(Enabled) MfaDelete(Enabled)'],
    ['retention', 'EventHold(ON)'],
    ['createBucket', 'Location(Name(zone))'],
  ] as const)('%s %s is not implemented', async (kind, content) => {
    expect((await put(kind, content)).code).toBe('NotImplemented');
  });

  test.each([
    ['lifecycle', rule(`Filter(Prefix() And(Prefix(a) Tag(Key(k)))) ${days}`)],
    ['lifecycle', rule('Prefix(a) Expiration(Days(1) ExpiredObjectAllVersions(false))')],
    ['versioning', 'Status(Enabled) MFADelete(Disabled) ExcludeFolders(false)'],
    ['encryption', `Rule(${encrypted} BlockedEncryptionTypes(EncryptionType(NONE)))`],
    [
      'encryption',
      'Rule(ApplyServerSideEncryptionByDefault(SSEAlgorithm(AES256) KMSMasterKeyID()) BucketKeyEnabled())',
    ],
    ['createBucket', 'StorageClass(STANDARD)'],
    ['notification', samples.notification[2].replace('Value(never/)', '')],
    ['notification', `TopicConfiguration(${topic.replace('Created', 'Removed')} Filter(S3Key()))`],
  ] as const)('%s %s is harmless', async (kind, content) => {
    expect((await put(kind, content)).status).toBe(200);
  });
});

test('a document keeps its meaning with comments, prefixes, CRLF and a byte order mark', async () => {
  const inner = xml(rule(`Filter(Prefix(caf<!-- x -->é/)) ${days}`)).replace(
    /<(\/?)(?=\w)/g,
    '<$1s:',
  );
  const text = `\ufeff<?xml version="1.0"?>\r\n<!-- a -->\r\n<s:LifecycleConfiguration xmlns:s="a">\r\n\t${inner}</s:LifecycleConfiguration>\r\n`;
  for (const encoding of ['utf8', 'utf16le'] as const) {
    expect((await call('PUT /docs?lifecycle', Buffer.from(text, encoding))).status).toBe(200);
    expect(texts(await send(world, { path: '/docs?lifecycle' }), 'Prefix')).toEqual(['café/']);
  }
  const refused = await call('PUT /docs?lifecycle', Buffer.from(text.slice(1), 'latin1'));
  expect([refused.code, refused.text]).toEqual(['MalformedXML', expect.stringContaining('UTF-8')]);
});

test('a mistyped VersionId deletes nothing', async () => {
  const answer = await put('deleteObjects', 'Object(Key(key)) Object(Key(key) VersionID(null))');
  expect(answer.code).toBe('MalformedXML');
  expect((await send(world, { path: '/docs/key' })).text).toBe('x');
});

test.each(['/docs/key?versionid=null', '/docs/key?upload-id=1', '/docs?Lifecycle'])(
  'DELETE %s is not taken for a request without the parameter',
  async (path) => {
    expect((await send(world, { method: 'DELETE', path })).code).toBe('InvalidArgument');
    expect((await send(world, { path: '/docs/key' })).text).toBe('x');
  },
);

test.each([
  ['DELETE', '/docs/big?uploadId=UPLOAD', 'x-amz-if-match-initiated-time', 501],
  ['PUT', '/docs/held', 'x-amz-object-lock-event-hold', 501],
  ['PUT', '/unlocked', 'x-amz-bucket-object-lock-enabled', 400],
])('%s %s with a %s that is not understood is refused', async (method, path, header, status) => {
  const asked = { method, path: path.replace('UPLOAD', uploadId), headers: { [header]: 'ON' } };
  expect((await send(world, asked)).status).toBe(status);
});

test('a tag without a Value, as minio-go sends it, has an empty one', async () => {
  await put('tagging', 'TagSet(Tag(Key(k)))');
  expect(texts(await send(world, { path: '/docs?tagging' }), 'Value')).toEqual(['']);
});

test('a bucket that blocks SSE-C refuses new objects with it, and serves older ones', async () => {
  const key = Buffer.alloc(32, 1);
  const name = 'x-amz-server-side-encryption-customer';
  const headers = {
    [`${name}-algorithm`]: 'AES256',
    [`${name}-key`]: key.toString('base64'),
    [`${name}-key-md5`]: hash('md5', key, 'base64'),
  };
  const status = async (method: string, query = '') =>
    (await send(world, { method, path: `/docs/private${query}`, headers })).status;
  expect(await status('PUT')).toBe(200);
  await put(
    'encryption',
    'Rule(ApplyServerSideEncryptionByDefault(SSEAlgorithm(AES256)) BlockedEncryptionTypes(EncryptionType(SSE-C)))',
  );
  expect(texts(await send(world, { path: '/docs?encryption' }), 'EncryptionType')).toEqual([
    'SSE-C',
  ]);
  expect([await status('PUT'), await status('POST', '?uploads'), await status('GET')]).toEqual([
    403, 403, 200,
  ]);
});
