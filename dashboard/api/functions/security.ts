/** Firewall groups with their policies and rules; tap services with their flows and alerts. */
import type { ListChange } from '../../components/fields.tsx';
import { Collection, type Named } from '../../live/collection.ts';
import { call } from '../http.ts';
import { listNetworking, networkApi, type Port } from '../network.ts';
import { sessionIdOf } from '../session.ts';

export interface Monitored extends Named {
  readonly status: string;
  readonly status_reason: string | null;
}

export const directions = ['ingress', 'egress'] as const;
export type Direction = (typeof directions)[number];
export type End = 'source' | 'destination';

export interface Firewall
  extends Monitored,
    Readonly<Record<`${Direction}_firewall_policy_id`, string | null>> {
  readonly ports: readonly string[];
}

interface Policy extends Named {
  readonly description: string;
  readonly firewall_rules: readonly string[];
}

export interface FirewallRule
  extends Named,
    Readonly<
      Record<'protocol' | `${End}_${'ip_address' | 'port' | 'firewall_group_id'}`, string | null>
    > {
  readonly description: string;
  readonly action: 'allow' | 'deny' | 'reject';
  readonly enabled: boolean;
  readonly ip_version: number;
  readonly firewall_policy_id: readonly string[];
}

export interface TapService extends Monitored {
  readonly port_id: string | null;
}

interface TapFlow extends Monitored {
  readonly tap_service_id: string;
  readonly source_port: string;
}

export interface Alert
  extends Readonly<Record<'id' | 'signature' | 'detected_at' | `${End}_ip`, string>> {
  readonly severity: 'high' | 'medium' | 'low';
  readonly server_id: string | null;
}

const paths = {
  firewall_group: 'fwaas/firewall_groups',
  firewall_policy: 'fwaas/firewall_policies',
  firewall_rule: 'fwaas/firewall_rules',
  tap_service: 'taas/tap_services',
  tap_flow: 'taas/tap_flows',
  tap_alert: 'taas/tap_alerts',
} as const;
type Kind = keyof typeof paths;

const urlOf = (kind: Kind, ...rest: readonly string[]) =>
  [networkApi, paths[kind], ...rest].join('/');

export async function list<T>(
  kind: Kind,
  query = `project_id=${sessionIdOf('project')}`,
): Promise<readonly T[]> {
  const answer = await call<Record<string, readonly T[]>>(`${urlOf(kind)}?${query}`);
  return answer[paths[kind].replace(/.*\//, '')] ?? [];
}

const withShared = async <T>(kind: Kind): Promise<readonly T[]> =>
  (
    await Promise.all([
      list<T>(kind, `project_id=${sessionIdOf('project')}&shared=false`),
      list<T>(kind, 'shared=true'),
    ])
  ).flat();

export const remove = (kind: Kind, id: string): Promise<void> =>
  call(urlOf(kind, id), { method: 'DELETE' });

export const firewalls = new Collection<Firewall>(() => list('firewall_group'));
export const policies = new Collection<Policy>(() => withShared('firewall_policy'));
export const firewallRules = new Collection<FirewallRule>(() => withShared('firewall_rule'));
export const tapServices = new Collection<TapService>(() => list('tap_service'));
export const listFlows = () => list<TapFlow>('tap_flow');
export const tapFlows = new Collection(listFlows);
export const alerts = new Collection(async () => (await list<Alert>('tap_alert')).toReversed());
export const projectPorts = new Collection<Port>(() => listNetworking('ports'));

/** Marks the policies and rules that are deleted when nothing uses them. */
const description = 'Created by the dashboard';

/** Deletes what `work` has created if it fails. */
async function allOrNothing(
  work: (create: (kind: Kind, values: object) => Promise<string>) => Promise<unknown>,
): Promise<void> {
  const created: [Kind, string][] = [];
  try {
    await work(async (kind, values) => {
      const body = { [kind]: { description, ...values } };
      const { id } = (await call<Record<Kind, Named>>(urlOf(kind), { method: 'POST', body }))[kind];
      created.unshift([kind, id]);
      return id;
    });
  } catch (error) {
    for (const one of created) await remove(...one);
    throw error;
  }
}

export const updateFirewall = (id: string, firewall_group: object): Promise<unknown> =>
  call(urlOf('firewall_group', id), { method: 'PUT', body: { firewall_group } });

export async function changeFirewallPorts(id: string, change: ListChange): Promise<void> {
  const { firewall_group } = await call<{ firewall_group: Firewall }>(urlOf('firewall_group', id));
  await updateFirewall(id, { ports: change(firewall_group.ports) });
}

/** The new firewall allows all egress, and ingress to these TCP ports. */
export const createFirewall = (
  name: string,
  ports: readonly string[],
  tcpPorts: readonly string[],
) =>
  allOrNothing(async (create) => {
    const policy = async (direction: Direction, rules: readonly object[]): Promise<string> => {
      const firewall_rules: string[] = [];
      for (const rule of rules)
        for (const ip_version of [4, 6])
          firewall_rules.push(
            await create('firewall_rule', { ...rule, ip_version, action: 'allow' }),
          );
      return create('firewall_policy', { name: `${name}-${direction}`, firewall_rules });
    };
    const opened = tcpPorts.map((destination_port) => ({ protocol: 'tcp', destination_port }));
    await create('firewall_group', {
      name,
      ports,
      ingress_firewall_policy_id: await policy('ingress', opened),
      egress_firewall_policy_id: await policy('egress', [{}]),
    });
  });

/** Without `insert_after` the rule becomes the first rule. */
export const addRule = (
  firewall: Firewall,
  direction: Direction,
  { insert_after, ...rule }: Readonly<Record<string, unknown>>,
) =>
  allOrNothing(async (create) => {
    const field = `${direction}_firewall_policy_id` as const;
    const firewall_rule_id = await create('firewall_rule', rule);
    const policyId = firewall[field];
    if (policyId !== null)
      return call(urlOf('firewall_policy', policyId, 'insert_rule'), {
        method: 'PUT',
        body: { firewall_rule_id, insert_after },
      });
    const policy = { name: `${firewall.name}-${direction}`, firewall_rules: [firewall_rule_id] };
    return updateFirewall(firewall.id, { [field]: await create('firewall_policy', policy) });
  });

export async function removeRule(policyId: string, firewall_rule_id: string): Promise<void> {
  await call(urlOf('firewall_policy', policyId, 'remove_rule'), {
    method: 'PUT',
    body: { firewall_rule_id },
  });
  await deleteUnused([firewall_rule_id]);
}

async function deleteUnused(ruleIds: readonly string[]): Promise<void> {
  for (const rule of await list<FirewallRule>('firewall_rule'))
    if (
      ruleIds.includes(rule.id) &&
      rule.description === description &&
      rule.firewall_policy_id.length === 0
    )
      await remove('firewall_rule', rule.id);
}

const policiesOf = (firewall: Firewall) =>
  directions.map((one) => firewall[`${one}_firewall_policy_id`]);

export async function deleteFirewall(firewall: Firewall): Promise<void> {
  await updateFirewall(firewall.id, { ports: [] });
  try {
    await remove('firewall_group', firewall.id);
  } catch (error) {
    await updateFirewall(firewall.id, { ports: firewall.ports });
    throw error;
  }
  const used = (await list<Firewall>('firewall_group')).flatMap(policiesOf);
  const freed = policiesOf(firewall).filter((id) => !used.includes(id));
  for (const policy of await list<Policy>('firewall_policy')) {
    if (!freed.includes(policy.id) || policy.description !== description) continue;
    await remove('firewall_policy', policy.id);
    await deleteUnused(policy.firewall_rules);
  }
}

/** Changes the sources of a service, given by its ID or by the attributes of a new service. */
export const mirrorPorts = (service: string | object, change: ListChange) =>
  allOrNothing(async (create) => {
    const tap_service_id =
      typeof service === 'string' ? service : await create('tap_service', service);
    const flows = (await listFlows()).filter((flow) => flow.tap_service_id === tap_service_id);
    const ports = change(flows.map((flow) => flow.source_port));
    for (const source_port of ports)
      if (!flows.some((flow) => flow.source_port === source_port))
        await create('tap_flow', { tap_service_id, source_port, direction: 'BOTH' });
    for (const flow of flows)
      if (!ports.includes(flow.source_port)) await remove('tap_flow', flow.id);
  });
