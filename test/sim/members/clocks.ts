/** The machines' system clocks, their faults, and the checks of the members' time. */
import type { SimulationRun } from '../failover/scene.ts';
import type { Checks } from './checks.ts';
import { clockSettings, KeptClock, SimMachine } from './kept-clock.ts';
import type { SimMember } from './sim-member.ts';

/** What the clocks use of the simulated cluster. */
interface ClockedCluster {
  readonly scene: SimulationRun;
  readonly checks: Checks;
  readonly processes: ReadonlyMap<string, SimMember>;
  crash(member: SimMember): void;
}

const toleranceUs = clockSettings.clockSkewMaxMs * 1000;
const dayUs = 86_400_000_000;
/** Pauses and delays from the time of faults may still last. */
const noticeMsMax = 30_000;

export class SimClocks {
  private readonly cluster: ClockedCluster;
  private readonly machines = new Map<string, SimMachine>();
  private wrongDates = 0;

  constructor(cluster: ClockedCluster) {
    this.cluster = cluster;
  }

  open(name: string): KeptClock {
    return new KeptClock(this.cluster.scene.clock, this.machineOf(name));
  }

  /** One clock jumps, all jump together, or a machine boots with a wrong date. */
  injectFault(): void {
    const { scene, processes } = this.cluster;
    if (processes.size === 0) return;
    const member = scene.pick([...processes.values()]);
    const kind = scene.pick(['clock-jump', 'clock-jump', 'common-clock-jump', 'wrong-date']);
    const skewUs = this.wrongSkewUs();
    scene.fault(`${kind} ${member.name} by ${Math.round(skewUs / dayUs)} days`);
    if (kind === 'wrong-date') {
      this.cluster.crash(member);
      this.machineOf(member.name).reboot();
    }
    // Machines that have no time of this boot to compare with would be a wrong majority.
    for (const [name, machine] of this.machines) {
      const { record, bootId } = machine;
      if (record?.isExact === true && record.bootId === bootId && kind === 'common-clock-jump')
        machine.skewUs = skewUs;
      else if (name === member.name && kind !== 'common-clock-jump' && record !== undefined)
        machine.skewUs = skewUs;
    }
  }

  correct(): void {
    for (const machine of this.machines.values()) machine.skewUs = 0;
  }

  /** Holds between any two events. */
  check(): void {
    const { scene, processes } = this.cluster;
    const trueUs = scene.clock.nowUs();
    for (const { name, clock } of processes.values()) {
      if (clock.earliestUs() > trueUs + toleranceUs)
        scene.violations.add(`${name} takes a future time to have passed`);
      if (clock.isConfirmed() && Math.abs(clock.nowUs() - trueUs) > toleranceUs)
        scene.violations.add(`${name} has confirmed a wrong time`);
    }
  }

  /** In a healthy cluster, a member with a wrong clock is named, does not serve, and recovers. */
  async checkOneWrongClock(): Promise<void> {
    const { scene, processes, checks } = this.cluster;
    const members = [...processes.values()].filter(({ name }) => checks.isMember(name));
    const { name, core, clocks } = scene.pick(members);
    const isNamed = () => clocks.problems().outages?.join().includes(`clock of ${name}`) === true;
    this.machineOf(name).skewUs = this.wrongSkewUs();
    const isOut = await core.waitUntil(() => isNamed() && !core.isServing(), noticeMsMax);
    scene.check(isOut, `${name} has a wrong clock, and serves or is not named`);
    this.correct();
    const isBack = await core.waitUntil(() => !isNamed() && core.isServing(), noticeMsMax);
    scene.check(isBack, `${name} does not recover after its clock was corrected`);
  }

  /** No two faults give the same date. */
  private wrongSkewUs(): number {
    const days = 2 + this.wrongDates++;
    return this.cluster.scene.pick([days, -days]) * dayUs;
  }

  private machineOf(name: string): SimMachine {
    const machine = this.machines.get(name) ?? new SimMachine(this.cluster.scene.clock);
    this.machines.set(name, machine);
    return machine;
  }
}
