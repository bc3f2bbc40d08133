/** A process on a simulated machine: its threads, and the `Machine` that each of them sees. */

import {
  type Clock,
  createLogger,
  createMetrics,
  type MemoryKept,
  type Random,
  type Timer,
  type VirtualClock,
} from '#common';
import { sleepOn } from '#common/clock';
import { startMd5 } from '#common/crypto/md5';
import type { MachineTime } from '#common/system/machine-time';
import { CheckedTime } from '#common/time/timeline';
import type { Machine } from '#server/process/machine';
import type { Environment } from '../environment.ts';
import { simulatedDisk, simulatedIndex } from './disk.ts';
import type { FileSystem } from './file-system.ts';
import { simulatedFiles } from './files.ts';
import { seededKeyPair } from './keys.ts';
import type { Endpoint, Owner } from './network.ts';
import { SimulatedNet } from './sockets.ts';
import { simulatedImages, simulatedSqlite } from './sqlite.ts';
import { simulatedThreads } from './threads.ts';

/** What a process uses of its machine and its supervisor. */
interface ProcessHost {
  readonly world: Environment;
  readonly name: string;
  readonly address: string;
  readonly cores: number;
  readonly bootId: string;
  readonly system: FileSystem;
  readonly memory: MemoryKept;
  machineTime(): MachineTime;
  restart(): void;
  kill(): void;
}

export class Process {
  readonly host: ProcessHost;
  readonly threads = new Set<Thread>();
  readonly time: MachineTime;
  readonly processTime: CheckedTime;
  /** Releases what the kernel would, such as the locks of SQLite. */
  readonly atExit = new Set<() => void>();
  readonly main: Thread;
  /** The callbacks that became due during a pause. */
  waiting: (() => void)[] | undefined;
  private pauses = 0;

  constructor(host: ProcessHost) {
    this.host = host;
    this.time = host.machineTime();
    this.processTime = new CheckedTime(this.time);
    this.main = new Thread(this);
  }

  /** As SIGSTOP does, until the result is called. */
  pause(): () => void {
    this.pauses += 1;
    this.waiting ??= [];
    return () => {
      if (--this.pauses > 0) return;
      const late = this.waiting ?? [];
      this.waiting = undefined;
      // Separate timers let each callback's promises settle before the next one runs.
      for (const what of late) this.host.world.time.after(0, what);
    };
  }

  end(how: 'exit' | 'power loss'): void {
    for (const thread of this.threads) thread.end(how);
    for (const release of this.atExit) release();
  }
}

/** A delay below the resolution of floating-point numbers would never advance the time. */
const shortestMs = 0.01;

export class Thread implements Owner, Clock {
  readonly host: string;
  readonly endpoints = new Set<Endpoint>();
  readonly net: SimulatedNet;
  readonly machine: Machine;
  private readonly process: Process;
  private readonly time: VirtualClock;
  private isAlive = true;

  constructor(process: Process) {
    const { address, world } = process.host;
    this.process = process;
    this.host = address;
    this.time = world.time;
    this.net = new SimulatedNet(world.network, this, process.threads.size === 0);
    this.machine = machineOf(process, this, world.randomFor(`thread of ${address}`));
    process.threads.add(this);
  }

  run(what: () => void): void {
    if (!this.isAlive) return;
    if (this.process.waiting === undefined) what();
    else this.process.waiting.push(() => this.run(what));
  }

  end(how: 'exit' | 'power loss'): void {
    this.isAlive = false;
    this.process.threads.delete(this);
    this.net.unbind();
    for (const endpoint of this.endpoints)
      if (how === 'exit') endpoint.close();
      else endpoint.vanish();
  }

  readonly nowUs = () => this.process.processTime.nowUs();
  readonly earliestUs = () => this.process.processTime.earliestUs();
  readonly latestUs = () => this.process.processTime.latestUs();
  readonly isConfirmed = () => this.process.processTime.isConfirmed();
  readonly monotonicMs = () => this.process.time.monotonicUs() / 1000;
  readonly sleep: Clock['sleep'] = (delayMs, signal) => sleepOn(this, delayMs, signal);

  after(delayMs: number, run: () => void): Timer {
    let isCancelled = false;
    const ring = () => isCancelled || run();
    const timer = this.time.after(Math.max(delayMs, shortestMs), () => this.run(ring));
    return {
      cancel: () => {
        // The timer may have fired already during a pause.
        isCancelled = true;
        timer.cancel();
      },
    };
  }
}

function machineOf(process: Process, thread: Thread, random: Random): Machine {
  const { host, time, processTime } = process;
  const { name: hostname, world, system, cores, bootId } = host;
  const parts = { system, clock: thread, random, bootId };
  const memoryBytes = 32 * 1024 ** 3;
  const stream = { write: (line: string) => world.logged(hostname, line) };
  const startWorker = () => {
    world.count('workers started');
    return new Thread(process);
  };
  return {
    ...{ hostname, cores, memoryBytes, time, processTime },
    random: { ...random, keyPair: () => seededKeyPair(random) },
    clock: thread,
    net: thread.net,
    disk: simulatedDisk(parts),
    files: simulatedFiles(parts),
    indexOf: (folder) => simulatedIndex(parts, folder, world.blueprint.scanMs),
    openSqlite: simulatedSqlite(parts, process.atExit),
    sqliteImages: simulatedImages(parts),
    openThreads: (count) => simulatedThreads(process.main, count, startWorker),
    openMemory: async () => host.memory,
    joinMemory: undefined,
    busyMs: () => world.busyMs(),
    startMd5,
    readLoad: () => ({ hostname, busyMs: 0, totalMs: 0, memoryUsedBytes: 0, memoryBytes }),
    findBlockDevices: async () => ({ drives: [] }),
    createLogger: () => createLogger({ level: world.logLevel, stream }),
    createMetrics: () => createMetrics(),
    prepare: () => {},
    restart: (how) =>
      void thread.after(0, () => (how === 'orderly' ? host.restart() : host.kill())),
  };
}
