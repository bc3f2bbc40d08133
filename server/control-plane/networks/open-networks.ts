/** Opens the network service, and creates the external network `public` of a new cloud. */

import { createNetworks, firstFreeRange, meshOverhead, type Networks } from '#cloud/network';
import { chooseRange, rangeTaken, refuseTakenRange } from '#cloud/network/machine/external-range';
import { linkNamespaces } from '#cloud/network/machine/link-namespaces';
import { claimRange } from '#cloud/network/machine/range-claims';
import { findNetworkObstacle, prepareNetworkHost } from '#cloud/network/machine/requirements';
import { guestResolvers } from '#cloud/network/machine/resolvers';
import { installPackages } from '#common/system/packages';
import type { EnrolledHosts } from '#compute-hooks';
import { authenticatorFor, type Identity } from '#core/identity';
import { type DataKeys, PayloadCipher } from '#core/secret';
import { ipOf } from '#hosts/members/member-addresses';
import type { MemberHosts } from '#hosts/members/member-hosts';
import { clusterTag, hostNames, localHostTag, tunnelAddress, uplinkOf } from '#hosts/registry';
import type { DataFolder } from '#membership/folder/data-folder';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import type { BaseAddress } from '#membership/ports';
import { completedRotations } from '#membership/tls/rotation-file';
import { guestPortsOf } from '../../host/guest-ports.ts';
import { runOneTimeSteps } from '../../one-time-steps.ts';
import type { ServerContext } from '../../process/context.ts';
import { meterNetworks } from '../calls/network-calls.ts';
import type { ControlCore } from '../core.ts';

export interface NetworkParts extends Pick<ControlCore, 'state' | 'quotas' | 'events'> {
  readonly members: EnrolledHosts;
  readonly memberHosts: MemberHosts | undefined;
  readonly folder: DataFolder;
  readonly identity: Identity;
  readonly baseAddress: BaseAddress;
  readonly dataKeys: DataKeys;
}

export async function openNetworks(
  parts: NetworkParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Networks> {
  const { state, quotas, events, memberHosts } = parts;
  const settings = context.settings.network;
  const networks = await createNetworks({
    state,
    quotas,
    settings,
    dnsServers: () => guestResolvers(settings.dnsServers),
    meshOverhead:
      memberHosts && settings.tunnelNic === ''
        ? meshOverhead(await ipOf(memberHosts.controller.self.host, context.clock))
        : 0,
    outgoing: outgoingGateOf(parts.folder),
    cipher: new PayloadCipher(parts.dataKeys, context.random),
    authenticate: authenticatorFor(parts.identity, 'network'),
    clock: context.clock,
    random: context.random,
    log: context.log.child({ room: 'network' }),
    observers: context.observers,
    emit: (transaction, event) => events.emit(transaction, event),
  });
  opened.defer(() => networks.close());
  meterNetworks(networks, context.metrics);
  const admin = await parts.identity.projectId('admin');
  if (settings.externalNetwork && admin !== undefined) {
    // A process that cannot run networks must not take a range from a process that can.
    const claims =
      settings.backend === 'auto' && findNetworkObstacle() === undefined ? opened : undefined;
    const leg = await networks.hostAddress();
    if (leg === undefined)
      await networks.ensurePublic(admin, await chooseRange(settings.externalRange, claims));
    else if (claims !== undefined)
      await claimRange(context.net, { range: firstFreeRange(leg, []), kind: 'chosen' }, claims);
  }
  if (settings.backend === 'none') return networks;
  await runOneTimeSteps('network', networks, context, opened);
  if (memberHosts === undefined) await connect(networks, parts, context, opened);
  else await connectMembers(networks, memberHosts, parts.folder, context);
  return networks;
}

/** In a cluster the switches and OVN's daemons belong to the members' data planes. */
async function connectMembers(
  networks: Networks,
  hosts: MemberHosts,
  data: DataFolder,
  context: ServerContext,
): Promise<void> {
  const folder = data.path('run', 'net');
  const caRotations = () => completedRotations(data);
  const { self, term } = hosts.controller;
  const members = async () => {
    const addresses = [];
    for (const { name, member } of await hosts.list())
      if (member)
        addresses.push({
          name,
          ip: await ipOf(member.host, context.clock),
          portBase: member.portBase,
        });
    return addresses;
  };
  await networks.connect({
    folder,
    net: context.net,
    hosts: [],
    cluster: { term, members, caRotations, self: (await hosts.ensure(self.id)).name },
    prepare: () => prepareNetworkHost(folder),
  });
}

/** Connects a single machine's hosts. A second, simulated host is joined by a veth pair. */
async function connect(
  networks: Networks,
  { folder, members, baseAddress: { portBase } }: NetworkParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<void> {
  const tag = clusterTag(context.clusterId);
  const root = folder.path('run', 'net');
  let leg = await networks.hostAddress();
  const external = () => leg;
  const names = hostNames(context.settings.compute.hosts);
  const alone = names.length === 1;
  // Whether compute hosts on other machines are registered.
  const others = (await members.list()).length > 0;
  const { tunnelRange, tunnelNic, outsideAccess, guestRanges, dnsServers } =
    context.settings.network;
  const resolvers = () => guestResolvers(dnsServers);
  const guestPorts = guestPortsOf(context.settings, portBase);
  const physical = context.settings.network.physicalNetworks;
  let carried: string | undefined;
  await networks.connect({
    net: context.net,
    folder: root,
    hosts: names.map((hostname, at) => ({
      folder: `${root}/h${at === 0 ? '' : at + 1}`,
      hostname,
      tag: localHostTag(tag, at),
      physical,
      install: installPackages,
      ...(at === 0 ? { external, guestPorts, guestRanges, resolvers, outsideAccess } : {}),
      namespace: `pn-${localHostTag(tag, at)}`,
      ownNamespace: true,
      userspace: context.settings.network.datapath === 'userspace',
      ...(alone
        ? others
          ? { uplink: uplinkOf(tunnelAddress(tunnelRange, 1), tag, tunnelNic) }
          : {}
        : { uplink: { device: `up${at}`, address: `10.255.255.${at + 1}`, prefixLength: 24 } }),
    })),
    prepare: async () => {
      // The operator may have replaced the subnet of `public`, as the conflict error advises.
      leg = await networks.hostAddress();
      refuseTakenRange(leg, [`px-${tag}`]);
      await prepareNetworkHost(root);
      // The installation can take minutes, in which another cloud may have taken the range.
      refuseTakenRange(leg, [`px-${tag}`]);
      const range = leg === undefined ? undefined : firstFreeRange(leg, []);
      if (range !== undefined && range !== carried) {
        if (!(await claimRange(context.net, { range, kind: 'carried' }, opened)))
          throw rangeTaken(range);
        carried = range;
      }
      if (!alone) await linkNamespaces(`pn-${localHostTag(tag, 0)}`, `pn-${localHostTag(tag, 1)}`);
    },
  });
}
