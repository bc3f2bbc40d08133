/** One or two faults that last, in a healthy cluster which must cope without an operator. */
import { pollUntil } from '#common';
import { areLinked, findLeader, stateIn } from '#membership/members/liveness/verdict';
import type { SimCluster } from './cluster.ts';
import type { FailoverRoles } from './failover-roles.ts';
import type { SimMember } from './sim-member.ts';

const linkFaults = ['broken-link', 'one-way-link', 'delayed-link'] as const;
const kinds = [...linkFaults, 'broken-link', 'crash', 'freeze', 'isolate', 'unfit'] as const;
type Kind = (typeof kinds)[number];

const limitMs = { calm: 30_000, address: 4_500, addressAfterTwo: 9_000, controller: 25_000 };
const delayMs = 130_000;
/** Longer than any wait before a takeover of a controller that is gone or idle. */
const watchMs = 12_000;

export class LastingFaults {
  private readonly cluster: SimCluster;
  private readonly roles: FailoverRoles;
  private readonly members: readonly SimMember[];
  private readonly stopped = new Set<SimMember>();
  private readonly unfit = new Set<SimMember>();

  constructor(cluster: SimCluster, roles: FailoverRoles) {
    this.cluster = cluster;
    this.roles = roles;
    this.members = [...cluster.processes.values()].filter(({ name }) =>
      cluster.checks.isMember(name),
    );
  }

  /** `chosen` faults hit the controller. The caller heals the network, and restarts machines. */
  async run(chosen?: readonly Kind[]): Promise<void> {
    const { scene, checks } = this.cluster;
    await this.expect(limitMs.calm, () => this.findWrongVerdict() ?? this.findNoHolder());
    // Votes that were promised during the earlier faults expire.
    await scene.clock.sleep(4_000);
    // A request of the operator has taken effect late.
    if (checks.findUnsettled() !== undefined) return;
    const [term, holders] = [checks.term, this.roles.holders().join()];
    const faults = chosen ?? Array.from({ length: scene.pick([1, 2]) }, () => scene.pick(kinds));
    for (const kind of faults) this.inject(kind, chosen && this.cluster.findController());
    if (this.connected().some((member) => !this.unfit.has(member))) {
      const addressMs = faults.length === 1 ? limitMs.address : limitMs.addressAfterTwo;
      await this.expect(addressMs, () => this.findNoHolder());
      await scene.clock.sleep(watchMs);
      await this.expect(
        limitMs.controller - watchMs,
        async () => this.findWrongVerdict() ?? this.findNoHolder() ?? this.findNoController(),
      );
    }
    if (faults.length === 1 && linkFaults.some((kind) => faults.includes(kind))) {
      scene.check(checks.term === term, 'one broken link has deposed the controller');
      scene.check(this.roles.holders().join() === holders, 'one broken link has moved the address');
    }
    if (faults.includes('delayed-link')) await scene.clock.sleep(delayMs);
    this.unfit.clear();
    for (const { clock } of this.stopped) clock.wake();
  }

  /** The controller and the holder of the address are hit more often than the others. */
  private inject(kind: Kind, victim: SimMember | undefined): void {
    const { scene, network } = this.cluster;
    const running = this.members.filter((member) => !this.stopped.has(member));
    const important = running.filter(
      ({ name, core }) => core.record.isLeading || this.roles.holders().includes(name),
    );
    const member = victim ?? scene.pick([...running, ...important, ...important]);
    const others = running.filter((other) => other !== member).map(({ name }) => name);
    const [{ name }, other] = [member, scene.pick(others)];
    scene.fault(`lasting ${kind} ${name}${kind.endsWith('link') ? ` to ${other}` : ''}`);
    if (kind === 'crash' || kind === 'freeze') this.stopped.add(member);
    if (kind === 'crash') this.cluster.crash(member);
    else if (kind === 'freeze') member.clock.stall();
    else if (kind === 'unfit') {
      this.unfit.add(member);
      member.core.healthChecks.push(() => (this.unfit.has(member) ? 'it is unfit' : undefined));
    } else if (kind === 'one-way-link')
      network.cuts.add(scene.pick([`${name} ${other}`, `${other} ${name}`]));
    else
      for (const to of kind === 'isolate' ? others : [other])
        network.cuts.add(`${name} ${to}`).add(`${to} ${name}`);
    if (kind === 'delayed-link') network.isLossless = true;
  }

  private isLinked(one: SimMember, other: SimMember): boolean {
    const { network } = this.cluster;
    if (this.stopped.has(one) || this.stopped.has(other)) return false;
    return !network.isCut(one.name, other.name) && !network.isCut(other.name, one.name);
  }

  private connected(): SimMember[] {
    const { members } = this;
    return members.filter(
      (one) => 2 * members.filter((other) => this.isLinked(one, other)).length > members.length,
    );
  }

  /** A member that lacks two others is unfit if another has more links (`liveness/reach.ts`). */
  private isFit(member: SimMember): boolean {
    if (this.unfit.has(member)) return false;
    const missedBy = (one: SimMember) => this.members.filter((other) => !this.isLinked(one, other));
    const missed = missedBy(member);
    if (new Set([...missed, ...this.unfit]).size < 2) return true;
    return this.connected().every(
      (other) => this.unfit.has(other) || missedBy(other).length >= missed.length,
    );
  }

  private findNoHolder(): string | undefined {
    const holders = this.roles.holders();
    const fit = this.connected().filter((member) => this.isFit(member));
    return fit.some(({ name }) => holders.includes(name))
      ? undefined
      : 'no fit member holds the address';
  }

  /** Every connected member knows the others that are connected, and the links between them. */
  private findWrongVerdict(): string | undefined {
    const connected = this.connected();
    for (const { name: judge, core } of connected) {
      const verdict = core.mesh.verdict();
      for (const member of this.members) {
        const state = stateIn(verdict, member.name);
        const expected = this.isFit(member) ? ['fit'] : ['unfit'];
        if (!(connected.includes(member) ? expected : ['down', 'cut-off']).includes(state))
          return `${judge} takes ${member.name} to be ${state}`;
      }
      for (const one of connected)
        for (const other of connected)
          if (areLinked(verdict, one.name, other.name) !== this.isLinked(one, other))
            return `${judge} is wrong about the link from ${one.name} to ${other.name}`;
    }
    return undefined;
  }

  private async findNoController(): Promise<string | undefined> {
    for (const { name, core, role } of this.connected()) {
      if (findLeader(core.mesh.verdict())?.state !== 'fit') return `${name} sees no fit controller`;
      if (core.isServing() && !(await role.client.isUp()))
        return `${name} serves, and does not reach the controller`;
    }
    return undefined;
  }

  private async expect(
    withinMs: number,
    findProblem: () => Promise<string | undefined> | string | undefined,
  ): Promise<void> {
    const { scene } = this.cluster;
    let problem: string | undefined;
    await pollUntil({ clock: scene.clock, everyMs: 250, limitMs: withinMs }, async () => {
      problem = await findProblem();
      return problem === undefined;
    });
    scene.check(problem === undefined, `under lasting faults, ${problem}`);
  }
}
