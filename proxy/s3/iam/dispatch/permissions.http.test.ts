/** Each action of IAM, STS and the admin API, denied alone and allowed alone. */
// @slow

import { afterAll, beforeAll, expect, test } from 'vitest';
import { adminOperations } from '../../minio/admin/admin-api.ts';
import {
  allow,
  type Credential,
  createRole,
  deny,
  identityCredentials,
  testOpenId,
  webProvider,
} from '../../testing/credentials.ts';
import { askIam, createIamUser, policyOf, type Signer } from '../../testing/iam-client.ts';
import { blueReader, type S3TestServer, startS3TestServer } from '../../testing/s3-test-server.ts';
import { type S3TestResponse, send } from '../../testing/signed-client.ts';
import { iamDeclarations, stsDeclarations } from './declarations.ts';
import { handledCalls } from './run-call.ts';

let world: S3TestServer;
let credentials: readonly Credential[];
const values: Record<string, string> = { RoleSessionName: 'test' };

beforeAll(async () => {
  world = await startS3TestServer({ authenticator: { openId: testOpenId } });
  credentials = await identityCredentials(world);
  values.AccessKeyId = (await createIamUser(world, 'bystander')).key?.accessKey ?? '';
  values.RoleArn = await createRole(world, 'wanted');
});
afterAll(() => world.close());

interface Case {
  readonly title: string;
  readonly given: readonly string[];
  readonly tried: string;
  send(by: Signer): Promise<S3TestResponse>;
}

/** The names are missing or invalid, so that an authorized call fails, and changes nothing. */
function asking(Action: string, more: Readonly<Record<string, string>> = {}): Case['send'] {
  return (by) => askIam(world, { Action, ...values, ...more }, by);
}

const iamCases = Object.entries(iamDeclarations).flatMap(([name, declared]): Case[] => [
  { title: name, given: [], tried: declared.action, send: asking(name) },
  ...Object.entries(declared.parameters)
    .filter(([, action]) => action !== 'none')
    .map(([parameter, tried]) => ({
      ...{ title: `${name} with ${parameter}`, given: [declared.action], tried },
      send: asking(name, { [parameter.replace('*', 'member.1.Key')]: 'a' }),
    })),
]);

const adminCases = Object.entries(adminOperations).flatMap(([route, operation]): Case[] => {
  const [method = '', path] = route.split(' ');
  const { name, action, parameters } = operation;
  const calling =
    (query: string, isRemove = false): Case['send'] =>
    (by) => {
      const body = JSON.stringify({ group: '', members: ['nobody'], isRemove });
      const target = `/minio/admin/v3/${path}?bucket=missing&${query}`;
      return send(world, { ...by, method, path: target, ...(method !== 'GET' && { body }) });
    };
  const own = typeof action === 'string' ? [action] : action.either;
  return [
    ...own.map((one, at) => ({
      ...{ title: `${name} (${one})`, given: [], tried: `admin:${one}` },
      send: calling(`status=${at === 0 ? 'enabled' : 'disabled'}`, at === 1),
    })),
    ...Object.entries(parameters)
      .filter(([, needed]) => needed !== 'none')
      .map(([parameter, needed]) => ({
        ...{ title: `${name} with ${parameter}`, given: [`admin:${own[0]}`] },
        ...{ tried: `admin:${needed}`, send: calling(`${parameter}=true`) },
      })),
  ];
});

const assumption: Case = {
  ...{ title: 'AssumeRole', given: [], tried: stsDeclarations.AssumeRole.action },
  send: asking('AssumeRole'),
};

const cases = [...iamCases, assumption, ...adminCases];

test.each(cases.map((one) => [one.title, one] as const))('%s', async (_, one) => {
  const { given, tried } = one;
  const trials = [
    ['allowed alone', [allow(...given, tried)], true],
    ['denied alone', [allow('iam:*', 'sts:*', 'admin:*'), deny(tried)], false],
    ['not allowed', [allow('s3:*', ...given)], false],
  ] as const;
  // Targets belong to the cloud, so no policy of a project grants them.
  const isOfCloud = tried === 'admin:ConfigUpdate';
  const wrong: string[] = [];
  const expectOf = async (who: string, by: Signer, passes: boolean) => {
    const { status, text } = await one.send(by);
    if ((status !== 403) !== passes || status >= 500) wrong.push(`${who}: ${status} ${text}`);
  };
  for (const [trial, statements, passes] of trials)
    for (const { name, grant } of credentials) {
      const isBarred = isOfCloud || (one === assumption && name === 'a web identity');
      await expectOf(`${name}, ${trial}`, await grant(statements, ''), passes && !isBarred);
    }
  await expectOf("a member's key", {}, !isOfCloud);
  await expectOf("a reader's key", { key: blueReader }, false);
  expect(wrong).toEqual([]);
});

test("AssumeRoleWithWebIdentity needs its action in the role's trust policy", async () => {
  const RoleArn = await createRole(world, 'trusting');
  const { action } = stsDeclarations.AssumeRoleWithWebIdentity;
  const statusWith = async (...statements: readonly object[]) => {
    const PolicyDocument = policyOf(
      ...statements.map((one) => ({ ...one, Principal: webProvider })),
    );
    const update = { Action: 'UpdateAssumeRolePolicy', RoleName: 'trusting', PolicyDocument };
    expect((await askIam(world, update)).status).toBe(200);
    return (await asking('AssumeRoleWithWebIdentity', { RoleArn, WebIdentityToken: 't' })({}))
      .status;
  };
  expect(await statusWith(allow(action))).toBe(200);
  expect(await statusWith(allow('sts:*'), deny(action))).toBe(403);
  expect(await statusWith(allow('sts:AssumeRole'))).toBe(403);
});

test('the calls that have a handler are those that are declared', () => {
  const handled = [...handledCalls, 'AssumeRoleWithWebIdentity'];
  expect(handled.sort()).toEqual(Object.keys({ ...iamDeclarations, ...stsDeclarations }).sort());
});
