/**
 * The network of a member's compute host. Its folders and devices are those of a single machine, so
 * the first machine's guests stay connected.
 */

import * as fs from 'node:fs';
import { networkInterfaces } from 'node:os';
import type { Duplex } from 'node:stream';
import { type NetworkHost, openMemberNetwork } from '#cloud/network/host/members/index';
import { refuseTakenRange } from '#cloud/network/machine/external-range';
import { prepareNetworkHost } from '#cloud/network/machine/requirements';
import { guestResolvers } from '#cloud/network/machine/resolvers';
import { type Clock, ifThere } from '#common';
import { installPackages } from '#common/system/packages';
import { virtualIpKey } from '#failover/address/virtual-ip';
import type { Greeting } from '#hosts/greeting';
import { ipOf } from '#hosts/members/member-addresses';
import { metadataRelay } from '#hosts/metadata-relay';
import { clusterTag, uplinkOf } from '#hosts/registry';
import type { Peers } from '#membership/members/member';
import { findSharedAddress } from '#membership/members/shared-address';
import { guestPortsOf } from '../host/guest-ports.ts';
import type { RoleMember } from './role-member.ts';

export function openNetworkOf(
  { folder, baseAddress, peers, context, shared }: RoleMember,
  { name, tag, tunnel }: NonNullable<Greeting['identity']>,
  connectForMetadata: () => Promise<Duplex>,
): NetworkHost {
  const settings = context.settings.network;
  const log = context.log.child({ room: 'network' });
  const root = folder.path('run', 'net');
  const cluster = clusterTag(context.clusterId);
  const publicBridge = `pc-${cluster}`;
  // Members that share a machine also share the gateway address.
  const ownDevices = (): string[] =>
    (ifThere(() => fs.readdirSync(`/sys/class/net/${publicBridge}/brif`)) ?? [])
      .map((wire) => wire.replace('pq-', 'px-'))
      .concat(`px-${tag}`, `px-${cluster}`);
  return openMemberNetwork({
    tag,
    log,
    observers: context.observers,
    clock: context.clock,
    random: context.random,
    folder: root,
    hostname: name,
    namespace: `pn-${tag}`,
    ownNamespace: true,
    userspace: settings.datapath === 'userspace',
    uplink: uplinkOf(tunnel, cluster, settings.tunnelNic),
    physical: settings.physicalNetworks,
    guestPorts: guestPortsOf(context.settings, baseAddress.portBase),
    guestRanges: settings.guestRanges,
    resolvers: () => guestResolvers(settings.dnsServers),
    sharedAddresses: () =>
      [shared.get(virtualIpKey) ?? findSharedAddress(shared)].filter(
        (one) => typeof one === 'string',
      ),
    outsideAccess: settings.outsideAccess,
    member: {
      publicBridge,
      endpoints: async () => ({
        ...(await addressesOf(peers, context.clock)),
        port: settings.tunnelPort,
      }),
    },
    prepare: () => prepareNetworkHost(root),
    install: installPackages,
    checkRange: (gateway) => refuseTakenRange(gateway, ownDevices()),
    answer: metadataRelay(connectForMetadata, log),
  });
}

async function addressesOf(
  peers: Peers,
  clock: Clock,
): Promise<{ local: string; remote: string[] }> {
  const local = await ipOf(peers.self.host, clock);
  const own = Object.values(networkInterfaces()).flatMap((all = []) =>
    all.map((one) => one.address),
  );
  const isRemote = (ip: string): boolean =>
    ip !== local && !own.includes(ip) && !ip.startsWith('127.');
  const all = await Promise.all(peers.list().map(({ host }) => ipOf(host, clock)));
  return { local, remote: [...new Set(all.filter(isRemote))] };
}
