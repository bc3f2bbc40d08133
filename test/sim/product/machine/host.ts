/** A simulated machine, with the supervisor that runs `pileus up --only storage` on it. */
import * as fs from 'node:fs';
import { MemoryKept, messageOf } from '#common';
import type { MachineTime } from '#common/system/machine-time';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { writeMemberFolder } from '#server/start/join-cluster';
import { openCloud, type RunningCloud } from '#server/start/open-cloud';
import { makeRoom } from '#server/start/start-check';
import type { HostPlan } from '../blueprint.ts';
import type { Environment } from '../environment.ts';
import { Drive } from './drive.ts';
import { FileSystem } from './file-system.ts';
import { Process } from './process.ts';

export const portBase = 8080;
/** `up` ends a process that has not closed by then. */
const closeMsMax = 30_000;

export class Host {
  readonly world: Environment;
  readonly name: string;
  readonly address: string;
  readonly cores: number;
  system: FileSystem;
  /** The data folder. It also exists on the real machine, where it holds SQLite's files. */
  readonly root: string;
  memory = new MemoryKept();
  bootId = '';
  /** How far the system clock is ahead. */
  skewUs = 0;
  process: Process | undefined;
  /** Undefined while the process starts. */
  cloud: RunningCloud | undefined;
  /** Why the last `up` failed. */
  refusal: string | undefined;
  /** It never returns. */
  isLost = false;
  private readonly plan: HostPlan;
  devices: string[] = [];
  private bootedMs = 0;
  /** Undefined unless a supervisor would restart the process. */
  private restarts: number | undefined;

  constructor(world: Environment, number: number, plan: HostPlan) {
    this.world = world;
    this.plan = plan;
    this.name = `m${number}`;
    this.address = `192.0.2.${number}`;
    this.cores = plan.cores;
    this.root = `${world.folder}/${this.name}`;
    this.system = new FileSystem(this.newDrive(plan.systemBytes), world.time);
    fs.mkdirSync(`${this.root}/state`, { recursive: true });
    this.system.makeFolder(this.root);
    for (const { bytes, devices } of plan.drives) {
      const mountPoint = this.mountNew(bytes);
      const paths = Array.from({ length: devices }, (_, at) => `${mountPoint}/${at}`);
      if (devices > 1) for (const path of paths) this.system.makeFolder(path);
      this.devices.push(...(devices > 1 ? paths : [mountPoint]));
    }
    this.boot();
  }

  get drives(): Drive[] {
    return [...this.system.mounts.values()];
  }

  get isOn(): boolean {
    return this.world.network.isOn(this.address);
  }

  /** Whether a device is on it. */
  usesDrive(drive: Drive): boolean {
    const devices = `${this.root}/devices`;
    return this.system
      .list(devices)
      .some(([name]) => this.system.driveOf(`${devices}/${name}`) === drive);
  }

  /** The names of the ring's devices on it. */
  devicesOn(drive: Drive, { devices }: Pick<CloudStatus, 'devices'>): string[] {
    const driveOf = (name: string) =>
      this.system.find(`${this.root}/devices/${name}/device.json`)?.drive;
    return devices.map(({ name }) => name).filter((name) => driveOf(name) === drive);
  }

  /** Returns the mount point of a new, empty drive. */
  mountNew(bytes: number): string {
    const path = `/mnt/${this.system.mounts.size}`;
    this.system.mount(path, this.newDrive(bytes));
    return path;
  }

  /** Like `mountNew`, but it reuses a drive that an earlier command left empty. */
  spareDrive(bytes: number): string {
    const empty = [...this.system.mounts].find(
      ([, drive]) => drive.isSpare && drive.usedBytes === 0,
    );
    const path = empty?.[0] ?? this.mountNew(bytes);
    this.system.driveOf(path).isSpare = true;
    return path;
  }

  /** While it is off: a new system drive, with the other drives mounted as they were. */
  reinstall(): void {
    const mounts = [...this.system.mounts].slice(1);
    this.system = new FileSystem(this.newDrive(this.plan.systemBytes), this.world.time);
    fs.rmSync(this.root, { recursive: true });
    fs.mkdirSync(`${this.root}/state`, { recursive: true });
    this.system.makeFolder(this.root);
    for (const [path, drive] of mounts) this.system.mount(path, drive);
    this.boot();
  }

  machineTime(): MachineTime {
    const { world, bootId, bootedMs } = this;
    const uptimeUs = () => (world.time.monotonicMs() - bootedMs) * 1000;
    return {
      ...{ bootId, uptimeUs, monotonicUs: uptimeUs },
      wallUs: () => world.time.nowUs() + this.skewUs,
      isSynchronized: () => this.plan.hasNtp && this.skewUs === 0,
    };
  }

  /** Runs a short command, such as `pileus join`, in a process of its own. */
  async command<T>(work: (folder: DataFolder, process: Process) => T | Promise<T>): Promise<T> {
    const process = new Process(this);
    try {
      return await work(dataFolder(this.root, process.main.machine), process);
    } finally {
      process.end('exit');
    }
  }

  join(token: string): Promise<unknown> {
    const choice = { host: this.address, devices: this.devices, isMachineChecked: true };
    return this.command((folder, { main }) =>
      writeMemberFolder(folder, token, choice, { ...main.machine, details: async () => ({}) }),
    );
  }

  /** `pileus up`. It does nothing while a process runs or is being restarted. */
  up(): void {
    if (this.isLost || this.process !== undefined || this.restarts !== undefined) return;
    if (!this.isOn) this.boot();
    void this.start(0);
  }

  /** SIGKILL for the data plane. */
  kill(): void {
    const { process, restarts, world } = this;
    if (process === undefined) return;
    this.exit('exit');
    if (restarts === undefined) return;
    const { bootId } = this;
    world.time.after(Math.min(5000, 200 * 2 ** Math.min(restarts, 5)), () => {
      if (this.bootId === bootId && this.restarts === restarts) void this.start(restarts + 1);
    });
  }

  /** SIGTERM for the data plane. */
  restart(): void {
    const { process, cloud, world } = this;
    const exit = () => this.process === process && this.kill();
    this.cloud = undefined;
    process?.main.after(closeMsMax, exit);
    process?.main.run(
      () =>
        void cloud?.close().then(exit, (error) => {
          world.note(`${this.name} did not close cleanly: ${messageOf(error)}`);
          exit();
        }),
    );
  }

  losePower(): void {
    if (!this.isOn) return;
    this.world.network.poweredOff.add(this.address);
    this.exit('power loss');
    this.restarts = undefined;
    for (const drive of this.drives) drive.losePower(this.world.randomFor('power loss'));
    this.system.forget();
  }

  private boot(): void {
    const { world } = this;
    world.network.poweredOff.delete(this.address);
    this.bootedMs = world.time.monotonicMs() - 10_000;
    this.bootId = world.randomFor('boot').bytes(8).toString('hex');
    this.memory = new MemoryKept();
  }

  private exit(how: 'exit' | 'power loss'): void {
    this.process?.end(how);
    this.process = this.cloud = undefined;
    this.memory = this.memory.survivors();
  }

  private async start(restarts: number): Promise<void> {
    const { world, devices, address: host } = this;
    const process = new Process(this);
    const { machine } = process.main;
    const folder = dataFolder(this.root, machine);
    this.process = process;
    this.refusal = undefined;
    this.restarts = restarts === 0 ? undefined : restarts;
    const notifyReady = () => {
      this.restarts = restarts;
    };
    const supervisor = { pid: 1, restarts, notifyReady };
    const choice = { host, portBase, only: 'storage', devices } as const;
    try {
      // Otherwise it would run alone through every second of the leap.
      if (world.leaping) await world.leaping;
      if (restarts === 0) await makeRoom(folder);
      // Stands for the folder's lock.
      this.system.makeFolder(folder.path('run', 'pid'));
      this.cloud = await openCloud(folder, choice, { machine, supervisor, onStep: () => {} });
      world.note(`${this.name} is up`);
    } catch (error) {
      this.refusal = messageOf(error);
      world.checkIsExpected(this.name, error);
      world.note(`${this.name} failed to start: ${this.refusal}`);
      this.kill();
    }
  }

  private newDrive(capacityBytes: number): Drive {
    const number = this.world.count('drives');
    return new Drive({ number, capacityBytes, syncMs: this.plan.syncMs });
  }
}
