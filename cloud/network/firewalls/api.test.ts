/** The APIs of firewalls and taps without a backend. test/functions has the traffic. */
import { sql } from 'kysely';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  admin,
  alice,
  bob,
  carol,
  openTestNetwork,
  type TestNetwork,
} from '../testing/test-network.ts';

let world: TestNetwork;
beforeAll(async () => {
  world = await openTestNetwork('sqlite', { tapServicesMax: 2 });
});
afterAll(() => world.close());

const pathOf = (kind: string): string =>
  `${kind
    .replace(/^firewall/, 'fwaas/$&')
    .replace(/^tap/, 'taas/$&')
    .replace(/y$/, 'ie')}s`;
const make = async (kind: string, body: object = {}, token = alice) =>
  String((await world.make(token, pathOf(kind), kind, body)).id);
const show = async (kind: string, id: string) =>
  (await world.call(alice, 'GET', `/v2.0/${pathOf(kind)}/${id}`)).json[kind];
const newPort = async (token = alice) =>
  make('port', { network_id: await make('network', {}, token) }, token);

/** The exception's name, or else the status. */
async function outcome(request: string, body?: object, token = alice) {
  const [method = '', kind = '', ...id] = request.split(' ');
  const { status, json } = await world.call(
    token,
    method,
    ['/v2.0', pathOf(kind), ...id].join('/'),
    body && { [kind]: body },
  );
  return json.NeutronError?.type ?? status;
}

async function charged(kind: string): Promise<number> {
  const query = sql`select 1 from usage_open where kind = ${kind}`;
  return (await query.execute(world.state.db)).rows.length;
}

test.each([
  [{ destination_port: '80' }, 'FirewallRuleWithPortWithoutProtocolInvalid'],
  [{ protocol: 'icmp', source_port: 80 }, 'FirewallRuleInvalidICMPParameter'],
  [{ source_ip_address: 'fd00::/8' }, 'FirewallIpAddressConflict'],
  [{ protocol: 'tcp', destination_port: '90:80' }, 'HTTPBadRequest'],
  [{ protocol: 'tcp', destination_port: '80} || 1' }, 'HTTPBadRequest'],
  [{ source_ip_address: '10.0.0.1 || ip4' }, 'HTTPBadRequest'],
  [{ protocol: 'tcp || udp' }, 'HTTPBadRequest'],
  [{ shared: true }, 'PolicyNotAuthorized'],
  [{ protocol: 6, action: 'ALLOW', ip_version: '4', source_port: 1 }, 201],
])('the rule %j answers %s', async (rule, expected) => {
  expect(await outcome('POST firewall_rule', rule)).toBe(expected);
});

test('a policy keeps its order, and a change ends its audit', async () => {
  const [a = '', b, c] = await Promise.all([1, 2, 3].map(() => make('firewall_rule')));
  const id = await make('firewall_policy', { firewall_rules: [a], audited: true });
  expect(await outcome(`PUT firewall_rule ${a}`, { enabled: false })).toBe(200);
  expect(await show('firewall_policy', id)).toMatchObject({ audited: false });
  const edit = async (verb: string, body: object, token = alice) => {
    const { json, status } = await world.call(
      token,
      'PUT',
      `/v2.0/fwaas/firewall_policies/${id}/${verb}_rule`,
      body,
    );
    return json.firewall_rules ?? status;
  };
  expect(await edit('insert', { firewall_rule_id: b }, carol)).toBe(403);
  expect(await edit('insert', { firewall_rule_id: b }, bob)).toBe(404);
  expect(await edit('insert', { firewall_rule_id: b, insert_after: c })).toBe(400);
  expect(await edit('insert', { firewall_rule_id: b, insert_before: '' })).toEqual([b, a]);
  expect(await edit('insert', { firewall_rule_id: c, insert_after: b })).toEqual([b, c, a]);
  expect(await edit('insert', { firewall_rule_id: c })).toBe(409);
  expect(await outcome(`DELETE firewall_rule ${b}`)).toBe('FirewallRuleInUse');
  expect(await edit('remove', { firewall_rule_id: b })).toEqual([c, a]);
  expect(await outcome(`DELETE firewall_rule ${b}`)).toBe(204);
});

test('a project uses only its own and shared resources', async () => {
  const rule = await make('firewall_rule', {}, admin);
  const policy = { firewall_rules: [rule] };
  expect(await outcome('POST firewall_policy', policy)).toBe('FirewallRuleNotFound');
  await outcome(`PUT firewall_rule ${rule}`, { shared: true }, admin);
  expect(await outcome('POST firewall_policy', policy)).toBe(201);
  expect(await outcome(`PUT firewall_rule ${rule}`, { action: 'allow' })).toBe(
    'FirewallRuleNotFound',
  );
  expect(await outcome(`PUT firewall_rule ${rule}`, { shared: false }, admin)).toBe(
    'FirewallRuleInUse',
  );
  expect(await outcome('POST firewall_group', { ports: [await newPort(bob)] })).toBe(
    'PortNotFound',
  );
});

test('a group is active and charged while it has a policy and a port', async () => {
  const ports = [await newPort()];
  const id = await make('firewall_group', {
    ports,
    egress_firewall_policy_id: await make('firewall_policy'),
  });
  expect(await charged('firewall')).toBe(1);
  expect(await outcome('POST firewall_group', { ports })).toBe('FirewallGroupPortInUse');
  expect(await outcome(`DELETE firewall_group ${id}`)).toBe('FirewallGroupInUse');
  await outcome(`DELETE port ${ports[0]}`);
  expect(await show('firewall_group', id)).toMatchObject({ status: 'INACTIVE', ports: [] });
  expect(await charged('firewall')).toBe(0);
  expect(await outcome(`DELETE firewall_group ${id}`)).toBe(204);
  const { json } = await world.call(alice, 'GET', '/v2.0/fwaas/firewall_groups');
  expect(json.firewall_groups).toMatchObject([{ name: 'default', status: 'INACTIVE' }]);
});

test('taps stay within a project and its quota, form no loop, and are deleted with their ports', async () => {
  const [port_id, source_port, foreign] = [await newPort(), await newPort(), await newPort(bob)];
  expect(await outcome('POST tap_service', {})).toBe('InvalidInput');
  expect(await outcome('POST tap_service', { port_id: foreign })).toBe('PortNotFound');
  const flow = {
    source_port,
    direction: 'IN',
    tap_service_id: await make('tap_service', { port_id }),
  };
  expect(await outcome('POST tap_flow', { ...flow, source_port: foreign })).toBe('PortNotFound');
  expect(await outcome('POST tap_flow', { ...flow, source_port: foreign }, bob)).toBe(
    'TapServiceNotFound',
  );
  expect(await outcome('POST tap_flow', { ...flow, source_port: port_id })).toBe('Conflict');
  const id = await make('tap_flow', flow);
  expect(await show('tap_flow', id)).toMatchObject({ status: 'DOWN' });
  await make('tap_service', { detector: 'suricata' });
  expect(await outcome('POST tap_service', { detector: 'suricata' })).toBe('OverQuota');
  expect(await charged('tap')).toBe(3);
  await outcome(`DELETE port ${port_id}`);
  expect(await outcome(`GET tap_flow ${id}`)).toBe('TapFlowNotFound');
  expect(await charged('tap')).toBe(1);
});
