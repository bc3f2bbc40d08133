/** `pileus bench volume-costs`: its options and its tables. */
import { Command, Option } from 'commander';
import { judgeRatios, type Ratio, renderCell, type Verdict } from '../ratios.ts';
import { integerOption, patternOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { conclude, placeOptions } from '../side-by-side.ts';
import { renderTable } from '../table.ts';
import type { CostFigures, CostOptions } from './cost-bench.ts';
import { costRows } from './cost-rows.ts';

const mib = 2 ** 20;
const usualDisks = [1, 3];

const help = `
It starts qemu-nbd with qcow2, and then a cloud for each number of disks, with
one replica on each. It needs fio and qemu-nbd, and a --folder on a disk. The
exit status is 1 if a limit is missed.`;

export function costsCommand(print: (text: string) => void, log: (line: string) => void): Command {
  const addDisks = (text: string, before: readonly number[]) => [
    ...(before === usualDisks ? [] : before),
    integerOption(1, 6)(text),
  ];
  return placeOptions(new Command('volume-costs'))
    .description('compare the processor time and disk writes of a volume with those of qemu-nbd')
    .addOption(
      new Option('--disks <n...>', 'numbers of disks')
        .argParser(addDisks)
        .default(usualDisks, '1 3'),
    )
    .option('--mib <n>', 'size of the volume in MiB', integerOption(64, 1024 * 1024), 1024)
    .option('--rounds <n>', 'measured rounds of each row', integerOption(1, 100), 3)
    .option('--rows <pattern>', 'run only the rows that match this expression', patternOption)
    .addHelpText('after', help)
    .action(async (given: Omit<CostOptions, 'span'> & { readonly mib: number }) => {
      const { benchCosts } = await import('./cost-bench.ts');
      const options = { ...given, span: given.mib * mib };
      await interruptibly(async (signal) => {
        const figures = await benchCosts(options, { signal, log });
        print(conclude(options, figures, judgeCosts(figures)));
      });
    });
}

export function judgeCosts(figures: readonly CostFigures[]): Verdict {
  const lines: string[][] = [];
  const ratios: Ratio[] = [];
  for (const { name, limit, diskLimit } of costRows) {
    const all = figures.filter(({ row }) => row === name);
    for (const [at, { server, cpu_us, per_s, disk_bytes }] of all.entries()) {
      lines.push([at === 0 ? name : '', server, ...[cpu_us, per_s, disk_bytes].map(renderCell)]);
      // The first is qemu-nbd.
      if (at === 0) continue;
      const title = `${name}: ${server}`;
      ratios.push({ name: `${title}, time`, value: cpu_us, reference: all[0]?.cpu_us, limit });
      if (diskLimit !== undefined)
        ratios.push({
          name: `${title}, disk bytes`,
          value: disk_bytes,
          reference: 1,
          limit: diskLimit,
        });
    }
  }
  const heads = ['medians', 'server', 'CPU µs', 'per s', 'bytes on each disk for each byte'];
  const { text, isMet } = judgeRatios(ratios);
  return { text: `${renderTable(heads, lines)}\n\n${text}`, isMet };
}
