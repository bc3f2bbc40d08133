/** `pileus sim`: runs the deterministic cluster simulations of `test/sim/`. */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Command } from 'commander';
import { slicesMax } from '#wire/slices';
import { integerArgument, numberArgument, print } from './options.ts';

const runner = join(import.meta.dirname, '../../test/sim/run.ts');

interface SimOptions {
  readonly seed?: number;
  readonly seeds?: number;
  readonly days?: number;
  readonly minutes?: number;
  readonly profile?: string;
  readonly shrinkMinutes?: number;
  readonly keepGoing?: boolean;
  readonly ring?: string;
  readonly workers?: number;
  readonly only?: string;
  readonly without?: string;
  readonly twice?: boolean;
  readonly events?: boolean;
  readonly jobs?: number;
}

interface Outcome {
  readonly days: number;
  readonly finished: number;
  readonly status: number;
}

/** Runs one process and prints its output, except the last line with the totals. */
async function simulate(args: readonly string[]): Promise<Outcome> {
  // A simulation allocates fast, and a larger young generation saves most collections.
  const flags = [...process.execArgv, '--min-semi-space-size=64', '--max-semi-space-size=64'];
  const child = spawn(process.execPath, [...flags, runner, ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise<number>((resolve) => child.on('exit', (code) => resolve(code ?? 1)));
  let [days, finished] = [0, 0];
  for await (const line of createInterface({ input: child.stdout })) {
    const total = /^([\d.]+) cluster-days, .*; (\d+) seeds finished/.exec(line);
    if (total === null) print(line);
    else [days, finished] = [Number(total[1]), Number(total[2])];
  }
  return { days, finished, status: await ended };
}

const exploring = { only: 'product', shrinkMinutes: 10 };

function argumentsOf(options: SimOptions): string[] {
  const { days, minutes, profile, ring, workers, only, without, twice, events } = options;
  const flags = {
    ...{ days, minutes, profile, ring, workers, only, without, twice, events },
    ...{ 'shrink-minutes': options.shrinkMinutes, 'keep-going': options.keepGoing },
  };
  return Object.entries(flags).flatMap(([name, value]) => {
    if (value === undefined) return [];
    return value === true ? `--${name}` : `--${name}=${value}`;
  });
}

export function simCommand(): Command {
  return new Command('sim')
    .description('simulate clusters under faults, and check their guarantees')
    .option(
      '--minutes <n>',
      'stop after this many minutes. Without --seeds, explore new seeds of product, and shrink a failure',
      numberArgument(0, 1e6),
    )
    .option(
      '--seed <n>',
      'the first seed (default: 1, or a random one when exploring)',
      integerArgument(0, 2 ** 32 - 1),
    )
    .option(
      '--seeds <n>',
      'how many (default: 10, or unlimited when exploring)',
      integerArgument(1, 2 ** 31),
    )
    .option(
      '--jobs <n>',
      'seeds to run in parallel (default: one for each processor)',
      integerArgument(1, 1024),
    )
    .option(
      '--days <n>',
      'simulated days for each seed (default: 90 for product, otherwise 1)',
      numberArgument(0, 1e6),
    )
    .option(
      '--profile <name>',
      'restrict the seeds of product: one-machine, or the workloads and faults for devices, disks, objects, gateways or members',
    )
    .option(
      '--shrink-minutes <n>',
      'time for shrinking a failure of product (default: 10 when exploring, otherwise 0)',
      numberArgument(0, 1e6),
    )
    .option('--keep-going', 'continue after a failure')
    .option(
      '--ring <file>',
      'use the devices and zones of this ring file (default: three zones of two devices)',
    )
    .option(
      '--only <parts>',
      'comma-separated list of product, cluster, owners, mixed-owners, rollbacks, failover, leases, members, member-record, objects, volumes, gateways, regions, region-link, rebuilds (default: all but rebuilds and mixed-owners, or product when exploring)',
    )
    .option(
      '--without <kinds>',
      'workloads, faults, settings and episodes to omit; replicas or erasure for rebuilds',
    )
    .option(
      '--workers <n>',
      'worker threads of each process in product, cluster, objects and volumes (default: varies by seed)',
      integerArgument(1, slicesMax),
    )
    .option('--twice', 'run each seed twice, and fail if the two runs differ')
    .option('--events', 'print every fault and check')
    .action(async (options: SimOptions) => {
      const explores = options.minutes !== undefined && options.seeds === undefined;
      const { seed = explores ? randomInt(1000, 2 ** 30) : 1, events } = options;
      const { seeds = explores ? 2 ** 30 : 10 } = options;
      const args = argumentsOf({
        ...(explores && options.ring === undefined && exploring),
        ...options,
      });
      if (explores) print(`Exploring from seed ${seed}`);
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
      if (runs.some(({ finished }) => finished === 0) && options.minutes !== undefined)
        print('A job finished no seed. Allow more --minutes, or run fewer --jobs');
      process.exitCode = Math.max(...runs.map(({ status }) => status));
    });
}
