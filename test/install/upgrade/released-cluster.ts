/** Three storage nodes and a controller in network namespaces, created by a release. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { fetch } from '#common/testing/http';
import {
  dataOf,
  getMachineByName,
  readCluster,
  startMachine,
  stopMachine,
} from '../../../cli/testbed/test-cluster.ts';
import {
  type CloudInfo,
  launcher,
  openSwiftSession,
  run,
  runOk,
  type SwiftSession,
  scratchFolder,
} from '../../support/cloud.ts';
import {
  dataFormats,
  type Release,
  type ReleasedProgram,
  releasedProgram,
  runsRelease,
} from './released.ts';

export const patience = { timeoutMs: 800_000 };
export const smallCloud = `
image: { guest: false }
identity: { passwordCostLog2: 10 }
network: { backend: none }
compute: { hypervisor: fake }
`;

export class ReleasedCluster {
  readonly program: ReleasedProgram;
  readonly scratch = scratchFolder('upgrade');
  readonly folder = join(this.scratch, 'cluster');

  private constructor(program: ReleasedProgram) {
    this.program = program;
  }

  static async start(release: Release): Promise<ReleasedCluster> {
    const cluster = new ReleasedCluster(await releasedProgram(release));
    const file = join(cluster.scratch, 'settings.yaml');
    fs.writeFileSync(file, smallCloud);
    const size = ['--zones', '3', '--nodes', '1', '--part-power', '6', '--settings', file];
    const command = dataFormats[release] < 7 ? 'cluster' : 'testbed';
    await cluster.program.json([command, 'up', cluster.folder, ...size], patience);
    return cluster;
  }

  /** For each machine, the controller last. */
  runsRelease(): boolean[] {
    const { machines } = readCluster(this.folder);
    return machines.map((machine) => runsRelease(dataOf(this.folder, machine)));
  }

  async stop(...names: string[]): Promise<void> {
    for (const name of names) await stopMachine(this.folder, getMachineByName(this.folder, name));
  }

  async start(program: 'release' | 'working tree', ...names: string[]): Promise<void> {
    const how = { program: program === 'release' ? this.program.command : [launcher] };
    for (const name of names)
      await startMachine(this.folder, getMachineByName(this.folder, name), how);
  }

  /** Runs a command on the controller, with the controller's program, whatever its exit code. */
  async command<Result>(...args: string[]): Promise<Result> {
    const front = dataOf(this.folder, { name: 'front' });
    const words = [...args, '--json', '--data', front.root];
    const { stdout } = await (runsRelease(front) ? this.program.run(words) : run(launcher, words));
    return JSON.parse(stdout) as Result;
  }

  /** Logs in to Swift, and creates the container unless it exists. */
  async openContainer(name: string): Promise<SwiftSession> {
    const { url, token } = await openSwiftSession(await this.command<CloudInfo>('up'));
    const put = { method: 'PUT', headers: { 'x-auth-token': token } };
    expect((await fetch(`${url}/${name}`, put)).status).toBeOneOf([201, 202]);
    return { url, token };
  }

  async remove(): Promise<void> {
    await runOk(launcher, ['testbed', 'down', this.folder]);
    fs.rmSync(this.scratch, { recursive: true, force: true });
  }
}
