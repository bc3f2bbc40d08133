/** The CPU and memory use of each member in the last hour. It is kept only in memory. */
import * as os from 'node:os';
import { spans } from './history.ts';

export interface MachineLoad {
  readonly hostname: string;
  /** Summed over all CPUs, since the machine started. */
  readonly busyMs: number;
  readonly totalMs: number;
  readonly memoryUsedBytes: number;
  readonly memoryBytes: number;
}

export interface MachineLoadReport {
  readonly name: string;
  readonly hostname: string;
  readonly memory_bytes: number;
  readonly times: readonly number[];
  readonly cpu_percent: readonly number[];
  readonly memory_used_bytes: readonly number[];
}

/**
 * The total comes from the clock, because Node.js omits the time in which an idle CPU waits for a
 * disk. Some systems list no CPUs.
 */
export function readMachineLoad(
  times = os.cpus().map((cpu) => cpu.times),
  uptimeMs = Number(process.hrtime.bigint() / 1_000_000n),
): MachineLoad {
  const busyMs = times.reduce((sum, { user, nice, sys, irq }) => sum + user + nice + sys + irq, 0);
  return {
    hostname: os.hostname(),
    busyMs,
    totalMs: times.length * uptimeMs,
    memoryUsedBytes: os.totalmem() - os.freemem(),
    memoryBytes: os.totalmem(),
  };
}

interface Point {
  readonly endS: number;
  readonly cpuPercent: number;
  readonly memoryUsedBytes: number;
}

export class MachineLoads {
  private readonly machines = new Map<
    string,
    { last: MachineLoad; endS: number; points: Point[] }
  >();

  /** A reading that repeats the previous one adds no point. */
  add(name: string, load: MachineLoad, endS: number): void {
    const isRecent = (one: { endS: number }) =>
      one.endS <= endS && one.endS > endS - spans.hour.lengthS;
    for (const [other, machine] of this.machines)
      if (!isRecent(machine)) this.machines.delete(other);
    const { last = load, points = [] } = this.machines.get(name) ?? {};
    // The counters fall when the machine restarts.
    if (load.totalMs > last.totalMs && load.busyMs >= last.busyMs) {
      const cpuPercent = Math.round(
        (100 * (load.busyMs - last.busyMs)) / (load.totalMs - last.totalMs),
      );
      points.push({ endS, cpuPercent, memoryUsedBytes: load.memoryUsedBytes });
    }
    this.machines.set(name, { last: load, endS, points: points.filter(isRecent) });
  }

  rename(from: string, to: string): void {
    const machine = this.machines.get(from);
    this.machines.delete(from);
    if (machine !== undefined) this.machines.set(to, machine);
  }

  report(): MachineLoadReport[] {
    return [...this.machines].map(([name, { last, points }]) => ({
      name,
      hostname: last.hostname,
      memory_bytes: last.memoryBytes,
      times: points.map(({ endS }) => endS),
      cpu_percent: points.map(({ cpuPercent }) => cpuPercent),
      memory_used_bytes: points.map(({ memoryUsedBytes }) => memoryUsedBytes),
    }));
  }
}
