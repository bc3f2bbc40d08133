/** Refuses a change that would put too many flows into the switches, which all projects share. */
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import { compile, flowsMax, flowsOf } from './compile.ts';
import { type FirewallGroup, type FirewallPolicy, groupsOf } from './documents.ts';
import { filtersOf } from './filters.ts';

const groupFlowsMax = 2 * flowsMax;

export async function checkComplexity(
  core: NetworkCore,
  tx: Tx,
  policy: FirewallPolicy,
): Promise<void> {
  const firewall_rule = await core.byId(tx, 'firewall_rule', policy.firewall_rules);
  const firewall_group = await core.byId(
    tx,
    'firewall_group',
    [...firewall_rule.values()].flatMap(groupsOf),
  );
  const port = await core.byId(
    tx,
    'port',
    [...firewall_group.values()].flatMap((one) => one.ports),
  );
  const regions = compile(filtersOf({ firewall_rule, firewall_group, port }, policy));
  if (regions === undefined)
    throw fail(
      'firewall-policy-too-complex',
      `Firewall policy ${policy.id} would need too many flows, because its rules overlap in too many ways. Join addresses into prefixes, or remove rules with source ports.`,
    );
  for (const group of await core.list(tx, 'firewall_group', { by: { uses: policy.id } })) {
    const flows = flowsOf(regions) * (await copiesOf(core, tx, group));
    if (flows > groupFlowsMax)
      throw fail(
        'firewall-policy-too-complex',
        `Firewall policy ${policy.id} would need ${flows} flows on the networks of firewall group ${group.id}; the limit is ${groupFlowsMax}. Use fewer rules or fewer ports.`,
      );
  }
}

/** A policy is installed once per router interface, and once per network with other ports. */
async function copiesOf(core: NetworkCore, tx: Tx, group: FirewallGroup): Promise<number> {
  const ports = await core.list(tx, 'port', { ids: group.ports });
  const gateways = ports.filter((port) => port.device_owner === 'network:router_gateway');
  const behind = await core.list(tx, 'port', {
    by: { device_id: gateways.map((port) => port.device_id) },
  });
  const inner = [...ports, ...behind.filter(isRouterPort)].filter(
    ({ id }) => !gateways.some((one) => one.id === id),
  );
  return new Set(inner.map((port) => (isRouterPort(port) ? port : port.network_id))).size;
}
