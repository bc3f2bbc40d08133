/** The holder of the virtual IP serves the shares. Without one, the first member does. */
import { virtualIpKey } from '#failover/address/virtual-ip';
import type { MemberRole } from '#membership/members/member-interfaces';
import type { RoleMember } from './role-member.ts';

export const sharesRole: MemberRole<RoleMember> = async ({ shares, shared, peers }) => {
  const { name, host } = peers.self;
  type Cache = Pick<typeof shares, 'flush'>;
  peers.offer<Cache>('share-cache', { flush: (id) => shares.flush(id) });
  shares.caches = () => {
    const reachable = peers
      .list()
      .filter((one) => one.name !== name && peers.isReachable(one.name));
    return [shares, ...reachable.map((one) => peers.of<Cache>(one.name, 'share-cache'))];
  };
  shares.memberPlace = async () => {
    if (shared.get(virtualIpKey) === undefined)
      return peers.list()[0]?.name === name ? { host } : undefined;
    const address = await peers.of<{ held(): Promise<string | undefined> }>(name, 'address').held();
    return address === undefined ? undefined : { address, isVirtual: true };
  };
};
