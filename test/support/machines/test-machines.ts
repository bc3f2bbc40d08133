/** Empty simulated machines `m1`, `m2` … on one network, which the test reaches without delay. */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { systemRandom } from '#common';
import { shareMounts, unshareMounts } from '../../../cli/testbed/disks.ts';
import {
  addressAt,
  bridgeOf,
  claimNetwork,
  ip,
  removeNamespaces,
  type SimulatedNetwork,
} from '../../../cli/testbed/namespaces.ts';
import {
  attachIsolated,
  linkEnd,
  makeRegions,
  regionBridge,
  removeRegions,
} from '../../../cli/testbed/region-links.ts';
import { launcher, logsFolder, runOk, scratchFolder } from '../cloud.ts';
import { TestMachine } from './test-machine.ts';

export interface MachinesOptions {
  readonly count?: number;
  /** Machines are assigned to the regions 1, 2 … round-robin. */
  readonly regions?: number;
  readonly roundTripMs?: number;
  /** Of each machine, besides its system disk. */
  readonly disks?: number;
  /** Makes each disk a file system of this size, instead of a folder. */
  readonly diskMib?: number;
}

const ethernetHeaderBytes = 14;

export class TestMachines {
  readonly folder: string;
  readonly all: readonly TestMachine[];
  /** A free address of their network. */
  readonly sharedAddress: string;
  /** Where the machines reach the test's own process. */
  readonly testAddress: string;
  private readonly network: SimulatedNetwork;
  private readonly regions: number;

  private constructor(name: string, options: MachinesOptions) {
    const { count = 3, regions = 1, roundTripMs = 100, disks = 2, diskMib } = options;
    const folder = scratchFolder(name);
    const network = claimNetwork(systemRandom.bytes(2).toString('hex'));
    // Nothing that the machines send leaves this one.
    fs.writeFileSync(`/proc/sys/net/ipv4/conf/${bridgeOf(network)}/forwarding`, '0');
    if (regions > 1) makeRegions(network, regions, roundTripMs);
    if (diskMib !== undefined) shareMounts(folder);
    this.folder = folder;
    this.network = network;
    this.regions = regions;
    this.sharedAddress = addressAt(network, 100);
    this.testAddress = addressAt(network, 1);
    this.all = Array.from({ length: count }, (_, at) => {
      const region = (at % regions) + 1;
      const bridge = regions > 1 ? regionBridge(network, region) : bridgeOf(network);
      const [name, lastOctet] = [`m${at + 1}`, 11 + at];
      return new TestMachine({
        name,
        folder,
        network,
        place: lastOctet,
        bridge,
        region,
        disks,
        diskMib,
      });
    });
  }

  static async start(name: string, options: MachinesOptions = {}): Promise<TestMachines> {
    // Otherwise the first machine would run unbundled, with more memory than the others.
    await runOk(launcher, ['--version'], { env: { PILEUS_BUNDLE: 'now' } });
    const machines = new TestMachines(name, options);
    for (const machine of machines.all) await machine.powerOn();
    return machines;
  }

  get(name: string): TestMachine {
    const machine = this.all.find((one) => one.name === name);
    if (machine === undefined) throw new Error(`There is no machine ${name}`);
    return machine;
  }

  /** Forms one cluster of all machines. `upOptions` are flags such as `--only storage`. */
  async formCluster(settings: object, upOptions: readonly string[] = []): Promise<void> {
    const first = this.get('m1');
    first.writeSettings(settings);
    const up = ['up', '--host', first.address, ...first.deviceOptions, ...upOptions];
    const printed = await first.pileus(up);
    for (const [at, machine] of this.all.slice(1).entries())
      await this.join(machine, at < 2 ? printed : await first.pileus(['invite']));
  }

  /** `invitation` is the output of `up` or `invite`. */
  async join(machine: TestMachine, invitation: string): Promise<void> {
    const token = / join (pileus-\S+)/.exec(invitation)?.[1];
    if (token === undefined) throw new Error(`No join command in: ${invitation}`);
    const region = this.regions > 1 ? ['--region', String(machine.region)] : [];
    // It returns when the machine has its share of the data.
    await machine.pileus(['join', token, ...machine.deviceOptions, ...region], {
      timeoutMs: 900_000,
    });
  }

  /** Cuts or restores the link between two regions. The test still reaches both. */
  setLink(from: number, to: number, state: 'up' | 'down'): void {
    const [one, other] = [Math.min(from, to), Math.max(from, to)];
    const end = linkEnd(this.network, one, other);
    if (state === 'up') attachIsolated(end, regionBridge(this.network, one));
    else ip('link', 'set', end, 'nomaster');
  }

  /** IP traffic from one region to another. Headers add 3.6 % to a full packet's payload. */
  sent(from: number, to: number): { packets: number; bytes: number } {
    const statistics = `/sys/class/net/${linkEnd(this.network, from, to)}/statistics`;
    const read = (name: string) => Number(fs.readFileSync(join(statistics, name), 'utf8'));
    const packets = read('tx_packets');
    return { packets, bytes: read('tx_bytes') - ethernetHeaderBytes * packets };
  }

  /** Copies all logs to a folder that outlives the machines, and returns it. */
  keepLogs(): string {
    const target = logsFolder();
    const exclude = (path: string) => path.endsWith('devices');
    for (const path of fs.globSync('*/data/**/*.log', { cwd: this.folder, exclude })) {
      fs.mkdirSync(dirname(join(target, path)), { recursive: true });
      fs.copyFileSync(join(this.folder, path), join(target, path));
    }
    return target;
  }

  async remove(): Promise<void> {
    for (const machine of this.all) await machine.powerOff();
    if (this.regions > 1) removeRegions(this.network, this.regions);
    removeNamespaces(this.network, []);
    await unshareMounts(this.folder);
    fs.rmSync(this.folder, { recursive: true, force: true });
  }
}
