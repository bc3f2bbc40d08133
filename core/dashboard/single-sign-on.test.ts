/** Single sign-on against `oidc-provider`, whose responses each test may alter in transit. */
// @slow

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { decodeJwt, SignJWT } from 'jose';
import { type ClientMetadata, type Configuration, Provider } from 'oidc-provider';
import { pino } from 'pino';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type Clock, systemClock, systemRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { AtRestCipher } from '#core/identity';
import { adminToken, call } from '../identity/testing/client.ts';
import { startTestCloud, type TestCloud } from '../identity/testing/cloud.ts';
import { Accounts } from './log-in.ts';
import type { SignOn } from './sign-ons.ts';
import { SingleSignOn } from './single-sign-on.ts';

const origin = 'http://127.0.0.1:1';
const clientSecret = 'a secret of 100 % & more than 32 bytes';
const newKey = () => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const key = newKey();
const email = 'grace@example.org';
const federation = '/v3/OS-FEDERATION';
const root = `${federation}/identity_providers/acme`;

let cloud: TestCloud;
let issuer: string;
let provider: Provider;
let logged: string;
let faults: Record<string, (response: ServerResponse) => unknown>;
let alterTokens: (tokens: { id_token: string }) => Promise<object>;

/** Deadlines of requests to the provider expire only when a test calls this. */
let passDeadline: () => void;
const clock: Clock = {
  ...systemClock,
  after: (delayMs, run) => {
    if (delayMs !== 10_000) return systemClock.after(delayMs, run);
    passDeadline = run;
    return { cancel: () => undefined };
  },
};

const server = createServer((request, response) => {
  const fault = faults[request.url ?? ''];
  if (fault !== undefined) fault(response);
  else if (request.url?.startsWith('/interaction/'))
    void provider.interactionFinished(request, response, { login: { accountId: 'grace' } });
  else void provider.callback()(request, response);
});

function configure(client: Partial<ClientMetadata> = {}, more: Configuration = {}): void {
  provider = new Provider(issuer, {
    jwks: { keys: [key.export({ format: 'jwk' })] },
    clients: [
      {
        client_id: 'pileus',
        client_secret: clientSecret,
        redirect_uris: [`${origin}/sign-on/back`],
        id_token_signed_response_alg: 'ES256',
        ...client,
      },
    ],
    claims: { openid: ['sub'], email: ['email'] },
    features: { devInteractions: { enabled: false }, jwtUserinfo: { enabled: true } },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email }) }),
    loadExistingGrant: async () => {
      const grant = new provider.Grant({ clientId: 'pileus', accountId: 'grace' });
      grant.addOIDCScope('openid email');
      await grant.save();
      return grant;
    },
    ...more,
  });
  provider.use(async (context, next) => {
    await next();
    const tokens = context.body as { id_token: string };
    if (context.path === '/token') context.body = { ...tokens, ...(await alterTokens(tokens)) };
  });
}

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const write = (line: string) => {
    logged += line;
  };
  cloud = await startTestCloud({
    settings: { federationAudience: '*' },
    clock,
    log: pino({ level: 'warn' }, { write }),
  });
  const token = await adminToken(cloud);
  const put = (path: string, body: object) => call(cloud, 'PUT', path, { token, body });
  const rules = [{ remote: [{ type: 'OIDC-email' }], local: [{ user: { name: '{0}' } }] }];
  await put(`${federation}/mappings/people`, { mapping: { rules } });
  for (const [path, remote] of [
    [root, issuer],
    [`${root}2`, `${issuer}/other`],
  ]) {
    await put(`${path}`, { identity_provider: { enabled: true, remote_ids: [remote] } });
    await put(`${path}/protocols/openid`, { protocol: { mapping_id: 'people' } });
  }
});
beforeEach(() => {
  logged = '';
  faults = {};
  alterTokens = async () => ({});
  configure();
});
afterAll(async () => {
  server.close().closeAllConnections();
  await cloud.close();
});

/** Follows the redirects as a browser does; returns the name of the user who is then logged in. */
async function signOn(changes: Partial<SignOn> = {}): Promise<string | undefined> {
  const acme = {
    title: 'Acme',
    issuer,
    clientId: 'pileus',
    clientSecret,
    identityProvider: 'acme',
    ...changes,
  };
  const { identity } = cloud;
  const sealer = new AtRestCipher(systemRandom.bytes(32), systemRandom);
  const flow = new SingleSignOn({
    signOns: () => ({ acme }),
    identity,
    sealer,
    clock,
    random: systemRandom,
    port: 1,
  });
  const begun = await flow.begin('acme', origin, 'key');
  const cookies: string[] = [];
  let url = new URL(begun.location);
  while (url.origin === issuer) {
    const response = await fetch(url, {
      redirect: 'manual',
      headers: { cookie: cookies.join('; ') },
    });
    expect(response.status, await response.text()).toBe(303);
    cookies.unshift(...response.headers.getSetCookie().map((line) => line.replace(/;.*/, '')));
    url = new URL(response.headers.get('location') ?? '', url);
  }
  const arrived = await flow.end(url.searchParams, begun.cookie, origin);
  expect(arrived.sessionKey).toBe('key');
  const token = await new Accounts(cloud.server.callFor, 'all').signOn(arrived, '127.0.0.1');
  expect(await apiLogIn(arrived.bearer), 'a ticket is used once').toBe(401);
  return (await identity.validateToken(token))?.user.name;
}

const apiLogIn = async (bearer: string) =>
  (
    await call(cloud, 'POST', `${root}/protocols/openid/auth`, {
      headers: { authorization: `Bearer ${bearer}` },
    })
  ).status;
const inSeconds = (seconds: number) => Math.floor(Date.now() / 1000) + seconds;
const jwt = (claims: object, by = key) =>
  new SignJWT({ iss: issuer, sub: 'grace', exp: inSeconds(600), ...claims })
    .setProtectedHeader({ alg: 'ES256' })
    .sign(by);
const userinfo = (sub: string) => (response: ServerResponse) =>
  response.end(JSON.stringify({ sub, email }));

test.each([
  ['is for another API, as at Entra ID', () => jwt({ iss: `${issuer}/v1`, sub: 'x' }, newKey())],
  ['has no claims of the user', () => jwt({})],
  ['comes from a clock that is ahead', () => jwt({ nbf: inSeconds(50) })],
])('login works with an access token that %s', async (_, make) => {
  configure({}, { conformIdTokenClaims: false });
  alterTokens = async () => ({ access_token: await make() });
  expect(await signOn()).toBe(email);
  faults['/me'] = userinfo('grace');
  expect(await apiLogIn(await make())).toBe(201);
});

test('access token claims are used only if it is genuine and belongs to the same user', async () => {
  alterTokens = async () => ({ access_token: await jwt({ email }) });
  expect(await signOn()).toBe(email);
  for (const access_token of [await jwt({ email }, newKey()), await jwt({ email, sub: 'x' })]) {
    alterTokens = async () => ({ access_token });
    await expect(signOn()).rejects.toThrow(withCode('log-in-refused'));
  }
  expect(logged).toMatch(/No rule of mapping people matches the claims sub, /);
});

test.each([
  ['"aud"', { aud: 'other' }, key],
  ['"iss"', { iss: origin }, key],
  ['"exp"', { exp: inSeconds(-61) }, key],
  ['nonce', { nonce: undefined }, key],
  ['azp', { aud: ['pileus', 'other'], azp: 'other' }, key],
  ['subject', { sub: 'other' }, key],
  ['signature', {}, newKey()],
])('an ID token with a wrong %s is refused', async (reason, claims, by) => {
  alterTokens = async ({ id_token }) => ({
    id_token: await jwt({ ...decodeJwt<object>(id_token), ...claims }, by),
  });
  await expect(signOn()).rejects.toThrow(withCode('federation-refused', reason));
});

test('configuration mistakes are reported by name', async () => {
  await expect(signOn({ clientSecret: 'wrong' })).rejects.toThrow(
    withCode('sign-on-unusable', '401 invalid_client'),
  );
  await expect(signOn({ issuer: `${issuer}/` })).rejects.toThrow(
    withCode('provider-unusable', `its issuer is "${issuer}"`),
  );
  await expect(signOn({ identityProvider: 'acme2' })).rejects.toThrow(withCode('log-in-refused'));
  expect(logged).toContain('is not a remote ID');
});

test.each<[string, Partial<ClientMetadata>, Configuration]>([
  [
    'signs with the client secret',
    { id_token_signed_response_alg: 'HS256' },
    { enabledJWA: { idTokenSigningAlgValues: ['HS256'] } },
  ],
  [
    'takes the secret in the form only',
    { token_endpoint_auth_method: 'client_secret_post' },
    { clientAuthMethods: ['client_secret_post'] },
  ],
  ['signs userinfo', { userinfo_signed_response_alg: 'ES256' }, {}],
])('login works with a provider that %s', async (_, client, more) => {
  configure(client, more);
  expect(await signOn()).toBe(email);
});

test.each(['/.well-known/openid-configuration', '/token', '/jwks', '/me'])(
  'a provider that is unresponsive or busy at %s fails only that login',
  async (path) => {
    // A rotated key, so that the keys are fetched.
    configure({}, { jwks: { keys: [newKey().export({ format: 'jwk' })] } });
    faults[path] = () => passDeadline();
    await expect(signOn()).rejects.toThrow(
      withCode('provider-unusable', 'no response within 10 s'),
    );
    faults[path] = (response) => response.writeHead(429, { 'retry-after': '60' }).end();
    await expect(signOn()).rejects.toThrow(
      withCode('provider-unusable', 'answered 429. Try again later'),
    );
    faults[path] = (response) => {
      faults = {};
      response.writeHead(503, { 'retry-after': '0' }).end();
    };
    expect(await signOn()).toBe(email);
  },
);
