/** Authorization on every route, and isolation between projects under a burst of work. */
// @needs root images shares

import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCloud } from '../support/cloud.ts';
import { burst } from './burst.ts';
import { settings, sweep } from './guards/run.ts';
import { openClient } from './guards/sweep-cloud.ts';

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('guards', settings);
});
afterAll(() => cloud.remove());

test('every route of every API refuses unauthorized callers', async () => {
  const { asked, problems } = await sweep(cloud);
  expect(problems).toEqual([]);
  expect(asked).toBeGreaterThan(8_000);
});

test('a credential with access rules allows only the listed requests, in every service', async () => {
  const { admin, endpoints } = cloud.info;
  const client = openClient(endpoints.api);
  const domain = { name: admin.domain };
  const logIn = async (identity: object, scope?: object) =>
    await client.call({
      method: 'POST',
      path: '/identity/v3/auth/tokens',
      body: { auth: { identity, ...(scope === undefined ? {} : { scope }) } },
    });
  const user = { name: admin.username, password: admin.password, domain };
  const whole = await logIn(
    { methods: ['password'], password: { user } },
    { project: { name: admin.project, domain } },
  );
  const { project, user: owner } = whole.json.token as Record<'project' | 'user', { id: string }>;
  const named: readonly (readonly [service: string, mount: string, path: string])[] = [
    ['alarming', 'alarming', '/v2/alarms'],
    ['baremetal', 'baremetal', '/v1/nodes'],
    ['block-storage', 'volume', `/v3/${project.id}/volumes`],
    ['compute', 'compute', '/v2.1/servers'],
    ['image', 'image', '/v2/images'],
    ['key-manager', 'key-manager', '/v1/secrets'],
    ['metric', 'metric', '/v1/metric'],
    ['network', 'network', '/v2.0/networks'],
    ['orchestration', 'orchestration', `/v1/${project.id}/stacks`],
    ['placement', 'placement', '/resource_providers'],
  ];
  const created = await client.call({
    method: 'POST',
    path: `/identity/v3/users/${owner.id}/application_credentials`,
    token: String(whole.headers['x-subject-token']),
    body: {
      application_credential: {
        name: 'reads lists',
        access_rules: named.map(([service, , path]) => ({ service, method: 'GET', path })),
      },
    },
  });
  const { id, secret } = created.json.application_credential as Record<'id' | 'secret', string>;
  const confined = await logIn({
    methods: ['application_credential'],
    application_credential: { id, secret },
  });
  const token = String(confined.headers['x-subject-token']);
  const statuses: Record<string, readonly number[]> = {};
  for (const [service, mount, path] of named) {
    const answers = [path, `${path}/other`].map((one) =>
      client.call({ method: 'GET', path: `/${mount}${one}`, token }),
    );
    statuses[service] = (await Promise.all(answers)).map(({ status }) => status);
  }
  await client.close();
  expect(statuses).toEqual(Object.fromEntries(named.map(([service]) => [service, [200, 401]])));
});

test('a burst of servers is created completely, and no other request is refused', async () => {
  // More than can run concurrently. `node test/conformance/burst.ts` creates 400.
  const count = 40;
  const { refused, servers } = await burst(cloud.info, count);
  expect(refused).toEqual([]);
  expect(servers).toEqual({ ACTIVE: count });
});
