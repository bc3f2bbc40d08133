import Type from 'typebox';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
} from '#common';
import { request } from '#common/testing/http';
import { until } from '#common/testing/until';
import { type ApiServer, type Caller, type InProcessCall, Policy, startApiServer } from '#core/api';
import { AuditTrail, Events, journalMigrations, journalSettings } from '#core/journal';
import {
  createOperations,
  declareWorkflow,
  type Operations,
  operationMigrations,
  operationSettings,
} from '#core/operations';
import type { State } from '#core/state';
import { labelUsage, listUsage, setUsage, usageMigrations, withLabels } from '#core/usage';
import { TestDatabase } from '../state/testing/engines.ts';
import { bucketRoutes } from './buckets.ts';
import { controlService, type HostDrainer, type OperatorCall } from './index.ts';

let database: TestDatabase;
let server: ApiServer;
let operations: Operations;
let audit: AuditTrail;
let state: State;
let mine: string;
let theirs: string;

/** The token `reader@p` has the role `reader` in project `p`. */
function callerOf(token: string): Caller | undefined {
  const [, role, project] = /^(\w+)@(\w*)$/.exec(token) ?? [];
  if (role === undefined) return undefined;
  const implied = { admin: ['admin', 'member', 'reader'], member: ['member', 'reader'] };
  const roles = role in implied ? implied[role as keyof typeof implied] : [role];
  const projectId = project === '' ? undefined : project;
  const credentials = { roles, user_id: token, project_id: projectId };
  return { userId: token, projectId, credentials };
}

/** Scripted responses of the operator calls and of the other services. */
let asked: unknown[] = [];
const answer = async (name: string, args: unknown): Promise<unknown> => {
  asked.push([name, args]);
  if (name === 'node-may-stop') throw new Failure('busy', 'node-needed', 'second is needed');
  if (name === 'ring-undo')
    throw new Failure('missing', 'no-ring-change', 'No change is under way');
  if (name === 'ring-pause') throw new Failure('corrupt', 'damaged', '/srv/pileus is damaged');
  if (name === 'host-list') return [{ name: 'rack2', tunnel: '10.9.0.2/24', since: null }];
  return { devices: [], call: name };
};
const call = answer as OperatorCall;
const ask: InProcessCall = async ({ method, path, body }) => {
  asked.push([method, path, body]);
  if (path.startsWith('/identity')) {
    const token = { user: { name: 'ada' }, roles: [{ name: 'reader' }], expires_at: 'soon' };
    return { status: 200, text: JSON.stringify({ token }), headers: {} };
  }
  const services = [{ id: 'one', host: 'here', zone: 'nova', state: 'up', status: 'enabled' }];
  const hypervisors = [{ hypervisor_hostname: 'here', vcpus: 4, running_vms: 2 }];
  const answer = path.includes('hypervisors') ? { hypervisors } : { services };
  return { status: 200, text: JSON.stringify(answer), headers: {} };
};

const leaving = { id: 's', name: 'web', projectId: 'p', status: 'ACTIVE' };
const emptying: HostDrainer = {
  plan: async (host) => {
    if (host === 'here') return [{ ...leaving, way: 'live', to: 'there' }];
    throw new Failure('missing', 'missing', 'There is no such host');
  },
  begin: async (host, { caller }) => {
    asked.push(['empty', host, caller?.userId]);
    return [{ ...leaving, reason: 'No valid host was found' }];
  },
};

const own = '%(project_id)s';
const policies = new Map([
  ['thing', new Policy({ see: `role:reader and project_id:${own}`, change: 'role:member' })],
  ['other', new Policy({ rule: 'role:admin', 'rule:own': 'user_id:%(target.user.id)s' })],
]);

const waits = declareWorkflow({
  name: 'test.wait',
  input: Type.Object({ secret: Type.String() }),
  steps: [
    { name: 'wait', timeoutMs: 600_000, retriesMax: 0, run: async () => ({ againAfterMs: 50 }) },
  ],
});

beforeAll(async () => {
  database = new TestDatabase('sqlite');
  state = await database.open([operationMigrations, journalMigrations, usageMigrations]);
  const parts = {
    state,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
  };
  const events = new Events(state, systemClock, systemRandom);
  audit = new AuditTrail({ ...parts, settings: defaultsOf(journalSettings) });
  operations = createOperations({
    ...parts,
    settings: { ...defaultsOf(operationSettings), pollMs: 20 },
    owner: 'test',
    metrics: createMetrics(),
    observe: (tx, { workflow, projectId, resource }) =>
      events.emit(tx, { type: `${workflow}.start`, projectId, resource }),
  });
  operations.add([waits]);
  await operations.open();
  const start = async (projectId: string) => {
    const input = { secret: 'sesame' };
    const resource = { type: 'thing', id: `thing-of-${projectId}` };
    return (await operations.start({ workflow: 'test.wait', input, projectId, resource })).id;
  };
  mine = await start('p');
  theirs = await start('q');
  const authenticate = async (token: string) => callerOf(token);
  server = await startApiServer({
    services: {
      '/control': controlService({
        operations,
        events,
        audit,
        call,
        ask,
        emptying,
        authenticate,
        policies: () => policies,
        findContainers: async () => [],
        listUsage: async (query) => withLabels(state.db, await listUsage(state.db, query)),
      }),
    },
    host: '127.0.0.1',
    port: 0,
    ...parts,
    metrics: createMetrics(),
    audit: (record) => audit.record(record),
  });
});
afterAll(async () => {
  await server.close();
  await operations.close();
  await audit.close();
  await database.remove();
});

type Verb = 'GET' | 'POST' | 'PUT' | 'DELETE';

async function get(token: string, path: string, method: Verb = 'GET', body?: object) {
  const url = `${server.url}/control/v1/${path}`;
  const sent =
    body === undefined
      ? { headers: { 'x-auth-token': token } }
      : {
          headers: { 'x-auth-token': token, 'content-type': 'application/json' },
          body: JSON.stringify(body),
        };
  const answer = await request(url, { method, ...sent });
  const text = await answer.body.text();
  return { status: answer.statusCode, text, body: text === '' ? undefined : JSON.parse(text) };
}
const idsFor = async (token: string, query = '') =>
  (await get(token, `operations?${query}`)).body.operations.map((one: { id: string }) => one.id);

describe('the control service', () => {
  it("passes the real request on wherever a bucket's policy applies", async () => {
    const scope = { mode: 'undelete' };
    const routes = bucketRoutes(call).filter(({ path }) => path.startsWith('/v1/buckets/'));
    expect(routes.length).toBeGreaterThan(5);
    for (const { method, path } of routes) {
      const body = { POST: scope, PUT: { k: 2, m: 1 } }[String(method)];
      await get('admin@p', path.slice('/v1/'.length).replace(':name', 'b'), method as Verb, body);
      const requester = { token: 'admin@p', address: '127.0.0.1', isSecure: false };
      // Only an administrator of the cloud chooses a code, as the operator would.
      const expected = method === 'PUT' ? { container: 'b' } : { container: 'b', requester };
      expect(asked.at(-1), `${method} ${path}`).toMatchObject([expect.any(String), expected]);
    }
  });

  it('shows a project its own operations, and an administrator all', async () => {
    expect(await idsFor('reader@p')).toEqual([mine]);
    expect(await idsFor('reader@p', 'project_id=q')).toEqual([]);
    expect(await idsFor('admin@p')).toEqual([mine]);
    expect((await idsFor('admin@p', 'all_projects=1')).sort()).toEqual([mine, theirs].sort());
    expect((await get('reader@p', 'operations?all_projects=1')).status).toBe(403);
    // A token without a project cannot list operations.
    expect((await get('reader@', 'operations')).status).toBe(403);
    expect((await get('nobody', 'operations')).status).toBe(401);
    expect((await get('admin@p', 'operations?sort=memory')).status).toBe(400);
    const one = await get('reader@p', `operations/${mine}`);
    expect(one.body.operation).toMatchObject({
      step: 'wait',
      step_number: 1,
      resource_type: 'thing',
    });
    expect(one.text).not.toContain('sesame');
  });

  it("does not reveal whether another project's operation exists", async () => {
    const other = await get('member@p', `operations/${theirs}`);
    const absent = await get('member@p', 'operations/nothing');
    expect([other.status, other.text]).toEqual([404, absent.text]);
    for (const id of [theirs, 'nothing'])
      expect((await get('member@p', `operations/${id}/cancel`, 'POST')).status).toBe(404);
    expect((await operations.find(theirs))?.cancelAsked).toBe(false);
  });

  it('lets members and administrators cancel an operation once', async () => {
    expect((await get('reader@p', `operations/${mine}/cancel`, 'POST')).status).toBe(403);
    expect((await get('member@p', `operations/${mine}/cancel`, 'POST')).status).toBe(202);
    await operations.outcome(mine);
    const again = await get('member@p', `operations/${mine}/cancel`, 'POST');
    expect([again.status, again.body.error.message]).toEqual([
      409,
      'The operation cannot be cancelled: it has ended, or can no longer be rolled back. Check its state.',
    ]);
    expect((await get('admin@p', `operations/${theirs}/cancel`, 'POST')).status).toBe(202);
    await operations.outcome(theirs);
  });

  it("lists a project's own events after a cursor", async () => {
    const own = await get('reader@q', 'events');
    expect(own.body.events.map((event: { resource_id: string }) => event.resource_id)).toEqual([
      'thing-of-q',
      'thing-of-q',
    ]);
    const { cursor } = own.body;
    expect((await get('reader@q', `events?marker=${cursor}`)).body).toEqual({ events: [], cursor });
    expect((await get('admin@q', 'events?all_projects=true')).body.events).toHaveLength(4);
    expect((await get('reader@q', 'events?marker=x')).status).toBe(400);
  });

  it('lets only administrators query the audit trail', async () => {
    expect((await get('member@p', 'audit')).status).toBe(403);
    await until(async () =>
      expect(
        await (async () => {
          const path = `audit?user_id=${encodeURIComponent('reader@p')}&failed=1`;
          return (await get('admin@p', path)).body.audit;
        })(),
      ).toMatchObject([
        { status: 403, action: 'POST /v1/operations/:id/cancel', service: 'control' },
      ]),
    );
    for (const since of ['yesterday', '03.12.2026', '2026-02-30', 'Jan+01+09:04'])
      expect((await get('admin@p', `audit?since=${since}`)).status, since).toBe(400);
    expect((await get('admin@p', 'audit?limit=0')).status).toBe(400);
  });

  it('forwards operator calls only for administrators', async () => {
    const routes: readonly (readonly [Verb, string, object?])[] = [
      ['GET', 'cloud/status'],
      ['GET', 'cloud/machines'],
      ['GET', 'cloud/history'],
      ['GET', 'cloud/buckets'],
      ['GET', 'cloud/devices/d1/if-lost'],
      ['GET', 'cloud/zones/r1z1/if-lost'],
      ['POST', 'cloud/ring/plan-join', { device_bytes: [1] }],
      ['GET', 'cloud/devices'],
      ['POST', 'cloud/devices', { zone: 1 }],
      ['GET', 'cloud/ring'],
      ['POST', 'cloud/ring/plan', {}],
      ['POST', 'cloud/ring/apply', {}],
      ['POST', 'cloud/ring/pause'],
      ['POST', 'cloud/ring/resume'],
      ['POST', 'cloud/ring/undo'],
      ['GET', 'cloud/nodes'],
      ['POST', 'cloud/nodes', { name: 'second', zone: 2 }],
      ['DELETE', 'cloud/nodes/second'],
      ['GET', 'cloud/nodes/second/may-stop'],
      ['POST', 'cloud/invitations', {}],
      ['GET', 'cloud/top'],
      ['POST', 'cloud/keys/suspend', { access_key: 'K' }],
      ['POST', 'cloud/keys/resume', { access_key: 'K' }],
      ['PUT', 'cloud/machines/second/maintenance', {}],
      ['DELETE', 'cloud/machines/second/maintenance'],
      ['GET', 'cloud/hosts'],
      ['POST', 'cloud/hosts', { name: 'rack2' }],
      ['PUT', 'cloud/hosts/here', { enabled: true }],
      ['GET', 'cloud/hosts/here/empty'],
      ['POST', 'cloud/hosts/here/empty'],
      ['DELETE', 'cloud/hosts/rack2'],
    ];
    asked = [];
    for (const [method, path, body] of routes)
      for (const [token, status] of [
        ['member@p', 403],
        ['reader@', 403],
        ['nobody', 401],
      ] as const)
        expect([path, (await get(token, path, method, body)).status]).toEqual([path, status]);
    expect(asked).toEqual([]);
    expect((await get('admin@p', 'cloud/status')).body.status.call).toBe('status');
    const wish = { weights: { d5: 100 }, remove: ['d2'], bytes_per_second: 1_000 };
    expect((await get('admin@p', 'cloud/ring/plan', 'POST', wish)).status).toBe(200);
    expect((await get('admin@p', 'cloud/ring/apply', 'POST', {})).status).toBe(202);
    expect(asked.slice(1)).toEqual([
      ['ring-plan', { weights: { d5: 100 }, remove: ['d2'], bytesPerSecond: 1_000 }],
      ['ring-apply', { weights: {}, remove: [] }],
    ]);
    expect((await get('admin@p', 'cloud/ring/apply', 'POST', { weight: 1 })).status).toBe(400);
  });

  it('explains a rejected call, and hides internal errors', async () => {
    expect((await get('admin@p', 'cloud/nodes/second/may-stop')).body).toEqual({
      may_stop: false,
      reason: 'second is needed',
    });
    const undo = await get('admin@p', 'cloud/ring/undo', 'POST');
    expect([undo.status, undo.body.error.message]).toEqual([404, 'No change is under way']);
    const broken = await get('admin@p', 'cloud/ring/pause', 'POST');
    expect([broken.status, broken.text.includes('/srv')]).toEqual([500, false]);
  });

  it('lists connected and invited compute hosts, and disables them', async () => {
    const { hosts } = (await get('admin@p', 'cloud/hosts')).body;
    expect(hosts).toMatchObject([
      { name: 'here', state: 'up', enabled: true, servers: 2, vcpus: 4, tunnel: null },
      { name: 'rack2', state: 'awaited', servers: 0, vcpus: null, tunnel: '10.9.0.2/24' },
    ]);
    asked = [];
    const off = { enabled: false, reason: 'new memory' };
    expect((await get('admin@p', 'cloud/hosts/here', 'PUT', off)).status).toBe(200);
    expect(asked).toContainEqual([
      'PUT',
      '/compute/v2.1/os-services/one',
      JSON.stringify({ status: 'disabled', disabled_reason: 'new memory' }),
    ]);
    expect((await get('admin@p', 'cloud/hosts/gone', 'PUT', off)).status).toBe(404);
  });

  it("previews a host's drain, and disables the host before any server moves", async () => {
    const seen = { id: 's', name: 'web', project_id: 'p', status: 'ACTIVE' };
    expect((await get('admin@p', 'cloud/hosts/here/empty')).body.servers).toEqual([
      { ...seen, way: 'live', to: 'there', reason: null },
    ]);
    expect((await get('admin@p', 'cloud/hosts/gone/empty')).status).toBe(404);
    asked = [];
    const begun = await get('admin@p', 'cloud/hosts/here/empty', 'POST');
    expect([begun.status, begun.body.servers]).toEqual([
      202,
      [{ ...seen, way: null, to: null, reason: 'No valid host was found' }],
    ]);
    expect(asked.slice(1)).toEqual([
      ['PUT', '/compute/v2.1/os-services/one', expect.stringContaining('is being drained')],
      ['empty', 'here', 'admin@p'],
    ]);
  });

  it("returns the caller and the rules that allow access to the caller's own resources", async () => {
    const may = async (token: string, query = '') => (await get(token, `me${query}`)).body.me.may;
    expect((await get('reader@p', 'me')).body.me).toEqual({
      user: { name: 'ada' },
      project: null,
      domain: null,
      system: false,
      roles: ['reader'],
      expires_at: 'soon',
      may: { thing: ['see'], other: ['rule:own'] },
    });
    expect(await may('member@p')).toEqual({ thing: ['see', 'change'], other: ['rule:own'] });
    expect(await may('admin@p', '?service=other')).toEqual({ other: ['rule', 'rule:own'] });
    // A token without a project satisfies no ownership rule.
    expect(await may('reader@', '?service=thing,none')).toEqual({ thing: [] });
    expect((await get('nobody', 'me')).status).toBe(401);
  });

  it("lists a project's own usage, and all usage for an administrator", async () => {
    const set = (id: string, projectId: string, size: number, atUs: number) =>
      state.transaction((tx) =>
        setUsage(tx, { kind: 'volume', id, projectId }, { size_gib: size }, atUs),
      );
    const second = 1_767_225_600_000_000;
    await set('v', 'p', 1, second);
    await set('v', 'p', 2, second + 1);
    await set('w', 'q', 3, second);
    const labelled = { kind: 'volume', id: 'v', projectId: 'p' } as const;
    await state.transaction((tx) => labelUsage(tx, labelled, { team: 'red' }));
    const first = {
      kind: 'volume',
      resource_id: 'v',
      project_id: 'p',
      facts: { size_gib: 1 },
      labels: { team: 'red' },
      from: '2026-01-01T00:00:00.000000Z',
      to: '2026-01-01T00:00:00.000001Z',
    };
    const own = (await get('reader@p', 'usage?kind=volume')).body;
    expect(own.usage).toMatchObject([first, { from: first.to, to: null }]);
    expect(own.marker).toBeNull();
    expect((await get('reader@p', 'usage?end=2026-01-01T00:00:00Z')).body.usage).toEqual([]);
    const page = (await get('reader@p', 'usage?limit=1')).body;
    expect(page.usage).toEqual([first]);
    const next = `usage?marker=${encodeURIComponent(page.marker)}`;
    expect((await get('reader@p', next)).body.usage).toHaveLength(1);
    expect((await get('reader@p', 'usage?project_id=q')).status).toBe(403);
    expect((await get('reader@p', 'usage?all_projects=1')).status).toBe(403);
    expect((await get('admin@p', 'usage?project_id=q')).body.usage).toHaveLength(1);
    expect((await get('admin@p', 'usage?all_projects=1')).body.usage).toHaveLength(3);
    for (const wrong of ['kind=cat', 'start=now', 'marker=x', 'start=2027-01-01&end=2026-01-01'])
      expect((await get('reader@p', `usage?${wrong}`)).status, wrong).toBe(400);
  });
});
