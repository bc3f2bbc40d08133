/**
 * Carries invalidations of cached accounts and containers between members, so that a change applies
 * on all members when the change is acknowledged. Also asks the others what they admitted under a
 * quota.
 */

import { messageOf } from '#common';
import type { Invalidation, ObjectService, QuotaTally } from '#objects';
import type { MemberContext, MemberRole } from '../member-interfaces.ts';

interface CachingMember extends MemberContext {
  readonly objects: Pick<ObjectService, 'invalidations' | 'quotas'>;
}

interface CacheCalls {
  invalidate(invalidation: Invalidation): Promise<void>;
  quotaTally(key: string): Promise<QuotaTally>;
}

const service = 'object-caches';

export const cacheRole: MemberRole<CachingMember> = async ({ peers, objects, context }, opened) => {
  const { invalidations, quotas } = objects;
  peers.offer<CacheCalls>(service, {
    invalidate: async (one) => invalidations.receive(one),
    quotaTally: async (key) => quotas.tally(key),
  });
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
  opened.defer(() => invalidations.sendWith(undefined));
  quotas.askPeersWith((key) => {
    const ask = async (member: string) => {
      try {
        return await peers.of<CacheCalls>(member, service).quotaTally(key);
      } catch (error) {
        context.log.debug({ member, reason: messageOf(error) }, 'running uploads are not counted');
        return undefined;
      }
    };
    const others = peers
      .list()
      .filter(({ name }) => name !== peers.self.name && peers.isReachable(name));
    return new Map(others.map(({ name }) => [name, ask(name)]));
  });
  opened.defer(() => quotas.askPeersWith(undefined));
};
