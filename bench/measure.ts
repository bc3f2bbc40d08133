/**
 * Runs every workload on every target. Targets alternate, in reverse order in every other round, so
 * that a disturbance affects all alike. The result file is rewritten after each row, so an
 * interrupted run keeps its results.
 */
import * as os from 'node:os';
import { Failure } from '#common';
import { ObjectBench } from './object-bench.ts';
import { RESULT_FORMAT, RESULT_VERSION, type Result, type Row, writeResult } from './result.ts';
import { type ApiBenchOptions, openApiBench } from './scale/api-bench.ts';
import { QUIET_PCT } from './table.ts';
import { describeTarget, type Target } from './target.ts';
import { VolumeBench } from './volume-bench.ts';
import type { ObjectWorkload, VolumeWorkload } from './workload.ts';

export interface MeasureOptions {
  /** Called only if there is a target of that kind. */
  readonly objects: () => readonly ObjectWorkload[];
  readonly volumes: () => readonly VolumeWorkload[];
  /** Measure the OpenStack APIs instead of the object store. */
  readonly api?: ApiBenchOptions;
  readonly rounds: number;
  /** Repetitions of a row that other load disturbed. The least disturbed attempt counts. */
  readonly retries: number;
  /** The minimum wait for background work before and after each row. The default is 0. */
  readonly settleS?: number;
  readonly container: string;
  readonly workers: number;
  readonly deletes: number;
  readonly keep: boolean;
  readonly overwrite: boolean;
  readonly json: string | undefined;
  readonly say: (line: string) => void;
}

const SEED = 20_261_122;

/** An opened target. Workloads are selected by index. */
interface Bench {
  readonly count: number;
  run(at: number, round: number): Promise<Row>;
  close(): Promise<void>;
}

export async function measure(targets: readonly Target[], options: MeasureOptions): Promise<Row[]> {
  const benches: Bench[] = [];
  const rows: Row[] = [];
  try {
    for (const target of targets) benches.push(await openBench(target, options));
    const count = Math.min(...benches.map((bench) => bench.count));
    if (count === 0)
      throw new Failure('invalid', 'bench-empty', 'No workload matches. Change --only or --preset');
    for (let round = 1; round <= options.rounds; round++) {
      const order = round % 2 === 1 ? benches : [...benches].reverse();
      for (let at = 0; at < count; at++) {
        for (const bench of order) {
          const row = await runQuietly(bench, { at, round }, options);
          rows.push(row);
          options.say(
            `round ${round}: ${row.workload} on ${row.target}: ${row.total.ops_per_s} ops/s`,
          );
          if (options.json !== undefined) writeResult(options.json, resultOf(targets, rows));
        }
      }
    }
  } finally {
    for (const bench of benches) await bench.close();
  }
  return rows;
}

async function runQuietly(
  bench: Bench,
  what: { readonly at: number; readonly round: number },
  options: MeasureOptions,
): Promise<Row> {
  let best = await bench.run(what.at, what.round);
  for (let tries = 0; tries < options.retries && best.other_pct > QUIET_PCT; tries++) {
    options.say(
      `${best.workload} on ${best.target}: other processes used ${best.other_pct} % of the CPU; repeating`,
    );
    const repeated = await bench.run(what.at, what.round);
    if (repeated.other_pct < best.other_pct) best = repeated;
  }
  return best;
}

async function openBench(target: Target, options: MeasureOptions): Promise<Bench> {
  if (options.api !== undefined) {
    const runs = await openApiBench(target, options.api);
    return {
      count: runs.length,
      run: (at, round) => picked(runs, at)(round),
      close: async () => {},
    };
  }
  if (target.kind === 'nbd') return openVolume(target, options);
  const workloads = options.objects();
  const { container, workers, deletes, keep, say, settleS = 0 } = options;
  const bench = await ObjectBench.open(target, {
    container,
    workers,
    deletes,
    keep,
    say,
    settleS,
    seed: SEED,
  });
  return {
    count: workloads.length,
    run: async (at, round) => await bench.run(picked(workloads, at), round),
    close: async () => await bench.close(),
  };
}

function openVolume(target: Extract<Target, { kind: 'nbd' }>, options: MeasureOptions): Bench {
  if (!options.overwrite) {
    throw new Failure(
      'denied',
      'bench-overwrite',
      'The volume benchmark destroys the contents of the volume. Pass --overwrite to confirm',
      {
        facts: { uri: target.uri },
      },
    );
  }
  const workloads = options.volumes();
  const bench = new VolumeBench(target, options.say, options.settleS ?? 0);
  return {
    count: workloads.length,
    run: async (at, round) => await bench.run(picked(workloads, at), round),
    close: async () => {},
  };
}

function picked<T>(workloads: readonly T[], at: number): T {
  const workload = workloads[at];
  if (workload === undefined)
    throw new Failure(
      'bug',
      'bench-order',
      'No such workload. Use the name of one of the preset rows',
      { facts: { at } },
    );
  return workload;
}

function resultOf(targets: readonly Target[], rows: readonly Row[]): Result {
  return {
    format: RESULT_FORMAT,
    version: RESULT_VERSION,
    machine: {
      cpus: os.availableParallelism(),
      cpu_model: os.cpus()[0]?.model ?? 'unknown',
      memory_bytes: os.totalmem(),
      kernel: os.release(),
    },
    targets: targets.map(describeTarget),
    rows: [...rows],
  };
}
