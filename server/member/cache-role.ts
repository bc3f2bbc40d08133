/** Carries invalidations of cached accounts and containers between members, so that a change applies on all of them when it is acknowledged. */

import { messageOf } from '#common';
import type { MemberRole } from '#membership/members/member-interfaces';
import type { Invalidation } from '#objects';
import type { RoleMember } from './role-member.ts';

interface CacheCalls {
  invalidate(invalidation: Invalidation): Promise<void>;
}

const service = 'object-caches';

export const cacheRole: MemberRole<RoleMember> = async ({ peers, objects, context }, opened) => {
  const { invalidations } = objects;
  peers.offer<CacheCalls>(service, { invalidate: async (one) => invalidations.receive(one) });
  const sendTo = async (member: string, invalidation: Invalidation): Promise<boolean> => {
    if (member === peers.self.name || !peers.isReachable(member)) return true;
    try {
      await peers.of<CacheCalls>(member, service).invalidate(invalidation);
      return true;
    } catch (error) {
      context.log.debug({ member, reason: messageOf(error) }, 'a cache entry is left to expire');
      return false;
    }
  };
  invalidations.sendWith(async (invalidation) => {
    const sent = await Promise.all(peers.list().map(({ name }) => sendTo(name, invalidation)));
    return sent.every(Boolean);
  });
  opened.add(() => invalidations.sendWith(undefined));
};
