/** Runs Swift's builder and ring reader through the Python scripts in this folder. */

import { fileURLToPath } from 'node:url';
import { runToolSync } from '#common/system/tools';

export interface Step {
  readonly part_power: number;
  readonly replicas: number;
  readonly overload: number;
  readonly devices: readonly StepDevice[];
}

export interface StepDevice {
  readonly id: number;
  readonly region: number;
  readonly zone: number;
  readonly ip: string;
  readonly port: number;
  readonly device: string;
  readonly weight: number;
}

export interface SwiftFigures {
  readonly moved: number;
  readonly balance: number;
  readonly dispersion: number;
  readonly cpu: number;
}

export interface SwiftView {
  readonly replicas: number;
  readonly part_power: number;
  readonly version: number | null;
  readonly devices: readonly ({
    readonly id: number;
    readonly weight: number;
    readonly ip: string;
    readonly meta: string;
    readonly replication_port: number;
  } | null)[];
  readonly seen: readonly {
    readonly partition: number;
    readonly primaries: readonly number[];
    readonly handoffs: readonly number[];
  }[];
}

/** Applies the steps to one builder. With `ring`, writes each result to `<number>-<name>`. */
export function swiftBuild(steps: readonly Step[], ring?: string): SwiftFigures[] {
  return run('swift-build.py', { steps, seed: 1, ring: ring ?? null });
}

export function swiftRead(file: string, partitions: readonly number[]): SwiftView {
  return run('swift-read.py', { file, partitions });
}

function run<T>(script: string, command: object): T {
  const path = fileURLToPath(new URL(script, import.meta.url));
  const options = { input: JSON.stringify(command), outputBytesMax: 2 ** 26, timeoutMs: Infinity };
  return JSON.parse(runToolSync(['/usr/bin/python3', path], options));
}
