/** Types commands on the machines, and does what `status` advises. It prints a transcript. */
import { dirname } from 'node:path';
import { expect } from 'vitest';
import type { AdviceId } from '#membership/advice/advice';
import { printedStatus, statusWith } from '../../support/machines/machine-shell.ts';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import type { TestMachines } from '../../support/machines/test-machines.ts';
import { type FollowOptions, followAdvice, printedCommands } from '../../support/printed-advice.ts';
import { patience } from '../../support/upgrade/previous-cluster.ts';
import { say, untilHealthy } from '../failover/cluster-state.ts';

/** Of which the default reserve takes 512 MiB. */
export const diskMib = 680;

export class Operator {
  /** The members that run. Commands without a machine go to the first. */
  members: TestMachine[] = [];
  private readonly machines: TestMachines;

  constructor(machines: TestMachines) {
    this.machines = machines;
  }

  get desk(): TestMachine {
    const [first] = this.members;
    if (first === undefined) throw new Error('No member runs');
    return first;
  }

  async type(args: readonly string[], at = this.desk, input = ''): Promise<string> {
    say(`${at.name}$ pileus ${args.join(' ')}`);
    const printed = await at.pileus(args, { ...patience, input });
    say(printed);
    return printed;
  }

  /** Runs a recipe's commands in the clone. */
  async runScript(script: string, at = this.desk): Promise<string> {
    say(`${at.name}$ ${script}`);
    const options = { ...patience, env: { PILEUS_DATA: at.data } };
    const printed = await at.sh(`cd ${dirname(at.program)}\n${script}`, options);
    say(printed);
    return printed;
  }

  /** With `text`, waits until `status` has that. */
  async status(text?: string): Promise<string> {
    const { desk } = this;
    const printed = await (text === undefined ? printedStatus(desk) : statusWith(desk, text));
    say(`${desk.name}$ pileus status\n${printed}`);
    return printed;
  }

  follow(id: AdviceId, status: string, options?: FollowOptions): Promise<string> {
    return followAdvice(id, status, (args, name) => this.type(args, this.named(name)), options);
  }

  /** For advice that asks for an empty disk: plugs one into the machine that it names. */
  followWithDisk(id: 'add-disk' | 'replace-disk', status: string): Promise<string> {
    const [command] = printedCommands(id, status);
    const { mountPoint } = this.named(command?.machine).plugDisk(diskMib);
    return this.follow(id, status, { values: { MOUNT_POINT: mountPoint } });
  }

  /** Gives each machine two disks, and joins it with the command in `invitation`. */
  async join(names: readonly string[], invitation: string): Promise<void> {
    for (const machine of names.map((name) => this.machines.get(name))) {
      while (machine.disks.length < 2) machine.plugDisk(diskMib);
      say(`${machine.name}$ pileus join`);
      await this.machines.join(machine, invitation);
      this.members.push(machine);
    }
  }

  /** Waits as the runbooks say: until `status` says `healthy`. */
  async untilDone(): Promise<string> {
    await untilHealthy(this.members);
    const status = await this.status();
    expect(status).toMatch(/^healthy/);
    return status;
  }

  private named(name: string | undefined): TestMachine {
    return name === undefined ? this.desk : this.machines.get(name);
  }
}
