/** A request for each action in the route table of S3. An input without a sample is an error. */
import { buffer } from 'node:stream/consumers';
import { pack } from 'tar-stream';
import { expect } from 'vitest';
import { actionOn, type Declaration, type Guard, isGuard } from '../dispatch/declaration.ts';
import type { Route } from '../dispatch/route.ts';
import { controlRoutes, routes } from '../routes.ts';
import type { S3TestServer } from './s3-test-server.ts';
import { type Call, type S3TestResponse, send } from './signed-client.ts';

type Headers = Readonly<Record<string, string>>;

/** A bucket with Object Lock and a replication rule. Its key `k` has tags and a lock. */
export interface Fixture {
  readonly world: S3TestServer;
  readonly bucket: string;
  /** Of `k`. */
  readonly versionId: string;
}

export interface PermissionCase {
  readonly title: string;
  readonly operation: string;
  /** Together with `tried`, all that the request needs. */
  readonly given: readonly string[];
  readonly tried: readonly string[];
  /** Only a Deny of `tried` refuses the request. */
  readonly unlessDenied?: boolean;
  /** Other actions would do too, so a Deny of `tried` alone does not refuse the request. */
  readonly isAlternative?: boolean;
  /** No bucket policy applies to the request, or not to all that it reaches. */
  readonly isInProject?: boolean;
  /** Background work, for which an owner of the project needs no action. */
  readonly isDelegated?: boolean;
  /** The guarded header. */
  readonly header?: string;
  /** Of a form, `headers` are the fields. */
  call(fixture: Fixture): Call | Promise<Call>;
  /** By default, whether the request was not refused. */
  passed?(answer: S3TestResponse): boolean;
}

const farDate = '2999-01-01T00:00:00Z';
const retention = {
  'x-amz-object-lock-mode': 'GOVERNANCE',
  'x-amz-object-lock-retain-until-date': farDate,
};
const tagSet = '<Tag><Key>a</Key><Value>b</Value></Tag>';
const tagging = `<Tagging><TagSet>${tagSet}</TagSet></Tagging>`;

const replication = (markers: string) =>
  `<ReplicationConfiguration><Role>r</Role><Rule><Status>Enabled</Status><Priority>1</Priority><Filter><Prefix>none/</Prefix></Filter><DeleteMarkerReplication><Status>${markers}</Status></DeleteMarkerReplication><Destination><Bucket>arn:aws:s3:::replicas</Bucket></Destination></Rule></ReplicationConfiguration>`;

async function put(world: S3TestServer, path: string, headers: Headers, body = '') {
  const answer = await send(world, { method: 'PUT', path, headers, body });
  expect(answer.status, answer.text).toBe(200);
  return String(answer.headers['x-amz-version-id']);
}

let names = 0;

export async function createFixture(world: S3TestServer): Promise<Fixture> {
  const bucket = `bucket-${names++}`;
  for (const name of ['replicas', bucket])
    await put(world, `/${name}`, { 'x-amz-bucket-object-lock-enabled': 'true' });
  await put(world, `/${bucket}?replication`, {}, replication('Disabled'));
  await put(world, `/${bucket}/plain`, { 'x-amz-meta-color': 'red' }, 'x');
  const locked = { ...retention, 'x-amz-object-lock-legal-hold': 'ON', 'x-amz-tagging': 'a=b' };
  return { world, bucket, versionId: await put(world, `/${bucket}/k`, locked, 'x') };
}

/** The routes that read their document before they are authorized need a valid one. */
const documents: Readonly<Record<string, string>> = {
  PutObjectTagging: tagging,
  PutObjectLegalHold: '<LegalHold><Status>ON</Status></LegalHold>',
  PutObjectRetention: `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${farDate}</RetainUntilDate></Retention>`,
};

const samples: Readonly<Record<string, Headers>> = {
  'x-amz-acl': { 'x-amz-acl': 'public-read' },
  acl: { acl: 'public-read' },
  ...Object.fromEntries(
    ['full-control', 'read', 'write', 'read-acp', 'write-acp'].map((permission) => {
      const name = `x-amz-grant-${permission}`;
      return [name, { [name]: 'uri=http://acs.amazonaws.com/groups/global/AllUsers' }];
    }),
  ),
  'x-amz-tagging': { 'x-amz-tagging': 'a=b' },
  tagging: { tagging },
  'x-amz-object-lock-mode': retention,
  'x-amz-object-lock-retain-until-date': retention,
  'x-amz-object-lock-legal-hold': { 'x-amz-object-lock-legal-hold': 'ON' },
  'x-amz-object-ownership': { 'x-amz-object-ownership': 'ObjectWriter' },
  'x-amz-bucket-object-lock-enabled': { 'x-amz-bucket-object-lock-enabled': 'true' },
  'x-amz-bypass-governance-retention': { 'x-amz-bypass-governance-retention': 'true' },
  'x-amz-replication-status': { 'x-amz-replication-status': 'REPLICA' },
  'x-pileus-replica-of': { 'x-pileus-replica-of': 'f'.repeat(32) },
};

interface Variation {
  readonly key?: string;
  readonly versionId?: string;
  readonly query?: string;
  readonly headers?: Headers;
  readonly body?: string | Buffer;
}

const isForm = ({ operation }: Pick<Route, 'operation'>) => operation === 'PostObject';

function callOf(route: Route, { bucket }: Fixture, variation: Variation = {}): Call {
  const { operation, method, on, header } = route;
  // A deletion leaves `k` as it is.
  const { key = operation.startsWith('DeleteObject') ? 'plain' : 'k', versionId } = variation;
  const isBulk = operation === 'DeleteObjects';
  const own = route.query?.replace('uploadId', 'uploadId=u&partNumber=1').replace(/&id$/, '&id=i');
  const version = versionId === undefined || isBulk ? undefined : `versionId=${versionId}`;
  const query = [own, version, variation.query].filter(Boolean).join('&');
  const name = operation === 'CreateBucket' ? `new-${names++}` : bucket;
  const isControl = controlRoutes.includes(route);
  const paths = { service: '/', bucket: `/${name}`, object: `/${name}/${key}` };
  const path = isControl ? `/v20180820/tags/arn%3Aaws%3As3%3A%3A%3A${bucket}` : paths[on];
  const headers = {
    ...(isControl && { 'x-amz-account-id': 'blue' }),
    ...(header !== undefined && { [header]: `/${bucket}/plain` }),
    ...(isForm(route) && { key }),
    ...variation.headers,
  };
  const named = versionId === undefined ? '' : `<VersionId>${versionId}</VersionId>`;
  const victims = `<Delete><Object><Key>${key}</Key>${named}</Object></Delete>`;
  const body = variation.body ?? (isBulk ? victims : documents[operation]);
  const target = query === '' ? path : `${path}?${query}`;
  return { method, path: target, headers, ...(body === undefined ? {} : { body }) };
}

/** A version that only the bypass can delete or release. */
async function retained({ world, bucket }: Fixture): Promise<Variation> {
  const ref = { container: await world.objects.containers.open('AUTH_blue', bucket), name: 'held' };
  const { system } = await world.objects.objects.head({ ...ref, name: 'k' });
  const locked = Object.entries(system).filter(([, value]) => value !== 'ON');
  const stored = { ...ref, body: Buffer.from('x'), system: Object.fromEntries(locked) };
  const { versionId = '' } = (await world.objects.objects.put(stored)).info;
  return { key: 'held', versionId };
}

function guardCase(route: Route, base: PermissionCase, name: string, guard: Guard): PermissionCase {
  const headers = samples[name];
  if (headers === undefined) throw new Error(`${route.operation} has no sample of ${name}`);
  const ofGuard = { title: `${base.title} with ${name}`, tried: guard.actions, header: name };
  const given = [...base.given, ...base.tried];
  if (name !== 'x-amz-bypass-governance-retention')
    return { ...base, ...ofGuard, given, call: (fixture) => callOf(route, fixture, { headers }) };
  const release = route.operation === 'PutObjectRetention' && { body: '<Retention/>' };
  return {
    ...base,
    ...ofGuard,
    given: base.tried.map((action) => (action === 's3:DeleteObject' ? `${action}Version` : action)),
    call: async (fixture) =>
      callOf(route, fixture, { ...(await retained(fixture)), headers, ...release }),
  };
}

function casesOf(route: Route, declaration: Declaration): PermissionCase[] {
  const { operation, on, header } = route;
  const { actions, headers, parameters, fields = {}, shows = {} } = declaration;
  const base: PermissionCase = {
    title: operation,
    operation,
    given: header === undefined ? [] : ['s3:GetObject'],
    tried: actions,
    isInProject: on === 'service' || operation === 'CreateBucket',
    call: (fixture) => callOf(route, fixture),
  };
  const ofVersion = (one: PermissionCase, key: string): PermissionCase => ({
    ...one,
    title: `${one.title} of a version`,
    given: one.given.map((action) => actionOn(`s3:${action.slice(3)}`, 'any')),
    tried: one.tried.map((action) => actionOn(`s3:${action.slice(3)}`, 'any')),
    call: (fixture) =>
      callOf(route, fixture, { key, versionId: key === 'k' ? fixture.versionId : 'f'.repeat(32) }),
  });
  const shown = Object.entries(shows).map(([name, action]) => ({
    ...base,
    ...{ title: `${operation} shows ${name}`, given: actions, tried: [action] },
    passed: (answer: S3TestResponse) => answer.headers[name] !== undefined,
  }));
  const key = /^DeleteObjects?$/.test(operation) ? 'missing' : 'k';
  return [
    base,
    ...shown,
    ...(parameters.versionId === 'version'
      ? [base, ...shown].map((one) => ofVersion(one, key))
      : []),
    ...Object.entries({ ...headers, ...fields, ...parameters }).flatMap(([name, need]) =>
      isGuard(need) ? [guardCase(route, base, name, need)] : [],
    ),
  ];
}

async function archive(): Promise<Buffer> {
  const tar = pack();
  tar.entry({ name: 'member' }, 'x');
  tar.finalize();
  return await buffer(tar);
}

/** The same requests as an archive, whose members get the headers. */
function extracting(one: PermissionCase): PermissionCase[] {
  // A replica of an archive is not extracted.
  if (one.operation !== 'PutObject' || one.header === 'x-pileus-replica-of') return [];
  const call = async (fixture: Fixture) => {
    const plain = await one.call(fixture);
    const headers = { ...plain.headers, 'x-amz-meta-snowball-auto-extract': 'true' };
    return { ...plain, headers, body: await archive() };
  };
  return [{ ...one, title: `${one.title}, as an archive`, call }];
}

export const servedRoutes = [...routes, ...controlRoutes].flatMap((route) =>
  typeof route.declaration === 'object' ? [{ route, declaration: route.declaration }] : [],
);

type Details = Omit<PermissionCase, 'title' | 'operation' | 'call' | 'given' | 'tried'> & {
  /** Besides the route's own. */
  readonly given?: readonly string[];
  /** In place of the route's own. */
  readonly only?: readonly string[];
};

/** A request that reaches something other than its path. */
function secondary(
  operation: string,
  action: string,
  vary: (fixture: Fixture) => Variation | Promise<Variation>,
  { given = [], only, ...details }: Details = {},
): PermissionCase {
  const served = servedRoutes.find(({ route }) => route.operation === operation);
  if (served === undefined) throw new Error(`there is no route ${operation}`);
  return {
    ...details,
    title: `${operation} uses ${action}${given.length > 0 ? `, with ${given.join(' ')}` : ''}`,
    operation,
    given: [...(only ?? served.declaration.actions), ...given],
    tried: [action],
    call: async (fixture) => callOf(served.route, fixture, await vary(fixture)),
  };
}

const from = (source: string): Variation => ({
  key: 'copy',
  headers: { 'x-amz-copy-source': source },
});
const ofTagged = ({ bucket }: Fixture) => from(`/${bucket}/k`);
const ofTaggedVersion = ({ bucket, versionId }: Fixture) =>
  from(`/${bucket}/k?versionId=${versionId}`);
const withBody = (body: string) => () => ({ body });
const lifecycle = (what: string) =>
  withBody(
    `<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix>none/</Prefix>${what}</Rule></LifecycleConfiguration>`,
  );
const inventory =
  (versions: string) =>
  ({ bucket }: Fixture) => ({
    query: 'id=i',
    body: `<InventoryConfiguration><Id>i</Id><IsEnabled>false</IsEnabled><IncludedObjectVersions>${versions}</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency></Schedule><Destination><S3BucketDestination><Bucket>arn:aws:s3:::${bucket}</Bucket><Format>CSV</Format></S3BucketDestination></Destination></InventoryConfiguration>`,
  });
const logging = ({ bucket }: Fixture) => ({
  body: `<BucketLoggingStatus><LoggingEnabled><TargetBucket>${bucket}</TargetBucket><TargetPrefix>logs/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>`,
});
const listing = (text: string) => ({
  passed: (answer: S3TestResponse) => answer.text.includes(text),
});
const metadata = () => ({ query: 'metadata=true' });

/** A dynamic large object of Swift, whose segment is `plain`. */
async function manifest({ world, bucket }: Fixture): Promise<string> {
  const container = await world.objects.containers.open('AUTH_blue', bucket);
  const system = { 'x-object-manifest': `${bucket}/plain` };
  const stored = { container, name: 'large', kind: 'dlo', body: Buffer.alloc(0), system } as const;
  return (await world.objects.objects.put(stored)).info.versionId ?? '';
}

function readCases(operation: string, declaration: Declaration): PermissionCase[] {
  const isCopy = operation.includes('Copy');
  const at = ({ bucket }: Fixture, key: string, versionId?: string): Variation =>
    isCopy
      ? from(`/${bucket}/${key}${versionId ? `?versionId=${versionId}` : ''}`)
      : { key, ...(versionId && { versionId }) };
  const versioned = [
    ...declaration.actions.map((one) => actionOn(one, 'any')),
    's3:GetObjectVersion',
  ];
  return (declaration.uses ?? []).flatMap(({ on }) => {
    if (on.includes('missing key'))
      return secondary(operation, 's3:ListBucket', (fixture) => at(fixture, 'missing'), {
        given: isCopy ? ['s3:GetObject'] : [],
      });
    if (!on.includes('segment')) return [];
    const vary = async (fixture: Fixture) => at(fixture, 'large', await manifest(fixture));
    return secondary(operation, 's3:GetObject', vary, { only: versioned });
  });
}

const delegated = { isDelegated: true };
const [forReplication, replicate] = ['s3:GetObjectVersionForReplication', 's3:ReplicateObject'];
const replicating = (action: string, markers: string, more: Details) =>
  secondary('PutBucketReplication', action, withBody(replication(markers)), {
    isInProject: true,
    ...more,
  });

const secondaryCases: readonly PermissionCase[] = [
  ...servedRoutes.flatMap(({ route, declaration }) => readCases(route.operation, declaration)),
  ...['CopyObject', 'UploadPartCopy'].flatMap((operation) => [
    secondary(operation, 's3:GetObject', () => ({})),
    secondary(operation, 's3:GetObjectVersion', ofTaggedVersion, {
      given: ['s3:PutObjectTagging'],
    }),
  ]),
  secondary('CopyObject', 's3:PutObjectTagging', ofTagged, { given: ['s3:GetObject'] }),
  secondary('CopyObject', 's3:GetObjectTagging', ofTagged, {
    given: ['s3:GetObject', 's3:PutObjectTagging'],
    unlessDenied: true,
  }),
  secondary('CopyObject', 's3:GetObjectVersionTagging', ofTaggedVersion, {
    given: ['s3:GetObjectVersion', 's3:PutObjectTagging'],
    unlessDenied: true,
  }),
  ...['s3:ListBucket', 's3:GetBucketLocation'].map((action) =>
    secondary('ListBuckets', action, () => ({}), {
      only: [],
      isInProject: true,
      isAlternative: true,
    }),
  ),
  secondary('ListObjectsV2', 's3:GetObject', metadata, listing('<UserMetadata>')),
  secondary('ListObjectsV2', 's3:GetObjectTagging', metadata, listing('<UserTags>')),
  secondary('ListObjectVersions', 's3:GetObjectVersion', metadata, listing('<UserMetadata>')),
  secondary('ListObjectVersions', 's3:GetObjectVersionTagging', metadata, listing('<UserTags>')),
  secondary(
    'CreateBucket',
    's3:TagResource',
    withBody(`<CreateBucketConfiguration><Tags>${tagSet}</Tags></CreateBucketConfiguration>`),
    { isInProject: true },
  ),
  {
    ...{ title: 'CreateBucket tells an uploader that it exists', operation: 'CreateBucket' },
    ...{ isInProject: true, given: [], tried: ['s3:PutObject'] },
    call: async ({ bucket }) => ({ method: 'PUT', path: `/${bucket}` }),
    passed: ({ code }) => code === 'BucketAlreadyOwnedByYou',
  },
  {
    ...{ title: 'CreateBucket resets an ACL', operation: 'CreateBucket', isInProject: true },
    ...{ given: ['s3:CreateBucket'], tried: ['s3:PutBucketAcl'] },
    call: async ({ world, bucket }) => {
      await put(world, `/${bucket}?acl`, { 'x-amz-acl': 'public-read' });
      return { method: 'PUT', path: `/${bucket}` };
    },
    passed: ({ status }) => status === 200,
  },
  secondary(
    'PutBucketLifecycleConfiguration',
    's3:DeleteObject',
    lifecycle('<Expiration><Days>9</Days></Expiration>'),
    delegated,
  ),
  secondary(
    'PutBucketLifecycleConfiguration',
    's3:DeleteObjectVersion',
    lifecycle(
      '<NoncurrentVersionExpiration><NoncurrentDays>9</NoncurrentDays></NoncurrentVersionExpiration>',
    ),
    delegated,
  ),
  secondary('PutBucketLogging', 's3:PutObject', logging, delegated),
  ...[
    ['s3:ListBucket', 'Current', 's3:PutObject'],
    ['s3:ListBucketVersions', 'All', 's3:PutObject'],
    ['s3:PutObject', 'Current', 's3:ListBucket'],
  ].map(([action = '', versions = '', ...given]) =>
    secondary('PutBucketInventoryConfiguration', action, inventory(versions), {
      given,
      ...delegated,
    }),
  ),
  replicating(forReplication, 'Disabled', { given: [replicate] }),
  replicating(replicate, 'Disabled', { given: [forReplication] }),
  replicating('s3:ReplicateDelete', 'Enabled', { given: [forReplication, replicate] }),
  ...['s3:GetObject', 's3:GetObjectVersion'].map((action) =>
    replicating(action, 'Disabled', { given: [forReplication, replicate], unlessDenied: true }),
  ),
];

export const permissionCases: readonly PermissionCase[] = [
  ...servedRoutes
    .flatMap(({ route, declaration }) => casesOf(route, declaration))
    .flatMap((one) => [one, ...extracting(one)]),
  ...secondaryCases,
];
