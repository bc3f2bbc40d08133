/** Walks the OpenStack routes and the operator calls: every change has a record in words. */
import { expect, test } from 'vitest';
import { seededRandom, systemClock } from '#common';
import type { AuditRecord } from '#common/audit/audit-record';
import { type CallName, callTable } from '#core/control/calls/call-table';
import { audited, describeCall, isReadingCall } from '#server/operator/audit-calls';
import { auditSubjectOf, claimedBy, resourceOf } from '../../core/api/audit/subject.ts';
import { tables } from '../conformance/guards/openstack.ts';

const routes = Object.values(tables).flatMap(([, all]) =>
  all.filter(({ method }) => method !== 'GET'),
);

/** A route that is no GET has no record only if it is listed here. */
const questions =
  /\/(query\/alarms(\/history)?|api\/v1\/(labels|query|query_range|series)|aggregates|aggregation\/.*|search\/resource\/.*|estimates|quote|what_if|preview|replay|validate|plan|plan-join|verify|s3tokens)$/;

test('only the routes that read have no record', () => {
  const unrecorded = routes.filter(({ isQuestion, path }) => isQuestion && !questions.test(path));
  expect(unrecorded.map(({ method, path }) => `${method} ${path}`)).toEqual([]);
});

test('the action of every other route is in words, and is no rule for reading', () => {
  const unclear = routes
    .filter(({ isQuestion }) => !isQuestion)
    .map((route) => ({ path: route.path, ...auditSubjectOf(route, {}, { revert: {} }) }))
    .filter(
      ({ action, description }) =>
        !/^[a-z]+( [A-Za-z\d]+)+$/.test(description) || /:(get|show|index|list)$/.test(action),
    );
  expect(unclear).toEqual([]);
});

test.each([
  ['POST /v3/:project_id/volumes/:volume_id/action', { revert: {} }, 'revert volume'],
  ['POST /v2.1/servers/:server_id/action', { 'os-stop': null }, 'stop server'],
  ['POST /v2.0/security-group-rules', {}, 'create security group rule'],
  ['PUT /v3/projects/:project_id/users/:user_id/roles/:role_id', undefined, 'grant role'],
  ['DELETE /v1/:project_id/stacks/:stack_name/:stack_id', undefined, 'delete stack'],
  ['PUT /v1/secrets/:secret_id/acl', {}, 'update secret acl'],
])('%s %j is "%s"', (line, body, description) => {
  const route = routes.find(({ method, path }) => `${method} ${path}` === line);
  expect(route && auditSubjectOf(route, {}, body).description).toBe(description);
});

test("a record has the resource's name and the changed fields, and no secret", () => {
  const outcome = (method: 'POST' | 'PATCH', path: string, body: object, reply?: object) =>
    resourceOf(auditSubjectOf({ method, path, policy: 'p' }, { id: 'i' }, body), { body, reply });
  const user = { name: 'ann', password: 'hush', enabled: false };
  expect(outcome('POST', '/v3/users', { user }, { user: { ...user, id: 'i' } })).toEqual({
    resourceType: 'user',
    resourceId: 'i',
    resourceName: 'ann',
    details: { enabled: 'false' },
  });
  expect(outcome('PATCH', '/v3/users/:id', { user }).details).toEqual({
    name: 'ann',
    enabled: 'false',
    fields: 'password',
  });
  expect(outcome('PATCH', '/stacks/:id', { parameters: { host: 'hush' } }).details).toEqual({
    fields: 'parameters',
  });
  expect(outcome('PATCH', '/os-quota-sets/:id', { quota_set: { cores: 7 } }).details).toEqual({
    cores: '7',
  });
  expect(outcome('PATCH', '/v3/users/:id', { user: { password: 1234 } }).details).toEqual({
    fields: 'password',
  });
  expect(outcome('POST', '/v1/cloud/disks', { paths: ['/a', '/b'] }).details).toEqual({
    paths: '/a, /b',
  });
  expect(outcome('POST', '/v1/cloud/ring/apply', { weights: { d1: 0 } }).details).toEqual({
    weights: 'd1=0',
  });
  expect(claimedBy({ auth: { identity: { password: { user } } } }).resourceName).toBe('ann');
});

test('every operator call that does not only read has a record without its secrets', async () => {
  const records: AuditRecord[] = [];
  const audit = { record: async (one: AuditRecord) => void records.push(one) };
  const parts = { audit, clock: systemClock, random: seededRandom(1), machine: 'm' };
  const call = audited(async () => ({ token: 'hush' }), parts);
  const names = Object.keys(callTable) as CallName[];
  const args = { name: 'web', password: 'hush', token: 'hush', url: 'https://u:hush@h/' };
  for (const name of names) await call(name, args, () => {}, 'root');
  const changes = names.filter((name) => !isReadingCall(name));
  expect(records.map(({ action }) => action)).toEqual(changes.map((name) => `cli:${name}`));
  expect(JSON.stringify(records)).not.toContain('hush');
  const verbs = /^[a-z]+-(create|delete|add|remove|set|apply|start|stop|rotate|revert|export)$/;
  expect(names.filter((name) => verbs.test(name) && isReadingCall(name))).toEqual([]);
  expect(changes.filter((name) => !describeCall(name).includes(' '))).toEqual([]);
  expect(records.find(({ action }) => action === 'cli:volume-create')).toMatchObject({
    description: 'create volume',
    resourceName: 'web',
    userName: 'root',
  });
});
