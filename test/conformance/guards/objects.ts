/** The sweep's S3, IAM and Swift requests. Those of S3 and IAM come from their route tables. */
import aws4 from 'aws4';
import { queryActions, s3Routes } from '../../../proxy/s3/index.ts';
import { swiftOperations } from '../../../proxy/swift/index.ts';
import type { Call, SweepResponse } from './calls.ts';
import type { Caller, Probe } from './probe.ts';
import { type Client, canaryWord, type SweepCloud, type Team } from './sweep-cloud.ts';

export interface S3Key {
  readonly access: string;
  readonly secret: string;
}

/** A bucket with an object, a pending upload, and an IAM user without permissions. */
export interface BucketFixture {
  readonly bucket: string;
  readonly uploadId: string;
  readonly key: S3Key;
  readonly powerless: S3Key;
}

const object = 'kept';
const origin = 's3.test';

export function signed(call: Call, key: S3Key | undefined): Call {
  const { method, path, headers, body } = call;
  const request = {
    host: origin,
    service: 's3',
    region: 'us-east-1',
    method,
    path: `/s3${path}`,
    headers: {
      host: origin,
      ...(body === undefined ? {} : { 'content-type': 'text/plain' }),
      ...headers,
    },
    ...(body === undefined ? {} : { body: String(body) }),
  };
  const { headers: all = {} } =
    key === undefined
      ? request
      : aws4.sign(request, { accessKeyId: key.access, secretAccessKey: key.secret });
  const sent = Object.entries(all).map(([name, value]) => [name, String(value)]);
  return { ...call, path: `/s3${path}`, headers: Object.fromEntries(sent) };
}

export async function keyOf(world: SweepCloud, userId: string, projectId: string, token: string) {
  const path = `/v3/users/${userId}/credentials/OS-EC2`;
  const { json } = await world.make({
    method: 'POST',
    path,
    token,
    body: { tenant_id: projectId },
  });
  return json.credential as S3Key;
}

export async function createBucketFixture(
  client: Client,
  world: SweepCloud,
  team: Team,
): Promise<BucketFixture> {
  const key = await keyOf(world, team.userId, team.projectId, team.token);
  const bucket = `box-${team.name}`;
  const send = async (call: Call): Promise<SweepResponse> => {
    const answer = await client.call(signed(call, key));
    if (answer.status >= 300) throw new Error(`${call.method} ${call.path}: ${answer.text}`);
    return answer;
  };
  const text = ({ text: xml }: SweepResponse, name: string) =>
    new RegExp(`<${name}>(.*?)</${name}>`).exec(xml)?.[1] ?? '';
  await send({ method: 'PUT', path: `/${bucket}` });
  const headers = { 'x-amz-meta-word': canaryWord };
  await send({ method: 'PUT', path: `/${bucket}/${object}`, body: canaryWord, headers });
  const upload = await send({ method: 'POST', path: `/${bucket}/${object}?uploads=` });
  const form = (fields: Readonly<Record<string, string>>) => send(formCall(fields));
  await form({ Action: 'CreateUser', UserName: 'powerless' });
  const created = await form({ Action: 'CreateAccessKey', UserName: 'powerless' });
  return {
    bucket,
    key,
    uploadId: text(upload, 'UploadId'),
    powerless: { access: text(created, 'AccessKeyId'), secret: text(created, 'SecretAccessKey') },
  };
}

const formCall = (fields: Readonly<Record<string, string>>): Call => ({
  method: 'POST',
  path: '/',
  body: new URLSearchParams(fields).toString(),
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
});

export interface Signer {
  readonly caller: Caller;
  readonly key: S3Key | undefined;
}

/** Bodies that are parsed before authorization. */
const documents: Readonly<Record<string, string>> = {
  DeleteObjects: `<Delete><Object><Key>${object}</Key></Object></Delete>`,
  PutObjectRetention:
    '<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2999-01-01T00:00:00Z</RetainUntilDate></Retention>',
  PutObjectTagging: '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>',
  PutObjectLegalHold: '<LegalHold><Status>ON</Status></LegalHold>',
};

export async function readBucketState(client: Client, box: BucketFixture): Promise<string> {
  const paths = [`/${box.bucket}`, `/${box.bucket}/${object}`, `/${box.bucket}?acl=`];
  const answers = await Promise.all(
    paths.map((path) => client.call(signed({ method: 'GET', path }, box.key))),
  );
  return answers.map(({ text }) => text).join('\n');
}

export function s3Probes(
  box: BucketFixture,
  own: BucketFixture,
  signers: readonly Signer[],
): readonly Probe[] {
  const source = { 'x-amz-copy-source': `/${box.bucket}/${object}` };
  const call = (
    at: BucketFixture,
    { method, on, query = '', header, operation }: (typeof s3Routes)[number],
  ) => {
    const path = { service: '/', bucket: `/${at.bucket}`, object: `/${at.bucket}/${object}` }[on];
    const request = query
      .split('&')
      .filter((name) => name !== '')
      .map((name) => (name === 'uploadId' ? `partNumber=1&uploadId=${at.uploadId}` : name))
      .map((name) => (name.includes('=') ? name : `${name}=`));
    const body = documents[operation];
    return {
      method,
      path: request.length === 0 ? path : `${path}?${request.join('&')}`,
      headers: {
        ...(header === undefined ? {} : source),
        ...(operation === 'GetObjectAttributes' ? { 'x-amz-object-attributes': 'ETag' } : {}),
      },
      ...(body === undefined ? {} : { body }),
    };
  };
  return s3Routes
    .filter(({ run, operation }) => run !== undefined && operation !== 'QueryApi')
    .flatMap((route) => {
      const label = `S3 ${route.operation}`;
      const isRead = route.method === 'GET' || route.method === 'HEAD';
      const direct = signers.map(({ caller, key }) => {
        const reads = isRead && caller.name === 'reader';
        const isOpen = reads || (route.on === 'service' && caller.name === 'other member');
        const request = signed(call(box, route), key);
        return { place: label, caller, only401: false, isOpen, mayKnow: reads, call: request };
      });
      const other = signers.find(({ caller }) => caller.name === 'other member');
      if (other === undefined || route.header === undefined) return direct;
      const { caller, key } = other;
      const copied = signed(call(own, route), key);
      return [...direct, { place: label, caller, only401: false, isOpen: false, call: copied }];
    });
}

/** The parameters of all actions. Each action ignores those of the others. */
const parameters = {
  UserName: 'powerless',
  GroupName: 'group',
  RoleName: 'role',
  PolicyName: 'policy',
  RoleSessionName: 'session',
  Status: 'Inactive',
  NewUserName: 'new',
  VersionId: 'v1',
  'TagKeys.member.1': 'tag',
  'Tags.member.1.Key': 'tag',
  'Tags.member.1.Value': 'tag',
  PolicyDocument:
    '{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}',
  AssumeRolePolicyDocument:
    '{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}}',
};

/** Probes run concurrently, so a policy that one may create differs from those that others read. */
function parametersOf(action: string): Readonly<Record<string, string>> {
  return action.startsWith('Put') ? { ...parameters, PolicyName: 'put' } : parameters;
}

/** Another team has its own IAM users, and can refer to this team's only in roles and policies. */
export function iamProbes(
  team: Team,
  box: BucketFixture,
  signers: readonly Signer[],
): readonly Probe[] {
  const arns = {
    RoleArn: `arn:aws:iam::${team.projectId}:role/role`,
    PolicyArn: `arn:aws:iam::${team.projectId}:policy/policy`,
    AccessKeyId: box.powerless.access,
  };
  return queryActions.flatMap((Action) =>
    signers
      .filter(({ caller }) => caller.name !== 'other member' || /Policy$|^AssumeRole/.test(Action))
      .map(({ caller, key }) => ({
        place: `IAM ${Action}`,
        caller,
        only401: false,
        isOpen: false,
        call: signed(formCall({ Action, ...parametersOf(Action), ...arns }), key),
      })),
  );
}

function reading({ name }: Caller, method: string) {
  const reads = name === 'reader' && (method === 'GET' || method === 'HEAD');
  return { isOpen: reads, mayKnow: reads };
}

/** Queries that activate middleware. */
const swiftQueries = ['', 'bulk-delete', 'extract-archive=tar', 'multipart-manifest=put'];

export function swiftProbes(
  team: Team,
  { bucket }: BucketFixture,
  callers: readonly Caller[],
): readonly Probe[] {
  const levels = { account: '', container: `/${bucket}`, object: `/${bucket}/${object}` };
  return Object.entries(swiftOperations).flatMap(([level, methods]) =>
    [...methods, ...(level === 'object' ? ['COPY'] : [])].flatMap((method) =>
      (method === 'POST' || method === 'PUT' ? swiftQueries : ['']).flatMap((query) =>
        callers.map((caller) => ({
          place: `Swift ${method} ${level} ${query}`.trim(),
          caller,
          only401: true,
          ...reading(caller, method),
          call: {
            method,
            path: `/object-store/v1/AUTH_${team.projectId}${levels[level as keyof typeof levels]}?${query}`,
            headers: { destination: `${bucket}/copied`, 'x-container-read': '.r:*' },
            ...(caller.token === undefined ? {} : { token: caller.token }),
            ...(method === 'PUT' || method === 'POST' ? { body: '[]' } : {}),
          },
        })),
      ),
    ),
  );
}
