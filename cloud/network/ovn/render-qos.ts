/** Renders the QoS policies of ports, networks, floating IPs and router gateways. */
import { probeOwner } from '../balancing/topology.ts';
import type { Network, Port, QosRule } from '../model/documents.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import type { Desired, RowOwner } from './desired.ts';
import { distributionOf } from './distributed-floating.ts';
import type { Model } from './model.ts';
import type { RenderOptions } from './render-options.ts';

/** Only the first match applies, so a floating IP's rule precedes its router's. */
const priorities = { gateway: 2_002, port: 2_004, floating: 2_006 } as const;

/** These have no logical port, or serve only metadata. */
const unlimitedOwners = ['network:floatingip', 'network:distributed', probeOwner];

interface QosTarget {
  readonly key: string;
  readonly port: string;
  readonly priority: number;
  /** Restricts the rule to this address behind the port. */
  readonly address?: string;
  /** The port whose chassis applies the rule. */
  readonly resident?: string;
}

type Direction = 'egress' | 'ingress';

export function renderQos(
  desired: Desired,
  model: Model,
  network: Network,
  ports: readonly Port[],
  options: RenderOptions,
): string[] {
  const policies = Map.groupBy(model.qos_rule.values(), (rule) => rule.policyId);
  const apply = (target: QosTarget, ...chosen: readonly (string | null | undefined)[]) => {
    const rules = chosen.flatMap((id) => policies.get(id ?? '') ?? []);
    return (['egress', 'ingress'] as const).flatMap((direction) => {
      const own = rules.filter((rule) => directionOf(rule) === direction);
      const [first] = own;
      if (first === undefined) return [];
      const subject = { kind: 'qos_policy', id: first.policyId } as const;
      return (
        desired.of(subject, () => renderRow(desired, { target, direction, subject }, own)) ?? []
      );
    });
  };
  return ports.flatMap((port) => {
    if (port.device_owner === 'network:router_gateway')
      return renderGateway(model, port, apply, options);
    if (unlimitedOwners.includes(port.device_owner)) return [];
    const target = { key: port.id, port: port.id, priority: priorities.port };
    // An interface carries the traffic of all ports, which each have the network's policy.
    return apply(target, port.qos_policy_id ?? (isRouterPort(port) ? null : network.qos_policy_id));
  });
}

type Apply = (target: QosTarget, ...chosen: readonly (string | null | undefined)[]) => string[];

function renderGateway(
  model: Model,
  gateway: Port,
  apply: Apply,
  options: RenderOptions,
): string[] {
  const router = model.router.get(gateway.device_id);
  if (router === undefined) return [];
  const resident = `cr-lrp-${gateway.id}`;
  const target = { port: gateway.id, resident };
  const own =
    router.external_gateway_info?.qos_policy_id ??
    model.network.get(gateway.network_id)?.qos_policy_id;
  const floating = [...model.floatingip.values()].filter((one) => one.router_id === router.id);
  return [
    ...apply({ ...target, key: router.id, priority: priorities.gateway }, own),
    ...floating.flatMap((one) => {
      const distributed = distributionOf(model, one, options);
      if (one.qos_policy_id == null && distributed === undefined) return [];
      const address = one.floating_ip_address;
      const far = { ...target, key: one.id, priority: priorities.floating, address };
      // This row shadows the router's, so it inherits the rules that its own policy omits.
      return apply({ ...far, resident: distributed?.portId ?? resident }, one.qos_policy_id, own);
    }),
  ];
}

const directionOf = (rule: QosRule): Direction =>
  rule.type !== 'dscp_marking' && rule.direction === 'ingress' ? 'ingress' : 'egress';

interface RowOf {
  readonly target: QosTarget;
  readonly direction: Direction;
  readonly subject: RowOwner;
}

/** Mark and rate share a row, because newer OVN versions apply only the first match. */
function renderRow(
  desired: Desired,
  { target, direction, subject }: RowOf,
  rules: readonly QosRule[],
): string[] {
  const isEgress = direction === 'egress';
  const mark = rules.find((rule) => rule.type === 'dscp_marking')?.dscp_mark;
  const limit = rules.find((rule) => rule.type !== 'dscp_marking' && (rule.max_kbps ?? 0) > 0);
  if (mark === undefined && limit === undefined) return [];
  const match = [
    `${isEgress ? 'inport' : 'outport'} == "${target.port}"`,
    ...(target.address === undefined
      ? []
      : [`ip4.${isEgress ? 'src' : 'dst'} == ${target.address}`]),
    ...(target.resident === undefined ? [] : [`is_chassis_resident("${target.resident}")`]),
    ...(mark === undefined ? [] : ['ip']),
  ].join(' && ');
  const columns = {
    direction: isEgress ? 'from-lport' : 'to-lport',
    priority: target.priority,
    match,
    action: { map: mark === undefined ? {} : { dscp: mark } },
    bandwidth: { map: limit === undefined ? {} : bandwidthOf(limit) },
  };
  return [desired.add('QoS', `qos ${direction} ${target.key}`, columns, subject)];
}

/** Neutron's default burst is 80% of the rate. */
function bandwidthOf({ max_kbps: rate = 0, max_burst_kbps: burst = 0 }: QosRule) {
  return { rate, burst: burst === 0 ? Math.max(1, Math.floor(rate * 0.8)) : burst };
}
