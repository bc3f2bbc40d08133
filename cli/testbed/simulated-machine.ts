/**
 * A simulated machine has its own network, host name, `/run` and `/dev/shm`, and loses all four
 * when it is powered off. Its processes are those of its UTS namespace, which one idle process
 * keeps alive.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure, pollUntil, systemClock } from '#common';
import { findProcess, recordProcess, signalPid, statFieldsOf } from '#common/system/processes';
import { addressAt, ip, remove, type SimulatedNetwork } from './namespaces.ts';

export interface MachinePlan {
  readonly name: string;
  readonly folder: string;
  readonly network: SimulatedNetwork;
  /** The last octet of the machine's address. */
  readonly place: number;
  readonly bridge: string;
  /** Otherwise the machine runs until `powerOff`. */
  readonly endsWithThisProcess?: boolean;
}

const boot = `hostname "$0"
  mount -t tmpfs -o mode=1777 shm /dev/shm; mount -t tmpfs -o mode=755 run /run; mount -t sysfs sys /sys
  ip link set lo up; echo; read -r _
  ip address add "$1/24" dev eth0; ip link set eth0 up; ip route add default via "$2"
  echo; exec >/dev/null 2>&1`;

export class SimulatedMachine {
  readonly name: string;
  readonly address: string;
  /** The bridge's end of the machine's network cable. */
  readonly cable: string;
  private readonly plan: MachinePlan;
  private readonly pidFile: string;

  constructor(plan: MachinePlan) {
    this.plan = plan;
    this.name = plan.name;
    this.address = addressAt(plan.network, plan.place);
    this.cable = `pc${plan.network.tag}${plan.place}`;
    this.pidFile = join(plan.folder, `${plan.name}.pid`);
  }

  get isOn(): boolean {
    return findProcess(this.pidFile) !== undefined;
  }

  /** The arguments of `nsenter` that run a command on the machine. */
  get enter(): string[] {
    const pid = findProcess(this.pidFile);
    if (pid !== undefined)
      return [`--target=${pid}`, '--net', '--mount', '--uts', '--ipc', `-W${this.plan.folder}`];
    throw this.offFailure();
  }

  get isPaused(): boolean {
    return this.processes().some((pid) => statFieldsOf(pid)[0] === 'T');
  }

  /** Resolves when every thread has left the system call that it was in. */
  async pause(): Promise<void> {
    this.signal('SIGSTOP');
    const isStopped = (pid: number) =>
      (unlessProcessExited(() => fs.readdirSync(`/proc/${pid}/task`)) ?? []).every(
        (thread) => !['R', 'S', 'D'].includes(statFieldsOf(pid, Number(thread))[0] ?? ''),
      );
    // A parent that waits in vfork never stops.
    const polling = { clock: systemClock, everyMs: 20, limitMs: 5_000 };
    await pollUntil(polling, () => this.processes().every(isStopped));
  }

  offFailure(): Failure {
    const message = `The machine ${this.name} is off. Start it with pileus testbed start`;
    return new Failure('closed', 'start-failed', message);
  }

  async powerOn(): Promise<void> {
    if (this.isOn) return;
    const { name, network, place, bridge, endsWithThisProcess = false } = this.plan;
    const idle = endsWithThisProcess ? 'cat; exec pkill -9 --ns $$ --nslist uts' : 'exec sleep inf';
    const namespaces = ['--net', '--uts', '--ipc', '--mount', '--propagation', 'slave'];
    const script = ['sh', '-ec', `${boot}; ${idle}`, name, this.address, addressAt(network, 1)];
    const holder = spawn('unshare', [...namespaces, ...script], {
      cwd: '/',
      detached: true,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const ended = once(holder, 'exit').then(() => 'ended');
    const nextStep = async (): Promise<void> => {
      if ((await Promise.race([once(holder.stdout, 'data'), ended])) !== 'ended') return;
      const message = `Cannot create the namespaces of ${name}. Run the command as root`;
      throw new Failure('denied', 'no-namespaces', message);
    };
    await nextStep();
    const pid = Number(holder.pid);
    recordProcess(this.pidFile, pid);
    const mac = `02:70:63:00:00:${place.toString(16).padStart(2, '0')}`;
    const peer = ['peer', 'name', 'eth0', 'address', mac, 'netns', String(pid)];
    ip('link', 'add', this.cable, 'type', 'veth', ...peer);
    ip('link', 'set', this.cable, 'master', bridge, 'up');
    holder.stdin.write('\n');
    await nextStep();
    if (!endsWithThisProcess) holder.stdin.end();
    holder.unref();
  }

  /** The cable goes first: peers of a machine without power get no TCP reset. */
  async powerOff(): Promise<void> {
    this.signal('SIGSTOP');
    remove('link', 'del', this.cable);
    await this.kill();
    const holder = findProcess(this.pidFile);
    if (holder !== undefined) signalPid(-holder, 'SIGKILL');
    fs.rmSync(this.pidFile, { force: true });
  }

  /** Kills the machine's processes. The machine still answers ARP, and refuses connections. */
  async kill(): Promise<void> {
    this.signal('SIGSTOP');
    const polling = { clock: systemClock, everyMs: 20, limitMs: Infinity };
    await pollUntil(polling, () => this.signal('SIGKILL') === 0);
  }

  /** Also reaches processes that are forked meanwhile. Returns how many there were. */
  signal(signal: NodeJS.Signals): number {
    const signalled = new Set<number>();
    for (;;) {
      const rest = this.processes().filter((pid) => !signalled.has(pid));
      if (rest.length === 0) return signalled.size;
      for (const pid of rest) {
        signalled.add(pid);
        signalPid(pid, signal);
      }
    }
  }

  processes(): number[] {
    const holder = findProcess(this.pidFile);
    const namespace = holder === undefined ? undefined : namespaceOf(holder);
    if (namespace === undefined || namespace === namespaceOf(process.pid)) return [];
    return fs
      .readdirSync('/proc')
      .map(Number)
      .filter((pid) => pid > 0 && namespaceOf(pid) === namespace && groupOf(pid) !== holder);
  }
}

const namespaceOf = (pid: number): string | undefined =>
  unlessProcessExited(() => fs.readlinkSync(`/proc/${pid}/ns/uts`));

const groupOf = (pid: number): number => Number(statFieldsOf(pid)[2]);

/** Undefined when the process has exited, for which `/proc` has three errors. */
export function unlessProcessExited<T>(act: () => T): T | undefined {
  try {
    return act();
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ESRCH', 'EACCES'].includes(code)) return undefined;
    throw error;
  }
}
