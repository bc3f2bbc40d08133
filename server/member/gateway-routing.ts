/** The member role that connects this machine's gateway with those of the other members. */

import { type GatewayPeers, type HolderCalls, loadRouting } from '#block-gateway';
import { Failure } from '#common';
import type { Member, Peers } from '#membership/members/member';
import type { MemberRole } from '#membership/members/member-interfaces';
import { refuseRemovalWithLocalVolumes } from '#membership/members/roles/member-removal';
import { gatewayName } from '../data-plane/volumes/gateway.ts';
import { lostWritesLines } from '../data-plane/volumes/lost-writes.ts';
import type { RoleMember } from './role-member.ts';

const service = 'volumes';
const relayProtocol = 'nbd-relay-1';

export const gatewayRouting: MemberRole<RoleMember> = async (member, opened) => {
  const { peers, gateway, context } = member;
  const { volumes } = gateway;
  const { acceptRelay, PeerRouter } = await loadRouting();
  const router = PeerRouter.install(
    volumes,
    gatewayPeers(peers, context.clusterId),
    context.metrics,
  );
  opened.defer(async () => router.close());
  const noteOthers = () => router.writers.noteOthers(peers.list().length - 1);
  const unfollow = peers.follow(noteOthers);
  opened.defer(async () => unfollow());
  noteOthers();
  gateway.noteRouting((name) => findMember(peers, context.clusterId, name));
  peers.offer<HolderCalls>(service, volumes.routerParts.local);
  peers.accept(relayProtocol, (stream, from) => acceptRelay(gateway, stream, from.name));
  refuseRemovalWithLocalVolumes(member, volumes.routerParts);
  member.addStatus(async () => ({
    repaired: lostWritesLines(volumes.lostWrites, peers.self.name),
  }));
};

function findMember(peers: Peers, clusterId: string, gateway: string): string | undefined {
  return peers.list().find(({ processName }) => gatewayName(clusterId, processName) === gateway)
    ?.name;
}

function gatewayPeers(peers: Peers, clusterId: string): GatewayPeers {
  const nameOf = ({ processName }: Member) => gatewayName(clusterId, processName);
  const memberOf = (gateway: string): string => {
    const member = findMember(peers, clusterId, gateway);
    if (member !== undefined) return member;
    const message = "The volume's gateway is not a member of the cluster. Check `pileus status`";
    throw new Failure('unreachable', 'gateway-unknown', message, { facts: { gateway } });
  };
  return {
    others: () =>
      peers
        .list()
        .filter(({ name }) => name !== peers.self.name)
        .map(nameOf),
    callsOf: (gateway) => peers.of<HolderCalls>(memberOf(gateway), service),
    connect: (gateway) => peers.connect(memberOf(gateway), relayProtocol),
  };
}
