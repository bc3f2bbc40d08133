/** One simulated machine of a test: its commands, its disks and its faults. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { call } from '#server/operator/client';
import {
  createDiskImage,
  type DiskImage,
  kernelNameOf,
  mountDisk,
  unmountDisk,
} from '../../../cli/testbed/disks.ts';
import { dropPackets } from '../../../cli/testbed/packet-faults.ts';
import {
  type MachinePlan,
  SimulatedMachine,
  unlessProcessExited,
} from '../../../cli/testbed/simulated-machine.ts';
import {
  type CloudInfo,
  launcher,
  type RunOptions,
  type RunResult,
  run,
  runOk,
  testWorkers,
} from '../cloud.ts';

export interface TestMachinePlan extends MachinePlan {
  readonly region: number;
  readonly disks: number;
  readonly diskMib: number | undefined;
}

/** `inbound`: it sends, but receives nothing. */
export type Cut = 'both' | 'inbound' | 'outbound';

export class TestMachine extends SimulatedMachine {
  declare address: string;
  readonly region: number;
  /** The data folder, on its system disk. */
  readonly data: string;
  readonly disks: DiskImage[];
  /** The launcher that `pileus` runs; another checkout's stands for another release. */
  program = launcher;
  private readonly folder: string;
  private readonly diskMib: number | undefined;

  constructor(plan: TestMachinePlan) {
    super({ ...plan, endsWithThisProcess: true });
    this.folder = plan.folder;
    this.region = plan.region;
    this.diskMib = plan.diskMib;
    this.data = join(plan.folder, plan.name, 'data');
    this.disks = Array.from({ length: plan.disks }, (_, at) => this.diskAt(`-${at + 1}`));
    this.wipe();
  }

  private get allDisks(): DiskImage[] {
    return [this.diskAt(''), ...this.disks];
  }

  private diskAt(suffix: string): DiskImage {
    const mountPoint = join(this.folder, this.name + suffix);
    return { file: `${mountPoint}.disk`, mountPoint };
  }

  /** Mounts a further empty file system. The machines must have been started with `diskMib`. */
  plugDisk(mebibytes: number): DiskImage {
    const disk = this.diskAt(`-${this.disks.length + 1}`);
    createDiskImage(disk, mebibytes);
    mountDisk(disk);
    this.disks.push(disk);
    return disk;
  }

  get deviceOptions(): string[] {
    return this.disks.flatMap(({ mountPoint }) => ['--device', mountPoint]);
  }

  /** Never fails for the exit code. */
  run(command: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    return run('nsenter', [...this.enter, ...command], options);
  }

  sh(script: string, options: RunOptions = {}): Promise<string> {
    return runOk('nsenter', [...this.enter, 'bash', '-eo', 'pipefail', '-c', script], options);
  }

  pileus(args: readonly string[], options: RunOptions = {}): Promise<string> {
    return runOk('nsenter', [...this.enter, this.program, ...args, '--data', this.data], options);
  }

  /** Unless `settings` has `cloud.workers`, there are `testWorkers` on any number of cores. */
  writeSettings(settings: object): void {
    const workers = { httpWorkers: testWorkers - 1, httpWorkersMin: testWorkers - 1 };
    const proxy = { ...workers, ...Reflect.get(settings, 'proxy') };
    fs.mkdirSync(this.data, { recursive: true });
    fs.writeFileSync(join(this.data, 'settings.yaml'), stringify({ ...settings, proxy }));
  }

  /** By the control socket, which is cheaper than the command. */
  status(): Promise<CloudStatus> {
    return call(dataFolder(this.data), 'status');
  }

  async info(): Promise<CloudInfo> {
    return (await call(dataFolder(this.data), 'info')) as CloudInfo;
  }

  override async powerOn(): Promise<void> {
    if (this.diskMib !== undefined) for (const disk of this.allDisks) mountDisk(disk);
    await super.powerOn();
  }

  /** Disks that are file systems of their own lose what was not synced. */
  override async powerOff(): Promise<void> {
    const mounted = this.diskMib !== undefined && this.isOn ? this.allDisks : [];
    await super.powerOff();
    for (const disk of mounted) makeReadOnly(disk);
    for (const disk of mounted) await unmountDisk(disk);
  }

  /** Power returns, and the service manager starts Pileus. */
  async boot(): Promise<void> {
    await this.powerOn();
    await this.pileus(['up']);
  }

  /** Replaces disks with empty ones while the machine is off. The default is all disks. */
  wipe(disks: readonly DiskImage[] = this.allDisks): void {
    for (const disk of disks) {
      fs.rmSync(disk.mountPoint, { recursive: true, force: true });
      fs.mkdirSync(disk.mountPoint);
      if (this.diskMib !== undefined) createDiskImage(disk, this.diskMib);
    }
  }

  /** Replaces its address. It then has no default route. */
  async setAddress(address: string): Promise<void> {
    await this.sh(`ip -4 address flush dev eth0; ip address add ${address}/24 dev eth0`);
    this.address = address;
  }

  freeze(): void {
    this.signal('SIGSTOP');
  }

  thaw(): void {
    this.signal('SIGCONT');
  }

  /** Drops its IP packets, or those of some peers. ARP passes, as with a bad firewall rule. */
  async cut(direction: Cut = 'both', peers: readonly TestMachine[] = []): Promise<void> {
    const them = peers.length === 0 ? 'all' : peers.map(({ address }) => address);
    await dropPackets(this, {
      from: direction === 'outbound' ? [] : them,
      to: direction === 'inbound' ? [] : them,
    });
  }

  heal(): Promise<void> {
    return dropPackets(this, {});
  }

  /** Resident and proportional memory, and processor time, of each process. */
  usage() {
    return this.processes().map((pid) => {
      const read = (file: string) =>
        unlessProcessExited(() => fs.readFileSync(`/proc/${pid}/${file}`, 'utf8')) ?? '';
      const [memory, stat] = [read('smaps_rollup'), read('stat')];
      const megabytes = (field: string) =>
        Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(memory)?.[1] ?? 0) / 1024;
      const ticks = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16);
      const cpuMs = 10 * ticks.reduce((sum, one) => sum + Number(one), 0);
      const name = read('comm').trim();
      return { pid, name, rssMb: megabytes('Rss'), pssMb: megabytes('Pss'), cpuMs };
    });
  }
}

/** An error aborts ext4's journal, and nothing more reaches the disk. */
export function makeReadOnly(disk: DiskImage): void {
  fs.writeFileSync(`/sys/fs/ext4/${kernelNameOf(disk)}/trigger_fs_error`, '1');
}
