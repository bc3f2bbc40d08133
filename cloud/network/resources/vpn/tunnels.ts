/** Declares the function of a VPN service from its site connections. */
import { Value } from 'typebox/value';
import { versionOf } from '../../addresses/ip.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { invalid } from '../../failures.ts';
import type { FunctionHooks } from '../../functions/interface.ts';
import { type IpsecSpec, type Tunnel, TunnelEvent } from '../../host/functions/vpn/shapes.ts';
import type { Subnet } from '../../model/document.ts';
import { proposalOf } from './crypto-policies.ts';
import type { EncryptedKey, SiteConnection, VpnService } from './documents.ts';
import { prefixesOf, putGateway, subnetsOfRouter } from './gateways.ts';
import { cipherOf, connectionsUsing } from './records.ts';

type StoredTunnel = Omit<Tunnel, 'psk'> & { readonly psk: EncryptedKey };

const connectionsMax = 100;
const ikev1PairsMax = 64;

/** Fails, and so undoes the transaction, if a connection does not fit the service. */
export async function declareTunnels(core: NetworkCore, tx: Tx, serviceId: string): Promise<void> {
  const service = await core.get(tx, 'vpnservice', serviceId);
  const subnets = await subnetsOfRouter(core, tx, service.router_id);
  const connections = await connectionsUsing(core, tx, service.id);
  if (connections.length > connectionsMax)
    throw invalid(
      `VPN service ${service.id} already has ${connectionsMax} connections. Create another service.`,
    );
  const tunnels: StoredTunnel[] = [];
  for (const connection of connections)
    tunnels.push(await tunnelOf(core, tx, { service, connection, subnets }));
  await putGateway(core, tx, {
    kind: 'ipsec',
    ownerId: service.id,
    routerId: service.router_id,
    spec: tunnels.filter((_, at) => service.admin_state_up && connections[at]?.admin_state_up),
    localPrefixes:
      service.subnet_id === null
        ? tunnels.flatMap(({ localPrefixes }) => localPrefixes)
        : prefixesOf([service.subnet_id], subnets),
    // Includes disabled tunnels, or their traffic would take the default route unencrypted.
    remotePrefixes: tunnels.flatMap(({ peerPrefixes }) => peerPrefixes),
  });
}

interface TunnelParts {
  readonly service: VpnService;
  readonly connection: SiteConnection;
  readonly subnets: readonly Subnet[];
}

async function tunnelOf(core: NetworkCore, tx: Tx, parts: TunnelParts): Promise<StoredTunnel> {
  const { connection, subnets } = parts;
  const { dpd, mtu } = connection;
  const ike = await core.get(tx, 'ikepolicy', connection.ikepolicy_id);
  const esp = await core.get(tx, 'ipsecpolicy', connection.ipsecpolicy_id);
  const { subnetIds, peerPrefixes } = await endpointsOf(core, tx, parts);
  const localPrefixes = prefixesOf(subnetIds, subnets);
  const versions = new Set([...localPrefixes, ...peerPrefixes].map(versionOf));
  if (versions.size > 1)
    throw invalid('The endpoints mix IP versions. Create one connection for each version.');
  if (versions.has(6) && mtu < 1_280)
    throw invalid(`MTU ${mtu} is too small for IPv6, which needs 1280.`);
  if (dpd.timeout <= dpd.interval)
    throw invalid('The DPD timeout must be greater than the DPD interval.');
  if (ike.ike_version === 'v1' && localPrefixes.length * peerPrefixes.length > ikev1PairsMax)
    throw invalid(
      `An IKEv1 connection can join at most ${ikev1PairsMax} pairs of subnets. Use IKEv2.`,
    );
  return {
    id: connection.id,
    ikeVersion: ike.ike_version === 'v1' ? 1 : 2,
    ike: { proposal: proposalOf(ike), lifetimeS: ike.lifetime.value },
    esp: { proposal: proposalOf(esp), lifetimeS: esp.lifetime.value },
    peerAddress: connection.peer_address,
    peerId: connection.peer_id || connection.peer_address,
    localId: connection.local_id,
    psk: connection.sealedPsk,
    localPrefixes,
    peerPrefixes: [...peerPrefixes],
    mtu,
    initiates: connection.initiator === 'bi-directional',
    reconnects: dpd.action !== 'clear' && dpd.action !== 'restart-by-peer',
    dpdIntervalS: dpd.action === 'disabled' ? 0 : dpd.interval,
    dpdTimeoutS: dpd.timeout,
  };
}

/** From two endpoint groups, or in the older form from the service's subnet and `peer_cidrs`. */
async function endpointsOf(
  core: NetworkCore,
  tx: Tx,
  { service, connection }: TunnelParts,
): Promise<Record<'subnetIds' | 'peerPrefixes', readonly string[]>> {
  const { local_ep_group_id: localId, peer_ep_group_id: peerId, peer_cidrs } = connection;
  if (service.subnet_id !== null) {
    if (localId !== null || peerId !== null || peer_cidrs.length === 0)
      throw invalid(
        `VPN service ${service.id} has a subnet, so give peer_cidrs and no endpoint groups.`,
      );
    return { subnetIds: [service.subnet_id], peerPrefixes: peer_cidrs };
  }
  if (localId === null || peerId === null || peer_cidrs.length > 0)
    throw invalid(
      `VPN service ${service.id} has no subnet, so give both endpoint groups and no peer_cidrs.`,
    );
  const local = await core.get(tx, 'endpoint_group', localId);
  const peer = await core.get(tx, 'endpoint_group', peerId);
  if (local.type !== 'subnet' || peer.type !== 'cidr')
    throw invalid(
      "The local endpoint group must have the type 'subnet', and the peer's the type 'cidr'.",
    );
  return { subnetIds: local.endpoints, peerPrefixes: peer.endpoints };
}

export const ipsecHooks = (core: NetworkCore): FunctionHooks => ({
  resolve: async ({ spec }): Promise<IpsecSpec> => {
    const tunnels: Tunnel[] = [];
    // Written by `declareTunnels`.
    for (const one of spec as StoredTunnel[])
      tunnels.push({ ...one, psk: String(await cipherOf(core).open(one.id, one.psk)) });
    return { tunnels };
  },
  events: ({ ownerId }, events) =>
    core.change(async (tx) => {
      for (const { id, isUp } of events.filter((event) => Value.Check(TunnelEvent, event))) {
        const connection = await core.find(tx, 'ipsec_site_connection', id);
        if (connection?.vpnservice_id === ownerId)
          await core.emit(tx, {
            type: `network.ipsec_site_connection.${isUp ? 'up' : 'down'}`,
            resource: { type: 'ipsec_site_connection', id },
            projectId: connection.project_id,
          });
      }
    }),
});
