/** A router's external gateway: a port whose first address is the SNAT source. */

import type { Actor } from '../../caller.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { fail } from '../../failures.ts';
import type { FixedIp } from '../../model/document.ts';
import type { GatewayInfo, Router } from '../../model/documents.ts';
import { changeAddresses } from '../ports/addressing.ts';
import { insertPort } from '../ports/insert-port.ts';
import { removePort } from '../ports/remove-port.ts';
import { checkQos, checkQosChange } from '../qos-choice.ts';
import { visibleNetwork } from '../subnets.ts';
import { refuseUsedByVpn } from '../vpn/gateways.ts';
import { checkOverlap } from './interfaces.ts';

type GatewaySpec = Omit<Partial<GatewayInfo>, 'external_fixed_ips'> & {
  readonly network_id: string;
  readonly external_fixed_ips?: readonly Partial<FixedIp>[];
};

export const gatewayOwner = 'network:router_gateway';

export async function setGateway(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  spec: GatewaySpec,
  actor: Actor,
): Promise<Router> {
  const network = await visibleNetwork(core, tx, spec.network_id, actor);
  await checkQos(core, tx, spec.qos_policy_id ?? null, actor);
  if (!network['router:external'])
    throw fail(
      'bad-request',
      `Bad router request: Network ${network.id} is not an external network.`,
    );
  const subnets = await core.list(tx, 'subnet', { by: { network_id: network.id } });
  for (const subnet of subnets) await checkOverlap(core, tx, router, subnet);
  const requested = spec.external_fixed_ips;
  const port = await insertPort(core, tx, network, {
    // As in Neutron, a gateway port has no project, so that tenants cannot change it.
    project_id: '',
    device_id: router.id,
    device_owner: gatewayOwner,
    fixed_ips: requested === undefined || requested.length === 0 ? undefined : requested,
  });
  if (port.fixed_ips.length === 0)
    throw fail(
      'bad-request',
      `Bad router request: No IPs available for external network ${network.id}.`,
    );
  return await core.update(tx, 'router', router, {
    gatewayPortId: port.id,
    external_gateway_info: {
      network_id: network.id,
      enable_snat: spec.enable_snat ?? true,
      external_fixed_ips: port.fixed_ips,
      ...(spec.qos_policy_id === undefined ? {} : { qos_policy_id: spec.qos_policy_id }),
    },
  });
}

export async function changeGateway(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  spec: GatewaySpec,
  actor: Actor,
): Promise<Router> {
  const held = router.external_gateway_info;
  if (held === null || held.network_id !== spec.network_id) {
    const bare = held === null ? router : await removeGateway(core, tx, router);
    return await setGateway(core, tx, bare, spec, actor);
  }
  const before = held.qos_policy_id ?? null;
  const next = spec.qos_policy_id === undefined ? before : spec.qos_policy_id;
  await checkQosChange(core, tx, before, next, actor);
  const addresses =
    spec.external_fixed_ips === undefined
      ? held.external_fixed_ips
      : await moveGateway(core, tx, router, spec.external_fixed_ips);
  return await core.update(tx, 'router', router, {
    external_gateway_info: {
      ...held,
      enable_snat: spec.enable_snat ?? true,
      external_fixed_ips: addresses,
      ...(spec.qos_policy_id === undefined ? {} : { qos_policy_id: spec.qos_policy_id }),
    },
  });
}

async function moveGateway(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  requested: readonly Partial<FixedIp>[],
): Promise<readonly FixedIp[]> {
  const port = await core.get(tx, 'port', router.gatewayPortId ?? '');
  const network = await core.get(tx, 'network', port.network_id);
  const owner = { portId: port.id, mac: port.mac_address, deviceOwner: gatewayOwner };
  const fixed_ips = await changeAddresses(core, tx, network, owner, port.fixed_ips, requested);
  await core.update(tx, 'port', port, { fixed_ips });
  return fixed_ips;
}

export async function removeGateway(core: NetworkCore, tx: Tx, router: Router): Promise<Router> {
  const held = router.external_gateway_info;
  if (held === null) return router;
  await refuseUsedByVpn(core, tx, router.id);
  const floating = await core.list(tx, 'floatingip', { by: { router_id: router.id } });
  if (floating.length > 0)
    throw fail(
      'router-external-gateway-in-use-by-floating-ip',
      `Gateway cannot be updated for router ${router.id}, since a gateway to external network ${held.network_id} is required by one or more floating IPs.`,
    );
  const port = await core.find(tx, 'port', router.gatewayPortId ?? '');
  if (port !== undefined) await removePort(core, tx, port);
  return await core.update(tx, 'router', router, {
    external_gateway_info: null,
    gatewayPortId: null,
  });
}
