/** Each kind of credential, made so that given policy statements decide what it may do. */

import { createHmac } from 'node:crypto';
import { expect } from 'vitest';
import { seededRandom } from '#common';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import type { OpenId } from '../../authenticator.ts';
import { policyConfirmedField, policyField } from '../access/bucket-rights.ts';
import { encryptBody } from '../minio/admin/encrypted-body.ts';
import { readHead } from '../request/request-head.ts';
import { stringToSignV2 } from '../sigv2/signature-v2.ts';
import {
  askIam,
  createIamUser,
  policyOf,
  type Signer,
  setUserPolicy,
  signerOf,
} from './iam-client.ts';
import { blueKey, redKey, type S3TestServer } from './s3-test-server.ts';
import { type Call, send } from './signed-client.ts';

export interface Statement {
  readonly Effect: 'Allow' | 'Deny';
  readonly Action: readonly string[];
}

export const allow = (...Action: readonly string[]): Statement => ({ Effect: 'Allow', Action });
export const deny = (...Action: readonly string[]): Statement => ({ Effect: 'Deny', Action });

export interface Credential {
  readonly name: string;
  /** Where the statements go. A member's role allows everything, so only a Deny affects it. */
  readonly by: 'identity policy' | 'bucket policy' | 'role and bucket policy';
  /** Replaces the earlier statements. */
  grant(statements: readonly Statement[], bucket: string): Promise<Signer>;
  /** By default it signs the `Authorization` header with Version 4. */
  sign?(call: Call): Call;
}

/** Accepts every token, as one of the subject `visitor`. */
export const testOpenId: OpenId = {
  verify: async (_token, [client]) => {
    if (client === undefined) throw new Error('there is no OpenID client');
    return { client, claims: { iss: 'https://id.example', sub: 'visitor' } };
  },
  signOnClients: async () => [{ name: 'id', discoveryUrl: 'https://id.example', clientId: 'c' }],
  findProjectId: async (project) => project,
};

export const webProvider = { Federated: 'arn:aws:iam::blue:oidc-provider/id.example' };

const anywhere = (statements: readonly Statement[]) =>
  statements.map((statement) => ({ ...statement, Resource: '*' }));

async function manage(world: S3TestServer, form: Readonly<Record<string, string>>): Promise<void> {
  const answer = await askIam(world, form);
  expect(answer.status, answer.text).toBe(200);
}

/** Returns its ARN. The project's users and the OpenID provider can assume it. */
export async function createRole(world: S3TestServer, RoleName: string): Promise<string> {
  const AssumeRolePolicyDocument = policyOf(
    { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: 'arn:aws:iam::blue:root' } },
    { Effect: 'Allow', Action: 'sts:AssumeRoleWithWebIdentity', Principal: webProvider },
  );
  await manage(world, { Action: 'CreateRole', RoleName, AssumeRolePolicyDocument });
  return `arn:aws:iam::blue:role/${RoleName}`;
}

function setRolePolicy(world: S3TestServer, RoleName: string, statements: readonly Statement[]) {
  const PolicyDocument = policyOf(...anywhere(statements));
  return manage(world, { Action: 'PutRolePolicy', RoleName, PolicyName: 'main', PolicyDocument });
}

async function createServiceAccount(world: S3TestServer, targetUser: string): Promise<Signer> {
  const [accessKey, secretKey] = ['service-account', 'long secret'];
  const json = Buffer.from(JSON.stringify({ targetUser, accessKey, secretKey }));
  const body = await encryptBody(json, blueKey.secret, seededRandom(1), 'pbkdf2Aes');
  const path = '/minio/admin/v3/add-service-account';
  expect((await send(world, { method: 'PUT', path, body })).status).toBe(200);
  return { key: { accessKey, secret: secretKey, project: 'blue' } };
}

/** Credentials that rest on one policy. It is stored again only for another array of statements. */
function sharing(setPolicy: (statements: readonly Statement[]) => Promise<void>) {
  let stored: readonly Statement[] | undefined;
  return (name: string, signer: Signer): Credential => ({
    name,
    by: 'identity policy',
    grant: async (statements) => {
      if (statements !== stored) await setPolicy(statements);
      stored = statements;
      return signer;
    },
  });
}

/** The credentials of IAM's users and roles. The server needs `testOpenId`. */
export async function identityCredentials(world: S3TestServer): Promise<readonly Credential[]> {
  const user = await createIamUser(world, 'holder', ...anywhere([allow('*')]));
  const ofUser = sharing((statements) => setUserPolicy(world, 'holder', ...anywhere(statements)));
  const ofRole = sharing((statements) => setRolePolicy(world, 'held', statements));
  const held = { RoleArn: await createRole(world, 'held'), RoleSessionName: 'test' };
  const wide = { RoleArn: await createRole(world, 'wide'), RoleSessionName: 'test' };
  await setRolePolicy(world, 'wide', [allow('*')]);
  const start = async (form: Readonly<Record<string, string>>, signer?: Signer) =>
    signerOf(await askIam(world, form, signer));
  const web = { Action: 'AssumeRoleWithWebIdentity', WebIdentityToken: 'token', ...held };
  return [
    ofUser("an IAM user's key", user),
    ofUser('a service account', await createServiceAccount(world, 'holder')),
    ofUser("a user's session", await start({ Action: 'GetSessionToken' }, user)),
    ofRole("a role's session", await start({ Action: 'AssumeRole', ...held })),
    ofRole('a web identity', await start(web)),
    {
      name: 'a session policy',
      by: 'identity policy',
      grant: (statements) =>
        start({ Action: 'AssumeRole', ...wide, Policy: policyOf(...anywhere(statements)) }),
    },
  ];
}

/** It is confirmed, so that it binds the owner too. Without statements, it is removed. */
export async function setBucketPolicy(
  world: S3TestServer,
  bucket: string,
  statements: readonly Statement[],
): Promise<void> {
  const Resource = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
  const text = policyOf(...statements.map((one) => ({ ...one, Principal: '*', Resource })));
  await updateNamed(world.objects, 'AUTH_blue', bucket, ({ system }) => {
    const { [policyField]: _, [policyConfirmedField]: _confirmed, ...others } = system;
    const policy = { [policyField]: text, [policyConfirmedField]: 'true' };
    return { system: statements.length === 0 ? others : { ...others, ...policy } };
  });
}

/** The callers for whom a bucket's policy decides. */
export function bucketCredentials(world: S3TestServer): readonly Credential[] {
  const credential = (name: string, by: Credential['by'], signer: Signer): Credential => ({
    name,
    by,
    grant: async (statements, bucket) => {
      await setBucketPolicy(world, bucket, statements);
      return signer;
    },
  });
  const unsigned = { sign: (call: Call): Call => ({ ...call, anonymous: true }) };
  const token = { headers: { 'x-auth-token': 'token-blue' } };
  return [
    credential("a member's key", 'role and bucket policy', { key: blueKey }),
    { ...credential("a member's token", 'role and bucket policy', token), ...unsigned },
    credential("another project's key", 'bucket policy', { key: redKey }),
    { ...credential('no credentials', 'bucket policy', {}), ...unsigned },
  ];
}

export function signV2(call: Call): Call {
  const { accessKey, secret } = call.key ?? blueKey;
  const date = new Date().toUTCString();
  const head = readHead(call.method ?? 'GET', call.path, Object.entries(call.headers ?? {}).flat());
  const text = stringToSignV2(head, date, { virtualBucket: undefined });
  const authorization = `AWS ${accessKey}:${createHmac('sha1', secret).update(text).digest('base64')}`;
  return { ...call, anonymous: true, headers: { ...call.headers, date, authorization } };
}

/** A browser's upload to the bucket. Without a key, the form is not signed. */
export function formCall(
  bucket: string,
  own: Readonly<Record<string, string>>,
  { key, headers }: Signer,
): Call {
  const given = { ...own, ...headers };
  const conditions = Object.entries({ ...given, bucket }).map(([name, is]) => ({ [name]: is }));
  const expiration = '2999-01-01T00:00:00Z';
  const policy = Buffer.from(JSON.stringify({ expiration, conditions })).toString('base64');
  const signed = key && {
    policy,
    AWSAccessKeyId: key.accessKey,
    signature: createHmac('sha1', key.secret).update(policy).digest('base64'),
  };
  const parts = Object.entries({ ...given, ...signed, file: 'x' }).map(
    ([name, value]) => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`,
  );
  const type = { 'content-type': 'multipart/form-data; boundary=b' };
  const body = `${parts.join('')}--b--\r\n`;
  return { method: 'POST', path: `/${bucket}`, headers: type, body, anonymous: true };
}
