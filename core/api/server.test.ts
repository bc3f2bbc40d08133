import { withCode } from '#common/testing/failures';
import 'reflect-metadata';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { connect } from 'node:net';
import * as x509 from '@peculiar/x509';
import Type from 'typebox';
import { afterEach, describe, expect, it } from 'vitest';
import {
  createMetrics,
  Failure,
  isFailure,
  ServerTls,
  silentLogger,
  systemClock,
  systemRandom,
} from '#common';
import { connectWith, request } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { FailureTable } from './failures.ts';
import { Policy } from './policy.ts';
import { type Caller, type Route, routesFor } from './routes.ts';
import { type ApiServer, type ApiServerOptions, apiService, startApiServer } from './server.ts';

const failures = {
  unauthorized: { kind: 'denied', status: 401, say: () => 'who are you' },
  'forbidden-action': { kind: 'denied', status: 403, say: (facts) => `no ${facts.action}` },
  'schema-invalid': { kind: 'invalid', status: 400, say: (facts) => String(facts.detail) },
  'body-invalid': { kind: 'invalid', status: 400, say: (facts) => String(facts.detail) },
  'body-too-large': { kind: 'invalid', status: 413, say: () => 'too large' },
  'page-invalid': { kind: 'invalid', status: 400, say: () => 'no such page' },
  'route-missing': { kind: 'missing', status: 404, say: () => 'no such page' },
  'method-not-allowed': { kind: 'invalid', status: 405, say: () => 'no such method' },
} as const satisfies FailureTable;

const route = routesFor<Caller>();
const routes = [
  route({ method: 'GET', path: '/open', policy: 'public', handle: () => ({ body: { ok: true } }) }),
  route({
    method: 'POST',
    path: '/things',
    policy: 'things:make',
    body: Type.Object({
      name: Type.String({ maxLength: 5 }),
      password: Type.Optional(Type.String({ maxLength: 5 })),
    }),
    handle: (request) => ({
      status: 201,
      body: { name: request.body.name, from: request.baseUrl },
    }),
  }),
  route({
    method: 'GET',
    path: '/broken/:how',
    policy: 'public',
    handle: (request) => {
      if (request.params.how === 'busy') throw new Failure('busy', 'disk-full', 'secret path');
      throw new Error('a secret detail');
    },
  }),
];

function service(more: readonly Route<Caller>[] = []) {
  return apiService<Caller>({
    name: 'test',
    dialect: { failures, body: ({ status, message }) => ({ fault: { status, message } }) },
    policy: new Policy({ 'things:make': 'role:maker' }),
    routes: [...routes, ...more],
    headers: { 'X-Service': 'test' },
    authenticate: async (token) =>
      token.startsWith('t-')
        ? { credentials: { roles: [token.slice(2)] }, userId: 'u', projectId: token }
        : undefined,
  });
}

/** Calls another service, as compute calls the network service. */
const asksAnother = route({
  method: 'GET',
  path: '/asks',
  policy: 'public',
  handle: async () => {
    await systemClock.sleep(20);
    const reply = await server?.call({ method: 'GET', path: '/under/open', headers: {} });
    return { body: { neighbour: reply?.status } };
  },
});

let goOn: (() => void) | undefined;
/** Blocks until another request has been served. */
const waits = route({
  method: 'POST',
  path: '/waits',
  policy: 'public',
  handle: async () => {
    await new Promise<void>((resolve) => {
      goOn = resolve;
    });
    return { status: 204 };
  },
});

let server: ApiServer | undefined;
afterEach(() => server?.close());

async function start(options: Partial<ApiServerOptions> = {}): Promise<ApiServer> {
  server = await startApiServer({
    services: { '': service(), '/under': service() },
    host: '127.0.0.1',
    port: 0,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    metrics: createMetrics(),
    ...options,
  });
  return server;
}

async function get(url: string, options = {}) {
  const response = await request(url, options);
  const text = await response.body.text();
  return { status: response.statusCode, headers: response.headers, text };
}
const post = (url: string, body: unknown, token?: string) =>
  get(url, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: {
      'content-type': 'application/json',
      ...(token === undefined ? {} : { 'x-auth-token': token }),
    },
  });

describe('an API server', () => {
  it('checks token, schema and policy, in this order', async () => {
    const { url } = await start();
    expect((await post(`${url}/things`, {})).status).toBe(401);
    expect((await post(`${url}/things`, {}, 'forged')).status).toBe(401);
    expect((await post(`${url}/things`, {}, 't-reader')).status).toBe(400);
    const refused = await post(`${url}/things`, { name: 'x' }, 't-reader');
    expect([refused.status, refused.text]).toEqual([
      403,
      '{"fault":{"status":403,"message":"no things:make"}}',
    ]);
    const made = await post(`${url}/under/things`, { name: 'x' }, 't-maker');
    expect([made.status, made.text]).toEqual([201, `{"name":"x","from":"${url}/under"}`]);
    expect(made.headers['x-service']).toBe('test');
    for (const { headers } of [made, refused])
      expect(headers['content-type']).toBe('application/json');
  });

  it('explains an invalid body without echoing secrets', async () => {
    const { url } = await start();
    const long = await post(`${url}/things`, { name: 'too long' }, 't-maker');
    expect(long.text).toContain('\'name\': \\"too long\\" must NOT have more than 5 characters');
    const secret = await post(`${url}/things`, { name: 'x', password: 'sesame' }, 't-maker');
    expect(secret.text).toContain("'password'");
    expect(secret.text).not.toContain('sesame');
  });

  it.each(['application/json', 'application/json; charset=utf-8', undefined])(
    'decodes a body of type %s, or reports its encoding',
    async (type) => {
      const { url } = await start();
      const headers = { 'x-auth-token': 't-maker', ...(type && { 'content-type': type }) };
      const send = (body: Buffer) => get(`${url}/things`, { method: 'POST', headers, body });
      const text = '{"name": "Café"}';
      for (const body of [Buffer.from(`\ufeff${text}`), Buffer.from(`\ufeff${text}`, 'utf16le')])
        expect((await send(body)).text).toContain('"name":"Café"');
      expect(await send(Buffer.from(text, 'latin1'))).toMatchObject({
        status: 400,
        text: expect.stringContaining('it is not UTF-8 (line 1)'),
      });
    },
  );

  it('treats an empty JSON body as no body, as clients send with DELETE', async () => {
    const more = [
      route({ method: 'DELETE', path: '/things/:id', policy: 'public', handle: () => ({}) }),
    ];
    const { url } = await start({ services: { '': service(more) } });
    const headers = { 'content-type': 'application/json', 'content-length': '0' };
    expect((await get(`${url}/things/a`, { method: 'DELETE', headers })).status).toBe(200);
  });

  it('lists the allowed methods in a 405', async () => {
    const more = [
      route({ method: 'GET', path: '/things/all', policy: 'public', handle: () => ({}) }),
      route({ method: 'DELETE', path: '/things/:id', policy: 'public', handle: () => ({}) }),
    ];
    const { url } = await start({ services: { '': service(), '/more': service(more) } });
    const ask = async (method: 'DELETE' | 'PUT' | 'HEAD', path: string) => {
      const { statusCode, headers, body } = await request(url + path, { method });
      await body.dump();
      return [statusCode, headers.allow];
    };
    expect(await ask('DELETE', '/open?x=y')).toEqual([405, 'GET, HEAD']);
    // `all` is a literal segment, not an ID.
    expect(await ask('DELETE', '/more/things/all')).toEqual([405, 'GET, HEAD']);
    expect(await ask('DELETE', '/more/things/a%20b')).toEqual([200, undefined]);
    expect(await ask('PUT', '/more/things/a%20b')).toEqual([405, 'DELETE']);
    for (const path of ['/more/things/', '/more/nothing', '/things/all', '/'])
      expect([path, await ask('DELETE', path)]).toEqual([path, [404, undefined]]);
    expect(await ask('HEAD', '/things')).toEqual([404, undefined]);
    // Not UTF-8.
    for (const path of ['/open/%e0%a4', '/more/things/%ff', '/%zz'])
      expect([path, (await ask('PUT', path))[0]]).toEqual([path, expect.toBeOneOf([400, 404])]);
  });

  it('answers a malformed URL that belongs to no service', async () => {
    const { url } = await start({ services: { '/under': service() } });
    expect((await get(`${url}/%zz`)).status).toBe(400);
  });

  it('builds the router of a service once, for its first requests', async () => {
    const built: string[] = [];
    const watched = service();
    const mount: typeof watched.mount = (prefix, parts) => {
      const mounted = watched.mount(prefix, parts);
      return {
        fail: (...failed) => mounted.fail(...failed),
        register: (scope) => {
          built.push(prefix);
          mounted.register(scope);
        },
      };
    };
    const { url } = await start({
      services: { '/used': { ...watched, mount }, '/unused': { ...watched, mount } },
    });
    const answers = await Promise.all([1, 2].map(() => get(`${url}/used/open`)));
    expect(answers.map(({ status }) => status)).toEqual([200, 200]);
    expect(built).toEqual(['/used']);
  });

  it('hides the details of internal errors', async () => {
    const { url } = await start();
    const bug = await get(`${url}/broken/bug`);
    expect(bug.status).toBe(500);
    expect(bug.text).not.toContain('secret');
    const busy = await get(`${url}/broken/busy`);
    expect([busy.status, busy.headers['retry-after']]).toEqual([503, '1']);
    expect(busy.text).not.toContain('secret');
  });

  it('returns busy when too many requests are queued', async () => {
    const { url } = await start({ bounds: { inFlightMax: 1, waitingMax: 0 } });
    const answers = await Promise.all(
      Array.from({ length: 50 }, () => post(`${url}/things`, { name: 'x' }, 't-maker')),
    );
    const statuses = new Set(answers.map((answer) => answer.status));
    expect([...statuses].every((status) => status === 201 || status === 503)).toBe(true);
    expect((await get(`${url}/open`)).status).toBe(200);
  });

  it('serves a project while another fills its slots and its queue', async () => {
    const released = Promise.withResolvers<undefined>();
    const holds = route({
      method: 'POST',
      path: '/holds',
      policy: 'any-token',
      handle: () => released.promise.then(() => ({ status: 204 })),
    });
    const services = { '': service([holds]) };
    const { url } = await start({ services, bounds: { inFlightMax: 4, waitingMax: 2 } });
    const flood = Array.from({ length: 6 }, () => post(`${url}/holds`, {}, 't-greedy'));
    expect((await Promise.race(flood)).status).toBe(503);
    expect((await post(`${url}/things`, { name: 'x' }, 't-maker')).status).toBe(201);
    released.resolve(undefined);
    const statuses = (await Promise.all(flood)).map(({ status }) => status);
    expect(statuses.toSorted()).toEqual([204, 204, 204, 204, 204, 503]);
  });

  it('keeps a secret path parameter out of the audit trail and the log', async () => {
    const recorded: unknown[] = [];
    const signal = route({
      method: 'POST',
      path: '/signals/:token',
      policy: 'public',
      handle: () => Promise.reject(new Error('broken')),
    });
    const log = Object.assign(Object.create(silentLogger), {
      error: ({ path }: { path: string }) => recorded.push(path),
    });
    const services = { '/under': service([signal]) };
    const { url } = await start({ services, log, audit: ({ path }) => recorded.push(path) });
    await post(`${url}/under/signals/hush`, {});
    await post(`${url}/under/%73ignals/hush/`, {});
    await until(() => expect(recorded).toEqual(Array(4).fill('/under/signals/:token')));
  });

  it('serves requests that call another service, even if they hold all slots', async () => {
    const services = { '': service([asksAnother]), '/under': service() };
    const { url } = await start({ services, bounds: { inFlightMax: 4, waitingMax: 100 } });
    const answers = await Promise.all(Array.from({ length: 20 }, () => get(`${url}/asks`)));
    expect(new Set(answers.map(({ text }) => text))).toEqual(new Set(['{"neighbour":200}']));
  });

  it('serves reads while writes hold all slots', async () => {
    const services = { '': service([waits]), '/under': service() };
    const { url } = await start({ services, bounds: { inFlightMax: 1, waitingMax: 100 } });
    const change = post(`${url}/waits`, {});
    await until(() => expect(goOn).toBeDefined());
    expect((await get(`${url}/open`)).status).toBe(200);
    goOn?.();
    expect((await change).status).toBe(204);
  });

  it('counts requests in its metrics', async () => {
    const metrics = createMetrics();
    const { url } = await start({ metrics });
    await get(`${url}/open`);
    await get(`${url}/broken/bug`);
    const text = await metrics.metrics();
    expect(text).toContain(
      'pileus_api_requests_total{service="test",method="GET",path="/open",status="200"} 1',
    );
    expect(text).toContain('path="/broken/:how",status="500"} 1');
  });

  it('reports that its address is in use', async () => {
    const { port } = await start();
    const second = startApiServer({
      services: {},
      host: '127.0.0.1',
      port,
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
      metrics: createMetrics(),
    });
    const failure = await second.catch((error: unknown) => error);
    expect(isFailure(failure) && failure.code).toBe('address-in-use');
  });

  it('uses TLS when it has a certificate', async () => {
    const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
    const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
    const certificate = await x509.X509CertificateGenerator.createSelfSigned({
      name: 'CN=127.0.0.1',
      keys,
      signingAlgorithm: algorithm,
      extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'ip', value: '127.0.0.1' }])],
    });
    const cert = certificate.toString('pem');
    const pkcs8 = await crypto.subtle.exportKey('pkcs8', keys.privateKey);
    const key = x509.PemConverter.encode(pkcs8, 'PRIVATE KEY');
    const { url } = await start({ tls: new ServerTls({ key, cert }) });
    const dispatcher = connectWith({ ca: cert });
    expect(url).toMatch(/^https:/);
    expect((await get(`${url}/open`, { dispatcher })).text).toBe('{"ok":true}');
  });

  it('rejects a route with an undefined rule before it listens', () => {
    const broken = () =>
      apiService<Caller>({
        name: 'test',
        dialect: { failures, body: () => ({}) },
        policy: new Policy({}),
        routes,
        headers: {},
        authenticate: async () => undefined,
      });
    expect(broken).toThrow(withCode('unknown-rule'));
  });
});

it('runs a pipelined request only after the one before it has been answered', async () => {
  const seen: string[] = [];
  const door = ({ url }: IncomingMessage, response: ServerResponse) => {
    seen.push(`begin ${url}`);
    setImmediate(() => {
      seen.push(`end ${url}`);
      response.end();
    });
  };
  const { port } = await start({ rawHandlers: { '/door': door } });
  const socket = connect(port, '127.0.0.1').resume();
  const head = (path: string) => `GET /door/${path} HTTP/1.1\r\nHost: x\r\n`;
  socket.write(`${head('a')}\r\n${head('b')}Connection: close\r\n\r\n`);
  await once(socket, 'close');
  expect(seen).toEqual(['begin /door/a', 'end /door/a', 'begin /door/b', 'end /door/b']);
});

it('reads a large body only for a known caller, and only a few at once', async () => {
  const bodyBytesMax = 4 * 2 ** 20;
  const handle = () => ({ status: 204 });
  const large = route({
    method: 'POST',
    path: '/large',
    policy: 'any-token',
    body: Type.String(),
    bodyBytesMax,
    handle,
  });
  const { port } = await start({ services: { '': service([large]) } });
  const body = JSON.stringify('x'.repeat(bodyBytesMax - 2));
  const statuses: string[] = [];
  const begin = (token: string) => {
    const socket = connect(port, '127.0.0.1').on('error', () => socket.destroy());
    socket.once('data', (data) => statuses.push(data.toString('latin1', 9, 12)));
    socket.write(
      `POST /large HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Auth-Token: ${token}\r\nContent-Length: ${body.length}\r\n\r\n`,
    );
    return socket;
  };
  const stranger = begin('wrong');
  // Four are read, and 128 wait.
  const sockets = Array.from({ length: 133 }, () => begin('t-a'));
  await until(() => statuses.length === 2);
  expect(statuses.sort()).toEqual(['401', '503']);
  for (const socket of [stranger, ...sockets]) socket.destroy();
  const other = begin('t-b');
  other.write(body);
  await until(() => statuses.length === 3);
  other.destroy();
  expect(statuses[2]).toBe('204');
});
