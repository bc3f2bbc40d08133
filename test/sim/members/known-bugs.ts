/** Bugs that the simulation of members must find. */
import type { Bug } from '../bug.ts';
import { livenessBugs } from './liveness-bugs.ts';

const record = { only: 'member-record', file: 'membership/record/replicated-record.ts' } as const;
const identity = {
  only: 'member-record',
  file: 'membership/members/identity/identity-replica.ts',
} as const;

const controller = 'membership/members/controller';
const leadership = { only: 'members', file: `${controller}/member-leadership.ts` } as const;
const reconciler = { only: 'members', file: `${controller}/reconciler.ts` } as const;

export const memberBugs: readonly Bug[] = [
  ...livenessBugs,
  {
    only: 'members',
    file: 'membership/clock/compare-clocks.ts',
    name: 'clocks that jumped together confirm each other',
    from: 'walls?.members.some(isWitness)',
    to: 'walls !== undefined',
  },
  {
    only: 'members',
    file: 'membership/clock/timekeeper.ts',
    name: 'a member that boots trusts its own clock',
    from: "if (this.isAlone && (history === 'steady' || isSynchronized))",
    to: 'if (!this.isExact)',
  },
  {
    ...leadership,
    name: 'a deposed controller keeps its control plane',
    from: 'if (this.work === undefined || record.isLeading) return;',
    to: 'if (record !== undefined) return;',
  },
  {
    ...leadership,
    name: 'a member that is deposed while it takes over starts its control plane',
    from: 'if (!record.isLeading || core.closing.signal.aborted) throw notTheController();',
    to: '',
  },
  {
    ...reconciler,
    name: 'the replicas of a dead member are not rebuilt after its removal',
    from: 'leaving: new Set(this.leavingOf(record)),',
    to: "leaving: new Set(idsOf(members.filter(({ state }) => state === 'leaving'))),",
  },
  {
    ...reconciler,
    name: 'the node of a removed member leaves the map while it has replicas',
    from: 'const draining = value.removed.filter((one) => this.isInRing(one));',
    to: 'const draining = value.removed.slice(0, 0);',
  },
  {
    only: 'members',
    file: 'membership/members/member-storage.ts',
    name: 'a member reports a fence that it has not set',
    from: 'epochs.least = Math.max(epochs.least, least);',
    to: 'if (least > 0) return least;',
  },
  {
    ...record,
    name: 'a map takes effect without a majority',
    from: 'checkQuorum(entry, entry, (name) => promises.get(name));',
    to: '',
  },
  {
    ...record,
    name: 'a member accepts the map of an older term',
    from: '      return promised;',
    to: '      return entry;',
  },
  {
    ...record,
    name: 'a new controller ignores maps that were only accepted',
    from: 'if (isNewer(accepted, newest)) newest = accepted;',
    to: 'newest = this.state.committed;',
  },
  {
    ...record,
    name: 'two members lead in one term',
    from: 'one.term === other.term && one.controller === other.controller',
    to: 'one.term === other.term',
  },
  {
    ...record,
    name: 'the voters change without the former ones',
    from: ' && isMajority(entry.formerVoters)',
    to: '',
  },
  {
    ...identity,
    name: "a revocation does not wait for a silent member's lease",
    from: 'if (leftMs > 0) await clock.sleep(leftMs);',
    to: '',
  },
  {
    ...identity,
    name: 'a revocation is acknowledged without a quorum',
    from: 'requireQuorum(this.parts.entry(), (name) => stored.has(name));',
    to: '',
  },
  {
    ...identity,
    name: "a lease counts from the heartbeat's answer",
    from: 'Math.max(sentMs, this.confirmedMs.get(member) ?? sentMs)',
    to: 'this.parts.clock.monotonicMs()',
  },
  {
    ...identity,
    name: 'new voters lack an acknowledged revocation',
    from: 'await this.parts.store.fetch(member);',
    to: '',
  },
  {
    ...identity,
    name: 'a member that missed a change of voters keeps its lease',
    from: 'const { newestHeard = own } = this;',
    to: 'const newestHeard = own;',
  },
];
