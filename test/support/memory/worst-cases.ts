/**
 * The worst legal input of each route that takes or returns a large document. A route's name is
 * `API ROUTE`, and further cases of a route add `: WHAT`. Quotes are the longest when escaped.
 */
import { hash } from 'node:crypto';
import { constants, zstdCompressSync } from 'node:zlib';
import { kinds, samples } from '../../../proxy/s3/testing/xml-samples.ts';

export interface Request {
  readonly api: 's3' | 'iam' | 'swift' | 'admin';
  /** The method and the path; Swift's is below the account. `UPLOAD` is the ID of an upload. */
  readonly line: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: () => string | Buffer;
}

type Fixture =
  | 'page'
  | 'pages'
  | 'uploads'
  | 'parts'
  | 'buckets'
  | 'users'
  | 'roles'
  | 'policies'
  | 'rules'
  | 'manifests'
  | 'site';

export interface WorstCase extends Request {
  /** What a client that is served gets. By default anything below 500 will do. */
  readonly status?: number;
  /** The stored data that it needs. */
  readonly needs?: readonly Fixture[];
}

const mib = 2 ** 20;
const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const named = (at: number, bytes = 1024) => `${at}-`.padEnd(bytes, '"');
const inPath = (at: number, bytes?: number) => encodeURIComponent(named(at, bytes));
const escaped = (at: number, bytes?: number) => named(at, bytes).replaceAll('"', '&quot;');
const all = (count: number, make: (at: number) => string) => times(count, make).join('');

/** Whitespace in the root is kept as its text. */
const padded = (inner: string, bytes = 4 * mib) =>
  `<Root>${inner.padEnd(bytes - '<Root></Root>'.length)}</Root>`;

function xml(short: string): string {
  const open: string[] = [];
  return short.replace(/\s*([\w-]+)\(|\)/g, (_, name: string | undefined) =>
    name === undefined ? `</${open.pop()}>` : `<${open[open.push(name) - 1]}>`,
  );
}

const s3 = (line: string, more: Partial<WorstCase> = {}): WorstCase => ({
  api: 's3',
  line,
  ...more,
});
const swift = (line: string, more: Partial<WorstCase> = {}) => s3(line, { ...more, api: 'swift' });
const iam = (form: Record<string, string>, more: Partial<WorstCase> = {}) =>
  s3('POST /', { ...more, api: 'iam', body: () => String(new URLSearchParams(form)) });
const admin = (line: string, more: Partial<WorstCase> = {}) =>
  s3(line.replace(' ', ' /minio/admin/v3/'), { ...more, api: 'admin' });

/** A tar file whose only entry has this many zeros. */
function zerosTar(bytes: number): Buffer {
  const tar = Buffer.alloc(bytes + 3 * 512);
  tar.write('zeros');
  tar.write(bytes.toString(8).padStart(11, '0'), 124);
  tar.write('        0', 148);
  tar.write('ustar\x0000', 257);
  const sum = tar.subarray(0, 512).reduce((total, byte) => total + byte);
  tar.write(`${sum.toString(8).padStart(6, '0')}\0`, 148);
  return tar;
}

/** `zerosTar` with 44 MiB, in one block of bzip2. */
const bzip2Zeros =
  'QlpoOTFBWSZTWZtT8YgFfkBbgMiAQABdgAAIYgCeEAAIIABwUDTQyMmIIpBRmo9E9Nqn65IqAKqiVEBAVVEprHp92ugICqokBHFMQlYEzT7AVzDzbN7QeTnXm53M4VQBVUT+YoKyTKazT7MiqgADwoAJgAAIAAAQQABhmApTTIKtigq8XckU4UJCRfnJEA==';

const zstdZeros = () =>
  zstdCompressSync(zerosTar(24 * mib), {
    params: { [constants.ZSTD_c_windowLog]: 24, [constants.ZSTD_c_contentSizeFlag]: 0 },
  });

const lifecycle = () =>
  padded(
    all(1000, (at) =>
      xml(`Rule(ID(${at}) Status(Disabled) Prefix(${named(at, 640)}) Expiration(Days(9)))`),
    ),
  );
const cors = () =>
  padded(
    all(100, (at) =>
      xml(`CORSRule(AllowedMethod(GET) ${all(90, () => `AllowedOrigin(${named(at, 64)})`)})`),
    ),
  );
const policy = (bytes: number, principal = {}) =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: times(Math.floor(bytes / 300), (at) => ({
      ...{ Effect: 'Allow', Action: 's3:GetObject', ...principal },
      Resource: `arn:aws:s3:::docs/${`${at}`.padEnd(190, '&')}`,
    })),
  });
const inlineManifest = () =>
  JSON.stringify([{ path: '/docs/key' }, ...times(10_000, () => ({ data: 'AAAA'.repeat(200) }))]);
const metadata = {
  'x-amz-meta-a': '"'.repeat(2000),
  'content-type': `a/${'"'.repeat(1022)}`,
  'content-disposition': 'a'.repeat(24_000),
};
const trust = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: '*' } }],
});

/** Stored data, as the requests that create it. */
export const fixtures: Readonly<Record<Fixture, () => readonly Request[]>> = {
  page: () => times(1000, (at) => s3(`PUT /long/${inPath(at)}`, { headers: metadata })),
  pages: () => times(9000, (at) => swift(`PUT /long/${inPath(at + 1000)}`)),
  uploads: () => times(1000, (at) => s3(`POST /long/${inPath(at)}?uploads`)),
  parts: () => times(1000, (at) => s3(`PUT /docs/big?partNumber=${at + 1}&uploadId=UPLOAD`)),
  buckets: () => times(2000, (at) => swift(`PUT /${inPath(at, 256)}`)),
  users: () =>
    times(1000, (at) =>
      iam({ Action: 'CreateUser', UserName: `u${at}`, Path: `/${'p'.repeat(500)}/` }),
    ),
  roles: () =>
    times(1000, (at) =>
      iam({
        ...{ Action: 'CreateRole', RoleName: `r${at}`, Description: named(at, 1000) },
        AssumeRolePolicyDocument: trust.padEnd(2048),
      }),
    ),
  policies: () =>
    times(300, (at) =>
      iam({ Action: 'CreatePolicy', PolicyName: `p${at}`, PolicyDocument: policy(6000) }),
    ),
  rules: () => [
    s3('PUT /rules?lifecycle', { body: lifecycle }),
    s3('PUT /origins?cors', { body: cors }),
  ],
  manifests: () => [
    swift('PUT /docs/static?multipart-manifest=put', { body: inlineManifest }),
    swift('PUT /docs/dynamic', { headers: { 'x-object-manifest': 'long/' } }),
  ],
  site: () => [swift('POST /long', { headers: { 'x-container-meta-web-listings': 'true' } })],
};

const served = (...needs: readonly Fixture[]) => ({ status: 200, needs });
const objectFacts = /^(legalHold|retention)$/;

/** Each kind of XML document, at the largest size. */
const documents = Object.fromEntries(
  kinds.map((kind) => {
    const [operation, line, content] = samples[kind];
    const body = () => padded(xml(content), objectFacts.test(kind) ? 65_536 : undefined);
    return [
      `s3 ${operation.replace('NotificationConfiguration', 'Notification')}`,
      s3(line, { body }),
    ];
  }),
);

const form = (fields: string) =>
  `${fields}--x\r\nContent-Disposition: form-data; name="file"\r\n\r\n${'x'.repeat(mib)}\r\n--x--\r\n`;
const field = (name: string, value: string) =>
  `--x\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`;
const completedPart = (at: number) =>
  xml(`Part(PartNumber(${at + 1}) ETag(${hash('md5', '')}) ChecksumSHA256(${'A'.repeat(43)}=))`);

export const worstCases: Readonly<Record<string, WorstCase>> = {
  ...documents,
  's3 DeleteObjects': s3('POST /docs?delete', {
    ...served(),
    body: () => `<Delete>${all(1000, (at) => xml(`Object(Key(${escaped(at)}))`))}</Delete>`,
  }),
  's3 DeleteObjects: keys that are too long': s3('POST /docs?delete', {
    ...served(),
    body: () => `<Delete>${all(1000, (at) => xml(`Object(Key(${named(at, 6000)}))`))}</Delete>`,
  }),
  's3 DeleteObjects: in a bucket with the largest rules': s3('POST /origins?delete', {
    ...served('rules'),
    body: () => `<Delete>${all(1000, (at) => xml(`Object(Key(${at}))`))}</Delete>`,
  }),
  's3 CompleteMultipartUpload': s3('POST /docs/big?uploadId=UPLOAD', {
    status: 400,
    body: () => padded(all(10_000, completedPart)),
  }),
  's3 PutBucketLifecycleConfiguration': s3('PUT /rules?lifecycle', {
    ...served(),
    body: lifecycle,
  }),
  's3 PutBucketCors': s3('PUT /origins?cors', { ...served(), body: cors }),
  's3 PutBucketPolicy': s3('PUT /docs?policy', {
    body: () => policy(20_000, { Principal: '*' }).padEnd(40_960),
  }),
  's3 PutObjectAcl': s3('PUT /docs/key?acl', { body: () => padded(xml(samples.acl[2])) }),
  's3 PutObjectTagging': s3('PUT /docs/key?tagging', {
    body: () => padded(xml(samples.tagging[2]), 65_536),
  }),
  's3 TagResource': s3('POST /v20180820/tags/arn%3Aaws%3As3%3A%3A%3Adocs', {
    headers: { 'x-amz-account-id': '1' },
    body: () => padded(xml('Tags(Tag(Key(k) Value(v)))')),
  }),
  's3 PostObject': s3('POST /docs', {
    headers: { 'content-type': 'multipart/form-data; boundary=x' },
    body: () =>
      form(field('key', 'a') + all(3, (at) => field(`x-ignore-${at}`, named(at, 20_000)))),
  }),
  's3 PutObject: an archive': s3('PUT /docs/zeros.tar.zst', {
    ...served(),
    headers: { 'x-amz-meta-snowball-auto-extract': 'true' },
    body: zstdZeros,
  }),
  's3 QueryApi': iam({
    Action: 'GetCallerIdentity',
    ...Object.fromEntries(times(16_000, (at) => [at, ''])),
  }),
  's3 ListObjects': s3('GET /long', served('page')),
  's3 ListObjectsV2': s3('GET /long?list-type=2&fetch-owner=true', served('page')),
  's3 ListObjectsV2: metadata': s3('GET /long?list-type=2&metadata=true', served('page')),
  's3 ListObjectVersions': s3('GET /long?versions', served('page')),
  's3 ListMultipartUploads': s3('GET /long?uploads', served('uploads')),
  's3 ListParts': s3('GET /docs/big?uploadId=UPLOAD', served('parts')),
  's3 ListBuckets': s3('GET /', served('buckets')),
  's3 GetBucketLifecycleConfiguration': s3('GET /rules?lifecycle', served('rules')),
  's3 GetBucketCors': s3('GET /origins?cors', served('rules')),
  's3 GetObject: a static large object': s3('GET /docs/static', served('manifests')),
  'iam ListUsers': iam({ Action: 'ListUsers', MaxItems: '1000' }, served('users')),
  'iam ListRoles': iam({ Action: 'ListRoles', MaxItems: '1000' }, served('roles')),
  'iam ListPolicies': iam({ Action: 'ListPolicies', MaxItems: '1000' }, served('policies')),
  'iam GetAccountSummary': iam({ Action: 'GetAccountSummary' }, served('users', 'roles')),
  'admin ListUsers': admin('GET list-users', served('users')),
  'admin ListCannedPolicies': admin('GET list-canned-policies', served('policies')),
  'admin AddCannedPolicy': admin('PUT add-canned-policy?name=p', {
    body: () => `[${'[],'.repeat(43_000)}0]`,
  }),
  'swift GetAccount': swift('GET ?format=xml', served('buckets')),
  'swift GetContainer': swift('GET /long?format=xml', served('page', 'pages')),
  'swift GetContainer: a web listing': swift('GET /long/', {
    ...served('page', 'pages', 'site'),
    headers: { 'x-web-mode': 'true' },
  }),
  'swift ListVersions': swift('GET /long?versions&reverse=on', served('page', 'pages')),
  'swift GetObject: a manifest': swift(
    'GET /docs/static?multipart-manifest=get&format=raw',
    served('manifests'),
  ),
  'swift GetObject: a dynamic large object': swift(
    'GET /docs/dynamic',
    served('page', 'pages', 'manifests'),
  ),
  'swift PutObject: a manifest': swift('PUT /docs/new?multipart-manifest=put', {
    status: 201,
    body: inlineManifest,
  }),
  'swift PutObject: a manifest of empty lists': swift('PUT /docs/new?multipart-manifest=put', {
    status: 413,
    body: () => `[${'[],'.repeat(2_700_000)}0]`,
  }),
  'swift PutObject: an archive': swift('PUT /docs?extract-archive=tar.bz2', {
    ...served(),
    body: () => Buffer.from(bzip2Zeros, 'base64'),
  }),
  'swift PostAccount: a bulk deletion': swift('POST ?bulk-delete', {
    ...served(),
    body: () => all(10_000, (at) => `docs/${named(at, 890)}\n`),
  }),
  'swift PostAccount: empty lines': swift('POST ?bulk-delete', {
    ...served(),
    body: () => '\n'.repeat(9_000_000),
  }),
};
