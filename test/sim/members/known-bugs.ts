/** Bugs in terms and in the identity lease that the simulation of members must find. */
import type { Bug } from '../known-bugs.ts';

const record = { only: 'members', file: 'membership/record/replicated-record.ts' } as const;
const identity = {
  only: 'members',
  file: 'membership/members/identity/identity-replica.ts',
} as const;

export const memberBugs: readonly Bug[] = [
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
