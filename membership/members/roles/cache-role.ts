/**
 * Carries invalidations of cached accounts and containers between members, so that a change applies
 * on all of them when it is acknowledged.
 */

import { messageOf } from '#common';
import type { Invalidation, ObjectService } from '#objects';
import type { MemberContext, MemberRole } from '../member-interfaces.ts';

interface CachingMember extends MemberContext {
  readonly objects: Pick<ObjectService, 'invalidations'>;
}

interface CacheCalls {
  invalidate(invalidation: Invalidation): Promise<void>;
}

const service = 'object-caches';

export const cacheRole: MemberRole<CachingMember> = async ({ peers, objects, context }, opened) => {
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
