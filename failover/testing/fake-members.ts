/** Members in one process and on one virtual clock. Their calls to each other are direct. */

import {
  createMetrics,
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { stateSettings } from '#core/state/settings';
import { decideVerdict } from '#membership/members/liveness/verdict';
import type { Member, Peers } from '#membership/members/member';
import type { FailoverContext, FailoverMember } from '../election/failover-member.ts';

const unused = (): never => {
  throw new Failure('bug', 'not-simulated', 'The fake members have no streams or subscriptions');
};

/** A member's name is also its ID and its host. */
export const fakeMember = (name: string, zone = 0): Member => ({
  name,
  id: name,
  processName: name,
  host: name,
  portBase: 7000,
  zone,
  region: 1,
});

export class FakeMembers {
  readonly clock = new VirtualClock();
  readonly list: Member[];
  readonly down = new Set<string>();
  readonly context: FailoverContext = {
    settings: { state: defaultsOf(stateSettings), control: { failover: false } },
    clock: this.clock,
    random: seededRandom(1),
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  };
  private readonly values = new Map<string, unknown>();
  readonly shared: FailoverMember['shared'] = {
    get: (key) => this.values.get(key),
    set: async (key, value) => void this.values.set(key, value),
    follow: unused,
  };
  private readonly services = new Map<string, object>();

  constructor(names: readonly string[]) {
    this.list = names.map(fakeMember);
  }

  peersOf(name: string): Peers {
    return {
      self: fakeMember(name),
      list: () => this.list,
      isReachable: (other) => !this.down.has(other),
      verdict: () => {
        const voters = this.list.map((member) => member.name);
        const misses = [...this.down];
        const running = voters.filter((one) => !this.down.has(one));
        return decideVerdict({
          members: voters.map((one) => ({ name: one, state: 'active' })),
          electorate: { term: 1, serial: 1, voters, formerVoters: voters },
          reports: new Map(running.map((one) => [one, { name: one, misses, isLeading: false }])),
        });
      },
      offer: (service, calls) => void this.services.set(`${name} ${service}`, calls),
      of: <Calls>(other: string, service: string) =>
        this.services.get(`${other} ${service}`) as Calls,
      follow: unused,
      accept: unused,
      connect: unused,
    };
  }

  async settle<T>(work: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => {
      isSettled = true;
    });
    do await this.clock.advance(0);
    while (!isSettled && this.clock.step());
    return work;
  }
}
