/** `pileus sim`: runs the deterministic cluster simulations of `test/sim/`. */
import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Command } from 'commander';
import { slicesMax } from '#wire/slices';
import { integerArgument, print } from './options.ts';

const runner = join(import.meta.dirname, '../../test/sim/run.ts');

interface SimOptions {
  readonly seed: number;
  readonly seeds: number;
  readonly days: string;
  readonly minutes?: string;
  readonly ring?: string;
  readonly workers?: number;
  readonly only?: string;
  readonly without?: string;
  readonly events?: boolean;
  readonly jobs?: number;
}

/** Runs one process and prints its output, except the last line with the simulated days. */
async function simulate(args: readonly string[]): Promise<{ days: number; status: number }> {
  const child = spawn(process.execPath, [...process.execArgv, runner, ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise<number>((resolve) => child.on('exit', (code) => resolve(code ?? 1)));
  let days = 0;
  for await (const line of createInterface({ input: child.stdout })) {
    const total = /^([\d.]+) cluster-days, /.exec(line);
    if (total === null) print(line);
    else days = Number(total[1]);
  }
  return { days, status: await ended };
}

export function simCommand(): Command {
  return new Command('sim')
    .description('simulate clusters under faults, and check their guarantees')
    .option('--seed <n>', 'the first seed', integerArgument(0, 2 ** 32 - 1), 1)
    .option('--seeds <n>', 'how many', integerArgument(1, 2 ** 31), 10)
    .option(
      '--jobs <n>',
      'seeds to run in parallel (default: one for each processor)',
      integerArgument(1, 1024),
    )
    .option('--days <n>', 'simulated days for each seed', '1')
    .option('--minutes <n>', 'start no new seed after this many minutes')
    .option(
      '--ring <file>',
      'use the devices and zones of this ring file (default: three zones of two devices)',
    )
    .option(
      '--only <parts>',
      'comma-separated list of cluster, quorums, rollbacks, failover, leases, members, member-record, objects, volumes, gateways, regions, region-link, region-identity, rebuilds (default: all but rebuilds)',
    )
    .option(
      '--without <kinds>',
      'fault and operation types to omit from the volume simulation; replicas or erasure for rebuilds',
    )
    .option(
      '--workers <n>',
      'worker threads of each process in cluster, quorums, objects and volumes (default: varies by seed)',
      integerArgument(1, slicesMax),
    )
    .option('--events', 'print every fault and check')
    .action(async (options: SimOptions) => {
      const { seed, seeds, days, minutes, ring, workers, only, without, events } = options;
      const args = ['--days', days];
      if (minutes !== undefined) args.push('--minutes', minutes);
      if (ring !== undefined) args.push('--ring', ring);
      if (workers !== undefined) args.push('--workers', `${workers}`);
      if (only !== undefined) args.push('--only', only);
      if (without !== undefined) args.push('--without', without);
      if (events === true) args.push('--events');
      // The events of several clusters would be interleaved.
      const jobs = events === true ? 1 : Math.min(options.jobs ?? availableParallelism(), seeds);
      const startedMs = performance.now();
      const runs = await Promise.all(
        Array.from({ length: jobs }, (_, job) =>
          simulate([
            ...['--seed', `${seed + job}`, '--seeds', `${Math.ceil((seeds - job) / jobs)}`],
            ...['--step', `${jobs}`, ...args],
          ]),
        ),
      );
      const all = runs.reduce((sum, run) => sum + run.days, 0);
      const took = (performance.now() - startedMs) / 60_000;
      print(`${all.toFixed(1)} cluster-days, ${(all / took).toFixed(1)} a minute`);
      process.exitCode = Math.max(...runs.map(({ status }) => status));
    });
}
