/** Controls the machines of `pileus testbed up`, with a separate disk for each device. */

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import { findRunningPid } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import { createDiskImage, type DiskImage, unmountDisk } from '../../../../cli/testbed/disks.ts';
import {
  dataOf,
  disksOf,
  type Machine,
  readCluster,
  startMachine,
} from '../../../../cli/testbed/test-cluster.ts';
import { type CloudInfo, launcher, runOk, scratchFolder } from '../../../support/cloud.ts';
import { makeSecondApiNode } from './second-api-node.ts';

export interface StormMachine extends Machine {
  readonly disk: DiskImage;
}

/** Enough for a busy host. */
const startMsMax = 580_000;

export class StormMachines {
  readonly folder: string;
  /** The controller. */
  readonly front: Machine;
  readonly fronts: readonly Machine[];
  readonly storage: readonly StormMachine[];
  private readonly diskMib: number;

  private constructor(folder: string, second: Machine, diskMib: number) {
    this.diskMib = diskMib;
    this.folder = folder;
    const { machines } = readCluster(folder);
    this.front = machines.find(({ name }) => name === 'front') as Machine;
    this.fronts = [this.front, second];
    this.storage = machines.flatMap((machine) => {
      const [disk] = disksOf(folder, machine);
      return disk === undefined ? [] : [{ ...machine, disk }];
    });
  }

  /** Two API nodes share the state that the settings name. */
  static async start(name: string, settings: string, diskMib: number): Promise<StormMachines> {
    const scratch = scratchFolder(name);
    const file = join(scratch, 'settings.yaml');
    fs.writeFileSync(file, settings);
    const folder = join(scratch, 'cluster');
    const shape = ['--zones', '3', '--nodes', '2', '--part-power', '6'];
    const how = [...shape, '--disk-mib', String(diskMib), '--settings', file];
    await runOk(launcher, ['testbed', 'up', folder, ...how], { timeoutMs: startMsMax });
    const machines = new StormMachines(folder, await makeSecondApiNode(folder), diskMib);
    for (const front of machines.fronts) await machines.start(front);
    return machines;
  }

  infos(): Promise<CloudInfo[]> {
    const infoOf = (front: Machine) =>
      call(dataOf(this.folder, front), 'info') as Promise<CloudInfo>;
    return Promise.all(this.fronts.map(infoOf));
  }

  async status(): Promise<CloudStatus> {
    return (await call(dataOf(this.folder, this.front), 'status')) as CloudStatus;
  }

  /** Throws the last output of a machine whose process exited unexpectedly. */
  checkRunning(): void {
    for (const machine of [...this.storage, ...this.fronts]) {
      if (findRunningPid(dataOf(this.folder, machine)) !== undefined) continue;
      const output = fs.readFileSync(join(this.folder, `${machine.name}.log`), 'utf8');
      throw new Error(`${machine.name} has died:\n${output.slice(-4000)}`);
    }
  }

  signal(machine: Machine, signal: NodeJS.Signals): void {
    const pid = findRunningPid(dataOf(this.folder, machine));
    if (pid === undefined) throw new Error(`${machine.name} does not run`);
    process.kill(pid, signal);
  }

  async kill(machine: Machine): Promise<void> {
    this.signal(machine, 'SIGKILL');
    await until(() => findRunningPid(dataOf(this.folder, machine)) === undefined);
  }

  start(machine: Machine, env: Record<string, string> = {}): Promise<void> {
    return startMachine(this.folder, machine, { program: [launcher], env });
  }

  /** The machine must be down. */
  async replaceDisk({ disk }: StormMachine): Promise<void> {
    await unmountDisk(disk);
    createDiskImage(disk, this.diskMib);
  }

  async remove(): Promise<void> {
    for (const machine of [...this.storage, ...this.fronts])
      if (findRunningPid(dataOf(this.folder, machine)) !== undefined)
        this.signal(machine, 'SIGCONT');
    await runOk(launcher, ['testbed', 'down', this.folder]);
    fs.rmSync(join(this.folder, '..'), { recursive: true, force: true });
  }
}

export function runOn(machine: Machine, program: string, ...args: string[]): void {
  const all = ['netns', 'exec', machine.namespace, program, ...args];
  const { status, stderr } = spawnSync('ip', all, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`${program} on ${machine.name}: ${stderr}`);
}
