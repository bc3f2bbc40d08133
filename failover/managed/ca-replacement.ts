/**
 * Replaces the database's CA in a rotation of the cluster's CA (membership/tls/DESIGN.md).
 *
 *  1. The controller stops its control plane, commits a plan with a new CA, and resigns.
 *  2. Each member that learns of the plan restarts its engines with new certificates.
 *  3. Patroni elects a primary, as after a restart of all members.
 *
 * The generation stays, so no replica loses its data. Until a member has restarted, it is
 * partitioned from the members that have restarted, which etcd and synchronous replication
 * tolerate.
 */
import { Failure } from '#common';
import { createCa } from '#wire';
import type { FailoverMember } from '../election/failover-member.ts';
import { certificateValidDays } from './engines.ts';
import { isVoter, type ManagedDatabasePlan } from './plan.ts';
import { planKey } from './plan-store.ts';

interface MemberParts extends Pick<FailoverMember, 'context' | 'peers' | 'shared'> {
  readonly leadership: Pick<FailoverMember['leadership'], 'whileStopped' | 'resign'>;
}

/** Step 1. Nothing else may change the plan meanwhile. */
export async function publishNewCa(
  { context, peers, shared, leadership }: MemberParts,
  plan: ManagedDatabasePlan,
  rotation: number,
): Promise<void> {
  const { clock, random, log } = context;
  // A member that the rotation has locked out may still vote in etcd, but cannot get the new CA.
  const voters = peers.list().filter((member) => isVoter(plan, member));
  const absent = voters.map(({ name }) => name).filter((name) => !peers.isReachable(name));
  if (2 * (voters.length - absent.length) <= plan.etcd.filter((one) => !one.isLearner).length)
    throw new Failure(
      'busy',
      'engine-unavailable',
      `With a new CA, the database would have no quorum. Reconnect ${absent.join(', ') || 'its members'}`,
    );
  const authority = await createCa({
    cluster: `database ${plan.generation} ${rotation}`,
    clock,
    random,
    validDays: certificateValidDays,
  });
  // No request is in flight when the standbys stop, so no request is left with an unknown outcome.
  await leadership.whileStopped(() =>
    shared.set(planKey, { ...plan, authority, rotation }, 'as-controller'),
  );
  log.info({ rotation }, "replaced the database's CA");
  await leadership.resign();
}
