/** The holder of the virtual IP serves the shares. Without one, the first member does. */
import { virtualIpKey } from '#failover/address/virtual-ip';
import type { MemberRole } from '#membership/members/member-interfaces';
import type { ShareCache } from '#shares';
import type { RoleMember } from './role-member.ts';

export const sharesRole: MemberRole<RoleMember> = async ({ shares, shared, peers }) => {
  const { name, host } = peers.self;
  peers.offer<ShareCache>('share-cache', { flush: (id) => shares.flush(id) });
  shares.cacheOn = (member) => {
    if (member === name || !peers.list().some((one) => one.name === member)) return undefined;
    const flush = (id: string) => peers.of<ShareCache>(member, 'share-cache').flush(id);
    return { flush, isReachable: peers.isReachable(member) };
  };
  shares.memberPlace = async () => {
    if (shared.get(virtualIpKey) === undefined)
      return peers.list()[0]?.name === name ? { host } : undefined;
    const address = await peers.of<{ held(): Promise<string | undefined> }>(name, 'address').held();
    return address === undefined ? undefined : { address, isVirtual: true };
  };
};
