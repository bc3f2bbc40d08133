/** Four members race for one row, in many short rounds (DESIGN.md). */
import { type Random, seededRandom, VirtualClock } from '#common';
import { drive } from '../simulation/drive.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { Trace } from '../simulation/trace.ts';
import { anyOf } from '../simulation/workers.ts';
import { Member, type Mesh } from './member.ts';
import { changeRing, firstPlacement, moveRow } from './operator.ts';
import { loadPreviousRelease, type Release, workingTree } from './release.ts';
import { RowClients } from './row-clients.ts';

const roundsPerDay = 1000;
const clientsOfMembers = [0, 0, 1, 1, 2, 2, 3];
const requestsPerClient = 4;

/** Only `rough` loses calls to devices, and may take two members away at once. */
const weathers = ['calm', 'kills', 'rough'] as const;

export const simulateOwners = (options: SimulationOptions): Promise<SimulationReport> =>
  simulate(options, [workingTree]);

export const simulateMixedOwners = async (options: SimulationOptions): Promise<SimulationReport> =>
  await simulate(options, [workingTree, workingTree, await loadPreviousRelease()]);

async function simulate(
  options: SimulationOptions,
  releases: readonly Release[],
): Promise<SimulationReport> {
  const random = seededRandom(options.seed);
  const trace = new Trace(new VirtualClock(), options);
  const totals = { operations: 0, messages: 0, faults: 0 };
  for (let at = 0; at < options.days * roundsPerDay && trace.violations.length === 0; at++) {
    const round = new Round(seededRandom(random.below(2 ** 32)), releases, trace);
    await drive(round.time, { failure: undefined }, round.run());
    totals.operations += round.clients.operations;
    totals.messages += round.messages;
    totals.faults += round.faults;
  }
  return { ...trace.finish(), ...totals, days: options.days };
}

class Round implements Mesh {
  readonly time = new VirtualClock();
  readonly random: Random;
  readonly members: Member[] = [];
  readonly clients = new RowClients(this);
  readonly loss: Mesh['loss'];
  ring = { epoch: 1, placement: firstPlacement };
  leastEpoch = 1;
  messages = 0;
  faults = 0;
  private readonly weather: (typeof weathers)[number];
  private readonly trace: Trace;
  private isOver = false;

  constructor(random: Random, releases: readonly Release[], trace: Trace) {
    this.random = random;
    this.trace = trace;
    this.weather = anyOf(weathers, random);
    const devices = this.weather === 'rough' ? anyOf([0.02, 0.1], random) : 0;
    this.loss = { hops: anyOf([0, 0.2], random), devices };
    for (const id of [0, 1, 2, 3]) {
      const member = new Member(this, id, anyOf(releases, random));
      if (random.below(4) === 0) member.distrusted.add(0);
      this.members.push(member);
    }
  }

  async run(): Promise<void> {
    const { clients, members, trace } = this;
    const steps = anyOf([[], [], [changeRing], [moveRow], [changeRing, moveRow]], this.random);
    const older = members.flatMap(({ id, release }) => (release === workingTree ? [] : `m${id}`));
    trace.note(`a ${this.weather} round with [${steps.map(({ name }) => name)}], older [${older}]`);
    const operate = async () => {
      await this.time.sleep(this.random.unit() * 30);
      for (const step of steps) await step(this, clients);
    };
    await Promise.all([operate(), ...clientsOfMembers.map((id, at) => this.client(id, at))]);
    this.isOver = true;
    const failures = [...clients.failures];
    // Lets what is on its way take effect, and the members return.
    await this.time.sleep(2000);
    while (!(await clients.get(anyOf(members, this.random)))) await this.time.sleep(500);
    for (const violation of clients.violations()) trace.report(violation);
    const isCurrent = members.every(({ release }) => release === workingTree);
    if (this.weather === 'calm' && isCurrent && steps.length === 0)
      for (const failure of failures) trace.report(`with all devices up, ${failure}`);
  }

  onSend(from: Member, what: string): void {
    const { random, time, members, weather } = this;
    this.messages += 1;
    this.trace.note(`${time.monotonicMs().toFixed(2)} m${from.id} ${what}`);
    if (weather === 'calm' || this.isOver || random.below(60) > 0) return;
    if (weather === 'kills' && !members.every(({ isAlive }) => isAlive)) return;
    this.faults += 1;
    const { clock } = from.life;
    const isKill = random.below(3) > 0;
    this.trace.note(`m${from.id} ${isKill ? 'is killed' : 'stands still'}`);
    if (isKill) from.kill();
    else clock.stall();
    time.after(random.unit() * 150, () => (isKill ? from.start() : clock.wake()));
  }

  private async client(id: number, at: number): Promise<void> {
    const member = this.members[id];
    const restMsMax = anyOf([2, 40], this.random);
    for (let nth = 0; member !== undefined && nth < requestsPerClient; nth++) {
      do await this.time.sleep(this.random.unit() * restMsMax);
      while (!member.isAlive);
      await this.clients.any(member, `${'abcdefg'[at]}${nth}`);
    }
  }
}
