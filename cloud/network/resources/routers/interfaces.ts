/** Router interfaces, added and removed by subnet (which takes the gateway IP) or by port. */

import type { Facts } from '#common';
import { cidrOf, overlaps } from '../../addresses/ip.ts';
import { containsIp, interfaceOwner } from '../../balancing/topology.ts';
import type { Actor } from '../../caller.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { badRequest, fail } from '../../failures.ts';
import type { Input } from '../../model/attributes.ts';
import type { Subnet } from '../../model/document.ts';
import type { Port, Router } from '../../model/documents.ts';
import { notFound } from '../../model/not-found.ts';
import { isUuid } from '../../model/readers.ts';
import { approvePort, approveSubnet } from '../../tenancy/rights.ts';
import { portsOfRouter } from '../find-router.ts';
import { insertPort } from '../ports/insert-port.ts';
import { removePort } from '../ports/remove-port.ts';
import { visibleNetwork } from '../subnets.ts';
import { refuseRemoteRange, refuseUsedByVpn } from '../vpn/gateways.ts';

export interface InterfaceAnswer {
  readonly port: Port;
  readonly subnetIds: readonly string[];
}

export async function addInterface(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  body: Input,
  actor: Actor,
): Promise<InterfaceAnswer> {
  const { port_id: portId, subnet_id: subnetId } = body;
  if (portId !== undefined && subnetId !== undefined)
    throw bad('Cannot specify both subnet-id and port-id');
  for (const id of [portId, subnetId])
    if (typeof id === 'string' && !isUuid(id))
      throw bad(`'${id.slice(0, 64)}' is not a valid UUID`);
  if (typeof portId === 'string') return await addByPort(core, tx, router, portId, actor);
  if (typeof subnetId === 'string') return await addBySubnet(core, tx, router, subnetId, actor);
  throw bad('Either subnet_id or port_id must be specified');
}

const bad = (why: string, facts?: Facts) =>
  fail('bad-request', `Bad router request: ${why}.`, facts);

async function addBySubnet(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  subnetId: string,
  actor: Actor,
): Promise<InterfaceAnswer> {
  const subnet = await core.find(tx, 'subnet', subnetId);
  if (subnet === undefined) throw notFound('subnet', subnetId);
  const network = await visibleNetwork(core, tx, subnet.network_id, actor).catch(() => {
    throw notFound('subnet', subnetId);
  });
  if (subnet.gateway_ip === null)
    throw bad('Subnet for router interface must have a gateway IP', {
      problem: 'subnet-without-gateway',
    });
  const approval = await approveSubnet(core, tx, subnet, actor);
  await checkOverlap(core, tx, router, subnet);
  const port = await insertPort(core, tx, network, {
    project_id: router.project_id,
    device_id: router.id,
    device_owner: interfaceOwner,
    fixed_ips: [{ subnet_id: subnet.id, ip_address: subnet.gateway_ip }],
    rest: approval,
  });
  return { port, subnetIds: [subnet.id] };
}

async function addByPort(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  portId: string,
  actor: Actor,
): Promise<InterfaceAnswer> {
  const port = await core.find(tx, 'port', portId);
  if (port === undefined || (!actor.isAdmin && port.project_id !== actor.projectId))
    throw notFound('port', portId);
  if (port.device_id !== '')
    throw fail(
      'port-in-use',
      `Unable to complete operation on port ${port.id} for network ${port.network_id}. Port already has an attached device ${port.device_id}.`,
    );
  if (port.fixed_ips.length === 0) throw bad('Router port must have at least one fixed IP');
  const subnets = await core.list(tx, 'subnet', {
    ids: port.fixed_ips.map((fixed) => fixed.subnet_id),
  });
  if (subnets.filter((one) => one.ip_version === 4).length > 1)
    throw bad('Cannot have multiple IPv4 subnets on router port');
  for (const subnet of subnets) await checkOverlap(core, tx, router, subnet);
  const taken = await core.update(tx, 'port', port, {
    ...(await approvePort(core, tx, port, actor)),
    device_id: router.id,
    device_owner: interfaceOwner,
  });
  return { port: taken, subnetIds: subnets.map(({ id }) => id) };
}

export async function checkOverlap(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  subnet: Subnet,
): Promise<void> {
  const ports = await portsOfRouter(core, tx, router.id);
  const ids = ports.flatMap((port) => port.fixed_ips.map((fixed) => fixed.subnet_id));
  if (ids.includes(subnet.id))
    throw bad(`Router already has a port on subnet ${subnet.id}`, { problem: 'router-connected' });
  await refuseRemoteRange(core, tx, router.id, subnet);
  for (const other of await core.list(tx, 'subnet', { ids }))
    if (overlaps(cidrOf(other.cidr), cidrOf(subnet.cidr)))
      throw bad(
        `Cidr ${subnet.cidr} of subnet ${subnet.id} overlaps with cidr ${other.cidr} of subnet ${other.id}`,
        { problem: 'router-subnets-overlap', field: 'cidr', cidr: subnet.cidr, other: other.cidr },
      );
}

export async function removeInterface(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  body: Input,
): Promise<InterfaceAnswer> {
  const { port_id: portId, subnet_id: subnetId } = body;
  if (typeof portId !== 'string' && typeof subnetId !== 'string')
    throw badRequest('Either subnet_id or port_id must be specified');
  const ports = await core.list(tx, 'port', { by: { device_id: router.id } });
  const legs = ports.filter((port) => port.device_owner === interfaceOwner);
  const leg = legs.find((port) =>
    typeof portId === 'string'
      ? port.id === portId
      : port.fixed_ips.some((fixed) => fixed.subnet_id === subnetId),
  );
  if (leg === undefined)
    throw typeof portId === 'string'
      ? fail(
          'router-interface-not-found',
          `Router ${router.id} does not have an interface with id ${portId.slice(0, 64)}`,
        )
      : fail(
          'router-interface-not-found-for-subnet',
          `Router ${router.id} has no interface on subnet ${String(subnetId).slice(0, 64)}`,
        );
  if (
    typeof portId === 'string' &&
    typeof subnetId === 'string' &&
    !leg.fixed_ips.some((fixed) => fixed.subnet_id === subnetId)
  )
    throw fail(
      'subnet-mismatch-for-port',
      `Subnet on port ${portId} does not match the requested subnet ${subnetId}.`,
    );
  await checkUnused(core, tx, router, leg);
  await removePort(core, tx, leg);
  return { port: leg, subnetIds: leg.fixed_ips.map((fixed) => fixed.subnet_id) };
}

/** An interface cannot be removed while floating IPs or routes depend on it. */
async function checkUnused(core: NetworkCore, tx: Tx, router: Router, leg: Port): Promise<void> {
  const subnets = await core.list(tx, 'subnet', {
    ids: leg.fixed_ips.map((fixed) => fixed.subnet_id),
  });
  await refuseUsedByVpn(core, tx, router.id, subnets);
  for (const floating of await core.list(tx, 'floatingip', { by: { router_id: router.id } })) {
    const port = await core.find(tx, 'port', floating.port_id ?? '');
    const behind = subnets.find((subnet) =>
      port?.fixed_ips.some(
        (fixed) => fixed.subnet_id === subnet.id && fixed.ip_address === floating.fixed_ip_address,
      ),
    );
    if (behind !== undefined)
      throw fail(
        'router-interface-in-use-by-floating-ip',
        `Router interface for subnet ${behind.id} on router ${router.id} cannot be deleted, as it is required by one or more floating IPs.`,
      );
  }
  for (const { nexthop } of router.routes) {
    const behind = subnets.find((subnet) => containsIp(subnet, nexthop));
    if (behind !== undefined)
      throw fail(
        'router-interface-in-use-by-route',
        `Router interface for subnet ${behind.id} on router ${router.id} cannot be deleted, as it is required by one or more routes.`,
      );
  }
}
