/** `pileus bench workers`: what the workers that a machine may start cost, against one worker. */
import { Command } from 'commander';
import { compareRows } from '../compare.ts';
import { type LocalRun, localOptions, measureLocalStores, pileusWith } from '../local-stores.ts';
import { objectPreset } from '../presets.ts';
import { judgeRatios } from '../ratios.ts';
import { concludeRows } from '../side-by-side.ts';
import { integerOption } from './number-options.ts';

interface WorkersOptions extends LocalRun {
  readonly workers: number;
}

const costMax = 1.3;

const help = `
Three clouds get PUTs and GETs of 4 KiB in turn: one with a single worker, one with the default
settings, and one with cloud.workers set to --workers. The exit status is 1 if a request fails, or if
a cloud takes over ${costMax} times the CPU time of one worker, and has at most ${costMax} times its rate.`;

export function workersCommand(print: (text: string) => void, log: (line: string) => void) {
  const command = new Command('workers')
    .description('compare the cost and rate of small requests with one worker and with several')
    .option('--workers <n>', 'value of cloud.workers; eight cores get 7', integerOption(2, 32), 7);
  return localOptions(command, { clients: 32, rounds: 3 })
    .addHelpText('after', help)
    .action(async (options: WorkersOptions) => {
      const { checkout, workers, clients, duration, warmUp, threads } = options;
      const one = 'one worker';
      const others = {
        default: pileusWith(checkout),
        [`up to ${workers}`]: pileusWith(checkout, { cloud: { workers } }),
      };
      const pace = { durationS: duration, warmUpS: warmUp, workers: threads };
      const workloads = objectPreset('quick', pace).map((row) => ({
        ...row,
        name: row.name.replace(/×\d+/, `×${clients}`),
        concurrency: clients,
      }));
      const stores = { [one]: pileusWith(checkout, { cloud: { workers: 1 } }), ...others };
      const rows = await measureLocalStores(stores, workloads, options, log);
      const ratios = Object.keys(others).flatMap((name) =>
        compareRows(rows, name, one).map(({ workload, cpuA, cpuB, opsRatio }) => ({
          name: `${workload}, ${name}: CPU time, at ${opsRatio.toFixed(2)} times the rate`,
          value: cpuA,
          reference: cpuB,
          limit: opsRatio > costMax ? Number.POSITIVE_INFINITY : costMax,
        })),
      );
      print(concludeRows(rows, judgeRatios(ratios)));
    });
}
