/** `pileus sim`: divides the seeds among processes of `run.ts`. */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { print } from '../../cli/commands/options.ts';
import type { SimOptions } from '../../cli/commands/sim.ts';

const runner = join(import.meta.dirname, 'run.ts');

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

export async function explore(options: SimOptions): Promise<void> {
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
}
