import Type from 'typebox';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Failure } from '#common';
import { type ApiServer, type Caller, type Route, routesFor } from '../index.ts';
import { startTestServer } from '../testing/service.ts';
import { callerAt } from '../testing/service-cloud.ts';
import { type Pairs, type Properties, propertyRoutes } from './properties.ts';

type Request = Parameters<Route<Caller>['handle']>[0];

const route = routesFor<Caller>();
const texts = Type.Record(
  Type.String({ pattern: '^[a-z]+$' }),
  Type.Union([Type.String(), Type.Number()]),
  { additionalProperties: false },
);
const any = 'any-token';
const policies = { list: any, merge: any, replace: any, show: any, set: any, delete: any };
let stored: Pairs;
let server: ApiServer;

const common: Omit<Properties<Request, Route<Caller>>, 'path' | 'member'> = {
  route: (declaration) => route(declaration),
  pairs: texts,
  policies,
  read: async () => stored,
  change: async (_request, after) => {
    stored = after(stored);
    return stored;
  },
  missing: (_request, key) => new Failure('missing', 'no-key', `no ${key}`),
  mismatched: (count) => new Failure('invalid', 'other-key', `${count} keys`),
};

beforeAll(async () => {
  server = await startTestServer({
    routes: [
      ...propertyRoutes({
        ...common,
        path: '/whole/:id/metadata',
        member: 'metadata',
        single: 'meta',
        statuses: { delete: 204 },
        headers: () => ({ Etag: 'e' }),
      }),
      ...propertyRoutes({
        ...common,
        path: '/bare/specs',
        member: 'specs',
        echoes: true,
        policies: { list: any, merge: any, set: any },
        statuses: { merge: 202 },
      }),
    ],
  });
});
afterAll(() => server.close());

const call = async (method: string, path: string, body?: unknown) => {
  const answer = await callerAt(server.url)('good', method, path, body);
  return [answer.status, answer.body];
};

it('reads, merges and replaces all properties, and shows, sets and deletes one key', async () => {
  stored = { a: '1' };
  const path = '/whole/x/metadata';
  expect(await call('POST', path, { metadata: { b: 2 } })).toEqual([
    200,
    { metadata: { a: '1', b: '2' } },
  ]);
  expect(await call('GET', `${path}/b`)).toEqual([200, { meta: { b: '2' } }]);
  expect(await call('PUT', `${path}/b`, { meta: { b: 'c' } })).toEqual([200, { meta: { b: 'c' } }]);
  expect(await call('DELETE', `${path}/a`)).toEqual([204, undefined]);
  expect(await call('GET', path)).toEqual([200, { metadata: { b: 'c' } }]);
  expect(await call('PUT', path, { metadata: { z: 'z' } })).toEqual([
    200,
    { metadata: { z: 'z' } },
  ]);
  expect(stored).toEqual({ z: 'z' });
});

it("rejects missing keys, and a body whose key differs from the path's", async () => {
  stored = { a: '1' };
  const path = '/whole/x/metadata';
  const statuses = [
    await call('GET', `${path}/b`),
    await call('DELETE', `${path}/toString`),
    await call('PUT', `${path}/a`, { meta: { b: 'c' } }),
    await call('PUT', `${path}/a`, { meta: { a: '2', b: 'c' } }),
    await call('POST', path, { metadata: { A: 'no such key' } }),
  ].map(([status]) => status);
  expect(statuses).toEqual([404, 404, 400, 400, 400]);
  expect(stored).toEqual({ a: '1' });
});

it('supports unwrapped pairs, and omits routes that have no policy', async () => {
  stored = { a: '1' };
  expect(await call('POST', '/bare/specs', { specs: { b: '2' } })).toEqual([
    202,
    { specs: { b: '2' } },
  ]);
  expect(await call('PUT', '/bare/specs/b', { b: '3' })).toEqual([200, { b: '3' }]);
  expect(stored).toEqual({ a: '1', b: '3' });
  expect((await call('DELETE', '/bare/specs/b'))[0]).toBe(405);
});
