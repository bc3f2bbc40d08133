/** Search across services: which lookups a query causes, and what each caller may find. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { createMetrics, silentLogger, systemClock, systemRandom } from '#common';
import { request } from '#common/testing/http';
import { type ApiServer, type Caller, startApiServer } from '#core/api';
import { controlService } from './index.ts';
import type { SearchParts } from './search.ts';

const id = '6b9c2f1e-0000-4000-8000-00000000000a';
let server: ApiServer;
let asked: string[] = [];
let answers: Readonly<Record<string, readonly [status: number, body: object]>> = {};

const ask: SearchParts['ask'] = async ({ path }) => {
  asked.push(path);
  const [, [status, body] = [200, {}]] =
    Object.entries(answers).find(([start]) => path.startsWith(start)) ?? [];
  return { status, text: JSON.stringify(body), headers: {} };
};

beforeAll(async () => {
  const operation = { id, workflow: 'server.create', createdAtUs: 0, updatedAtUs: 0 };
  const parts = {
    ask,
    audit: { list: async ({ requestId }: { requestId: string }) => [{ requestId, atUs: 0 }] },
    operations: {
      list: async (query: URLSearchParams, only: object) => {
        asked.push(`operations ${query} ${JSON.stringify(only)}`);
        return { rows: [operation] };
      },
    },
    findContainers: async ({ projectId }: { projectId: string }, text: string) => [
      `${text} of ${projectId}`,
    ],
    authenticate: async (token: string): Promise<Caller | undefined> => {
      const roles = { admin: ['admin', 'reader'], reader: ['reader'], stranger: [] }[token];
      return roles && { userId: token, projectId: 'p', credentials: { roles, project_id: 'p' } };
    },
  };
  const common = { clock: systemClock, random: systemRandom, log: silentLogger };
  server = await startApiServer({
    services: { '/control': controlService(parts as never) },
    host: '127.0.0.1',
    port: 0,
    metrics: createMetrics(),
    ...common,
  });
});
afterAll(() => server.close());

async function search(token: string, text: string) {
  asked = [];
  const url = `${server.url}/control/v1/search?q=${encodeURIComponent(text)}`;
  const answer = await request(url, { headers: { 'x-auth-token': token } });
  return { status: answer.statusCode, body: (await answer.body.json()) as never as Answer };
}
interface Answer {
  readonly results: Readonly<Record<string, readonly object[]>>;
  readonly failed: readonly string[];
}

test('a word is searched in names, with up to eight results of each kind', async () => {
  const servers = Array.from({ length: 9 }, (_, at) => ({ id: `${at}`, name: `web-${at}` }));
  answers = {
    '/compute': [200, { servers }],
    '/image': [403, { message: 'No.' }],
    '/volume': [503, { message: 'Not now.' }],
  };
  const { body } = await search('reader', ' web&all_tenants=1 ');
  expect(body.results.servers).toHaveLength(8);
  expect(body.results.servers?.[0]).toEqual({
    id: '0',
    name: 'web-0',
    project_id: null,
    status: null,
  });
  expect(body.results.containers).toMatchObject([{ name: 'web&all_tenants=1 of p' }]);
  // Forbidden kinds are omitted silently; failed services are reported.
  expect([Object.keys(body.results), body.failed]).toEqual([
    ['servers', 'containers'],
    ['volumes'],
  ]);
  expect(asked).toContain('/orchestration/v1/p/stacks?name%7E=web%26all_tenants%3D1&limit=8');
  expect(asked.some((path) => path.includes('&all_tenants=1') || /identity/.test(path))).toBe(
    false,
  );
  await search('admin', 'web');
  expect(asked).toContain('/compute/v2.1/servers/detail?name%7E=web&limit=8&all_tenants=1');
  expect(asked).toContain('/identity/v3/users?name__icontains=web&limit=8');
});

test('an ID, an address or a request ID is looked up without a name search', async () => {
  answers = {
    '/identity/v3/projects': [404, {}],
    '/identity/v3/users': [200, { user: { id } }],
    '/key-manager': [200, { name: 'db', secret_ref: `http://cloud/key-manager/v1/secrets/${id}` }],
    '/orchestration': [200, { stacks: [{ id, stack_name: 'web', stack_user_project_id: 'p' }] }],
  };
  const found = await search('admin', id);
  expect(found.body.results).toMatchObject({
    users: [{ id }],
    secrets: [{ id, name: 'db' }],
    stacks: [{ id, name: 'web', project_id: 'p' }],
  });
  expect(asked.filter((path) => path.includes('name'))).toEqual([]);
  await search('reader', '10.1.0.4');
  expect(asked).toContain('/network/v2.0/floatingips?floating_ip_address%7E=10.1.0.4&limit=8');
  expect((await search('reader', 'req-5b70')).body.results).toMatchObject({ operations: [{ id }] });
  expect(asked).toEqual(['operations request_id=req-5b70&limit=8 {"projectId":"p"}']);
  expect(Object.keys((await search('admin', 'req-5b70')).body.results)).toEqual([
    'operations',
    'audit',
  ]);
});

test('rejects invalid queries, and callers without access', async () => {
  for (const text of ['', '  ', 'x'.repeat(256), 'a\0b'])
    expect((await search('admin', text)).status).toBe(400);
  expect((await search('stranger', 'web')).status).toBe(403);
  expect((await search('nobody', 'web')).status).toBe(401);
  expect(asked).toEqual([]);
});
