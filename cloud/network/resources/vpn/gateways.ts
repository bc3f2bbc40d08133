/** VPN gateways: network functions with an external port and a transit link to a router. */
import type { Static, TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { cidrOf, overlaps } from '../../addresses/ip.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { fail, invalid } from '../../failures.ts';
import type { FunctionKey, FunctionStatus, NetworkFunction } from '../../functions/interface.ts';
import { transitRanges } from '../../functions/transit.ts';
import { externalDevice } from '../../host/functions/vpn/shapes.ts';
import type { Subnet } from '../../model/document.ts';
import type { Router } from '../../model/documents.ts';

interface Gateway extends FunctionKey {
  readonly routerId: string;
  readonly spec: unknown;
  readonly localPrefixes: readonly string[];
  readonly remotePrefixes: readonly string[];
}

const gatewaysMax = 64;
const reserved = [
  ...Object.values(transitRanges),
  '127.0.0.0/8',
  '224.0.0.0/4',
  'fe80::/10',
  'ff00::/8',
];

const gatewaysOf = (core: NetworkCore, tx: Tx, router: string): Promise<NetworkFunction[]> =>
  core.list(tx, 'function', { by: { router } });

const overlapping = (prefix: string, others: readonly string[]): string | undefined =>
  others.find((other) => overlaps(cidrOf(prefix), cidrOf(other)));

export async function subnetsOfRouter(core: NetworkCore, tx: Tx, id: string): Promise<Subnet[]> {
  const by = { device_id: id, device_owner: 'network:router_interface' };
  const ports = await core.list(tx, 'port', { by });
  const ids = ports.flatMap((port) => port.fixed_ips.map((fixed) => fixed.subnet_id));
  return await core.list(tx, 'subnet', { ids });
}

export function prefixesOf(ids: readonly string[], ofRouter: readonly Subnet[]): string[] {
  return ids.map((id) => {
    const subnet = ofRouter.find((one) => one.id === id);
    if (subnet !== undefined) return subnet.cidr;
    throw fail(
      'subnet-is-not-connected-to-router',
      `Subnet ${id} is not connected to the VPN's router. Add a router interface for it.`,
    );
  });
}

export async function putGateway(core: NetworkCore, tx: Tx, gateway: Gateway): Promise<void> {
  const { kind, ownerId, spec, routerId } = gateway;
  const router = await core.get(tx, 'router', routerId);
  const all = await gatewaysOf(core, tx, routerId);
  const own = all.find((one) => one.ownerId === ownerId);
  const others = all.flatMap((one) => (one === own ? [] : (one.transit ?? [])));
  if (others.length >= gatewaysMax)
    throw invalid(`Router ${routerId} already has ${gatewaysMax} VPN gateways. Use one of them.`);
  const external = await core.get(
    tx,
    'subnet',
    own?.ports[0]?.subnetIds[0] ?? externalSubnetOf(router),
  );
  const taken = [
    ...[external, ...(await subnetsOfRouter(core, tx, routerId))].map(({ cidr }) => cidr),
    ...others.flatMap(({ remotePrefixes }) => remotePrefixes),
    ...reserved,
  ];
  for (const prefix of gateway.remotePrefixes) {
    // Existing prefixes are not checked again, so that revoking a user cannot fail.
    if (own?.transit?.remotePrefixes.includes(prefix)) continue;
    const other = overlapping(prefix, taken);
    if (other !== undefined)
      throw invalid(
        `The remote CIDR ${prefix} overlaps with ${other}, which is reserved or in use at router ${routerId}. Choose another.`,
      );
  }
  let slot = own?.transit?.slot ?? 0;
  while (others.some((other) => other.slot === slot)) slot++;
  await core.functions.put(tx, {
    kind,
    ownerId,
    spec,
    projectId: router.project_id,
    ports: [{ device: externalDevice, subnetIds: [external.id], isDefaultRoute: true }],
    placement: { replicas: 1 },
    transit: {
      routerId,
      slot,
      localPrefixes: [...new Set(gateway.localPrefixes)],
      remotePrefixes: [...new Set(gateway.remotePrefixes)],
    },
  });
}

function externalSubnetOf({ id, external_gateway_info: gateway }: Router): string {
  const fixed = gateway?.external_fixed_ips.find(({ ip_address }) => !ip_address.includes(':'));
  if (fixed !== undefined) return fixed.subnet_id;
  throw fail(
    'router-is-not-external',
    `Router ${id} has no external network gateway set. Give it one with an IPv4 address.`,
  );
}

export interface GatewayState<State> extends Pick<FunctionStatus, 'phase'> {
  readonly address: string | null;
  readonly reason: string | null;
  readonly state: State | undefined;
}

export function gatewayState<Shape extends TSchema>(
  core: NetworkCore,
  stored: NetworkFunction | undefined,
  shape: Shape,
): GatewayState<Static<Shape>> {
  const status = stored && core.functions.status(stored);
  const state = status?.instances[0]?.state;
  return {
    phase: status?.phase ?? 'pending',
    reason: status?.reason ?? null,
    address: stored?.instances[0]?.ports[0]?.fixedIps[0]?.ip_address ?? null,
    state: Value.Check(shape, state) ? state : undefined,
  };
}

/** Before the router loses its external gateway, or its interfaces on `subnets`. */
export async function refuseUsedByVpn(
  core: NetworkCore,
  tx: Tx,
  routerId: string,
  subnets?: readonly Subnet[],
): Promise<void> {
  for (const { kind, ownerId, transit } of await gatewaysOf(core, tx, routerId)) {
    const user = kind === 'ipsec' ? `VPN service ${ownerId}` : 'remote VPN users';
    if (subnets === undefined)
      throw fail(
        'router-in-use',
        `Router ${routerId} is currently used by ${user}. Delete the VPN first.`,
      );
    const used = subnets.find(({ cidr }) => transit?.localPrefixes.includes(cidr));
    if (used !== undefined)
      throw fail(
        'subnet-in-use-by-vpn-service',
        `Subnet ${used.id} is used by ${user}. Delete the VPN first.`,
      );
  }
}

/** Before the router gets an interface on `subnet`. */
export async function refuseRemoteRange(
  core: NetworkCore,
  tx: Tx,
  routerId: string,
  subnet: Subnet,
): Promise<void> {
  const gateways = await gatewaysOf(core, tx, routerId);
  const other = overlapping(
    subnet.cidr,
    gateways.flatMap(({ transit }) => transit?.remotePrefixes ?? []),
  );
  if (other !== undefined)
    throw invalid(
      `Cidr ${subnet.cidr} of subnet ${subnet.id} overlaps with ${other}, which router ${routerId} reaches by VPN.`,
    );
}
