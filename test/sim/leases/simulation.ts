/** The host lease simulation. No server may ever run on two machines. */
import { SimulationRun } from '../failover/scene.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { type Cloud, runController, unlessLost } from './controller.ts';
import { delayMsMax, Machine } from './machine.ts';

export async function simulateLeases(options: SimulationOptions): Promise<SimulationReport> {
  const run = new Simulation(options);
  await run.heal();
  while (!run.isOver) await run.episode();
  return run.report();
}

class Simulation extends SimulationRun implements Cloud {
  readonly rows: Cloud['rows'] = new Map();
  readonly machines: readonly Machine[];
  hosts = new Map<string, string>();
  term = 0;
  /** Set while nothing may be evacuated. */
  private calm: string | undefined;

  constructor(options: SimulationOptions) {
    super(options);
    this.machines = ['a', 'b', 'c'].map((name) => new Machine(name, this));
    for (let at = 0; at < 12; at++) {
      const machine = this.pick(this.machines);
      machine.guests.add(`server ${at}`);
      this.hosts.set(`server ${at}`, machine.name);
    }
  }

  checkGuests(): void {
    for (const server of this.hosts.keys())
      if (this.machines.filter((machine) => machine.runs(server)).length > 1)
        this.violations.add(`${server} runs on two machines`);
  }

  evacuated(server: string, from: string): void {
    this.note(`${server} is evacuated from ${from}`);
    this.operations++;
    if (this.calm !== undefined) this.violations.add(`an evacuation followed ${this.calm}`);
    this.checkGuests();
  }

  async episode(): Promise<void> {
    const kind = this.pick([
      'storm',
      'storm',
      'storm',
      'death',
      'plannedStop',
      'totalCut',
    ] as const);
    this.fault(kind);
    await this[kind]();
    await this.heal();
    this.calm = undefined;
  }

  private async storm(): Promise<void> {
    for (let step = 0; step < 60; step++) {
      const machine = this.pick(this.machines);
      const links = ['fine', 'fine', 'fine', 'slow', 'slow', 'cut', 'deaf'] as const;
      const fault = this.pick([...links, 'kill', 'stop', 'freeze', 'elect', 'elect'] as const);
      if (this.options.without?.includes(fault)) continue;
      this.fault(`${machine.name}: ${fault}`);
      if (machine.process === undefined) machine.start();
      else if (fault === 'kill') machine.kill();
      else if (fault === 'stop') await this.stop(machine);
      else if (fault === 'elect') void runController(machine, this);
      else if (fault !== 'freeze') machine.link = fault;
      else machine.frozenUntilMs = this.clock.monotonicMs() + this.random.below(60_000);
      await this.clock.advance(this.random.below(15_000));
    }
  }

  /** A new controller fences at once, because it has been observing. */
  private async death(): Promise<void> {
    const victim = this.pick(this.machines);
    victim.kill();
    await this.clock.advance(30_000);
    this.elect();
    await this.clock.advance(12_000);
    if (this.rows.get(victim.name)?.state !== 'fenced')
      this.violations.add('a dead machine was not fenced within 42 s');
  }

  private async plannedStop(): Promise<void> {
    this.calm = 'a planned stop';
    const machine = this.pick(this.machines);
    await this.stop(machine);
    this.elect();
    await this.clock.advance(90_000);
    this.expectRunning();
  }

  private async totalCut(): Promise<void> {
    this.calm = 'a total cut';
    for (const machine of this.machines) machine.link = 'cut';
    await this.clock.advance(this.random.below(150_000));
    for (const machine of this.machines) {
      machine.link = 'fine';
      await this.clock.advance(this.random.below(5_000));
    }
  }

  private async stop(machine: Machine): Promise<void> {
    void machine.process?.holder.release().catch(unlessLost);
    await this.clock.advance(5_000);
    machine.kill();
  }

  private elect(): void {
    void runController(this.pick(this.machines.filter(({ process }) => process)), this);
  }

  async heal(): Promise<void> {
    for (const machine of this.machines) {
      machine.link = 'fine';
      if (machine.process === undefined) machine.start();
    }
    this.elect();
    await this.clock.advance(2 * delayMsMax);
    this.expectRunning();
  }

  private expectRunning(): void {
    for (const [server, host] of this.hosts)
      if (!this.machines.some((machine) => machine.name === host && machine.runs(server)))
        this.violations.add(`${server} does not run on its host ${host}`);
  }
}
