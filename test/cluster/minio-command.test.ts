/** `pileus server` with the command line and the environment of a MinIO service. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { afterAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { freePortBase, launcher, pileus, scratchFolder } from '../support/cloud.ts';
import { S3Client } from '../support/s3-client.ts';

const drive = scratchFolder('minio-command');
const base = await freePortBase();
const [s3Url, dashboard] = [`http://127.0.0.1:${base + 14}`, `http://127.0.0.1:${base + 15}`];
let server: ChildProcess | undefined;

/** An OpenID provider whose issuer is not the address at which the server reaches it. */
const [issuer, providerUrl] = ['https://login.example/realm', `http://127.0.0.1:${base + 16}`];
const { publicKey, privateKey } = await generateKeyPair('ES256');
const metadata = { issuer, jwks_uri: `${providerUrl}/keys`, keys: [await exportJWK(publicKey)] };
const provider = createServer((_, response) => response.end(JSON.stringify(metadata)));
await once(provider.listen(base + 16, '127.0.0.1'), 'listening');

async function stop(): Promise<void> {
  if (server?.exitCode !== null) return;
  server.kill('SIGTERM');
  expect(await once(server, 'exit')).toEqual([0, null]);
}

afterAll(async () => {
  await stop();
  provider.close();
  fs.rmSync(drive, { recursive: true, force: true });
});

/** Returns its output until it is up. */
async function start(user: string, password: string, ...flags: string[]): Promise<string> {
  const env = {
    ...process.env,
    MINIO_ROOT_USER: user,
    MINIO_ROOT_PASSWORD: password,
    MINIO_DEFAULT_BUCKETS: 'site:download',
    MINIO_REGION: 'us-east-1',
    MINIO_COMPRESSION_ENABLE: 'on',
    MINIO_IDENTITY_OPENID_CONFIG_URL: `${providerUrl}/.well-known/openid-configuration`,
    MINIO_IDENTITY_OPENID_CLIENT_ID: 'app',
    PILEUS_PORT_BASE: String(base),
    PILEUS_CLOUD_PART_POWER: '4',
    PILEUS_IDENTITY_PASSWORD_COST_LOG2: '10',
  };
  const addresses = ['--address', `127.0.0.1:${base + 14}`, '--console-address', `:${base + 15}`];
  const child = spawn(launcher, ['server', drive, ...addresses, ...flags], { env });
  server = child;
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  await until(() => output.includes('Pileus is up') || child.exitCode !== null, Boolean);
  expect(child.exitCode, output).toBe(null);
  return output;
}

async function send(user: string, password: string, method: string, path: string, body = '') {
  const s3 = new S3Client(s3Url, { access_key: user, secret_key: password });
  return (await s3.send({ method, path, body }).finally(() => s3.close())).status;
}

function logIn(username: string, password: string) {
  const headers = { 'X-Pileus-Dashboard': 'active', 'Content-Type': 'application/json' };
  const body = JSON.stringify({ username, password });
  return fetch(`${dashboard}/session`, { method: 'POST', headers, body });
}

test("the root user, the buckets and CORS are MinIO's, and other variables are named", async () => {
  fs.mkdirSync(join(drive, 'log'));
  const output = await start('shop', 'first secret');
  expect(output.match(/^warning: .*/gm)).toEqual([expect.stringContaining('MINIO_COMPRESSION')]);
  expect(output).not.toContain('first secret');
  const stored = JSON.parse(fs.readFileSync(join(drive, '.pileus/pileus.json'), 'utf8'));
  expect(stored).toMatchObject({
    only: 'storage',
    portBase: base,
    firstFormatVersion: stored.formatVersion,
  });
  for (const bucket of ['site', 'log'])
    expect(await send('shop', 'first secret', 'PUT', `/${bucket}/a`, '<p>')).toBe(200);
  expect((await fetch(`${s3Url}/site/a`)).status).toBe(200);
  expect((await fetch(`${s3Url}/log/a`)).status).toBe(403);
  const headers = { Origin: 'https://app.example', 'Access-Control-Request-Method': 'PUT' };
  const preflight = await fetch(`${s3Url}/log/b`, { method: 'OPTIONS', headers });
  expect(preflight.headers.get('access-control-allow-origin')).toBe(headers.Origin);
});

test("a share link works at the dashboard's address, in a sandbox", async () => {
  const session = await logIn('shop', 'first secret');
  const { project } = (await session.json()) as { project: { id: string } };
  const bucket = `/v1/AUTH_${project.id}/log`;
  const cookie = session.headers.getSetCookie()[0]?.split(';')[0] ?? '';
  const headers = {
    cookie,
    'X-Pileus-Dashboard': 'active',
    'X-Container-Meta-Temp-URL-Key': 'key',
  };
  await fetch(`${dashboard}/api/object-store${bucket}`, { method: 'POST', headers });
  const signature = createHmac('sha256', 'key')
    .update(`GET\n4000000000\n${bucket}/a`)
    .digest('hex');
  const link = `${dashboard}/shared${bucket}/a?temp_url_expires=4000000000&temp_url_sig=${signature}`;
  await until(async () => expect(await (await fetch(link)).text()).toBe('<p>'));
  const policy = (await fetch(link)).headers.get('content-security-policy');
  expect(policy).toMatch(/default-src 'none'; sandbox$/);
  // The session does not count there.
  expect((await fetch(`${dashboard}/shared${bucket}/a`, { headers })).status).toBe(401);
});

const root = { access_key: 'shop', secret_key: 'first secret' };

async function call(key: typeof root, request: Parameters<S3Client['send']>[0]) {
  const s3 = new S3Client(s3Url, key);
  const { status, body } = await s3.send(request).finally(() => s3.close());
  return { status, text: body.toString() };
}

const iam = (form: Record<string, string>) =>
  call(root, { method: 'POST', path: '/', body: new URLSearchParams(form).toString() });
const textIn = (xml: string, name: string) => new RegExp(`<${name}>([^<]*)`).exec(xml)?.[1] ?? '';
const policyOf = (statement: object) =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] });

/** The status of a PUT of each path with the session, or the error of STS. */
async function asWebIdentity(claims: object, form: object, paths: string[], key = privateKey) {
  const exp = Math.floor(Date.now() / 1000) + 3_600;
  const WebIdentityToken = await new SignJWT({
    iss: issuer,
    sub: 'ann',
    aud: 'app',
    exp,
    ...claims,
  })
    .setProtectedHeader({ alg: 'ES256' })
    .sign(key);
  const query = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    WebIdentityToken,
    ...form,
  });
  const xml = await (await fetch(`${s3Url}/?${query}`, { method: 'POST' })).text();
  if (xml.includes('<Error>')) return textIn(xml, 'Code');
  const keys = {
    access_key: textIn(xml, 'AccessKeyId'),
    secret_key: textIn(xml, 'SecretAccessKey'),
  };
  const headers = { 'x-amz-security-token': textIn(xml, 'SessionToken') };
  const put = async (path: string) => (await call(keys, { method: 'PUT', path, headers })).status;
  return Promise.all(paths.map(put));
}

test("a provider's token obtains the policies that it names", async () => {
  const Resource = `arn:aws:s3:::log/\${jwt:sub}/*`;
  const PolicyDocument = policyOf({ Action: 's3:PutObject', Resource });
  await iam({ Action: 'CreatePolicy', PolicyName: 'home', PolicyDocument });
  const claims = { policy: 'readonly, home' };
  expect(await asWebIdentity(claims, {}, ['/log/ann/a', '/log/bob/a'])).toEqual([200, 403]);
  expect(await asWebIdentity({ policy: ['unknown'] }, {}, [])).toBe('AccessDenied');
  for (const wrong of [{ aud: 'other' }, { iss: providerUrl }, { exp: 1 }])
    expect(await asWebIdentity({ ...claims, ...wrong }, {}, [])).toBe('InvalidIdentityToken');
  const { privateKey: other } = await generateKeyPair('ES256');
  expect(await asWebIdentity(claims, {}, [], other)).toBe('InvalidIdentityToken');
});

test("a provider's token obtains a role that trusts the provider by name", async () => {
  const Action = 'sts:AssumeRoleWithWebIdentity';
  const trust = policyOf({
    Action,
    Principal: { Federated: 'login.example/realm' },
    Condition: { StringEquals: { 'login.example/realm:sub': 'ann' } },
  });
  const role = await iam({ Action: 'CreateRole', RoleName: 'ci', AssumeRolePolicyDocument: trust });
  const PolicyArn = 'arn:aws:iam::aws:policy/AmazonS3FullAccess';
  await iam({ Action: 'AttachRolePolicy', RoleName: 'ci', PolicyArn });
  const form = { RoleArn: textIn(role.text, 'Arn'), RoleSessionName: 'job' };
  expect(await asWebIdentity({}, form, ['/log/bob/a'])).toEqual([200]);
  expect(await asWebIdentity({ sub: 'bob' }, form, [])).toBe('AccessDenied');
  const PolicyDocument = policyOf({ Action, Principal: '*' });
  await iam({ Action: 'UpdateAssumeRolePolicy', RoleName: 'ci', PolicyDocument });
  expect(await asWebIdentity({}, form, [])).toBe('AccessDenied');
});

test("Keystone knows a key's last use, and cannot take an IAM key's name", async () => {
  const session = await logIn('shop', 'first secret');
  const { user, project } = (await session.json()) as Record<'user' | 'project', { id: string }>;
  const cookie = session.headers.getSetCookie()[0]?.split(';')[0] ?? '';
  const headers = { cookie, 'X-Pileus-Dashboard': 'active', 'Content-Type': 'application/json' };
  const api = `${dashboard}/api/identity/v3`;
  const listed = await fetch(`${api}/users/${user.id}/credentials/OS-EC2`, { headers });
  expect(await listed.json()).toMatchObject({
    credentials: [{ last_used_at: expect.any(String) }],
  });
  await iam({ Action: 'CreateUser', UserName: 'app' });
  const { text } = await iam({ Action: 'CreateAccessKey', UserName: 'app' });
  const blob = JSON.stringify({ access: textIn(text, 'AccessKeyId'), secret: 'other' });
  const body = JSON.stringify({ credential: { type: 'ec2', project_id: project.id, blob } });
  expect((await fetch(`${api}/credentials`, { method: 'POST', headers, body })).status).toBe(409);
});

test('a changed root user applies at the next start, and keeps the objects', async () => {
  await stop();
  const output = await start('store', 'second secret', '--json');
  expect(JSON.parse(/^.*Pileus is up.*$/m.exec(output)?.[0] ?? '')).toHaveProperty('endpoints.s3');
  expect(output).not.toContain('second secret');
  expect(await send('store', 'second secret', 'GET', '/log/a')).toBe(200);
  expect(await send('shop', 'first secret', 'GET', '/log/a')).toBe(403);
  expect((await logIn('store', 'second secret')).status).toBe(200);
  expect((await logIn('shop', 'first secret')).status).toBe(401);
});

test("a folder of MinIO's that cannot be read is refused untouched", async () => {
  const old = join(drive, 'old');
  fs.mkdirSync(join(old, '.minio.sys'), { recursive: true });
  fs.writeFileSync(join(old, '.minio.sys/format.json'), '{"format":"fs"}');
  for (const [command, remedy] of [
    [['server', old], 'PILEUS_MIGRATE_FROM'],
    [['up', '--data', old], `server ${old}`],
  ] as const)
    expect(await pileus(command)).toMatchObject({
      code: 6,
      stderr: expect.stringContaining(remedy),
    });
  expect(fs.readdirSync(old)).toEqual(['.minio.sys']);
});
