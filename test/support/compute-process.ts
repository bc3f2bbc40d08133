/** A compute host in a separate process, joined to a test cloud. */

import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { launcher, root, type TestCloud } from './cloud.ts';

export class ComputeProcess {
  readonly name: string;
  private readonly cloud: TestCloud;
  private child: ChildProcess | undefined;

  private constructor(cloud: TestCloud, name: string) {
    this.cloud = cloud;
    this.name = name;
  }

  static async start(cloud: TestCloud, name: string): Promise<ComputeProcess> {
    await cloud.pileus(['host', 'add', name]);
    const host = new ComputeProcess(cloud, name);
    await host.restart();
    return host;
  }

  get data(): string {
    return join(this.cloud.data, 'hosts', this.name, 'data');
  }

  get pid(): number {
    return Number(fs.readFileSync(join(this.data, 'run', 'pid'), 'utf8').split(' ')[0]);
  }

  /** Starts the host, and waits until it is connected to the controller. */
  async restart(): Promise<void> {
    const config = join(this.cloud.data, 'hosts', this.name, 'compute.yaml');
    const child = spawn(launcher, ['run', 'compute', '--config', config], {
      cwd: root,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    this.child = child;
    await new Promise((resolve, reject) => {
      child.stdout?.once('data', resolve);
      child.once('exit', (code) => reject(new Error(`the compute host ended with ${code}`)));
    });
    await this.untilJoined(true);
  }

  private async untilJoined(expected: boolean): Promise<void> {
    await until(
      () => call(dataFolder(this.cloud.data), 'host-list'),
      (hosts) => hosts.some(({ name, joined }) => name === this.name && joined) === expected,
    );
  }

  /** Also waits until the controller has detected the loss. */
  async killNine(): Promise<void> {
    process.kill(this.pid, 'SIGKILL');
    await this.ended();
    await this.untilJoined(false);
  }

  async stop(): Promise<void> {
    if (this.child?.exitCode === null && this.child.signalCode === null)
      process.kill(this.pid, 'SIGTERM');
    await this.ended();
  }

  private ended(): Promise<unknown> {
    const { child } = this;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null)
      return Promise.resolve();
    return new Promise((resolve) => child.once('exit', resolve));
  }
}
