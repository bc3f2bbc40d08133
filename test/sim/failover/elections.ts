/**
 * Real `Candidate`s over a model of the lease in Patroni or an external database. A deposed member
 * is never notified.
 */
import { Failure, silentLogger } from '#common';
import {
  Candidate,
  type CandidateParts,
  type Election,
  leaseMs,
} from '#failover/election/candidate';
import type { SimulationRun } from './scene.ts';

interface Elector {
  readonly name: string;
  isLeading: boolean;
  link: 'good' | 'slow' | 'cut' | 'deaf';
  /** Its control plane cannot start. */
  isBroken: boolean;
}

export async function runElections(scene: SimulationRun): Promise<void> {
  const { clock, random } = scene;
  const lease = { holder: '', untilMs: 0, term: 0 };
  const members = ['m1', 'm2', 'm3'].map(
    (name): Elector => ({ name, isLeading: false, link: 'good', isBroken: false }),
  );
  const grant = (holder: string) =>
    Object.assign(lease, { holder, untilMs: clock.monotonicMs() + leaseMs });
  const silence = () => new Failure('unreachable', 'state-away', 'no answer');
  const delay = (member: Elector) =>
    clock.sleep(random.unit() * (member.link === 'slow' ? 15_000 : 20));
  let isOver = false;

  async function remote<T>(member: Elector, work: () => T): Promise<T> {
    scene.messages++;
    await delay(member);
    if (member.link === 'cut') throw silence();
    const result = work();
    await delay(member);
    if (member.link === 'deaf') throw silence();
    return result;
  }

  const electionOf = (member: Elector): Election => ({
    campaign: () =>
      remote(member, () => {
        if (lease.holder !== member.name && lease.untilMs > clock.monotonicMs()) return 'lost';
        grant(member.name);
        return 'won';
      }),
    takeTerm: () =>
      remote(member, () => {
        if (lease.holder !== member.name) throw silence();
        return ++lease.term;
      }),
    hasSuccessor: () => true,
    handOver: () =>
      remote(member, () => {
        if (lease.holder === member.name)
          grant(scene.pick(members.filter((one) => one !== member)).name);
      }),
  });

  const leadershipOf = (member: Elector): CandidateParts['leadership'] => ({
    isLeading: () => member.isLeading,
    highestTerm: () => 0,
    controlPlane: () => ({
      isListening: member.isLeading && !member.isBroken,
      failedStarts: member.isBroken ? 3 : 0,
    }),
    lead: async (term) => {
      // The other members or the disk may stall while the election's link is good.
      await clock.sleep(random.unit() < 0.3 ? random.unit() * 18_000 : 50);
      await delay(member);
      scene.note(`${member.name} leads term ${term}`);
      member.isLeading = true;
    },
    resign: async () => {
      member.isLeading = false;
    },
  });

  async function live(member: Elector): Promise<void> {
    const candidate = new Candidate({
      election: electionOf(member),
      leadership: leadershipOf(member),
      clock,
      log: silentLogger,
    });
    for (; !isOver; await clock.sleep(1_000)) await scene.attempt(() => candidate.step());
  }

  async function watch(): Promise<void> {
    for (; !isOver; await clock.sleep(500))
      for (const { name, isLeading } of members)
        scene.check(
          !isLeading || lease.holder === name,
          `${name} leads while ${lease.holder} has the lease`,
        );
  }

  const running = Promise.all([watch(), ...members.map(live)]);
  for (; !scene.isOver; await clock.sleep(random.unit() * 30_000)) {
    const member = scene.pick(members);
    member.link = scene.pick(['good', 'good', 'slow', 'cut', 'deaf'] as const);
    member.isBroken = random.unit() < 0.2;
    scene.fault(`${member.name}: link ${member.link}, broken ${member.isBroken}`);
  }
  for (const member of members)
    Object.assign(member, { link: 'good', isBroken: member.name === lease.holder });
  await clock.sleep(180_000);
  scene.check(
    members.some(({ isLeading, isBroken }) => isLeading && !isBroken),
    'no working controller three minutes after the last fault',
  );
  isOver = true;
  await running;
}
