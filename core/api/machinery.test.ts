import { pino } from 'pino';
import { afterEach, describe, expect, it } from 'vitest';
import { defaultsOf, Failure, systemClock } from '#common';
import type { AuditRecord } from '#common/audit/audit-record';
import { withCode } from '#common/testing/failures';
import { request } from '#common/testing/http';
import { settingsWith } from '#common/testing/settings';
import { type Microversions, versionDocument } from './microversions.ts';
import { Policy } from './policy.ts';
import { type Caller, routesFor } from './routes.ts';
import { exceedsDepth } from './schema.ts';
import type { ApiServer } from './server.ts';
import { apiSettings } from './settings.ts';
import { startTestServer } from './testing/service.ts';

let server: ApiServer | undefined;
afterEach(() => server?.close());

const route = routesFor<Caller>();
const versions: Microversions = {
  service: 'compute',
  min: '2.1',
  max: '2.95',
  olderHeaders: ['X-OpenStack-Nova-API-Version'],
};
const routes = [
  route({
    method: 'GET',
    path: '/thing',
    policy: 'public',
    versions: { until: '2.9' },
    handle: (asked) => ({ body: { old: asked.version } }),
  }),
  route({
    method: 'GET',
    path: '/thing',
    policy: 'public',
    versions: { from: '2.10', until: '2.35' },
    handle: (asked) => ({ body: { new: asked.version, also: asked.within({ from: '2.11' }) } }),
  }),
  route({
    method: 'POST',
    path: '/quota',
    policy: 'any-token',
    handle: () => {
      const facts = { resource: 'volumes', limit: 10, used: 10, requested: 1 };
      throw new Failure('conflict', 'over-quota', 'Full', { facts });
    },
  }),
  route({
    method: 'POST',
    path: '/question',
    policy: 'public',
    isQuestion: true,
    handle: () => ({ body: {} }),
  }),
  route({
    method: 'GET',
    path: '/later',
    policy: 'public',
    handle: () => {
      throw new Failure('invalid', 'not-implemented', 'Not yet');
    },
  }),
  route({
    method: 'GET',
    path: '/broken',
    policy: 'public',
    handle: () => {
      throw new Error('a bug');
    },
  }),
  route({
    method: 'GET',
    path: '/by/:id',
    policy: 'public',
    handle: (asked) => ({ body: { id: asked.params.id, global: asked.globalRequestId ?? null } }),
  }),
];

async function get(path: string, headers: Record<string, string> = {}, method = 'GET') {
  const response = await request(`${server?.url}${path}`, { method, headers });
  return {
    status: response.statusCode,
    headers: response.headers,
    text: await response.body.text(),
  };
}

describe('microversions', () => {
  it('select the route, and are returned in the response headers', async () => {
    server = await startTestServer({ routes, versions, headers: { Vary: 'X-Auth-Token' } });
    const asked = async (value: string) =>
      (await get('/thing', { 'openstack-api-version': value })).text;
    expect((await get('/thing')).text).toBe('{"old":"2.1"}');
    expect(await asked('compute 2.9')).toBe('{"old":"2.9"}');
    expect(await asked('compute 2.10')).toBe('{"new":"2.10","also":false}');
    expect(await asked('volume 3.59, compute 2.11')).toBe('{"new":"2.11","also":true}');
    expect(await asked('volume 3.59')).toBe('{"old":"2.1"}');
    expect((await get('/thing', { 'x-openstack-nova-api-version': '2.12' })).text).toContain(
      '2.12',
    );
    const told = await get('/thing', { 'openstack-api-version': 'compute 2.12' });
    expect(told.headers).toMatchObject({
      'openstack-api-version': 'compute 2.12',
      'x-openstack-nova-api-version': '2.12',
      vary: 'X-Auth-Token, OpenStack-API-Version, X-OpenStack-Nova-API-Version',
    });
  });

  it('are rejected if malformed, too old, too new, or without the route', async () => {
    server = await startTestServer({ routes, versions });
    const asked = async (version: string) => {
      const { status, text } = await get('/thing', {
        'openstack-api-version': `compute ${version}`,
      });
      return `${status} ${JSON.parse(text).message}`;
    };
    expect(await asked('2.999')).toBe(
      '406 Version 2.999 is not supported by the API. Minimum is 2.1 and maximum is 2.95.',
    );
    expect(await asked('1.0')).toContain('406');
    expect(await asked('two')).toBe(
      '400 API Version String two is of invalid format. Must be of format MajorNum.MinorNum.',
    );
    expect(await asked('2.01')).toContain('400');
    // `latest` is 2.95, where this route is gone.
    expect(await asked('latest')).toBe('404 no such page');
  });

  it('are listed in version discovery', () => {
    const entry = { id: 'v2.1', status: 'CURRENT', updated: '2013-07-23T11:33:21Z' } as const;
    const more = { path: '/v2.1/', microversions: versions };
    expect(versionDocument({ baseUrl: 'http://x' }, { ...entry, ...more })).toEqual({
      ...entry,
      version: '2.95',
      min_version: '2.1',
      links: [{ rel: 'self', href: 'http://x/v2.1/' }],
    });
  });
});

describe('a policy file', () => {
  const ruled = [
    route({ method: 'GET', path: '/ruled', policy: 'things:see', handle: () => ({ body: {} }) }),
  ];
  const policy = new Policy({ 'things:see': 'role:admin' });
  const withRules = (rules: Record<string, Record<string, string>>) =>
    startTestServer({ routes: ruled, policy }, { policies: rules });

  it("overrides a service's rules, and rejects unknown rules", async () => {
    server = await withRules({});
    expect((await get('/ruled', { 'x-auth-token': 'good' })).status).toBe(403);
    await server.close();
    server = await withRules({ test: { 'things:see': 'user_id:u or role:admin or @' } });
    expect((await get('/ruled', { 'x-auth-token': 'good' })).status).toBe(200);
    await expect(withRules({ test: { 'things:sea': '@' } })).rejects.toThrow(
      withCode('bad-policy', 'no policy rule'),
    );
    await expect(withRules({ tset: {} })).rejects.toThrow(
      withCode('bad-policy', 'unknown service tset'),
    );
    await expect(withRules({ test: { 'things:see': 'role:' + 'x or' } })).rejects.toThrow(
      withCode('bad-policy', 'too early'),
    );
  });
});

describe('every request', () => {
  const stoppedClock = { ...systemClock, monotonicMs: () => 0 };

  it("is rate-limited per caller, in the service's error format", async () => {
    const settings = { ...defaultsOf(apiSettings), requestsPerSecondMax: 1, requestsBurstMax: 2 };
    server = await startTestServer({ routes }, { settings, clock: stoppedClock });
    const statuses = [];
    for (let at = 0; at < 4; at++) statuses.push((await get('/by/x')).status);
    expect(statuses).toEqual([200, 200, 429, 429]);
    const refused = await get('/by/x');
    expect([refused.headers['retry-after'], refused.text]).toEqual([
      '1',
      '{"status":429,"message":"Too many requests. Try again in 1 s."}',
    ]);
    // An authenticated caller has a separate token bucket.
    expect((await get('/by/x', { 'x-auth-token': 'good' })).status).toBe(200);
  });

  it('behind a trusted proxy is limited by the address of its client', async () => {
    const settings = settingsWith(apiSettings, {
      requestsPerSecondMax: 1,
      requestsBurstMax: 1,
      trustedProxies: '127.0.0.1',
    });
    server = await startTestServer({ routes }, { settings, clock: stoppedClock });
    const from = async (address: string) =>
      (await get('/by/x', { 'x-forwarded-for': address })).status;
    expect([await from('192.0.2.1'), await from('192.0.2.1'), await from('192.0.2.2')]).toEqual([
      200, 429, 200,
    ]);
  });

  it('is allowed by CORS only from configured origins', async () => {
    const settings = settingsWith(apiSettings, { corsOrigins: 'https://ui.example' });
    server = await startTestServer({ routes }, { settings });
    const asked = { origin: 'https://ui.example', 'access-control-request-method': 'PUT' };
    const preflight = await get('/by/x', asked, 'OPTIONS');
    expect([preflight.status, preflight.headers['access-control-allow-origin']]).toEqual([
      204,
      'https://ui.example',
    ]);
    expect(preflight.headers['access-control-allow-headers']).toContain('X-Auth-Token');
    const simple = await get('/by/x', { origin: 'https://ui.example' });
    expect(simple.headers['access-control-allow-origin']).toBe('https://ui.example');
    const other = await get('/by/x', { origin: 'https://evil.example' });
    expect(other.headers['access-control-allow-origin']).toBeUndefined();
    expect(other.headers.vary).toContain('Origin');
  });

  it('carries the global request ID, is audited, and fails with a message', async () => {
    const audited: AuditRecord[] = [];
    server = await startTestServer({ routes }, { audit: (record) => audited.push(record) });
    const global = 'req-11111111-2222-3333-4444-555555555555';
    expect((await get('/by/x', { 'x-openstack-request-id': global })).text).toContain(global);
    expect((await get('/by/x', { 'x-openstack-request-id': 'x y' })).text).toContain('null');
    const full = await get('/quota', { 'x-auth-token': 'good' }, 'POST');
    expect([full.status, JSON.parse(full.text).message]).toEqual([
      413,
      'Quota exceeded for volumes: requested 1, already used 10 of 10.',
    ]);
    expect((await get('/by/%00')).status).toBe(404);
    await get('/quota', {}, 'POST');
    expect((await get('/question', {}, 'POST')).status).toBe(200);
    expect(audited).toMatchObject([
      { userId: 'u', projectId: 'p', status: 413, path: '/quota', from: '127.0.0.1' },
      { userId: undefined, status: 401, method: 'POST' },
    ]);
    expect(audited).toHaveLength(2);
  });

  it('is logged without its query string, and not at all for a 501', async () => {
    const lines: string[] = [];
    const log = pino({ level: 'info' }, { write: (line) => void lines.push(line) });
    server = await startTestServer({ routes }, { log });
    expect((await get(`/later?${'x'.repeat(3000)}`)).status).toBe(501);
    expect(lines).toEqual([]);
    expect((await get('/broken?name=secret')).status).toBe(500);
    expect(lines).toHaveLength(1);
    expect(JSON.parse(lines[0] ?? '')).toMatchObject({
      path: '/broken',
      err: { message: 'a bug' },
    });
    expect(lines[0]).not.toContain('secret');
  });

  it('fails an in-process call during shutdown as closed', async () => {
    const closing = await startTestServer({ routes });
    const ask = () => closing.call({ method: 'GET', path: '/by/x', headers: {} });
    expect((await ask()).status).toBe(200);
    await closing.close();
    await expect(ask()).rejects.toMatchObject({ kind: 'closed' });
  });
});

it.each(['', '1'])('a body may nest 32 levels and not 33, around %j', (inner) => {
  const nested = (levels: number) => JSON.parse('['.repeat(levels) + inner + ']'.repeat(levels));
  expect([32, 33].map((levels) => exceedsDepth(nested(levels), 32))).toEqual([false, true]);
});
